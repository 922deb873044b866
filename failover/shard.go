package failover

import (
	"strconv"

	"github.com/vedette-ha/vedette/failover/internal/state"
	"github.com/vedette-ha/vedette/internal/diagnosis"
	"github.com/vedette-ha/vedette/internal/failpoint"
)

// This file sends commands to the nodes of a Redis Cluster whose failovers the sentinels run. Commands
// carry a fencing token (Cluster.Change) and an epoch, so late or duplicate ones have no effect.

// shardCommand returns the command that makes n a replica of addr, or the shard's master if addr is
// zero.
func (m *Machine) shardCommand(w *watch, n *node, addr Addr) []string {
	shard := w.agreed.Shard
	epoch := shard.Epoch
	if c := w.claimBeforeSwitch(); c != nil && n.id.Addr == c.Target {
		epoch = c.ShardEpoch
	}
	number := func(n uint64) string { return strconv.FormatUint(n, 10) }
	build := func(subcommand string, args ...string) []string {
		if n.info.Shard.NamedOrders {
			args = append(args, "NODE", w.nodeID(n))
		}
		return append([]string{w.settings().Command("CLUSTER"), subcommand, m.state.Cluster, number(epoch / state.EpochsPerChange), number(epoch)}, args...)
	}
	if addr.IsZero() {
		return build("LEAD", number(n.info.Shard.Question), shard.Slots)
	}
	id := ""
	if leader := w.node(addr); leader != nil {
		id = w.nodeID(leader)
	}
	return build("FOLLOW", id)
}

// nodeID returns the ID of the cluster node that is expected at the address of n. The Raft log records the master's.
func (w *watch) nodeID(n *node) string {
	if l := w.agreed.Lineage; n == w.master && l != nil && l.Node != "" {
		return l.Node
	}
	return n.info.Shard.ID
}

// displaced reports whether another node of the cluster responds at the master's address. The master counts as down.
func (m *Machine) displaced(w *watch) bool {
	state := &w.master.info.Shard
	return w.agreed.Shard != nil && state.Log == m.state.Cluster && state.ID != w.nodeID(w.master)
}

// adoptFormerReplica handles another cluster node that responds at the master's address. That node
// becomes the master if it belongs to this shard and no replica is eligible for promotion. Promoting a
// former replica requires a new shard epoch, which is proposed first.
func (m *Machine) adoptFormerReplica(w *watch) {
	n, shard := w.master, w.agreed.Shard
	switch {
	case !m.isLeader() || !n.sdown.down || !w.inLineage(datasetOf(&n.info)) || m.identifyInCluster(w, n) != identityOurs:
	case m.awaitingOffsets(w) || len(m.awaitedRivals(w, n)) > 0 || m.lacksAckedWrites(w, n) || m.bestReplica(w, nil) != nil:
	case n.info.Shard.Epoch == shard.Epoch:
		m.propose(w, state.TransferSlots{Name: w.name, Epoch: shard.Epoch})
	default:
		m.propose(w, m.confirmation(w, diagnosis.Restarted))
	}
}

// identifyInCluster decides whether n, a Redis Cluster node whose failovers these sentinels run,
// belongs to the shard of w. Its epoch or replication history may show that it belongs to another
// shard.
func (m *Machine) identifyInCluster(w *watch, n *node) identity {
	data := datasetOf(&n.info)
	for _, other := range m.watches {
		if s := other.agreed.Shard; other != w && s != nil && s.Cluster == w.agreed.Shard.Cluster &&
			(s.Epoch == n.info.Shard.Epoch || other.inLineage(data) && !w.inLineage(data)) {
			return identityForeign
		}
	}
	return identityOurs
}

// mayServe reports whether the process at the master's address may serve the slots of the shard.
func (m *Machine) mayServe(w *watch) bool {
	return !m.unconfirmed(w) && !m.displaced(w) && !m.lacksAckedWrites(w, w.master)
}

// shardGrant records a CLUSTER LEAD, which authorizes a shard's master to serve its slots. The command
// quotes a nonce (challenge) from the master, so that a delayed one is rejected.
type shardGrant struct {
	challenge, epoch uint64
	seq              uint64 // sequence number of the Send
}

// superviseShard keeps a shard's master authorized to serve its slots: for each nonce (challenge) that
// the master reports, the Raft leader verifies its leadership and sends one CLUSTER LEAD. It also
// brings newly joined replicas under supervision.
func (m *Machine) superviseShard(w *watch) {
	shard := w.agreed.Shard
	if shard == nil || !m.isLeader() || w.claimBeforeSwitch() != nil {
		return
	}
	m.proposeSlotRequest(w)
	n := w.master
	state := &n.info.Shard
	// The master of a new, empty shard comes under the sentinels' control with the first CLUSTER LEAD
	// it receives.
	supervised := state.Log == m.state.Cluster || state.Log == "" && shard.Slots == ""
	if grant := (shardGrant{challenge: state.Question, epoch: shard.Epoch}); n.up && !n.infoSentAt.Before(w.changedAt) && supervised &&
		state.Question != 0 && (grant.challenge != w.lastGrant.challenge || grant.epoch != w.lastGrant.epoch) && m.mayServe(w) && !m.waitsForSuccessor(w) {
		grant.seq = m.send(n, PurposeShard, true, m.shardCommand(w, n, Addr{}))
		w.lastGrant = grant
	}
	if n.info.Shard.Epoch != shard.Epoch && !n.sdown.down && !failpoint.Enabled(failpoint.TellAll) {
		// Send the master its new epoch before contacting the replicas. Do not wait for a master that
		// is down: only a replica under the sentinels' control can replace it.
		return
	}
	for _, r := range w.nodes {
		if !r.isReplica() || !r.up || !m.followsMaster(w, r) || r.info.Shard.Log != "" || r.info.Shard.ID == "" {
			continue
		}
		if m.retryDue(w, &r.shardRetryAt) {
			m.send(r, PurposeShard, true, m.shardCommand(w, r, w.agreed.Addr))
			m.requestInfo(w, r)
		}
	}
}

// inheritLocalConfig copies a cluster's local configuration, the scripts and pending settings, to a new
// shard. A shard added later inherits only the scripts.
func (m *Machine) inheritLocalConfig(w *watch, cause Command) {
	cluster := w.agreed.Shard.Cluster
	_, joins := cause.Body.(state.TransferSlots)
	if a := m.pending[cluster]; a != nil && !joins && m.pending[w.name] == nil {
		m.pending[w.name] = &pendingSettings{Asked: a.Asked}
	}
	for _, name := range []string{w.name, cause.Master(), cluster, ShardName(cluster, 1)} {
		if scripts, ok := m.scripts[name]; ok {
			m.scripts[w.name] = scripts
			return
		}
	}
}
