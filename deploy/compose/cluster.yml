# A six-node Redis Cluster: three masters with one replica each. See README.md.
#
# Each node announces its hostname and uses a distinct port, published on the host's loopback
# interface. The same addresses therefore work outside Docker if the names resolve to 127.0.0.1.
# Hostnames also let a node rejoin after its IP address changes.

x-node: &node
  image: vedette:latest
  networks: [vedette]
  restart: "no"
  stop_grace_period: 15m

services:
  node1:
    <<: *node
    hostname: node1
    ports: ["127.0.0.1:7001:7001", "127.0.0.1:9001:9001"]
    command: server /etc/vedette/node.conf --port 7001 --http-port 9001 --cluster-announce-hostname node1
    volumes: ["./node.conf:/etc/vedette/node.conf:ro", "node1:/data"]
  node2:
    <<: *node
    hostname: node2
    ports: ["127.0.0.1:7002:7002", "127.0.0.1:9002:9002"]
    command: server /etc/vedette/node.conf --port 7002 --http-port 9002 --cluster-announce-hostname node2
    volumes: ["./node.conf:/etc/vedette/node.conf:ro", "node2:/data"]
  node3:
    <<: *node
    hostname: node3
    ports: ["127.0.0.1:7003:7003", "127.0.0.1:9003:9003"]
    command: server /etc/vedette/node.conf --port 7003 --http-port 9003 --cluster-announce-hostname node3
    volumes: ["./node.conf:/etc/vedette/node.conf:ro", "node3:/data"]
  node4:
    <<: *node
    hostname: node4
    ports: ["127.0.0.1:7004:7004", "127.0.0.1:9004:9004"]
    command: server /etc/vedette/node.conf --port 7004 --http-port 9004 --cluster-announce-hostname node4
    volumes: ["./node.conf:/etc/vedette/node.conf:ro", "node4:/data"]
  node5:
    <<: *node
    hostname: node5
    ports: ["127.0.0.1:7005:7005", "127.0.0.1:9005:9005"]
    command: server /etc/vedette/node.conf --port 7005 --http-port 9005 --cluster-announce-hostname node5
    volumes: ["./node.conf:/etc/vedette/node.conf:ro", "node5:/data"]
  node6:
    <<: *node
    hostname: node6
    ports: ["127.0.0.1:7006:7006", "127.0.0.1:9006:9006"]
    command: server /etc/vedette/node.conf --port 7006 --http-port 9006 --cluster-announce-hostname node6
    volumes: ["./node.conf:/etc/vedette/node.conf:ro", "node6:/data"]

  # Creates the cluster and exits. Does nothing if the cluster already exists.
  create:
    image: vedette:latest
    networks: [vedette]
    command: cluster create --replicas 1 node1:7001 node2:7002 node3:7003 node4:7004 node5:7005 node6:7006
    healthcheck: {disable: true}

  # Two extra nodes for scaling out: docker-compose -f cluster.yml --profile grow up -d
  node7:
    <<: *node
    hostname: node7
    ports: ["127.0.0.1:7007:7007", "127.0.0.1:9007:9007"]
    command: server /etc/vedette/node.conf --port 7007 --http-port 9007 --cluster-announce-hostname node7
    volumes: ["./node.conf:/etc/vedette/node.conf:ro", "node7:/data"]
    profiles: [grow]
  node8:
    <<: *node
    hostname: node8
    ports: ["127.0.0.1:7008:7008", "127.0.0.1:9008:9008"]
    command: server /etc/vedette/node.conf --port 7008 --http-port 9008 --cluster-announce-hostname node8
    volumes: ["./node.conf:/etc/vedette/node.conf:ro", "node8:/data"]
    profiles: [grow]

networks:
  vedette: {}

volumes:
  node1: {}
  node2: {}
  node3: {}
  node4: {}
  node5: {}
  node6: {}
  node7: {}
  node8: {}
