# Three data servers, three sentinels, a proxy, continuous backups, and two test clients that write
# continuously. See README.md.
#
# Services use hostnames, so a container can rejoin after its IP address changes. Each uses a
# distinct port, published on the host's loopback interface. The same addresses therefore work
# outside Docker if the names resolve to 127.0.0.1.

x-data: &data
  image: vedette:latest
  networks: [vedette]
  restart: "no"
  stop_grace_period: 15m

x-sentinel: &sentinel
  image: vedette:latest
  networks: [vedette]
  restart: "no"

x-environment: &environment
  VEDETTE_SENTINELS: sentinel1:26379,sentinel2:26380,sentinel3:26381 # for `docker-compose exec sentinel1 /vedette status`

services:
  data1:
    <<: *data
    hostname: data1
    ports: ["127.0.0.1:6379:6379"]
    command: server --port 6379 --http-port 9379 --protected-mode no --dir /data --appendonly yes --appendfsync always --replica-announce-ip data1 --repl-diskless-sync-delay 0
    volumes: ["data1:/data"]
  data2:
    <<: *data
    hostname: data2
    ports: ["127.0.0.1:6380:6380"]
    command: server --port 6380 --http-port 9379 --protected-mode no --dir /data --appendonly yes --appendfsync always --replica-announce-ip data2 --repl-diskless-sync-delay 0 --replicaof data1 6379
    volumes: ["data2:/data"]
  data3:
    <<: *data
    hostname: data3
    ports: ["127.0.0.1:6381:6381"]
    command: server --port 6381 --http-port 9379 --protected-mode no --dir /data --appendonly yes --appendfsync always --replica-announce-ip data3 --repl-diskless-sync-delay 0 --replicaof data1 6379
    volumes: ["data3:/data"]

  # The sentinels share one read-only sentinel.conf and keep their state in their own volumes.
  sentinel1:
    <<: *sentinel
    hostname: sentinel1
    environment: *environment
    ports: ["127.0.0.1:26379:26379", "127.0.0.1:8379:8379"]
    command: sentinel /etc/vedette/sentinel.conf --port 26379 --sentinel announce-ip sentinel1 --sentinel http-port 8379
    volumes: ["./sentinel.conf:/etc/vedette/sentinel.conf:ro", "sentinel1:/data"]
  sentinel2:
    <<: *sentinel
    hostname: sentinel2
    environment: *environment
    ports: ["127.0.0.1:26380:26380", "127.0.0.1:8380:8380"]
    command: sentinel /etc/vedette/sentinel.conf --port 26380 --sentinel announce-ip sentinel2 --sentinel http-port 8380
    volumes: ["./sentinel.conf:/etc/vedette/sentinel.conf:ro", "sentinel2:/data"]
  sentinel3:
    <<: *sentinel
    hostname: sentinel3
    environment: *environment
    ports: ["127.0.0.1:26381:26381", "127.0.0.1:8381:8381"]
    command: sentinel /etc/vedette/sentinel.conf --port 26381 --sentinel announce-ip sentinel3 --sentinel http-port 8381
    volumes: ["./sentinel.conf:/etc/vedette/sentinel.conf:ro", "sentinel3:/data"]

  # One address for applications, also on the host: redis-cli -p 6400
  proxy:
    image: vedette:latest
    networks: [vedette]
    hostname: proxy
    environment: *environment
    ports: ["127.0.0.1:6400:6400"]
    command: proxy --master mymaster --bind 0.0.0.0 --port 6400 --http-port 9400
    stop_grace_period: 15s

  # A daily snapshot and the replication stream, in a volume. For S3, set the location and AWS_*.
  backup:
    image: vedette:latest
    networks: [vedette]
    environment:
      <<: *environment
      VEDETTE_MASTER: mymaster
      VEDETTE_BACKUP_LOCATION: /data/backups
      VEDETTE_BACKUP_WORK_DIR: /data
    command: backup run --every 24h --keep 7d
    volumes: ["backup:/data"]
    stop_grace_period: 20s
    healthcheck: # it has no port; `vedette status` reports stale backups
      test: ["CMD", "/vedette", "version"]
      interval: 2s

  # A Sentinel-aware client, and a plain client behind the proxy.
  watch: &watch
    image: vedette:latest
    networks: [vedette]
    environment: *environment
    command: watch
    healthcheck:
      test: ["CMD", "/vedette", "version"]
      interval: 2s
  watch-proxy:
    <<: *watch
    command: watch --proxy proxy:6400
    depends_on: [proxy]

networks:
  vedette: {}

volumes:
  data1: {}
  data2: {}
  data3: {}
  sentinel1: {}
  sentinel2: {}
  sentinel3: {}
  backup: {}
