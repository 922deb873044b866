package diagnosis

import "slices"

// Kind is a kind of finding. Its text appears in JSON, metrics and alerts, and must not change.
//
// To add a kind, declare it below, give it a row in the catalog, and report it from a check. causes.go says what it
// explains, and changes.go what can cause it.
type Kind string

// KindInfo is everything that is known about a kind.
type KindInfo struct {
	Kind        Kind
	health      Health // the default severity, which a check may override
	traits      trait
	Description string // for the table in docs/reference/findings.md
}

// trait is a set of properties that decide how the findings of a kind are handled.
type trait uint8

const (
	shared     trait = 1 << iota // is not specific to one replica set
	grouped                      // is reported once for all the servers of a replica set that have it
	slowness                     // is about a process that works, but slowly, and so explains no other fault
	recurrence                   // counts recent events, which planned restarts also cause
	dataLoss                     // is shown next to the health status, which describes only current service
	outlook                      // warns of a future fault, and so explains no present one
)

// Kinds returns the catalog, the most important kind first.
func Kinds() []KindInfo { return slices.Clone(catalog[:]) }

// Known reports whether k is in the catalog. A newer sentinel may send other kinds. They keep their
// text, count as Degraded and have no traits.
func (k Kind) Known() bool { return k.rank() >= 0 }

// rank returns the position of k in the catalog, or -1.
func (k Kind) rank() int {
	return slices.IndexFunc(catalog[:], func(row KindInfo) bool { return row.Kind == k })
}

func (k Kind) info() KindInfo {
	if i := k.rank(); i >= 0 {
		return catalog[i]
	}
	return KindInfo{Kind: k, health: Degraded}
}

func (k Kind) has(t trait) bool { return k.info().traits&t != 0 }

