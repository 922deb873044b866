# Prometheus scrape configuration for the Compose deployment.
global:
  scrape_interval: 5s
  evaluation_interval: 5s

rule_files:
  - vedette.rules.yml

scrape_configs:
  - job_name: vedette-sentinel
    static_configs:
      - targets: ["sentinel1:8379", "sentinel2:8380", "sentinel3:8381"]
  - job_name: vedette-server
    static_configs:
      - targets: ["data1:9379", "data2:9379", "data3:9379"]
  - job_name: vedette-proxy
    static_configs:
      - targets: ["proxy:9400"]
