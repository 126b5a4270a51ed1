# Scrapes three machines that each run `nuthatch start --processes 2 --http-port 9379`.
global:
  scrape_interval: 15s
  evaluation_interval: 15s
rule_files: [alerts.yml]
scrape_configs:
  - job_name: nuthatch
    static_configs:
      - targets: [10.0.0.1:9379, 10.0.0.1:9380, 10.0.0.2:9379, 10.0.0.2:9380, 10.0.0.3:9379, 10.0.0.3:9380]
