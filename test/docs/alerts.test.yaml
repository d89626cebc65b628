rule_files: [../../deploy/monitoring/rules.yaml]
evaluation_interval: 1m
tests:
  - name: a quiet cluster, and one without requests
    interval: 1m
    input_series:
      - { series: 'meridian_operations_total{region="eu",node="eu-1",outcome="ok"}', values: '0+600x60' }
      - { series: 'meridian_operations_total{region="us",node="us-1",outcome="ok"}', values: '5x60' }
      - { series: 'meridian_operations_total{region="us",node="us-1",outcome="INTERNAL"}', values: '1x60' }
      - { series: 'meridian_store_writable{region="eu",node="eu-1"}', values: '1x60' }
      - { series: 'up{job="meridian",instance="eu-1:8001"}', values: '1x60' }
      - { series: 'meridian_peer_reachable{region="eu",node="eu-1",peer="us-1",peer_region="us"}', values: '1x60' }
    alert_rule_test:
      - { eval_time: 30m, alertname: MeridianRequestsFail, exp_alerts: [] }
      - { eval_time: 30m, alertname: MeridianNotMonitored, exp_alerts: [] }
      - { eval_time: 30m, alertname: MeridianRegionAway, exp_alerts: [] }
      - { eval_time: 30m, alertname: MeridianBug, exp_alerts: [] }
  - name: a tenth of the requests fail
    interval: 1m
    input_series:
      - { series: 'meridian_operations_total{region="eu",node="eu-1",outcome="ok"}', values: '0+540x60' }
      - { series: 'meridian_operations_total{region="eu",node="eu-1",outcome="QUORUM_UNAVAILABLE"}', values: '0+60x60' }
    promql_expr_test:
      - { expr: 'count(ALERTS{alertname="MeridianRequestsFail",alertstate="firing",region="eu"})', eval_time: 30m, exp_samples: [{ labels: '{}', value: 1 }] }
  - name: one region is away, and one alert says so, although two regions see it
    interval: 1m
    input_series:
      - { series: 'meridian_peer_reachable{region="eu",node="eu-1",peer="ap-1",peer_region="ap"}', values: '1x10 0x50' }
      - { series: 'meridian_peer_reachable{region="us",node="us-1",peer="ap-1",peer_region="ap"}', values: '1x10 0x50' }
      - { series: 'meridian_peer_reachable{region="us",node="us-1",peer="eu-1",peer_region="eu"}', values: '1x60' }
    promql_expr_test:
      - { expr: 'count(ALERTS{alertname="MeridianRegionAway",alertstate="firing"})', eval_time: 30m, exp_samples: [{ labels: '{}', value: 1 }] }
  - name: one of two nodes of a region is down
    interval: 1m
    input_series:
      - { series: 'meridian_peer_reachable{region="eu",node="eu-1",peer="eu-2",peer_region="eu"}', values: '1x10 0x50' }
      - { series: 'meridian_peer_reachable{region="us",node="us-1",peer="eu-1",peer_region="eu"}', values: '1x60' }
      - { series: 'meridian_peer_reachable{region="us",node="us-1",peer="eu-2",peer_region="eu"}', values: '1x10 0x50' }
    promql_expr_test:
      - { expr: 'count(ALERTS{alertname="MeridianRegionAway"})', eval_time: 30m, exp_samples: [] }
  - name: no metrics come any more
    interval: 1m
    input_series:
      - { series: 'meridian_store_writable{region="eu",node="eu-1"}', values: '1x10 stale' }
    promql_expr_test:
      - { expr: 'count(ALERTS{alertname="MeridianNotMonitored",alertstate="firing"})', eval_time: 30m, exp_samples: [{ labels: '{}', value: 1 }] }
  - name: Prometheus does not reach one of two pods
    interval: 1m
    input_series:
      - { series: 'meridian_store_writable{region="eu",node="eu-1"}', values: '1x60' }
      - { series: 'up{job="meridian/meridian",instance="eu-1:8001"}', values: '1x60' }
      - { series: 'up{job="meridian/meridian",instance="us-1:8001"}', values: '1x10 0x50' }
    promql_expr_test:
      - { expr: 'count(ALERTS{alertname="MeridianNotMonitored",alertstate="firing"})', eval_time: 30m, exp_samples: [{ labels: '{}', value: 1 }] }
  - name: a disk fills, and a roomy one has a short burst
    interval: 4m
    input_series:
      - { series: 'meridian_store_free_bytes{node="full"}', values: '30-0.2x120' }
      - { series: 'meridian_store_used_bytes{node="full"}', values: '70+0.2x120' }
      - { series: 'meridian_store_free_bytes{node="roomy"}', values: '90-0.4x120' }
      - { series: 'meridian_store_used_bytes{node="roomy"}', values: '10+0.4x120' }
    promql_expr_test:
      - { expr: 'count(ALERTS{alertname="MeridianDiskFullSoon",alertstate="firing",node="full"})', eval_time: 6h, exp_samples: [{ labels: '{}', value: 1 }] }
      - { expr: 'count(ALERTS{alertname="MeridianDiskFullSoon",node="roomy"})', eval_time: 6h, exp_samples: [] }
  - name: one store of a backup stops
    interval: 1m
    input_series:
      - { series: 'meridian_backup_covered_until_seconds{node="eu-1",target="eu"}', values: '0+60x60 3600x600' }
      - { series: 'meridian_backup_covered_until_seconds{node="us-1",target="eu"}', values: '0+60x660' }
      - { series: 'meridian_backup_covered_until_seconds{node="us-1",target="file:///made/by/hand"}', values: '0x660' }
    promql_expr_test:
      - { expr: 'count(ALERTS{alertname="MeridianBackupTooOld",alertstate="firing"})', eval_time: 2h, exp_samples: [] }
      - { expr: 'count(ALERTS{alertname="MeridianBackupTooOld",alertstate="firing"})', eval_time: 9h, exp_samples: [{ labels: '{}', value: 1 }] }
  - name: deleted keys come and go, and one store never sees that they are gone
    interval: 5m
    input_series:
      - { series: 'meridian_removal_waiting_since_seconds{node="eu-1",store="us-1"}', values: '0+300x100' }
      - { series: 'meridian_removal_waiting_since_seconds{node="eu-1",store="ap-1"}', values: '0x100' }
    promql_expr_test:
      - { expr: 'count(ALERTS{alertname="MeridianRemovalHeldUp",alertstate="firing",store="ap-1"})', eval_time: 8h, exp_samples: [{ labels: '{}', value: 1 }] }
      - { expr: 'count(ALERTS{alertname="MeridianRemovalHeldUp",store="us-1"})', eval_time: 8h, exp_samples: [] }
  - name: the first error of a node
    interval: 1m
    input_series:
      - { series: 'meridian_operations_total{region="eu",node="eu-1",outcome="INTERNAL"}', values: '0x10 1x50' }
    promql_expr_test:
      - { expr: 'count(ALERTS{alertname="MeridianBug",alertstate="firing"})', eval_time: 12m, exp_samples: [{ labels: '{}', value: 1 }] }
  - name: one store is mended when it starts, and another has no replica
    interval: 1m
    input_series:
      - { series: 'meridian_store_damaged_files{node="mended"}', values: '1x60' }
      - { series: 'meridian_store_damaged{node="mended"}', values: '0x60' }
      - { series: 'meridian_store_damaged{node="alone"}', values: '0x10 1x50' }
    promql_expr_test:
      - { expr: 'count(ALERTS{alertname="MeridianDiskDamagesData",alertstate="firing",node="mended"})', eval_time: 2m, exp_samples: [{ labels: '{}', value: 1 }] }
      - { expr: 'count by (node) (ALERTS{alertname="MeridianStoreDamaged",alertstate="firing"})', eval_time: 15m, exp_samples: [{ labels: '{node="alone"}', value: 1 }] }
  - name: one store lacks rows, and another was refilled
    interval: 1m
    input_series:
      - { series: 'meridian_store_incomplete{node="lacks"}', values: '0x10 1x50' }
      - { series: 'meridian_store_incomplete{node="refilled"}', values: '1x10 0x50' }
    promql_expr_test:
      - { expr: 'count by (node) (ALERTS{alertname="MeridianStoreIncomplete",alertstate="firing"})', eval_time: 15m, exp_samples: [{ labels: '{node="lacks"}', value: 1 }] }
  - name: a loss waits for an operator
    interval: 1m
    input_series:
      - { series: 'meridian_open_losses{node="waits"}', values: '0x10 1x50' }
      - { series: 'meridian_open_losses{node="accepted"}', values: '1x10 0x50' }
    promql_expr_test:
      - { expr: 'count by (node) (ALERTS{alertname="MeridianMajorityLost",alertstate="firing"})', eval_time: 15m, exp_samples: [{ labels: '{node="waits"}', value: 1 }] }
  - name: one link keeps dropping large packets, and another until a relay takes over
    interval: 1m
    input_series:
      - { series: 'meridian_link_failing{region="ap",node="ap-1",peer="us-1",peer_region="us"}', values: '0x10 1x50' }
      - { series: 'meridian_link_failing{region="ap",node="ap-1",peer="eu-1",peer_region="eu"}', values: '0x29 1 0x30' }
    promql_expr_test:
      - { expr: 'count(ALERTS{alertname="MeridianLinkFailing",alertstate="firing"})', eval_time: 30m, exp_samples: [{ labels: '{}', value: 1 }] }
  - name: one link stays full, another is full for a moment, and a third goes through a relay
    interval: 1m
    input_series:
      - { series: 'meridian_link_full{region="eu",node="eu-1",peer="us-1",peer_region="us"}', values: '0x10 1x50' }
      - { series: 'meridian_link_full{region="eu",node="eu-1",peer="ap-1",peer_region="ap"}', values: '0x25 1x5 0x30' }
      - { series: 'meridian_link_detour{region="us",node="us-1",peer="ap-1",peer_region="ap"}', values: '0x10 1x50' }
    promql_expr_test:
      - { expr: 'count(ALERTS{alertname="MeridianLinkFull",alertstate="firing"})', eval_time: 30m, exp_samples: [{ labels: '{}', value: 1 }] }
      - { expr: 'count(ALERTS{alertname="MeridianLinkDetoured",alertstate="firing"})', eval_time: 30m, exp_samples: [{ labels: '{}', value: 1 }] }
  - name: a slow disk, a slow node and an unsteady link
    interval: 1m
    input_series:
      - { series: 'meridian_store_slow{node="throttled"}', values: '0x10 1x50' }
      - { series: 'meridian_store_slow{node="hiccup"}', values: '0x28 1x2 0x30' }
      - { series: 'meridian_node_slow{node="starved"}', values: '0x10 1x50' }
      - { series: 'meridian_link_unsteady{node="us-1",peer="eu-1"}', values: '0x10 1x50' }
    promql_expr_test:
      - { expr: 'count(ALERTS{alertname="MeridianDiskSlow",alertstate="firing"})', eval_time: 30m, exp_samples: [{ labels: '{}', value: 1 }] }
      - { expr: 'count(ALERTS{alertname="MeridianNodeSlow",alertstate="firing"})', eval_time: 30m, exp_samples: [{ labels: '{}', value: 1 }] }
      - { expr: 'count(ALERTS{alertname="MeridianLinkUnsteady",alertstate="firing"})', eval_time: 30m, exp_samples: [{ labels: '{}', value: 1 }] }
  - name: one token ends in a day, as two nodes say, and another in a month
    interval: 1m
    input_series:
      - { series: 'meridian_token_expiry_seconds{node="us-1",token="cart",id="1"}', values: '86400x90' }
      - { series: 'meridian_token_expiry_seconds{node="eu-1",token="cart",id="1"}', values: '86400x90' }
      - { series: 'meridian_token_expiry_seconds{node="us-1",token="mail",id="2"}', values: '2600000x90' }
    promql_expr_test:
      - { expr: 'count by (token) (ALERTS{alertname="MeridianTokenExpires",alertstate="firing"})', eval_time: 80m, exp_samples: [{ labels: '{token="cart"}', value: 1 }] }
