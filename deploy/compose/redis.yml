# Runs the data servers from the official Redis image, in no-loss mode under Vedette sentinels:
#
#   docker-compose -f docker-compose.yml -f redis.yml up -d
#
# The guarantee covers only clients of the proxy; see README.md. Each server starts parked
# (--replicaof 127.0.0.1 0), and refuses writes until the sentinels give it a role.
#
# They use separate volumes, because the Redis image runs as a different user. So do the sentinels,
# whose usual volumes record the state of the Vedette servers.
#
# Add `--appendonly yes` for new volumes. It is not set here because Redis, unlike Vedette, then
# ignores an existing dump.rdb and starts empty. With existing data, first send each server
# CONFIG SET appendonly yes, and wait for the rewrite to finish.

x-redis: &redis
  image: ${REDIS_IMAGE:-redis:7}

services:
  data1:
    <<: *redis
    command: redis-server --port 6379 --protected-mode no --dir /data --replica-announce-ip data1 --repl-diskless-sync-delay 0 --replicaof 127.0.0.1 0
    volumes: ["redis1:/data"]
    healthcheck: {test: ["CMD", "redis-cli", "-p", "6379", "ping"], interval: 2s}
  data2:
    <<: *redis
    command: redis-server --port 6380 --protected-mode no --dir /data --replica-announce-ip data2 --repl-diskless-sync-delay 0 --replicaof 127.0.0.1 0
    volumes: ["redis2:/data"]
    healthcheck: {test: ["CMD", "redis-cli", "-p", "6380", "ping"], interval: 2s}
  data3:
    <<: *redis
    command: redis-server --port 6381 --protected-mode no --dir /data --replica-announce-ip data3 --repl-diskless-sync-delay 0 --replicaof 127.0.0.1 0
    volumes: ["redis3:/data"]
    healthcheck: {test: ["CMD", "redis-cli", "-p", "6381", "ping"], interval: 2s}

  sentinel1:
    volumes: ["./redis-sentinel.conf:/etc/vedette/sentinel.conf:ro", "redis-sentinel1:/data"]
  sentinel2:
    volumes: ["./redis-sentinel.conf:/etc/vedette/sentinel.conf:ro", "redis-sentinel2:/data"]
  sentinel3:
    volumes: ["./redis-sentinel.conf:/etc/vedette/sentinel.conf:ro", "redis-sentinel3:/data"]

volumes:
  redis1: {}
  redis2: {}
  redis3: {}
  redis-sentinel1: {}
  redis-sentinel2: {}
  redis-sentinel3: {}
