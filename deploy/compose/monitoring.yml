# Adds Prometheus with Vedette's alerting rules and Grafana with its dashboards:
#
#   docker-compose -f docker-compose.yml -f monitoring.yml up -d
#
# Prometheus is at http://127.0.0.1:9090, Grafana at http://127.0.0.1:3000. Neither needs a login.

services:
  prometheus:
    image: prom/prometheus
    networks: [vedette]
    ports: ["127.0.0.1:9090:9090"]
    volumes:
      - "./monitoring/prometheus.yml:/etc/prometheus/prometheus.yml:ro"
      - "../prometheus/vedette.rules.yml:/etc/prometheus/vedette.rules.yml:ro"
  grafana:
    image: grafana/grafana
    networks: [vedette]
    ports: ["127.0.0.1:3000:3000"]
    environment:
      GF_AUTH_ANONYMOUS_ENABLED: "true"
      GF_AUTH_ANONYMOUS_ORG_ROLE: Admin
    volumes:
      - "./monitoring/source.yml:/etc/grafana/provisioning/datasources/vedette.yml:ro"
      - "./monitoring/dashboards.yml:/etc/grafana/provisioning/dashboards/vedette.yml:ro"
      - "../grafana:/var/lib/grafana/dashboards:ro"
