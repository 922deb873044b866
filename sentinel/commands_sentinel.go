package sentinel

// sentinelCommands: https://redis.io/docs/latest/operate/oss_and_stack/management/sentinel/#sentinel-api
func sentinelCommands() []commandEntry {
	return []commandEntry{
		{Name: "SENTINEL ACKNOWLEDGE", Run: sentinelAcknowledge},
		{Name: "SENTINEL BACKUP", Run: sentinelBackup},
		{Name: "SENTINEL BACKUP-CONFIG", Run: sentinelBackupConfig},
		{Name: "SENTINEL BACKUP-STATUS", Run: sentinelBackupStatus},
		{Name: "SENTINEL CKQUORUM", Run: sentinelCkquorum},
		{Name: "SENTINEL CONFIG", Run: sentinelConfig},
		{Name: "SENTINEL DEBUG", Run: sentinelDebug},
		{Name: "SENTINEL DESIRED", Run: sentinelDesired},
		{Name: "SENTINEL DRILL-REPORT", Run: sentinelDrillReport},
		{Name: "SENTINEL EVENTS", Run: sentinelEvents},
		{Name: "SENTINEL FACTS", Run: sentinelFacts},
		{Name: "SENTINEL FAILOVER", Run: sentinelFailover},
		{Name: "SENTINEL FLUSHCONFIG", Run: sentinelFlushConfig},
		{Name: "SENTINEL GET-MASTER-ADDR-BY-NAME", Run: sentinelGetMasterAddr},
		{Name: "SENTINEL GET-PRIMARY-ADDR-BY-NAME", Run: sentinelGetMasterAddr},
		{Name: "SENTINEL HELP", Run: help("SENTINEL", sentinelHelp)},
		{Name: "SENTINEL HISTORY", Run: sentinelHistory},
		{Name: "SENTINEL INFO-CACHE", Run: sentinelInfoCache},
		{Name: "SENTINEL IS-MASTER-DOWN-BY-ADDR", Run: sentinelIsMasterDown},
		{Name: "SENTINEL IS-PRIMARY-DOWN-BY-ADDR", Run: sentinelIsMasterDown},
		{Name: "SENTINEL MASTER", Run: sentinelMaster},
		{Name: "SENTINEL MASTERS", Run: sentinelMasters},
		{Name: "SENTINEL MIGRATION", Run: sentinelMigration},
		{Name: "SENTINEL MONITOR", Run: sentinelMonitor},
		{Name: "SENTINEL MYID", Run: sentinelMyID},
		{Name: "SENTINEL PAUSE", Run: sentinelPause},
		{Name: "SENTINEL PENDING-SCRIPTS", Run: sentinelPendingScripts},
		{Name: "SENTINEL PRIMARIES", Run: sentinelMasters},
		{Name: "SENTINEL PRIMARY", Run: sentinelMaster},
		{Name: "SENTINEL PROXIES", Run: sentinelProxies},
		{Name: "SENTINEL PROXY", Run: sentinelProxy},
		{Name: "SENTINEL QUARANTINE", Run: sentinelQuarantine},
		{Name: "SENTINEL RAFT", Run: sentinelRaft},
		{Name: "SENTINEL RAFT-STATUS", Run: sentinelRaftStatus},
		{Name: "SENTINEL RELAY", Run: sentinelRelay},
		{Name: "SENTINEL REMOVE", Run: sentinelRemove},
		{Name: "SENTINEL REPLICAS", Run: sentinelReplicas},
		{Name: "SENTINEL RESET", Run: sentinelReset},
		{Name: "SENTINEL ACCEPT-DATA", Run: sentinelAcceptData},
		{Name: "SENTINEL RESUME", Run: sentinelResume},
		{Name: "SENTINEL SENTINELS", Run: sentinelSentinels},
		{Name: "SENTINEL SET", Run: sentinelSet},
		{Name: "SENTINEL SIMULATE-FAILURE", Run: sentinelSimulateFailure},
		{Name: "SENTINEL SLAVES", Run: sentinelReplicas},
		{Name: "SENTINEL WHY", Run: sentinelWhy},
	}
}