var catalog = [...]KindInfo{
	{KindPartitioned, Partitioned, shared, "the queried sentinel is partitioned from the majority, so its view is unreliable"},
	{KindDiskHung, Degraded, 0, "a write or fsync on a server has not returned for five seconds"},
	{KindSentinelDisk, Degraded, shared, "a sentinel cannot write to its disk, so it cannot vote"},
	{KindNoSentinel, Down, shared, "no sentinel responds or grants access to the tool"},
	{KindUnknownMaster, Down, shared, "the sentinels do not monitor such a master"},
	{KindSlotsUnassigned, Down, shared, "a Redis Cluster has unassigned slots"},
	{KindClusterMasterDown, Down, shared, "a Redis Cluster master is down, and no replica was promoted"},
	{KindSlotsBlocked, Down, shared, "a slot migration in a Redis Cluster has stalled during its handover"},
	{KindClusterDown, Down, shared, "a Redis Cluster node replies `CLUSTERDOWN`, usually because it cannot reach a majority of the masters"},
	{KindMigrationStalled, Down, 0, "a cutover or rollback of `vedette migrate` has stopped while neither side takes writes"},
	{KindMasterDown, Down, 0, "the master is down"},
	{KindDamagedFiles, Degraded, 0, "a server could not load its damaged data files, and waits for a full sync; afterwards a hint, until you delete them. Also a hint for an hour after a start with a truncated AOF"},
	{KindStaleMaster, Degraded, 0, "the master restarted with older data than another server has, or is recorded to have"},
	{KindAwaitingServer, Degraded, 0, "the sentinels wait for a server that may have newer data"},
	{KindGuardWaiting, Degraded, 0, "a restarted master accepts no writes until a sentinel confirms its role"},
	{KindGuardRefusing, Degraded, 0, "a replica refuses to synchronize because its master lacks its data"},
	{KindWritesLost, Healthy, dataLoss, "a loss of writes was recorded within the last hour; the health of the set is not affected"},
	{KindLossUnknown, Healthy, dataLoss, "a failover, restart or restore of the last hour may have lost writes; the health of the set is not affected"},
	{KindExited, Degraded, 0, "a server or sentinel has exited with an error, crashed or run out of memory, once or at each start"},
	{KindHostDown, Degraded, 0, "all servers and sentinels on a host, on many hosts or in a zone are unresponsive"},
	{KindMasterUnseen, Degraded, 0, "the master responds to other sentinels, but not to this one"},
	{KindNoConnections, Degraded, 0, "a server responds on existing connections, but accepts no new ones"},
	{KindWrongServer, Degraded, 0, "a server's name or address leads new connections elsewhere"},
	{KindSiteUnconfirmed, Down, 0, "after a cold start, the active site waits until a promotion of the standby site is ruled out"},
	{KindWritesBlocked, Down, 0, "no-loss mode: writes are blocked because too few replicas are in sync"},
	{KindDiskFull, Degraded, 0, "a server's disk has no room for more data; if too few have room, only reads and deletions work"},
	{KindWritesFail, Degraded, 0, "the proxies' probes show that writes fail, or no application user may write"},
	{KindMemoryFull, Degraded, 0, "`maxmemory` is reached and no key can be evicted, so writes fail; or a replica's limit is too low for the dataset"},
	{KindDiskError, Degraded, 0, "a server cannot write its files"},
	{KindFileLost, Degraded, 0, "a file that a server or sentinel needs after a restart was deleted, replaced or truncated, or its last write failed"},
	{KindFewReplicas, Degraded, 0, "the master rejects writes because `min-replicas-to-write` is not met"},
	{KindRefusals, Degraded, recurrence, "a process keeps refusing connections, TLS handshakes or commands; a hint if clients only probe"},
	{KindNextStart, Degraded, outlook, "a running process would not start again: its binary, configuration, certificates or data files are unusable"},
	{KindBusy, Degraded, 0, "a long-running script or command is blocking a server"},
	{KindHandover, Degraded, 0, "a `FAILOVER` command is still in progress on a server"},
	{KindClientPause, Degraded, 0, "`CLIENT PAUSE` is in effect"},
	{KindDiskSlow, Degraded, slowness, "slow AOF writes or fsyncs delay clients"},
	{KindSlowCommands, Degraded, slowness, "slow commands repeatedly block a server"},
	{KindFullSyncLoop, Degraded, recurrence, "a replica is in a full sync loop"},
	{KindStalls, Degraded, slowness, "a server's event loop stalls repeatedly, for lack of CPU time or from overload"},
	{KindNetwork, Degraded, slowness, "packet loss or network latency delays replies"},
	{KindSlowReplica, Degraded, slowness, "writes wait for a replica that is slow to acknowledge them"},
	{KindOverload, Degraded, slowness, "requests wait long for a server's event loop, although no command is slow"},
	{KindPassword, Degraded, grouped, "a server rejects the sentinels' credentials"},
	{KindPermission, Degraded, grouped, "the sentinels' ACL user lacks a permission on a server"},
	{KindRenamedCommand, Degraded, grouped, "`PING` or `INFO` is renamed on a server"},
	{KindCertificate, Degraded, grouped, "TLS certificate verification fails"},
	{KindTLSMismatch, Degraded, grouped, "only one side of a connection uses TLS"},
	{KindProtectedMode, Degraded, grouped, "`protected-mode` rejects remote connections"},
	{KindClientsFull, Degraded, 0, "`maxclients` is reached or nearly reached"},
	{KindWrongPort, Degraded, 0, "the process at a server's address is not a data server"},
	{KindUnresolved, Degraded, 0, "the host name of a server does not resolve"},
	{KindErrorReply, Degraded, 0, "a server replies with an error"},
	{KindRefused, Degraded, 0, "connections to a server are refused"},
	{KindUnresponsive, Degraded, 0, "a server is not responding"},
	{KindEmptyRestart, Degraded, 0, "a server restarted with an empty dataset"},
	{KindManuallyPromoted, Degraded, 0, "a replica was promoted manually"},
	{KindOtherSet, Degraded, 0, "a server now belongs to another replica set"},
	{KindOtherDeployment, Degraded, 0, "a server replicates from another deployment's master"},
	{KindReplicaAddress, Degraded, 0, "a replica appears at an address that is not its own"},
	{KindForeignServer, Degraded, 0, "a foreign server has taken over a member's address"},
	{KindDuplicateCopyID, Degraded, 0, "no-loss mode: two running servers have the same copy ID, so a failover can lose acknowledged writes"},
	{KindWrongRole, Degraded, 0, "a server reports an unexpected role"},
	{KindWrongMaster, Degraded, 0, "a replica replicates from a server other than the master"},
	{KindLoading, Degraded, 0, "a server is loading its dataset"},
	{KindPartialPartition, Degraded, 0, "a server responds to some sentinels, but not to all"},
	{KindSentinelConnections, Degraded, shared, "a sentinel cannot open new connections"},
	{KindDNS, Degraded, slowness | grouped, "lookups of a responsive server's name fail or are slow"},
	{KindSlowConnections, Degraded, slowness, "new connections to a server are often slow or fail"},
	{KindSlow, Degraded, slowness, "a server repeatedly replies slowly, for an unknown reason"},
	{KindProxy, Degraded, 0, "a proxy does not serve its clients"},
	{KindProxyMissing, Degraded, shared, "a local proxy that `vedette apply` has installed sends no heartbeats"},
	{KindProxyPort, Degraded, 0, "a sentinel runs, but its peers cannot connect to its `proxy-port`"},
	{KindProxyLink, Degraded, 0, "a proxy cannot reach the master directly; a sentinel relays its connections, or its clients wait"},
	{KindSameAddress, Degraded, shared, "several sentinels announce the same address"},
	{KindNoMajority, Degraded, 0, "too few sentinels are available to authorize a failover"},
	{KindHighQuorum, Degraded, 0, "the quorum is higher than the number of sentinels"},
	{KindForming, Degraded, 0, "the sentinels have not formed a cluster yet"},
	{KindSentinelBehind, Degraded, shared, "a sentinel has not caught up with its peers since it started"},
	{KindTilt, Degraded, shared, "a sentinel stalled and is in TILT mode"},
	{KindStandby, Degraded, 0, "another sentinel cluster supervises these servers under another name"},
	{KindPassiveMode, Degraded, 0, "passive mode: Redis Sentinels control failovers"},
	{KindPaused, Degraded, 0, "automatic failovers are paused"},
	{KindVeto, Degraded, 0, "the `pre-failover-script` vetoed a failover"},
	{KindQuarantine, Healthy, 0, "a request has blocked a server within the last hour, and its retries are or were refused"},
	{KindMinInterval, Healthy, 0, "`failover-min-interval` delays the next failover"},
	{KindSlotsOpen, Degraded, shared, "a slot migration is in progress or was interrupted"},
	{KindViewsDiffer, Degraded, shared, "two Redis Cluster nodes disagree on the owner of a slot"},
	{KindNodeDown, Degraded, shared, "a Redis Cluster node is partitioned, or has no slots and is down"},
	{KindNodeLost, Degraded, shared, "the address of a Redis Cluster node is unknown"},
	{KindSentinelsDown, Degraded, shared, "the sentinels that supervise a Redis Cluster have lost their majority"},
	{KindShardsDiffer, Degraded, shared, "a function library, module, search index or ACL user is missing on a node of a Redis Cluster, or differs"},
	{KindReplicaColocated, Degraded, shared, "a replica in a Redis Cluster is on its master's host"},
	{KindFewMasters, Degraded, shared, "a Redis Cluster has too few masters for automatic failover"},
	{KindFailover, Degraded, 0, "a failover is in progress"},
	{KindNoReplica, Degraded, 0, "the master has no replica to fail over to"},
	{KindNoSpareReplica, Degraded, 0, "`min-replicas-to-write` needs every replica, so one failure would stop writes"},
	{KindMasterAuth, Degraded, 0, "a replica cannot authenticate with its master"},
	{KindIncompatible, Degraded, 0, "a replica cannot load its master's snapshot or apply its replication stream"},
	{KindLinkDown, Degraded, 0, "a replica is disconnected from its master"},
	{KindSyncing, Degraded, 0, "a replica is performing a full sync"},
	{KindIneligible, Degraded, 0, "a replica is not eligible for promotion"},
	{KindNoAcks, Degraded, 0, "the master receives no acknowledgments from a replica"},
	{KindLag, Degraded, 0, "a replica has high replication lag"},
	{KindDiverged, Degraded, 0, "a replica has diverged: it failed to apply replicated commands"},
	{KindOneCopy, Degraded, 0, "`no-loss-prefer consistency`: the master is the only in-sync server, so new writes are on one disk"},
	{KindNoSpareInSync, Degraded, 0, "no-loss mode: one more failure will block writes; a hint with two data servers and a witness"},
	{KindUnparked, Degraded, outlook, "no-loss mode over Redis: a server started without being parked; a hint until each has been seen to start parked"},
	{KindUnprotected, Degraded, outlook, "no-loss mode over Redis: there is no proxy, or one does not wait for a second copy; a hint lists clients that bypass the proxies"},
	{KindNoMarkers, Degraded, 0, "no-loss mode over Redis: a proxy cannot subscribe to a member"},
	{KindNotDurable, Degraded, 0, "no-loss mode: a setting such as `appendfsync no` has ended the power-failure guarantee; a hint if the servers never had it"},
	{KindNotApplied, Degraded, 0, "the sentinels cannot apply a managed setting or user to a server"},
	{KindDrift, Degraded, outlook, "a user or setting differs between the servers, so a failover would change what clients see; a hint if it is harmless"},
	{KindSiteDown, Degraded, 0, "only the standby site of distant-zones responds"},
	{KindStandbyLag, Degraded, 0, "a distant standby is more than ten seconds behind"},
	{KindStandbySite, Degraded, 0, "the standby site of distant-zones has too few servers, or replies wait for it"},
	{KindZone, Degraded, 0, "the master is in a standby zone, or no in-sync replica is in the other zone that no-loss mode requires"},
	{KindSettingPending, Degraded, 0, "a `sentinel.conf` setting cannot take effect yet"},
	{KindSuperseded, Degraded, 0, "no-loss mode is controlled by another sentinel cluster"},
	{KindRepeatedFailovers, Degraded, recurrence, "the replica set fails over repeatedly"},
	{KindFailedAttempts, Degraded, 0, "failover attempts fail repeatedly"},
	{KindRestartLoop, Degraded, recurrence, "a server is in a restart loop"},
	{KindFlapping, Degraded, grouped, "a server is intermittently unresponsive"},
	{KindLinkBreaks, Degraded, recurrence, "replication links drop repeatedly"},
	{KindAuthFailures, Degraded, 0, "a server sees repeated authentication failures, possibly from a new replica; a hint if they are few, or come from an unknown host"},
	{KindWritesToReplica, Degraded, recurrence, "clients write to a replica"},
	{KindSlowReaders, Degraded, 0, "slow clients are disconnected for exceeding the output buffer limit"},
	{KindHeavyClient, Degraded, 0, "one host has used up its share of `maxclients`; a hint names a client that uses up memory"},
	{KindConnectionsRejected, Degraded, 0, "a server has rejected connections recently"},
	{KindSignal, Degraded, recurrence, "a process keeps logging a warning or error; a hint for a single error in the last ten minutes"},
	{KindMemorySoon, Degraded, outlook, "`maxmemory` will be reached, and no key can be evicted"},
	{KindHostMemoryFull, Degraded, 0, "a server uses nearly all the memory of its host or cgroup; a hint if `maxmemory` leaves the smallest server too little headroom"},
	{KindSentinelDiskSlow, Degraded, shared, "a sentinel's disk is slow, which delays failovers"},
	{KindDiskSoon, Degraded, outlook, "a disk will soon be full, or too full for an AOF rewrite"},
	{KindClockSkew, Degraded, shared, "clocks are skewed between hosts"},
	{KindUnsupervisedCluster, Degraded, 0, "the master belongs to a Redis Cluster that these sentinels do not supervise"},
	{KindSentinelCertificate, Degraded, shared, "sentinels do not accept each other's TLS certificates"},
	{KindSentinelDeniesPeer, Degraded, shared, "a sentinel denies access to a peer"},
	{KindSentinelTLSMismatch, Degraded, shared, "only one of two sentinels uses TLS"},
	{KindSentinelRefused, Degraded, shared, "a sentinel is not running"},
	{KindSentinelUnresponsive, Degraded, shared, "a sentinel is not responding"},
	{KindSentinelSlow, Degraded, shared | slowness, "a sentinel repeatedly replies slowly"},
	{KindSentinelPartitioned, Degraded, shared, "a sentinel is partitioned from its peers"},
	{KindSentinelForming, Degraded, shared, "a sentinel has not joined the sentinel cluster"},
	{KindSentinelDisagrees, Degraded, 0, "a sentinel directs clients to a different master"},
	{KindReplicaRejected, Degraded, 0, "a sentinel ignores a replica that other sentinels use"},
	{KindDuplicateID, Degraded, shared, "two sentinels have the same `myid`"},
	{KindSecretMismatch, Degraded, shared, "a sentinel has a different `cluster-secret`"},
	{KindForeignSentinel, Degraded, 0, "a sentinel of another deployment replies at a known address"},
	{KindTwoNames, Degraded, shared, "one replica set is monitored under two names"},
	{KindContested, Degraded, 0, "another sentinel cluster also monitors the master"},
	{KindCertificateSoon, Degraded, shared | outlook, "a TLS certificate expires soon"},
	{KindBackupStale, Degraded, 0, "the last good backup is overdue, a continuous backup has stalled, no backup has succeeded, or the process that `vedette apply` installed has stopped"},
	{KindNotEnabled, Degraded, outlook, "a systemd unit would not start after a reboot; a hint unless `vedette apply` has installed it"},
	{KindVersion, Degraded, shared | outlook, "an upgrade is unfinished; a hint unless `vedette.yaml` names the version"},
	{KindGuardUnconfirmed, Healthy, 0, "a restarted master accepts writes although no sentinel has confirmed its role"},
	{KindWritableReplica, Healthy, 0, "a replica accepts client writes"},
	{KindClientsAffected, Healthy, slowness, "clients time out, wait long, read slowly or have a bad network path, and no other finding explains it"},
	{KindProxyGone, Healthy, 0, "a proxy stopped sending heartbeats within the last 15 minutes, without shutting down"},
	{KindProxyStopped, Healthy, shared, "a proxy that `vedette.yaml` does not list was stopped with clients within the last 15 minutes, and no new proxy has started in its place"},
	{KindToolDenied, Healthy, 0, "a server or sentinel denies access to the tool"},
	{KindToolCannotReach, Healthy, 0, "a server or sentinel is up, but the tool cannot reach it"},
	{KindToolCannotResolve, Healthy, shared, "the tool cannot resolve some host names"},
	{KindNodeJoining, Healthy, shared, "a node joining a Redis Cluster has not completed the handshake"},
	{KindUsersDiffer, Healthy, shared, "an ACL user has different rules or passwords on two nodes of a Redis Cluster"},
	{KindExcessPermissions, Healthy, shared, "a sentinel's ACL user for tools or applications can pose as a sentinel"},
	{KindDirectiveIgnored, Healthy, 0, "a `sentinel.conf` directive is overridden by the replicated state"},
	{KindRotation, Healthy, 0, "a password rotation is not finished"},
	{KindNotSaved, Healthy, 0, "a server cannot save the managed settings and users, so they are applied again after each restart"},
	{KindDriftUnchecked, Healthy, 0, "neither the sentinels nor the tool may read the servers' settings and users"},
	{KindFailoverExposure, Healthy, outlook, "Redis servers replicate asynchronously, so a failover can lose acknowledged writes"},
	{KindRestartExposure, Healthy, outlook, "a Redis master can restart with older data, and its replicas would copy that"},
	{KindMixedSentinels, Healthy, outlook, "some sentinels are Redis Sentinels, and others are Vedette sentinels"},
	{KindSinglePoint, Healthy, 0, "losing one host or zone would take the replica set down, or prevent failovers"},
	{KindZoneUnused, Healthy, 0, "a zone setting names a zone that has no server"},
	{KindFewSentinels, Healthy, shared, "there are fewer than three sentinels"},
	{KindSentinelJoining, Healthy, shared, "a sentinel has just started"},
	{KindNoMaxmemory, Healthy, 0, "`maxmemory` is not set, so only the kernel limits the dataset"},
}

