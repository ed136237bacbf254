# Scrapes the nodes of compose.yaml from the same machine. For other nodes, list their 'node.http' addresses, with one job for each cluster.
global:
  scrape_interval: 15s
  evaluation_interval: 15s
rule_files: [alerts.yml]
scrape_configs:
  - job_name: file-replication
    static_configs:
      - targets: ["127.0.0.1:8471", "127.0.0.1:8472", "127.0.0.1:8473"]