const sentinelHelp = `ACCEPT-DATA <master-name> <ip> <port>
    Make that server's dataset authoritative, even if others have newer data.
ACKNOWLEDGE <master-name>
    Stop counting the failovers and restarts so far toward the health status.
BACKUP <master-name> (REPORT <json> | GET | FORGET)
    Record, show or forget what the backup tool has reported to this Sentinel.
BACKUP-CONFIG <master-name> [SECRETS]
    Return the users and settings for a backup, with password hashes if SECRETS.
BACKUP-STATUS <master-name>
    Like BACKUP GET, but with its own, read-only ACL permission.
CKQUORUM <master-name>
    Check whether a failover could succeed now: the quorum and a majority of
    Sentinels are reachable, and a replica is eligible for promotion.
CONFIG SET param value [param value ...]
    Set configuration parameters on this Sentinel only.
CONFIG GET <param> [param param param ...]
    Show this Sentinel's configuration parameters.
DEBUG [<param> <value> ...]
    Show this Sentinel's internal timers in milliseconds, or change them until
    the next restart. For testing.
DESIRED <master-name> (GET | CHANGE <json>)
    Show or change the settings and users that the Sentinels keep on all servers.
    Sent by vedette config, vedette user and vedette rotate-password.
DRILL-REPORT <json>
    Store a drill report and return the URL of its dashboard page.
GET-MASTER-ADDR-BY-NAME <master-name>
    Return the master's address and port.
EVENTS [SINCE <id>|$] [COUNT <count>] [BLOCK <milliseconds>]
    Return the events published after <id>. BLOCK waits if there are none.
FACTS <master-name>
    Return the input to the WHY diagnosis as JSON, for tools.
FAILOVER <master-name> [TO <ip> <port>] [ZONE <zone>] [TIMEOUT <milliseconds>]
    [COORDINATED] [FORCE] [ACCEPT-DATA-LOSS] [TAKEOVER] [OLD-SITE-STOPPED]
    Promote a replica now, whether or not the master is down. ZONE moves the master
    to that zone, and activates it if it is a standby zone. FORCE overrides
    failover-min-interval. ACCEPT-DATA-LOSS allows a replica that has never synced.
    With it, OLD-SITE-STOPPED promotes the standby site of distant-zones after a disaster.
    TAKEOVER continues without the other Sentinels after the permanent loss of a
    majority. Without FORCE, it is refused if this Sentinel may merely be
    partitioned from them.
FLUSHCONFIG
    Write the configuration and current state to sentinel.conf now.
INFO-CACHE <master-name>
    Show the cached INFO output of masters and their replicas.
IS-MASTER-DOWN-BY-ADDR <ip> <port> <current-epoch> <runid>
    Report whether this Sentinel considers the master at that address down.
MASTER <master-name>
    Show the state of one master.
MASTERS
    Show the state of all monitored masters.
MIGRATION <master-name> GET | SET <version> <json> | DELETE <version>
    Show or replace the record of a migration. Sent by vedette migrate.
MONITOR <name> <ip> <port> <quorum>
    Start monitoring a master. <quorum> Sentinels must agree that it is down.
MYID
    Show this Sentinel's ID.
HISTORY [<master-name>] [COUNT <count>]
    Return the failover history, newest first.
PAUSE <master-name> [FOR <seconds>]
    Pause automatic failover of the master on all Sentinels.
PENDING-SCRIPTS
    Show running and queued scripts.
PROXIES <master-name>
    Show the master's proxies that are connected to this Sentinel.
PROXY <master-name> <json>
    Register a proxy and tell it whether to drain. Sent by proxies.
QUARANTINE <master-name> (LIST | LIFT [<id>] | EXEMPT <job> <milliseconds> [<user>])
    Show or lift the refusal of requests that have blocked a server, or let a job
    run for longer than down-after-milliseconds. 0 ends its exemption.
RAFT STATUS
    Show the state and members of the Sentinel cluster.
RAFT REMOVE <id>
    Remove a permanently lost Sentinel from the cluster.
RAFT TAKEOVER
    Continue without the other Sentinels after the permanent loss of a majority.
RAFT TRANSFER [<id>]
    Transfer Raft leadership to another Sentinel.
RAFT-STATUS
    Like RAFT STATUS, but with its own, read-only ACL permission.
RELAY <master-name> <host:port>
    Forward the rest of this connection to a data server of that master. Sent by
    proxies that cannot reach it.
REMOVE <master-name> [NOW]
    Stop monitoring the master on all Sentinels. Scripts often send this to every
    Sentinel, so for one minute the others treat it as a duplicate and reply OK.
    Use NOW to remove a master that was added again within that minute.
REPLICAS <master-name>
    Show the state of the master's replicas.
RESET <pattern>
    Forget and rediscover the replicas and Sentinels of all masters that match
    the pattern.
RESUME <master-name> [STANDBY-NOT-PROMOTED]
    Resume automatic failover of the master. With STANDBY-NOT-PROMOTED, instead end the
    wait of confirm-cold-start.
SENTINELS <master-name>
    Show the state of the other Sentinels that monitor the master.
SET <master-name> <option> <value> [<option> <value> ...]
    Change a master's settings on all Sentinels (script paths: this one only).
SIMULATE-FAILURE [CRASH-AFTER-ELECTION] [CRASH-AFTER-PROMOTION] [HELP]
    Crash this process at the given point of its next failover. For testing.
WHY <master-name>
    Diagnose problems with the master and suggest fixes.`
