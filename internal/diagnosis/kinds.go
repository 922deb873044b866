package diagnosis

import "slices"

// KindInfo describes a kind of finding.
type KindInfo struct {
	Kind        string
	Description string // for the table in docs/troubleshooting.md
	// health is the default severity. Individual checks may override it.
	health Health
	shared bool // not specific to one replica set
}

// Kinds lists all kinds of findings, the most important first.
func Kinds() []KindInfo { return kinds[:] }

var kinds = [...]KindInfo{
	{"cut-off", "the queried sentinel is partitioned from the majority, so its view is unreliable", Partitioned, true},
	{"sentinel-disk", "a sentinel cannot write to its disk, so it cannot vote", Degraded, true},
	{"no-sentinel", "no sentinel responds or grants access to the tool", Down, true},
	{"no-set", "the sentinels do not monitor such a master", Down, true},
	{"slots-free", "a Redis Cluster has unassigned slots", Down, true},
	{"cluster-master-down", "a Redis Cluster master is down, and no replica was promoted", Down, true},
	{"slots-held", "a slot migration in a Redis Cluster has stalled during its handover", Down, true},
	{"cluster-down", "a Redis Cluster node replies `CLUSTERDOWN`, usually because it cannot reach a majority of the masters", Down, true},
	{"master-down", "the master is down", Down, false},
	{"stale", "the master restarted with older data than another server has, or is recorded to have", Degraded, false},
	{"awaited", "the sentinels wait for a server that may have newer data", Degraded, false},
	{"guard-waiting", "a restarted master accepts no writes until a sentinel confirms its role", Degraded, false},
	{"guard-refusing", "a replica refuses to synchronize because its master lacks its data", Degraded, false},
	{kindWritesLost, "a loss of writes was recorded within the last hour; the health of the set is not affected", Healthy, false},
	{kindLossUnknown, "a failover, restart or restore of the last hour may have lost writes; the health of the set is not affected", Healthy, false},
	{"machine", "all servers and sentinels on a host are unresponsive", Degraded, false},
	{"master-unseen", "the master responds to other sentinels, but not to this one", Degraded, false},
	{"blocked", "no-loss mode: writes are blocked because too few replicas are in sync", Degraded, false},
	{"memory-full", "`maxmemory` is reached and no key can be evicted, so writes fail; or a replica's limit is too low for the dataset", Degraded, false},
	{"disk", "a server cannot write its files", Degraded, false},
	{"few-replicas", "the master rejects writes because `min-replicas-to-write` is not met", Degraded, false},
	{"busy", "a long-running script is blocking a server", Degraded, false},
	{"handover", "a `FAILOVER` command is still in progress on a server", Degraded, false},
	{"client-pause", "`CLIENT PAUSE` is in effect", Degraded, false},
	{"password", "a server rejects the sentinels' credentials", Degraded, false},
	{"permission", "the sentinels' ACL user lacks a permission on a server", Degraded, false},
	{"renamed", "`PING` or `INFO` is renamed on a server", Degraded, false},
	{"certificate", "TLS certificate verification fails", Degraded, false},
	{"tls", "only one side of a connection uses TLS", Degraded, false},
	{"protected", "`protected-mode` rejects remote connections", Degraded, false},
	{"clients-full", "`maxclients` is reached or nearly reached", Degraded, false},
	{"wrong-port", "the process at a server's address is not a data server", Degraded, false},
	{"unresolved", "the host name of a server does not resolve", Degraded, false},
	{"error", "a server replies with an error", Degraded, false},
	{"refused", "connections to a server are refused", Degraded, false},
	{"silent", "a server is not responding", Degraded, false},
	{"empty", "a server restarted with an empty dataset", Degraded, false},
	{"raised", "a replica was promoted manually", Degraded, false},
	{"other-set", "a server now belongs to another replica set", Degraded, false},
	{"stranger", "a foreign server has taken over a member's address", Degraded, false},
	{"role", "a server reports an unexpected role", Degraded, false},
	{"elsewhere", "a replica replicates from a server other than the master", Degraded, false},
	{"loading", "a server is loading its dataset", Degraded, false},
	{"same-address", "several sentinels announce the same address", Degraded, true},
	{"no-majority", "too few sentinels are available to authorize a failover", Degraded, false},
	{"high-quorum", "the quorum is higher than the number of sentinels", Degraded, false},
	{"forming", "the sentinels have not formed a cluster yet", Degraded, false},
	{"behind", "a sentinel has not caught up with its peers since it started", Degraded, true},
	{"tilt", "a sentinel stalled and is in TILT mode", Degraded, true},
	{"standby", "another sentinel cluster supervises these servers under another name", Degraded, false},
	{"outvoted", "passive mode: Redis Sentinels control failovers", Degraded, false},
	{"paused", "automatic failovers are paused", Degraded, false},
	{"veto", "the `pre-failover-script` vetoed a failover", Degraded, false},
	{"interval", "`failover-min-interval` delays the next failover", Healthy, false},
	{"slots-open", "a slot migration is in progress or was interrupted", Degraded, true},
	{"views-differ", "two Redis Cluster nodes disagree on the owner of a slot", Degraded, true},
	{"node-down", "a Redis Cluster node without slots is down", Degraded, true},
	{"node-lost", "the address of a Redis Cluster node is unknown", Degraded, true},
	{"sentinels-down", "the sentinels that supervise a Redis Cluster have lost their majority", Degraded, true},
	{"shards-differ", "a function library, module, search index or ACL user is missing on a node of a Redis Cluster, or differs", Degraded, true},
	{"replica-colocated", "a replica in a Redis Cluster is on its master's host", Degraded, true},
	{"few-masters", "a Redis Cluster has too few masters for automatic failover", Degraded, true},
	{"failover", "a failover is in progress", Degraded, false},
	{"no-replica", "the master has no replica to fail over to", Degraded, false},
	{"masterauth", "a replica cannot authenticate with its master", Degraded, false},
	{"incompatible", "a replica cannot load its master's snapshot or apply its replication stream", Degraded, false},
	{"unlinked", "a replica is disconnected from its master", Degraded, false},
	{"syncing", "a replica is performing a full sync", Degraded, false},
	{"unfit", "a replica is not eligible for promotion", Degraded, false},
	{"unheard", "the master receives no acknowledgments from a replica", Degraded, false},
	{"lags", "a replica has high replication lag", Degraded, false},
	{"differs", "a replica has diverged: it failed to apply replicated commands", Degraded, false},
	{"copies", "no-loss mode: one more failure will block writes", Degraded, false},
	{"not-in-force", "a `sentinel.conf` setting cannot take effect yet", Degraded, false},
	{"superseded", "no-loss mode is controlled by another sentinel cluster", Degraded, false},
	{"failovers", "the replica set fails over repeatedly", Degraded, false},
	{"tries", "failover attempts fail repeatedly", Degraded, false},
	{"restarts", "a server is in a restart loop", Degraded, false},
	{"sync-again", "a replica is in a full sync loop", Degraded, false},
	{"flaps", "a server is intermittently unresponsive", Degraded, false},
	{"link-breaks", "replication links drop repeatedly", Degraded, false},
	{"logins", "a server sees repeated authentication failures, possibly from a new replica", Degraded, false},
	{"misled", "clients write to a replica", Degraded, false},
	{"slow-readers", "slow clients are disconnected for exceeding the output buffer limit", Degraded, false},
	{"disk-slow", "slow AOF fsyncs delay writes", Degraded, false},
	{"rejected", "a server has rejected connections recently", Degraded, false},
	{"memory-soon", "`maxmemory` will be reached, and no key can be evicted", Degraded, false},
	{"machine-full", "a server uses nearly all of its host's memory", Degraded, false},
	{"sentinel-disk-slow", "a sentinel's disk is slow, which delays failovers", Degraded, true},
	{"disk-soon", "a disk will be full soon", Degraded, false},
	{"clock", "clocks are skewed between hosts", Degraded, true},
	{"cluster", "the master belongs to a Redis Cluster that these sentinels do not supervise", Degraded, false},
	{"sentinel-certificate", "sentinels do not accept each other's TLS certificates", Degraded, true},
	{"sentinel-refuses", "a sentinel denies access to a peer", Degraded, true},
	{"sentinel-tls", "only one of two sentinels uses TLS", Degraded, true},
	{"sentinel-refused", "a sentinel is not running", Degraded, true},
	{"sentinel-silent", "a sentinel is not responding", Degraded, true},
	{"sentinel-cut-off", "a sentinel is partitioned from its peers", Degraded, true},
	{"sentinel-forming", "a sentinel has not joined the sentinel cluster", Degraded, true},
	{"disagree", "a sentinel directs clients to a different master", Degraded, false},
	{"twins", "two sentinels have the same `myid`", Degraded, true},
	{"secret", "a sentinel has a different `cluster-secret`", Degraded, true},
	{"two-names", "one replica set is monitored under two names", Degraded, true},
	{"contested", "another sentinel cluster also monitors the master", Degraded, false},
	{"certificate-soon", "a TLS certificate expires soon", Degraded, true},
	{KindBackupStale, "the last good backup is overdue, a continuous backup has stalled, or no backup has succeeded", Degraded, false},
	{"guard-unconfirmed", "a restarted master accepts writes although no sentinel has confirmed its role", Healthy, false},
	{"writable", "a replica accepts client writes", Healthy, false},
	{"not-let-in", "a server or sentinel denies access to the tool", Healthy, false},
	{"not-reached", "a server or sentinel is up, but the tool cannot reach it", Healthy, false},
	{"names", "the tool cannot resolve some host names", Healthy, true},
	{"node-joins", "a node joining a Redis Cluster has not completed the handshake", Healthy, true},
	{"users-differ", "an ACL user has different rules or passwords on two nodes of a Redis Cluster", Healthy, true},
	{"line-ignored", "a `sentinel.conf` directive is overridden by the replicated state", Healthy, false},
	{"few-sentinels", "there are fewer than three sentinels", Healthy, true},
	{"sentinel-joins", "a sentinel has just started", Healthy, true},
}

func rankOf(kind string) int {
	return slices.IndexFunc(kinds[:], func(r KindInfo) bool { return r.Kind == kind })
}

func kindInfoOf(kind string) KindInfo {
	if i := rankOf(kind); i >= 0 {
		return kinds[i]
	}
	return KindInfo{Kind: kind, health: Degraded}
}
