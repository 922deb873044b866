# The reference deployment: what `vedette init` writes. See docs/how-to/kubernetes.md.
# It needs the Secret vedette-tls, and applies only to a new installation.

auth:
  aclUsers: true

tls:
  enabled: true
  existingSecret: vedette-tls
  authClients: true

noLoss:
  enabled: true

server:
  appendonly: true
  appendfsync: always
  config:
    startup-gate-timeout: 2147483647
    client-list-without-permission: own
    config-get-without-permission: public
    # See docs/reference/defaults.md.
    fair-client-limits: "yes"
    repl-backlog-size: 16777216
    repl-diskless-sync-delay: 0
    client-output-buffer-limit: normal 0 0 0 slave 268435456 67108864 3600 pubsub 33554432 8388608 60
    save: "" # remove this line if you copy dump.rdb, or disable appendonly

sentinel:
  masterConfig:
    down-after-milliseconds: 5000
    failover-timeout: 60000
    crash-down-after-milliseconds: 20
    fast-detection: auto