// The kinds, in the order of the catalog.
const (
	KindPartitioned          Kind = "cut-off"
	KindDiskHung             Kind = "disk-hung"
	KindSentinelDisk         Kind = "sentinel-disk"
	KindNoSentinel           Kind = "no-sentinel"
	KindUnknownMaster        Kind = "no-set"
	KindSlotsUnassigned      Kind = "slots-free"
	KindClusterMasterDown    Kind = "cluster-master-down"
	KindSlotsBlocked         Kind = "slots-held"
	KindClusterDown          Kind = "cluster-down"
	KindMigrationStalled     Kind = "migration-stalled"
	KindMasterDown           Kind = "master-down"
	KindStaleMaster          Kind = "stale"
	KindAwaitingServer       Kind = "awaited"
	KindGuardWaiting         Kind = "guard-waiting"
	KindGuardRefusing        Kind = "guard-refusing"
	KindWritesLost           Kind = "writes-lost"
	KindLossUnknown          Kind = "loss-unknown"
	KindExited               Kind = "exited"
	KindHostDown             Kind = "machine"
	KindMasterUnseen         Kind = "master-unseen"
	KindNoConnections        Kind = "no-connections"
	KindWrongServer          Kind = "wrong-server"
	KindWritesBlocked        Kind = "blocked"
	KindWritesFail           Kind = "writes-fail"
	KindMemoryFull           Kind = "memory-full"
	KindDiskError            Kind = "disk"
	KindDamagedFiles         Kind = "damaged-files"
	KindDiskFull             Kind = "disk-full"
	KindFileLost             Kind = "file-lost"
	KindFewReplicas          Kind = "few-replicas"
	KindRefusals             Kind = "refusals"
	KindNextStart            Kind = "next-start"
	KindQuarantine           Kind = "quarantine"
	KindBusy                 Kind = "busy"
	KindHandover             Kind = "handover"
	KindClientPause          Kind = "client-pause"
	KindDiskSlow             Kind = "disk-slow"
	KindSlowCommands         Kind = "slow-commands"
	KindFullSyncLoop         Kind = "sync-again"
	KindStalls               Kind = "stalls"
	KindNetwork              Kind = "network"
	KindSlowReplica          Kind = "slow-replica"
	KindOverload             Kind = "overload"
	KindPassword             Kind = "password"
	KindPermission           Kind = "permission"
	KindRenamedCommand       Kind = "renamed"
	KindCertificate          Kind = "certificate"
	KindTLSMismatch          Kind = "tls"
	KindProtectedMode        Kind = "protected"
	KindClientsFull          Kind = "clients-full"
	KindWrongPort            Kind = "wrong-port"
	KindUnresolved           Kind = "unresolved"
	KindErrorReply           Kind = "error"
	KindRefused              Kind = "refused"
	KindUnresponsive         Kind = "silent"
	KindEmptyRestart         Kind = "empty"
	KindManuallyPromoted     Kind = "raised"
	KindOtherSet             Kind = "other-set"
	KindOtherDeployment      Kind = "other-deployment"
	KindReplicaAddress       Kind = "replica-address"
	KindForeignServer        Kind = "stranger"
	KindDuplicateCopyID      Kind = "duplicate-copy-id"
	KindWrongRole            Kind = "role"
	KindWrongMaster          Kind = "elsewhere"
	KindLoading              Kind = "loading"
	KindPartialPartition     Kind = "partial-partition"
	KindSentinelConnections  Kind = "sentinel-connections"
	KindDNS                  Kind = "dns"
	KindSlowConnections      Kind = "slow-connections"
	KindSlow                 Kind = "slow"
	KindProxy                Kind = "proxy"
	KindProxyMissing         Kind = "proxy-missing"
	KindProxyPort            Kind = "proxy-port"
	KindProxyLink            Kind = "proxy-link"
	KindSameAddress          Kind = "same-address"
	KindNoMajority           Kind = "no-majority"
	KindHighQuorum           Kind = "high-quorum"
	KindForming              Kind = "forming"
	KindSentinelBehind       Kind = "behind"
	KindTilt                 Kind = "tilt"
	KindStandby              Kind = "standby"
	KindPassiveMode          Kind = "outvoted"
	KindPaused               Kind = "paused"
	KindVeto                 Kind = "veto"
	KindMinInterval          Kind = "interval"
	KindSlotsOpen            Kind = "slots-open"
	KindViewsDiffer          Kind = "views-differ"
	KindNodeDown             Kind = "node-down"
	KindNodeLost             Kind = "node-lost"
	KindSentinelsDown        Kind = "sentinels-down"
	KindShardsDiffer         Kind = "shards-differ"
	KindReplicaColocated     Kind = "replica-colocated"
	KindFewMasters           Kind = "few-masters"
	KindFailover             Kind = "failover"
	KindNoReplica            Kind = "no-replica"
	KindNoSpareReplica       Kind = "no-spare-replica"
	KindMasterAuth           Kind = "masterauth"
	KindIncompatible         Kind = "incompatible"
	KindLinkDown             Kind = "unlinked"
	KindSyncing              Kind = "syncing"
	KindIneligible           Kind = "unfit"
	KindNoAcks               Kind = "unheard"
	KindLag                  Kind = "lags"
	KindDiverged             Kind = "differs"
	KindOneCopy              Kind = "one-copy"
	KindNoSpareInSync        Kind = "copies"
	KindUnparked             Kind = "unparked"
	KindUnprotected          Kind = "unprotected"
	KindNoMarkers            Kind = "no-markers"
	KindNotDurable           Kind = "not-durable"
	KindNotApplied           Kind = "not-applied"
	KindDrift                Kind = "drift"
	KindSiteUnconfirmed      Kind = "site-unconfirmed"
	KindSiteDown             Kind = "site-down"
	KindStandbyLag           Kind = "standby-lag"
	KindStandbySite          Kind = "standby-site"
	KindZone                 Kind = "zone"
	KindSettingPending       Kind = "not-in-force"
	KindSuperseded           Kind = "superseded"
	KindRepeatedFailovers    Kind = "failovers"
	KindFailedAttempts       Kind = "tries"
	KindRestartLoop          Kind = "restarts"
	KindFlapping             Kind = "flaps"
	KindLinkBreaks           Kind = "link-breaks"
	KindAuthFailures         Kind = "logins"
	KindWritesToReplica      Kind = "misled"
	KindHeavyClient          Kind = "heavy-client"
	KindSlowReaders          Kind = "slow-readers"
	KindConnectionsRejected  Kind = "rejected"
	KindSignal               Kind = "signal"
	KindMemorySoon           Kind = "memory-soon"
	KindHostMemoryFull       Kind = "machine-full"
	KindSentinelDiskSlow     Kind = "sentinel-disk-slow"
	KindDiskSoon             Kind = "disk-soon"
	KindClockSkew            Kind = "clock"
	KindUnsupervisedCluster  Kind = "cluster"
	KindSentinelCertificate  Kind = "sentinel-certificate"
	KindSentinelDeniesPeer   Kind = "sentinel-refuses"
	KindSentinelTLSMismatch  Kind = "sentinel-tls"
	KindSentinelRefused      Kind = "sentinel-refused"
	KindSentinelUnresponsive Kind = "sentinel-silent"
	KindSentinelSlow         Kind = "sentinel-slow"
	KindSentinelPartitioned  Kind = "sentinel-cut-off"
	KindSentinelForming      Kind = "sentinel-forming"
	KindSentinelDisagrees    Kind = "disagree"
	KindReplicaRejected      Kind = "replica-rejected"
	KindDuplicateID          Kind = "twins"
	KindSecretMismatch       Kind = "secret"
	KindForeignSentinel      Kind = "foreign-sentinel"
	KindTwoNames             Kind = "two-names"
	KindContested            Kind = "contested"
	KindCertificateSoon      Kind = "certificate-soon"
	KindBackupStale          Kind = "backup-stale"
	KindNotEnabled           Kind = "not-enabled"
	KindVersion              Kind = "version"
	KindGuardUnconfirmed     Kind = "guard-unconfirmed"
	KindWritableReplica      Kind = "writable"
	KindClientsAffected      Kind = "clients-affected"
	KindProxyGone            Kind = "proxy-gone"
	KindProxyStopped         Kind = "proxy-stopped"
	KindToolDenied           Kind = "not-let-in"
	KindToolCannotReach      Kind = "not-reached"
	KindToolCannotResolve    Kind = "names"
	KindNodeJoining          Kind = "node-joins"
	KindUsersDiffer          Kind = "users-differ"
	KindExcessPermissions    Kind = "excess-permissions"
	KindDirectiveIgnored     Kind = "line-ignored"
	KindRotation             Kind = "rotation"
	KindNotSaved             Kind = "not-saved"
	KindDriftUnchecked       Kind = "drift-unchecked"
	KindFailoverExposure     Kind = "failover-can-lose"
	KindRestartExposure      Kind = "restart-can-lose"
	KindMixedSentinels       Kind = "mixed-sentinels"
	KindSinglePoint          Kind = "single-point"
	KindZoneUnused           Kind = "zone-unused"
	KindFewSentinels         Kind = "few-sentinels"
	KindSentinelJoining      Kind = "sentinel-joins"
	KindNoMaxmemory          Kind = "no-maxmemory"
)
