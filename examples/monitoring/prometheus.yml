# Scrapes the masters. Create the token with: clusterctl token add prometheus --role read > token
rule_files:
  - alerts.yml

scrape_configs:
  - job_name: clusterctl
    scheme: https  # for a master on 127.0.0.1 without serve.tls, remove this and tls_config
    tls_config:
      ca_file: master.pem  # the authority of serve.tls.cert, or that certificate if it is self-signed
    authorization:
      credentials_file: token
    static_configs:
      - targets: ["10.0.0.11:8470", "10.0.0.12:8470", "10.0.0.14:8470"]  # list every master
