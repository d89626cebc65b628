# Alerts of Meridian, for Prometheus (rule_files) and what reads its rules. docs/operations/alerts.md says what to do about each.
# severity: "page" should wake somebody, "ticket" has time until the morning.
groups:
  - name: meridian
    rules:
      - alert: MeridianRequestsFail
        expr: |
          sum by (region) (rate(meridian_operations_total{outcome=~"INTERNAL|OUTCOME_UNKNOWN|QUORUM_UNAVAILABLE|REPLICA_UNAVAILABLE|SESSION_NOT_COVERED|STORE_FULL|STORE_UNAVAILABLE"}[5m]))
            / sum by (region) (rate(meridian_operations_total[5m])) > 0.01
          and sum by (region) (rate(meridian_operations_total{outcome!="ok"}[5m])) > 0.1
        for: 2m
        labels: { severity: page }
        annotations:
          summary: "{{ $labels.region }}: more than 1% of the requests fail"
      - alert: MeridianTakesNoWrites
        expr: meridian_store_writable == 0
        for: 1m
        labels: { severity: page }
        annotations:
          summary: "{{ $labels.node }} rejects writes: its disk is full, failing or stalled, or its database does not respond"
      - alert: MeridianStoreDamaged
        expr: meridian_store_damaged == 1
        for: 1m
        labels: { severity: page }
        annotations:
          summary: "{{ $labels.node }} rejects requests, because corrupt files held data that no other store has"
      - alert: MeridianStoreIncomplete
        expr: meridian_store_incomplete == 1
        for: 1m
        labels: { severity: page }
        annotations:
          summary: "The store of {{ $labels.node }} has lost rows that other replicas still have"
      - alert: MeridianMajorityLost
        expr: meridian_open_losses > 0
        for: 1m
        labels: { severity: page }
        annotations:
          summary: "{{ $labels.node }} reports that a majority of replicas lost their data, so acknowledged writes may be lost"
      - alert: MeridianRegionAway
        # Leaves out what nodes say of their own region: one of them can be down while the region answers.
        expr: |
          min by (peer_region) (
            max by (region, peer_region) (meridian_peer_reachable)
            unless label_replace(group by (region) (meridian_peer_reachable), "peer_region", "$1", "region", "(.*)")
          ) == 0
        for: 5m
        labels: { severity: page }
        annotations:
          summary: "{{ $labels.peer_region }} cannot be reached from another region"
      - alert: MeridianLinkFailing
        expr: max by (peer_region) (meridian_link_failing) == 1
        for: 5m
        labels: { severity: page }
        annotations:
          summary: "large messages do not get through a network link to {{ $labels.peer_region }}: check the MTU and packet loss"
      - alert: MeridianDiskFullSoon
        expr: |
          meridian_store_free_bytes / (meridian_store_free_bytes + meridian_store_used_bytes) < 0.05
          or (predict_linear(meridian_store_free_bytes[6h], 24 * 3600) < 0
              and meridian_store_free_bytes / (meridian_store_free_bytes + meridian_store_used_bytes) < 0.25)
        for: 15m
        labels: { severity: page }
        annotations:
          summary: "the disk of {{ $labels.node }} will soon be full"
      - alert: MeridianBackupTooOld
        # Those made by hand have URLs. Only the cluster file gives names.
        expr: time() - min by (target) (meridian_backup_covered_until_seconds{target!~".*[:/].*"}) > 6 * 3600
        for: 1h
        labels: { severity: page }
        annotations:
          summary: "the backup {{ $labels.target }} has received nothing from a store for six hours"
      - alert: MeridianNotMonitored
        # The Prometheus operator puts the namespace of a PodMonitor before the name of its job.
        expr: absent(meridian_store_writable) or up{job=~"(.+/)?meridian"} == 0
        for: 5m
        labels: { severity: page }
        annotations:
          summary: "Prometheus gets no metrics of {{ or $labels.instance \"any node\" }}"
      - alert: MeridianRegionBehind
        expr: |
          max by (peer, peer_region) (meridian_replication_lag_ms) > 60000
          and on (peer) max by (peer) (meridian_peer_reachable) == 1
        for: 10m
        labels: { severity: ticket }
        annotations:
          summary: "replication to {{ $labels.peer }} is more than a minute behind"
      - alert: MeridianLinkFull
        expr: max by (peer_region) (meridian_link_full) == 1
        for: 15m
        labels: { severity: ticket }
        annotations:
          summary: "a network link to {{ $labels.peer_region }} is saturated"
      - alert: MeridianLinkDetoured
        expr: max by (peer_region) (meridian_link_detour) == 1
        for: 5m
        labels: { severity: ticket }
        annotations:
          summary: "a link to {{ $labels.peer_region }} is down, and a third node carries its traffic"
      - alert: MeridianDiskSlow
        expr: meridian_store_slow == 1
        for: 5m
        labels: { severity: ticket }
        annotations:
          summary: "the disk or database of {{ $labels.node }} is much slower than the others"
      - alert: MeridianNodeSlow
        expr: meridian_node_slow == 1
        for: 5m
        labels: { severity: ticket }
        annotations:
          summary: "{{ $labels.node }} responds slowly: its CPU is overloaded, or its network is unstable"
      - alert: MeridianLinkUnsteady
        expr: max by (peer) (meridian_link_unsteady) == 1
        for: 5m
        labels: { severity: ticket }
        annotations:
          summary: "a link to {{ $labels.peer }} loses packets, or keeps disconnecting"
      - alert: MeridianClockOff
        expr: meridian_clock_ahead_ms != 0
        for: 10m
        labels: { severity: ticket }
        annotations:
          summary: "the clock of {{ $labels.node }} is out of sync with the other nodes: check NTP"
      - alert: MeridianCertificateExpires
        expr: meridian_tls_certificate_expiry_seconds - time() < 14 * 86400
        for: 1h
        labels: { severity: ticket }
        annotations:
          summary: "a certificate of {{ $labels.node }} expires within two weeks"
      - alert: MeridianTokenExpires
        expr: min by (token) (meridian_token_expiry_seconds) - time() < 14 * 86400
        for: 1h
        labels: { severity: ticket }
        annotations:
          summary: "the token {{ $labels.token }} expires within two weeks"
      - alert: MeridianQuotaNearlyUsed
        expr: max by (namespace) (meridian_namespace_quota_used_bytes / meridian_namespace_quota_bytes) > 0.8
        for: 15m
        labels: { severity: ticket }
        annotations:
          summary: "{{ $labels.namespace }} uses more than 80% of its quota"
      - alert: MeridianBackupLate
        expr: max by (target) (meridian_backup_late) > 0
        labels: { severity: ticket }
        annotations:
          summary: "the scheduled backup of a store to {{ $labels.target }} is overdue"
      - alert: MeridianNamespaceNotBackedUp
        expr: max by (namespace) (meridian_backup_uncovered) > 0
        for: 15m
        labels: { severity: ticket }
        annotations:
          summary: "no backup includes the namespace {{ $labels.namespace }}"
      - alert: MeridianRemovalHeldUp
        expr: time() - min by (store) (meridian_removal_waiting_since_seconds) > 6 * 3600
        for: 5m
        labels: { severity: ticket }
        annotations:
          summary: "deleted data cannot be removed from disk until the store {{ $labels.store }} is back"
      - alert: MeridianRemovalBehind
        expr: meridian_removal_lag_seconds > 300
        for: 15m
        labels: { severity: ticket }
        annotations:
          summary: "{{ $labels.node }} falls behind in removing deleted and expired keys"
      - alert: MeridianJobBehind
        expr: max by (node) (meridian_job_behind) == 1
        for: 15m
        labels: { severity: ticket }
        annotations:
          summary: "a background job of {{ $labels.node }} keeps failing, or falls behind"
      - alert: MeridianStoreNotFilled
        expr: meridian_store_filled == 0
        for: 2h
        labels: { severity: ticket }
        annotations:
          summary: "the store of {{ $labels.node }} has not finished copying data from its peers, and does not count towards quorums"
      - alert: MeridianDiskDamagesData
        expr: increase(meridian_records_damaged_total[1h]) > 0 or meridian_store_damaged_files > 0
        labels: { severity: ticket }
        annotations:
          summary: "the disk of {{ $labels.node }} has returned corrupt data"
      - alert: MeridianSecretRefused
        expr: increase(meridian_peer_rejections_total{reason="secret"}[15m]) > 0
        for: 5m
        labels: { severity: ticket }
        annotations:
          summary: "{{ $labels.node }} rejects peer connections that use a wrong cluster secret: its log has their addresses"
      - alert: MeridianBug
        expr: sum by (region, node) (increase(meridian_operations_total{outcome="INTERNAL"}[15m])) > 0
        labels: { severity: ticket }
        annotations:
          summary: "{{ $labels.node }} failed to serve a request: its log says why"
