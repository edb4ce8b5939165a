# A Prometheus configuration for one cluster. Paths are relative to this file. Create the client certificate with
#   leasehold pki user --user prometheus --group system:monitoring
global:
  scrape_interval: 15s
  evaluation_interval: 15s

rule_files: [rules.yaml]

scrape_configs:
  # List every node, not the load balancer. A second cluster with a different CA needs its own entry, with a different job_name, the
  # same job label, and a different cluster label.
  - job_name: leasehold
    scheme: https
    tls_config: {ca_file: ca.crt, cert_file: prometheus.crt, key_file: prometheus.key}
    static_configs:
      - targets: ["host1:7443", "host2:7443", "host3:7443"]
        labels: {job: leasehold, cluster: main}

  # The --metrics-listen of each `leasehold proxy`. Remove this entry if you run none.
  - job_name: leasehold-balancer
    static_configs:
      - targets: ["balancer:7494"]
        labels: {cluster: main}
