# Scrapes the masters. Create the token with: clusterctl token add prometheus --role read > token
rule_files:
  - alerts.yml

scrape_configs:
  - job_name: clusterctl  # add a job for each further cluster, such as clusterctl-staging
    honor_labels: true  # clusterctl_master_info keeps its own label `cluster`
    scheme: https  # for a master on 127.0.0.1 without serve.tls, remove this and tls_config
    tls_config:
      ca_file: master.pem  # the authority of serve.tls.cert, or that certificate if it is self-signed
    authorization:
      credentials_file: token
    static_configs:
      - targets: ["10.0.0.11:8470", "10.0.0.12:8470", "10.0.0.14:8470"]  # list every master
        labels: {cluster: production}  # as `cluster` in cluster.yaml
