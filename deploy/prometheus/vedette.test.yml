# promtool test rules vedette.test.yml
rule_files:
  - vedette.rules.yml

evaluation_interval: 10s

tests:
  - name: a master fails and the failover completes in time
    interval: 10s
    input_series:
      - series: vedette_sentinel_master_up{master="m", instance="s1"}
        values: 1x5 0 0 1x60
      - series: vedette_sentinel_master_up{master="m", instance="s2"}
        values: 1x5 0 0 1x60
      - series: vedette_sentinel_failovers_total{master="m", outcome="done", instance="s1"}
        values: 0x7 1x60
    alert_rule_test:
      - eval_time: 2m
        alertname: VedetteMasterDown
      - eval_time: 2m
        alertname: VedetteFailover
        exp_alerts:
          - exp_labels: {severity: info, master: m}
            exp_annotations:
              summary: m has a new master
              runbook_url: https://github.com/vedette-ha/vedette/blob/main/docs/runbooks/VedetteFailover.md

  - name: a master continues alone
    interval: 10s
    input_series:
      - series: vedette_sentinel_master_replaceable{master="m", instance="s1"}
        values: 0x60
      - series: vedette_sentinel_finding{master="m", kind="one-copy", health="degraded", about="", instance="s1"}
        values: 1x60
    alert_rule_test:
      - eval_time: 8m
        alertname: VedetteMasterNotReplaceable
      - eval_time: 8m
        alertname: VedetteFinding
      - eval_time: 3m
        alertname: VedetteMasterAlone
        exp_alerts:
          - exp_labels: {severity: critical, master: m}
            exp_annotations:
              summary: 'New writes to m have only one copy: the master has no in-sync replica'
              runbook_url: https://github.com/vedette-ha/vedette/blob/main/docs/runbooks/VedetteMasterAlone.md

  - name: a master fails and there is no failover
    interval: 10s
    input_series:
      - series: vedette_sentinel_master_up{master="m", instance="s1"}
        values: 1x5 0x60
      - series: vedette_sentinel_master_up{master="m", instance="s2"}
        values: 1x5 0x60
    alert_rule_test:
      - eval_time: 1m10s
        alertname: VedetteMasterDown
      - eval_time: 2m
        alertname: VedetteMasterDown
        exp_alerts:
          - exp_labels: {severity: critical, master: m}
            exp_annotations:
              summary: No sentinel can reach the master m, and no failover has completed
              runbook_url: https://github.com/vedette-ha/vedette/blob/main/docs/runbooks/VedetteMasterDown.md

  - name: only one sentinel cannot reach the master
    interval: 10s
    input_series:
      - series: vedette_sentinel_master_up{master="m", instance="s1"}
        values: 0x60
      - series: vedette_sentinel_master_up{master="m", instance="s2"}
        values: 1x60
    alert_rule_test:
      - eval_time: 5m
        alertname: VedetteMasterDown

  - name: one sentinel of three is lost, then another
    interval: 10s
    input_series:
      - series: vedette_sentinel_master_sentinels_spare{master="m", instance="s1"}
        values: 0x40 -1x40
      - series: vedette_sentinel_master_sentinels_known{master="m", instance="s1"}
        values: 3x80
    alert_rule_test:
      - eval_time: 6m
        alertname: VedetteOneSentinelFromNoQuorum
        exp_alerts:
          - exp_labels: {severity: warning, master: m}
            exp_annotations:
              summary: One more sentinel failure would make it impossible to fail over m
              runbook_url: https://github.com/vedette-ha/vedette/blob/main/docs/runbooks/VedetteOneSentinelFromNoQuorum.md
      - eval_time: 9m
        alertname: VedetteNoQuorum
        exp_alerts:
          - exp_labels: {severity: critical, master: m}
            exp_annotations:
              summary: Too few sentinels are reachable to fail over m
              runbook_url: https://github.com/vedette-ha/vedette/blob/main/docs/runbooks/VedetteNoQuorum.md

  - name: the memory alert fires only if maxmemory is set
    interval: 10s
    input_series:
      - series: vedette_server_memory_used_bytes{instance="a"}
        values: 1000x60
      - series: vedette_server_memory_max_bytes{instance="a"}
        values: 0x60
      - series: vedette_server_memory_used_bytes{instance="b"}
        values: 990x60
      - series: vedette_server_memory_max_bytes{instance="b"}
        values: 1000x60
    alert_rule_test:
      - eval_time: 6m
        alertname: VedetteServerMemoryFull
        exp_alerts:
          - exp_labels: {severity: warning, instance: b}
            exp_annotations:
              summary: The server b uses 99% of maxmemory
              runbook_url: https://github.com/vedette-ha/vedette/blob/main/docs/runbooks/VedetteServerMemoryFull.md

  - name: writes are rejected with OOM
    interval: 10s
    input_series:
      - series: vedette_sentinel_finding{master="m", kind="memory-full", health="degraded", about="10.0.0.1:6379", instance="s1"}
        values: 1x60
      - series: vedette_sentinel_finding{master="m", kind="few-sentinels", health="healthy", about="", instance="s1"}
        values: 1x60
    alert_rule_test:
      - eval_time: 4m
        alertname: VedetteFinding
      - eval_time: 6m
        alertname: VedetteFinding
        exp_alerts:
          - exp_labels: {severity: warning, master: m, kind: memory-full, about: '10.0.0.1:6379'}
            exp_annotations:
              summary: 'Sentinels report a problem with m: memory-full 10.0.0.1:6379'
              runbook_url: https://github.com/vedette-ha/vedette/blob/main/docs/runbooks/VedetteFinding.md

  - name: the only replica is down, and its host is a scrape target
    interval: 10s
    input_series:
      - series: vedette_sentinel_master_up{master="m", instance="s1"}
        values: 1x60
      - series: vedette_sentinel_master_replaceable{master="m", instance="s1"}
        values: 0x60
      - series: vedette_sentinel_replica_up{master="m", replica="10.0.0.2:6379", instance="s1"}
        values: 0x60
      - series: vedette_sentinel_finding{master="m", kind="refused", health="degraded", about="10.0.0.2:6379", instance="s1"}
        values: 1x60
      - series: vedette_port_info{job="vedette-server", instance="10.0.0.2:9121", port="6379"}
        values: 1 stale
      - series: up{job="vedette-server", instance="10.0.0.2:9121"}
        values: 0x60
      - series: 'vedette_sentinel_finding_text{master="m", kind="refused", about="10.0.0.2:6379", text="The replica 10.0.0.2:6379 is not running.", instance="s1"}'
        values: 2x60
      - series: 'vedette_sentinel_finding_text{master="m", kind="few-sentinels", about="", text="There are only 2 sentinels.", instance="s1"}'
        values: 1x60
    alert_rule_test:
      - eval_time: 9m
        alertname: VedetteMasterNotReplaceable
        exp_alerts:
          - exp_labels: {severity: critical, master: m}
            exp_annotations:
              summary: The replica 10.0.0.2:6379 is not running.
              runbook_url: https://github.com/vedette-ha/vedette/blob/main/docs/runbooks/VedetteMasterNotReplaceable.md
      - {eval_time: 9m, alertname: VedetteReplicaDown}
      - {eval_time: 9m, alertname: VedetteFinding}
      - {eval_time: 9m, alertname: VedetteTargetDown}

  - name: a shard of a supervised cluster has lost its replica
    interval: 10s
    input_series:
      - series: vedette_sentinel_master_up{master="orders/1", instance="s1"}
        values: 1x60
      - series: vedette_sentinel_master_up{master="orders/2", instance="s1"}
        values: 1x60
      - series: vedette_sentinel_master_replaceable{master="orders/1", instance="s1"}
        values: 0x60
      - series: vedette_sentinel_master_replaceable{master="orders/2", instance="s1"}
        values: 1x60
      - series: 'vedette_sentinel_finding_text{master="orders/1", kind="refused", about="10.0.0.2:7002", text="The replica 10.0.0.2:7002 is not running.", instance="s1"}'
        values: 1x60
    alert_rule_test:
      - eval_time: 9m
        alertname: VedetteMasterNotReplaceable
        exp_alerts:
          - exp_labels: {severity: critical, master: orders/1}
            exp_annotations:
              summary: The replica 10.0.0.2:7002 is not running.
              runbook_url: https://github.com/vedette-ha/vedette/blob/main/docs/runbooks/VedetteMasterNotReplaceable.md

  - name: a scraped server reports failed saves in its own metrics
    interval: 10s
    input_series:
      - series: vedette_port_info{instance="10.0.0.1:9121", port="6379"}
        values: 1x90
      - series: vedette_server_rdb_last_save_ok{instance="10.0.0.1:9121"}
        values: 0x60
      - series: vedette_sentinel_finding{master="m", kind="disk", health="degraded", about="10.0.0.1:6379", instance="s1"}
        values: 1x60
      - series: vedette_sentinel_finding{master="m", kind="syncing", health="degraded", about="10.0.0.2:6379", instance="s1"}
        values: 1x60
    alert_rule_test:
      - eval_time: 9m
        alertname: VedetteFinding
        exp_alerts:
          - exp_labels: {severity: warning, master: m, kind: syncing, about: '10.0.0.2:6379'}
            exp_annotations:
              summary: 'Sentinels report a problem with m: syncing 10.0.0.2:6379'
              runbook_url: https://github.com/vedette-ha/vedette/blob/main/docs/runbooks/VedetteFinding.md

  - name: one of five sentinels is down, a finding without a master label
    interval: 10s
    input_series:
      - series: vedette_sentinel_finding{master="", kind="sentinel-refused", health="degraded", about="10.0.0.5:26379", instance="s1"}
        values: 1x60
      - series: vedette_sentinel_finding{master="", kind="sentinel-refused", health="degraded", about="10.0.0.5:26379", instance="s2"}
        values: 1x60
    alert_rule_test:
      - eval_time: 9m
        alertname: VedetteFinding
        exp_alerts:
          - exp_labels: {severity: warning, kind: sentinel-refused, about: '10.0.0.5:26379'}
            exp_annotations:
              summary: 'Sentinels report a problem: sentinel-refused 10.0.0.5:26379'
              runbook_url: https://github.com/vedette-ha/vedette/blob/main/docs/runbooks/VedetteFinding.md

  - name: a cluster master fails and the failover completes in time
    interval: 10s
    input_series:
      - series: vedette_server_cluster_up{job="vedette-server", instance="n1"}
        values: 1x5 0 1x60
      - series: vedette_server_cluster_up{job="vedette-server", instance="n2"}
        values: 1x67
    alert_rule_test:
      - eval_time: 2m
        alertname: VedetteClusterDown

  - name: a cluster master fails and there is no failover
    interval: 10s
    input_series:
      - series: vedette_server_cluster_up{job="vedette-server", instance="n1"}
        values: 1x5 0x60
      - series: vedette_server_cluster_up{job="vedette-server", instance="n2"}
        values: 1x5 0x60
    alert_rule_test:
      - eval_time: 3m
        alertname: VedetteClusterDown
        exp_alerts:
          - exp_labels: {severity: critical, job: vedette-server}
            exp_annotations:
              summary: Nodes of the cluster vedette-server are rejecting commands (CLUSTERDOWN)
              runbook_url: https://github.com/vedette-ha/vedette/blob/main/docs/runbooks/VedetteClusterDown.md

  - name: a slot migration was interrupted
    interval: 1m
    input_series:
      - series: vedette_server_cluster_slots_open{job="vedette-server", instance="n1"}
        values: 0x5 1x60
    alert_rule_test:
      - eval_time: 20m
        alertname: VedetteClusterSlotsOpen
      - eval_time: 40m
        alertname: VedetteClusterSlotsOpen
        exp_alerts:
          - exp_labels: {severity: warning, job: vedette-server}
            exp_annotations:
              summary: Slots of the cluster vedette-server have been migrating for 30 minutes
              runbook_url: https://github.com/vedette-ha/vedette/blob/main/docs/runbooks/VedetteClusterSlotsOpen.md

  - name: master links fail in a set with one replica and in a set with two
    interval: 10s
    input_series:
      - series: vedette_sentinel_master_replaceable{master="m", instance="s1"}
        values: 0x90
      - series: vedette_sentinel_master_replaceable{master="n", instance="s1"}
        values: 1x90
      - series: vedette_sentinel_replica_master_link_up{master="m", replica="10.0.0.2:6379", instance="s1"}
        values: 0x90
      - series: vedette_sentinel_replica_lag_seconds{master="m", replica="10.0.0.2:6379", instance="s1"}
        values: 0+10x90
      - series: vedette_port_info{job="vedette-server", instance="10.0.0.2:9121", port="6379"}
        values: 1x90
      - series: vedette_port_info{job="vedette-server", instance="10.0.1.2:9121", port="6379"}
        values: 1x90
      - series: vedette_server_master_link_up{job="vedette-server", instance="10.0.0.2:9121"}
        values: 0x90
      - series: vedette_server_master_link_up{job="vedette-server", instance="10.0.1.2:9121"}
        values: 0x90
      - series: vedette_sentinel_finding{master="m", kind="unlinked", health="degraded", about="10.0.0.2:6379", instance="s1"}
        values: 1x90
      - series: vedette_sentinel_finding{master="n", kind="unlinked", health="degraded", about="10.0.1.2:6379", instance="s1"}
        values: 1x90
    alert_rule_test:
      - eval_time: 12m
        alertname: VedetteMasterNotReplaceable
        exp_alerts:
          - exp_labels: {severity: critical, master: m}
            exp_annotations:
              summary: No replica of m is eligible for promotion
              runbook_url: https://github.com/vedette-ha/vedette/blob/main/docs/runbooks/VedetteMasterNotReplaceable.md
      - eval_time: 12m
        alertname: VedetteServerLostMaster
        exp_alerts:
          - exp_labels: {severity: warning, job: vedette-server, instance: '10.0.1.2:9121'}
            exp_annotations:
              summary: 'The replica 10.0.1.2:9121 is disconnected from its master'
              runbook_url: https://github.com/vedette-ha/vedette/blob/main/docs/runbooks/VedetteServerLostMaster.md
      - {eval_time: 12m, alertname: VedetteReplicaLags}
      - {eval_time: 12m, alertname: VedetteFinding}

  - name: a lagging standby has its own alert
    interval: 1m
    input_series:
      - series: vedette_sentinel_standby_lag_seconds{master="m", replica="10.0.0.4:6379", instance="s1"}
        values: 40x20
      - series: vedette_sentinel_replica_lag_seconds{master="m", replica="10.0.0.4:6379", instance="s1"}
        values: 40x20
    alert_rule_test:
      - eval_time: 3m
        alertname: VedetteStandbyLags
        exp_alerts:
          - exp_labels: {severity: warning, master: m, replica: '10.0.0.4:6379'}
            exp_annotations:
              summary: 'The standby 10.0.0.4:6379 of m is 40s behind'
              runbook_url: https://github.com/vedette-ha/vedette/blob/main/docs/runbooks/VedetteStandbyLags.md
      - {eval_time: 12m, alertname: VedetteReplicaLags}

  - name: a loss is unknown until the old master returns, and is then reported for an hour
    interval: 1m
    input_series:
      - series: vedette_sentinel_master_recent_unknown_losses{master="m", instance="s1"}
        values: 0 0 1x4 0x70
      - series: vedette_sentinel_master_recent_lost_bytes{master="m", instance="s1"}
        values: 0x6 2048x59 0x10
      - series: vedette_sentinel_master_recent_lost_bytes{master="m", instance="s2"}
        values: 0x6 2048x59 0x10
    alert_rule_test:
      - {eval_time: 1m, alertname: VedetteWritesPossiblyLost}
      - eval_time: 3m
        alertname: VedetteWritesPossiblyLost
        exp_alerts:
          - exp_labels: {severity: warning, master: m}
            exp_annotations:
              summary: m may have lost writes; the amount is unknown
              runbook_url: https://github.com/vedette-ha/vedette/blob/main/docs/runbooks/VedetteWritesPossiblyLost.md
      - {eval_time: 3m, alertname: VedetteWritesLost}
      - eval_time: 8m
        alertname: VedetteWritesLost
        exp_alerts:
          - exp_labels: {severity: critical, master: m}
            exp_annotations:
              summary: m lost at least 2048 bytes of writes
              runbook_url: https://github.com/vedette-ha/vedette/blob/main/docs/runbooks/VedetteWritesLost.md
      - {eval_time: 8m, alertname: VedetteWritesPossiblyLost}
      - {eval_time: 70m, alertname: VedetteWritesLost}

  - name: one sentinel has a slow disk
    interval: 10s
    input_series:
      - series: vedette_raft_store_write_duration_seconds_sum{instance="s1"}
        values: 0+4x60
      - series: vedette_raft_store_write_duration_seconds_count{instance="s1"}
        values: 0+10x60
      - series: vedette_raft_store_write_duration_seconds_sum{instance="s2"}
        values: 0+0.1x60
      - series: vedette_raft_store_write_duration_seconds_count{instance="s2"}
        values: 0+10x60
    alert_rule_test:
      - eval_time: 8m
        alertname: VedetteSentinelDiskSlow
        exp_alerts:
          - exp_labels: {severity: warning, instance: s1}
            exp_annotations:
              summary: 'The disk of the sentinel s1 is slow: failovers take longer'
              runbook_url: https://github.com/vedette-ha/vedette/blob/main/docs/runbooks/VedetteSentinelDiskSlow.md

  - name: one sentinel misses a backup report, and later the backups stop
    interval: 1m
    input_series:
      - series: vedette_sentinel_backup_stale{master="m", instance="s1"}
        values: 1x30
      - series: vedette_sentinel_finding{master="m", kind="backup-stale", health="degraded", about="", instance="s1"}
        values: 1x30
      - series: vedette_sentinel_finding_text{master="m", kind="backup-stale", about="", text="The continuous backup of m has stalled.", instance="s1"}
        values: 1x30
      - series: vedette_sentinel_backup_stale{master="m", instance="s2"}
        values: 0x10 1x10 0x10
      - series: vedette_sentinel_backup_stale{master="orders", instance="s1"}
        values: 0x10 1x10 0x10
    alert_rule_test:
      - {eval_time: 10m, alertname: VedetteBackupStale}
      - {eval_time: 10m, alertname: VedetteFinding}
      - eval_time: 18m
        alertname: VedetteBackupStale
        exp_alerts:
          - exp_labels: {severity: warning, master: m}
            exp_annotations:
              summary: The continuous backup of m has stalled.
              runbook_url: https://github.com/vedette-ha/vedette/blob/main/docs/runbooks/VedetteBackupStale.md
          - exp_labels: {severity: warning, master: orders}
            exp_annotations:
              summary: The backups of orders are stale
              runbook_url: https://github.com/vedette-ha/vedette/blob/main/docs/runbooks/VedetteBackupStale.md
      - {eval_time: 25m, alertname: VedetteBackupStale}

  - name: a new node has not been added to the cluster yet
    interval: 10s
    input_series:
      - series: vedette_server_cluster_up{job="vedette-server", instance="n1"}
        values: 1x30 0x30
      - series: vedette_server_cluster_nodes{job="vedette-server", instance="n1"}
        values: 3x60
      - series: vedette_server_cluster_slots_assigned{job="vedette-server", instance="n1"}
        values: 16384x30 0x30
      - series: vedette_server_cluster_up{job="vedette-server", instance="new"}
        values: 0x60
      - series: vedette_server_cluster_nodes{job="vedette-server", instance="new"}
        values: 1x60
      - series: vedette_server_cluster_slots_assigned{job="vedette-server", instance="new"}
        values: 0x60
    alert_rule_test:
      - {eval_time: 4m, alertname: VedetteClusterDown}
      - eval_time: 8m
        alertname: VedetteClusterDown
        exp_alerts:
          - exp_labels: {severity: critical, job: vedette-server}
            exp_annotations:
              summary: 'Nodes of the cluster vedette-server are rejecting commands (CLUSTERDOWN)'
              runbook_url: https://github.com/vedette-ha/vedette/blob/main/docs/runbooks/VedetteClusterDown.md

  - name: a server is down, and so is the proxy on its host
    interval: 10s
    input_series:
      - series: vedette_port_info{job="vedette-server", instance="10.0.0.2:9379", port="6379"}
        values: 1 stale
      - series: up{job="vedette-server", instance="10.0.0.2:9379"}
        values: 0x60
      - series: up{job="vedette-proxy", instance="10.0.0.2:9400"}
        values: 0x60
      - series: vedette_sentinel_finding{master="m", kind="refused", health="degraded", about="10.0.0.2:6379", instance="s1"}
        values: 1x60
    alert_rule_test:
      - eval_time: 9m
        alertname: VedetteTargetDown
        exp_alerts:
          - exp_labels: {severity: warning, job: vedette-proxy, instance: '10.0.0.2:9400'}
            exp_annotations:
              summary: 'Prometheus cannot scrape 10.0.0.2:9400'
              runbook_url: https://github.com/vedette-ha/vedette/blob/main/docs/runbooks/VedetteTargetDown.md

  - name: two replicas on one host lose their masters
    interval: 10s
    input_series:
      - series: vedette_port_info{job="vedette-server", instance="10.0.0.2:9379", port="6379"}
        values: 1x90
      - series: vedette_port_info{job="vedette-server", instance="10.0.0.2:9380", port="6380"}
        values: 1x90
      - series: vedette_sentinel_master_replaceable{master="m", instance="s1"}
        values: 0x60
      - series: vedette_sentinel_finding{master="m", kind="unlinked", health="degraded", about="10.0.0.2:6379", instance="s1"}
        values: 1x60
      - series: vedette_server_master_link_up{job="vedette-server", instance="10.0.0.2:9379"}
        values: 0x60
      - series: vedette_server_master_link_up{job="vedette-server", instance="10.0.0.2:9380"}
        values: 0x60
    alert_rule_test:
      - eval_time: 9m
        alertname: VedetteServerLostMaster
        exp_alerts:
          - exp_labels: {severity: warning, job: vedette-server, instance: '10.0.0.2:9380'}
            exp_annotations:
              summary: 'The replica 10.0.0.2:9380 is disconnected from its master'
              runbook_url: https://github.com/vedette-ha/vedette/blob/main/docs/runbooks/VedetteServerLostMaster.md

  - name: an alert hides neither other processes nor other faults
    interval: 10s
    input_series:
      - series: vedette_port_info{job="vedette-server", instance="10.0.0.1:9379", port="6379"}
        values: 1x90
      - series: vedette_port_info{job="vedette-sentinel", instance="10.0.0.1:8379", port="26379"}
        values: 1x90
      - series: vedette_server_rdb_last_save_ok{job="vedette-server", instance="10.0.0.1:9379"}
        values: 0x60
      - series: vedette_sentinel_finding{master="m", kind="disk", health="degraded", about="10.0.0.1:6379", instance="s1"}
        values: 1x60
      - series: vedette_sentinel_finding{master="m", kind="memory-full", health="degraded", about="10.0.0.1:6379", instance="s1"}
        values: 1x60
      - series: vedette_sentinel_finding{master="n", kind="disk", health="degraded", about="10.0.0.1:6380", instance="s1"}
        values: 1x60
      - series: vedette_sentinel_master_failover_paused{master="m", instance="s1"}
        values: 1x60
      - series: vedette_sentinel_finding{master="m", kind="paused", health="degraded", about="", instance="s1"}
        values: 1x60
      - series: vedette_sentinel_tilt{job="vedette-sentinel", instance="10.0.0.1:8379"}
        values: 1x60
      - series: vedette_sentinel_finding{master="", kind="tilt", health="degraded", about="10.0.0.1:26379", instance="s1"}
        values: 1x60
      - series: vedette_sentinel_finding{master="", kind="secret", health="degraded", about="10.0.0.3:26379", instance="s1"}
        values: 1x60
    alert_rule_test:
      - eval_time: 9m
        alertname: VedetteFinding
        exp_alerts:
          - exp_labels: {severity: warning, master: m, kind: memory-full, about: '10.0.0.1:6379'}
            exp_annotations:
              summary: 'Sentinels report a problem with m: memory-full 10.0.0.1:6379'
              runbook_url: https://github.com/vedette-ha/vedette/blob/main/docs/runbooks/VedetteFinding.md
          - exp_labels: {severity: warning, master: n, kind: disk, about: '10.0.0.1:6380'}
            exp_annotations:
              summary: 'Sentinels report a problem with n: disk 10.0.0.1:6380'
              runbook_url: https://github.com/vedette-ha/vedette/blob/main/docs/runbooks/VedetteFinding.md
          - exp_labels: {severity: warning, kind: secret, about: '10.0.0.3:26379'}
            exp_annotations:
              summary: 'Sentinels report a problem: secret 10.0.0.3:26379'
              runbook_url: https://github.com/vedette-ha/vedette/blob/main/docs/runbooks/VedetteFinding.md

  - name: the clients of one host time out
    interval: 10s
    input_series:
      - series: vedette_sentinel_master_clients_affected{master="m", instance="s1"}
        values: 1x60
    alert_rule_test:
      - {eval_time: 4m, alertname: VedetteClientsAffected}
      - eval_time: 6m
        alertname: VedetteClientsAffected
        exp_alerts:
          - exp_labels: {severity: warning, master: m}
            exp_annotations:
              summary: 'Some clients of m are failing or slow.'
              runbook_url: https://github.com/vedette-ha/vedette/blob/main/docs/runbooks/VedetteClientsAffected.md

  - name: slow commands block the master
    interval: 10s
    input_series:
      - series: vedette_sentinel_master_up{master="m", instance="s1"}
        values: 1x60
      - series: vedette_sentinel_finding{master="m", kind="slow-commands", health="degraded", about="10.0.0.1:6379", instance="s1"}
        values: 1x60
      - series: 'vedette_sentinel_finding_text{master="m", kind="slow-commands", about="10.0.0.1:6379", text="Slow KEYS commands.", instance="s1"}'
        values: 1x60
    alert_rule_test:
      - {eval_time: 1m, alertname: VedetteServiceDegraded}
      - eval_time: 9m
        alertname: VedetteServiceDegraded
        exp_alerts:
          - exp_labels: {severity: critical, master: m, kind: slow-commands, about: '10.0.0.1:6379'}
            exp_annotations:
              summary: 'Slow KEYS commands.'
              runbook_url: https://github.com/vedette-ha/vedette/blob/main/docs/runbooks/VedetteServiceDegraded.md
      - {eval_time: 9m, alertname: VedetteFinding}
