package diagnosis

import "slices"

// Row describes a kind of finding.
type Row struct {
	Kind  string
	Means string // for the table in docs/troubleshooting.md
	// health is that of a finding of the kind, unless its circumstances say more.
	health Health
	shared bool // it is about the sentinels, whatever sets they watch
}

// Kinds lists all kinds of findings, the most important first.
func Kinds() []Row { return kinds[:] }

var kinds = [...]Row{
	{"cut-off", "the sentinel that was asked reaches no majority, and others may: its view counts for nothing", CutOff, true},
	{"sentinel-disk", "a sentinel cannot write to its disk: it decides nothing", Degraded, true},
	{"no-sentinel", "no sentinel answers, or lets the tool in", Down, true},
	{"no-set", "the sentinels watch no such master", Down, true},
	{"slots-free", "a Redis Cluster has slots that no master owns", Down, true},
	{"cluster-master-down", "a master of a Redis Cluster is gone, and no replica took over", Down, true},
	{"slots-held", "a slot migration in a Redis Cluster has stalled during its handover", Down, true},
	{"cluster-down", "a node of a Redis Cluster reaches too few masters, and serves nothing", Down, true},
	{"master-down", "the master is gone", Down, false},
	{"stale", "the master restarted with older data than another server has, or is recorded to have", Degraded, false},
	{"awaited", "the sentinels wait for a server that may have newer data", Degraded, false},
	{"guard-waiting", "a restarted master accepts no writes until a sentinel confirms its role", Degraded, false},
	{"guard-refusing", "a replica refuses to synchronize because its master lacks its data", Degraded, false},
	{kindWritesLost, "a loss of writes was recorded within the last hour; the health of the set is not affected", Healthy, false},
	{kindLossUnknown, "a failover, restart or restore of the last hour may have lost writes; the health of the set is not affected", Healthy, false},
	{"machine", "all that runs on a machine is silent", Degraded, false},
	{"master-unseen", "the master answers other sentinels, but not this one", Degraded, false},
	{"blocked", "no-loss operation: writes wait for a copy that is missing", Degraded, false},
	{"memory-full", "`maxmemory` is reached, and no key may go: writes are refused. Or that of a replica is too low for its master's data", Degraded, false},
	{"disk", "a server cannot write its files", Degraded, false},
	{"few-replicas", "`min-replicas-to-write` has the master refuse writes", Degraded, false},
	{"busy", "a script keeps a server busy", Degraded, false},
	{"handover", "somebody sent a server `FAILOVER`, and it has not ended", Degraded, false},
	{"client-pause", "`CLIENT PAUSE` holds clients up", Degraded, false},
	{"password", "a server refuses the sentinels' password", Degraded, false},
	{"permission", "the sentinels' user lacks a right on a server", Degraded, false},
	{"renamed", "PING or INFO have another name on a server", Degraded, false},
	{"certificate", "one side does not accept the TLS certificate of the other", Degraded, false},
	{"tls", "one side speaks TLS, and the other does not", Degraded, false},
	{"protected", "`protected-mode` keeps other machines out", Degraded, false},
	{"clients-full", "`maxclients` is reached, or nearly", Degraded, false},
	{"wrong-port", "another program than a data server answers at the address of one", Degraded, false},
	{"unresolved", "the host name of a server does not resolve", Degraded, false},
	{"error", "a server answers with an error", Degraded, false},
	{"refused", "nobody listens at the address of a server", Degraded, false},
	{"silent", "a server does not answer", Degraded, false},
	{"empty", "a server came back without its data", Degraded, false},
	{"raised", "somebody made a replica a master by hand", Degraded, false},
	{"other-set", "a server is the master of another set", Degraded, false},
	{"stranger", "a server that is not of the set has the address of one that was", Degraded, false},
	{"role", "a server has another role than it should", Degraded, false},
	{"elsewhere", "a replica follows another server than the master", Degraded, false},
	{"loading", "a server loads its data", Degraded, false},
	{"same-address", "several sentinels say that they are at one address", Degraded, true},
	{"no-majority", "too few sentinels answer to decide a failover", Degraded, false},
	{"high-quorum", "the quorum is higher than the number of sentinels", Degraded, false},
	{"forming", "the sentinels have not found each other", Degraded, false},
	{"behind", "a sentinel has not heard from the others since it started", Degraded, true},
	{"tilt", "a sentinel was held up, and does not trust itself", Degraded, true},
	{"standby", "another sentinel cluster supervises these servers under another name", Degraded, false},
	{"outvoted", "Redis Sentinels decide for the set", Degraded, false},
	{"paused", "somebody paused automatic failovers", Degraded, false},
	{"veto", "the pre-failover-script says no", Degraded, false},
	{"interval", "`failover-min-interval` keeps the next failover back", Healthy, false},
	{"slots-open", "slots of a Redis Cluster are being moved, or somebody stopped halfway", Degraded, true},
	{"views-differ", "two nodes of a Redis Cluster name different owners of a slot", Degraded, true},
	{"node-down", "a node of a Redis Cluster without slots is gone", Degraded, true},
	{"node-lost", "a Redis Cluster lists a node whose address nobody knows", Degraded, true},
	{"sentinels-down", "no majority of the sentinels that supervise a Redis Cluster is working", Degraded, true},
	{"shards-differ", "a function library, module, search index or ACL user is missing on a node of a Redis Cluster, or differs", Degraded, true},
	{"replica-colocated", "a replica in a Redis Cluster is on its master's host", Degraded, true},
	{"few-masters", "a Redis Cluster has too few masters to replace one", Degraded, true},
	{"failover", "a failover is running", Degraded, false},
	{"no-replica", "the master has no replica that could take over", Degraded, false},
	{"masterauth", "a replica does not get in at its master", Degraded, false},
	{"incompatible", "a replica cannot load its master's snapshot, or cannot apply its stream", Degraded, false},
	{"unlinked", "a replica has no link to its master", Degraded, false},
	{"syncing", "a replica receives the master's data", Degraded, false},
	{"unfit", "a replica could not take over", Degraded, false},
	{"unheard", "the master does not hear from a replica", Degraded, false},
	{"lags", "a replica is far behind its master", Degraded, false},
	{"differs", "a replica could not execute commands of its master", Degraded, false},
	{"copies", "no-loss operation: one more failure stops writes", Degraded, false},
	{"not-in-force", "`sentinel.conf` asks for something that cannot hold yet", Degraded, false},
	{"superseded", "no-loss operation is led by other sentinels", Degraded, false},
	{"failovers", "the set fails over again and again", Degraded, false},
	{"tries", "a failover is tried again and again", Degraded, false},
	{"restarts", "a server restarts again and again", Degraded, false},
	{"sync-again", "a replica receives the whole data set again and again", Degraded, false},
	{"flaps", "a server falls silent for moments, again and again", Degraded, false},
	{"link-breaks", "replicas lose their master again and again", Degraded, false},
	{"logins", "a server refuses somebody's password again and again: a new replica's, perhaps", Degraded, false},
	{"misled", "clients write to a replica", Degraded, false},
	{"slow-readers", "clients are cut off because they do not read what they are sent", Degraded, false},
	{"disk-slow", "writes wait for a disk", Degraded, false},
	{"rejected", "a server refuses connections", Degraded, false},
	{"memory-soon", "`maxmemory` will be reached, and no key may go", Degraded, false},
	{"machine-full", "a server takes nearly all memory of its machine", Degraded, false},
	{"sentinel-disk-slow", "the disk of a sentinel is slow: failovers take longer", Degraded, true},
	{"disk-soon", "a disk will be full soon", Degraded, false},
	{"clock", "clocks differ", Degraded, true},
	{"cluster", "the server is a node of a Redis Cluster", Degraded, false},
	{"sentinel-certificate", "sentinels do not accept each other's TLS certificates", Degraded, true},
	{"sentinel-refuses", "a sentinel refuses another one", Degraded, true},
	{"sentinel-tls", "one sentinel speaks TLS to another, and that one does not", Degraded, true},
	{"sentinel-refused", "a sentinel does not run", Degraded, true},
	{"sentinel-silent", "a sentinel does not answer", Degraded, true},
	{"sentinel-cut-off", "a sentinel does not reach the others", Degraded, true},
	{"sentinel-forming", "a sentinel has not joined the others", Degraded, true},
	{"disagree", "a sentinel sends clients to another master", Degraded, false},
	{"twins", "two sentinels have the same `myid`", Degraded, true},
	{"secret", "a sentinel has another `cluster-secret`", Degraded, true},
	{"two-names", "one set is watched under two names", Degraded, true},
	{"contested", "sentinels of another cluster watch the master, too", Degraded, false},
	{"certificate-soon", "a TLS certificate expires soon", Degraded, true},
	{"guard-unconfirmed", "a restarted master serves although no sentinel has confirmed its role", Healthy, false},
	{"writable", "a replica accepts writes of clients", Healthy, false},
	{"not-let-in", "a server or sentinel does not let the tool in", Healthy, false},
	{"not-reached", "a server or sentinel answers others, but not the tool", Healthy, false},
	{"names", "names that the tool cannot resolve", Healthy, true},
	{"node-joins", "a node was told to join a Redis Cluster, and has not answered", Healthy, true},
	{"users-differ", "an ACL user has different rules or passwords on two nodes of a Redis Cluster", Healthy, true},
	{"line-ignored", "a line of `sentinel.conf` does not count", Healthy, false},
	{"few-sentinels", "there are fewer than three sentinels", Healthy, true},
	{"sentinel-joins", "a sentinel has just started", Healthy, true},
}

func rankOf(kind string) int {
	return slices.IndexFunc(kinds[:], func(r Row) bool { return r.Kind == kind })
}

func rowOf(kind string) Row {
	if i := rankOf(kind); i >= 0 {
		return kinds[i]
	}
	return Row{Kind: kind, health: Degraded}
}
