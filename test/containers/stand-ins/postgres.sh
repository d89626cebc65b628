# PostgreSQL's image: user 999, the locale en_US, and a first start that makes the database while it listens only on a socket.
debian_with locales
chroot . localedef -i en_US -f UTF-8 en_US.UTF-8
micromamba create --yes --quiet --prefix "$PWD/opt/postgresql" --relocate-prefix /opt/postgresql \
  --override-channels --channel conda-forge postgresql=18
chroot . groupadd --gid 999 postgres
chroot . useradd --system --uid 999 --gid 999 --home-dir /var/lib/postgresql postgres
install -d -o 999 -g 999 -m 1777 var/lib/postgresql
install /dev/stdin usr/local/bin/entry <<'END'
#!/bin/bash
set -e
if [ -n "${POSTGRES_PASSWORD_FILE-}" ]; then
  POSTGRES_PASSWORD=$(< "$POSTGRES_PASSWORD_FILE")
  export POSTGRES_PASSWORD
  unset POSTGRES_PASSWORD_FILE
fi
if [ "$(id -u)" = 0 ]; then
  install -d -o postgres -m 700 "$PGDATA"
  exec setpriv --reuid 999 --regid 999 --clear-groups "$0" "$@"
fi
if [ ! -s "$PGDATA/PG_VERSION" ]; then
  initdb --username "$POSTGRES_USER" --pwfile <(echo "${POSTGRES_PASSWORD:?}")
  echo 'host all all all scram-sha-256' >> "$PGDATA/pg_hba.conf"
  echo "listen_addresses = '*'" >> "$PGDATA/postgresql.conf"
  pg_ctl --wait -o "-c listen_addresses=''" start
  createdb --username "$POSTGRES_USER" "$POSTGRES_DB"
  pg_ctl --wait -m fast stop
fi
exec "$@"
END
