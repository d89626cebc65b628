# A Prometheus configuration that scrapes three nodes. rules.yaml expects the job name "meridian".
rule_files: [rules.yaml]
scrape_configs:
  - job_name: meridian
    # Meridian's own labels, such as node and region, win over those of the target.
    honor_labels: true
    # With access control: meridian token create prometheus --role monitor --save prometheus.token
    authorization: { credentials_file: /etc/prometheus/prometheus.token }
    # Leave out these two if the nodes do not use TLS.
    scheme: https
    tls_config: { ca_file: /etc/prometheus/ca.pem }
    static_configs:
      - targets: ["us.example:8001", "eu.example:8001", "ap.example:8001"]
