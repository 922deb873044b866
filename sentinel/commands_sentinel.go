package sentinel

// sentinelCommands: https://redis.io/docs/latest/operate/oss_and_stack/management/sentinel/#sentinel-api
func sentinelCommands() []row {
	return []row{
		{Name: "SENTINEL CKQUORUM", Run: sentinelCkquorum},
		{Name: "SENTINEL CONFIG", Run: sentinelConfig},
		{Name: "SENTINEL DEBUG", Run: sentinelDebug},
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
		{Name: "SENTINEL MONITOR", Run: sentinelMonitor},
		{Name: "SENTINEL MYID", Run: sentinelMyID},
		{Name: "SENTINEL PAUSE", Run: sentinelPause},
		{Name: "SENTINEL PENDING-SCRIPTS", Run: sentinelPendingScripts},
		{Name: "SENTINEL PRIMARIES", Run: sentinelMasters},
		{Name: "SENTINEL PRIMARY", Run: sentinelMaster},
		{Name: "SENTINEL RAFT", Run: sentinelRaft},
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
    Make the data of that server win, even if other servers have newer data.
CKQUORUM <master-name>
    Check whether the master would be replaced if it died now: enough Sentinels
    that can decide, and a replica that can be promoted.
CONFIG SET param value [param value ...]
    Change a setting of this Sentinel alone.
CONFIG GET <param> [param param param ...]
    Show settings of this Sentinel alone.
DEBUG [<param> <value> ...]
    Show the periods by which this Sentinel works, in milliseconds, or change
    some until it ends. For tests.
DRILL-REPORT <json>
    Keep the report of a drill for the dashboard, and return the address of its page.
GET-MASTER-ADDR-BY-NAME <master-name>
    Say where that master is.
EVENTS [SINCE <id>|$] [COUNT <count>] [BLOCK <milliseconds>]
    Return the events published after the one with that id, waiting for some.
FACTS <master-name>
    Return the facts behind WHY as JSON, for tools.
FAILOVER <master-name> [TO <ip> <port>] [TIMEOUT <milliseconds>] [COORDINATED]
    [FORCE] [ACCEPT-DATA-LOSS] [TAKEOVER]
    Have a replica take over now, whether the master is down or not. FORCE
    overrides failover-min-interval, ACCEPT-DATA-LOSS also promotes a replica that
    was never in sync, TAKEOVER goes on without the other Sentinels if most of them
    are lost for good. It refuses while this Sentinel may be the one that is cut
    off; with FORCE it does not ask.
FLUSHCONFIG
    Write settings and what is known to sentinel.conf now.
INFO-CACHE <master-name>
    Show the last INFO of masters and their replicas.
IS-MASTER-DOWN-BY-ADDR <ip> <port> <current-epoch> <runid>
    Say whether the master at that address is down, as this Sentinel sees it.
MASTER <master-name>
    Show what is known of one master.
MASTERS
    Show what is known of every master.
MONITOR <name> <ip> <port> <quorum>
    Watch one more master. It is down when <quorum> Sentinels say so.
MYID
    Show the id of this Sentinel.
HISTORY [<master-name>] [COUNT <count>]
    Return the records of failovers, the newest first.
PAUSE <master-name> [FOR <seconds>]
    Start no automatic failover of that master, on any Sentinel.
PENDING-SCRIPTS
    Show the scripts that run or wait.
RAFT STATUS
    Show the state of the cluster of Sentinels, and its members.
RAFT REMOVE <id>
    Remove a Sentinel that is gone for good from the cluster.
RAFT TAKEOVER
    Go on without the other Sentinels if most of them are lost for good.
RAFT TRANSFER [<id>]
    Make another Sentinel lead the cluster.
REMOVE <master-name> [NOW]
    Stop watching that master, on all Sentinels. Scripts say this to each Sentinel,
    so for a minute the others only answer OK. With NOW they remove a master that
    was added again meanwhile.
REPLICAS <master-name>
    Show what is known of its replicas.
RESET <pattern>
    Forget the replicas and Sentinels found for the masters that match, and find
    them again.
RESUME <master-name>
    Start automatic failovers of that master again.
SENTINELS <master-name>
    Show what is known of the other Sentinels that watch it.
SET <master-name> <option> <value> [<option> <value> ...]
    Change settings of one master, on all Sentinels; scripts on this one alone.
SIMULATE-FAILURE [CRASH-AFTER-ELECTION] [CRASH-AFTER-PROMOTION] [HELP]
    End this process at that point of its next failover. For tests.
WHY <master-name>
    Say in sentences what is wrong with that master, and what helps.`
