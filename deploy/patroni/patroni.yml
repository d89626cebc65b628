# The Patroni configuration of all three members. `configure` installs it, and puts each member's addresses and passwords
# in the environment. Reference: https://patroni.readthedocs.io/en/latest/yaml_configuration.html
scope: meridian

bootstrap:
  # Patroni reads this section only when it creates the cluster. Change it later with `patronictl edit-config`.
  dcs:
    # A commit waits for one standby, and only that standby can be promoted automatically. Patroni's default is
    # asynchronous, so a failover would lose acknowledged writes.
    synchronous_mode: true
    # Without any standby, writes wait. Otherwise the primary would acknowledge writes that exist only on its own disk.
    synchronous_mode_strict: true
    # A failover begins when the primary has not renewed its lease for `ttl` seconds. Patroni requires ttl >= 20, and
    # loop_wait + 2 * retry_timeout <= ttl.
    ttl: 20
    loop_wait: 2
    retry_timeout: 9
    postgresql:
      # A former primary discards the commits that it never replicated, and rejoins as a standby.
      use_pg_rewind: true
      parameters:
        password_encryption: scram-sha-256
        # Commits wait for an unresponsive synchronous standby until the primary disconnects it or its lease expires.
        wal_sender_timeout: 10s
        # Patroni drops the replication slot of an absent member. If the member then misses more WAL than this, it needs
        # `patronictl reinit`.
        wal_keep_size: 4GB
  initdb:
    - encoding: UTF8
    - locale: C
    # Detects corrupt pages. Enabling it later requires stopping the server.
    - data-checksums

postgresql:
  authentication:
    superuser:
      username: postgres
    replication:
      username: replicator
  # Narrow the last `all` of each line to your network, such as 10.0.0.0/16.
  pg_hba:
    - host all all all scram-sha-256
    - host replication replicator all scram-sha-256
  parameters:
    # The socket would conflict with that of the server that Debian's package starts on localhost.
    unix_socket_directories: ''
  basebackup:
    # A new standby would otherwise wait minutes for a spread checkpoint.
    - checkpoint: fast

# If Patroni dies or hangs, its PostgreSQL keeps running beside the new primary. It cannot commit, having lost its
# synchronous standby, but it still serves reads. A watchdog resets that machine before the failover. Patroni uses
# /dev/watchdog if the user postgres can write to it: https://patroni.readthedocs.io/en/latest/watchdog.html
# Once all members have one, change the mode to `required`, which prevents a member without one from becoming primary.
watchdog:
  mode: automatic
