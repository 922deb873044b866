package failover

import (
	"strconv"

	"github.com/vedette-ha/vedette/internal/diagnosis"
	"github.com/vedette-ha/vedette/internal/failpoint"
)

// What sentinels tell the nodes of a cluster that they lead. Orders name the change that they belong to and
// an epoch, so those that come late or twice change nothing.

// shardOrder makes n a replica of addr, or the master of its shard if that is zero.
func (m *Machine) shardOrder(w *watch, n *node, addr Addr) []string {
	shard := w.agreed.Shard
	epoch := shard.Epoch
	if c := w.undecided(); c != nil && n.id.Addr == c.Target {
		epoch = c.ShardEpoch
	}
	number := func(n uint64) string { return strconv.FormatUint(n, 10) }
	order := func(word string, args ...string) []string {
		if n.info.Shard.NamedOrders {
			args = append(args, "NODE", w.nodeID(n))
		}
		return append([]string{w.settings().Command("CLUSTER"), word, m.state.Cluster, number(epoch / changeEpochs), number(epoch)}, args...)
	}
	if addr.IsZero() {
		return order("LEAD", number(n.info.Shard.Question), shard.Slots)
	}
	id := ""
	if leader := w.node(addr); leader != nil {
		id = w.nodeID(leader)
	}
	return order("FOLLOW", id)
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
	is := &w.master.info.Shard
	return w.agreed.Shard != nil && is.Log == m.state.Cluster && is.ID != w.nodeID(w.master)
}

// adoptFormerReplica makes the node that has displaced the master the new master, if it belongs to this shard and
// no replica is eligible for promotion. Promoting a replica requires a new epoch, which is proposed first.
func (m *Machine) adoptFormerReplica(w *watch) {
	n, shard := w.master, w.agreed.Shard
	switch {
	case !m.leads() || !n.sdown.down || !w.recorded(datasetOf(&n.info)) || m.identifyInCluster(w, n) != identityOurs:
	case m.comparing(w) || len(m.awaited(w, n)) > 0 || m.lacks(w, n) || m.best(w, nil) != nil:
	case n.info.Shard.Epoch == shard.Epoch:
		m.propose(w, ClusterGive{Name: w.name, Epoch: shard.Epoch})
	default:
		m.propose(w, m.confirmation(w, diagnosis.Restarted))
	}
}

// identifyInCluster identifies a node that these sentinels supervise. Its epoch or its lineage may show that it
// belongs to another shard.
func (m *Machine) identifyInCluster(w *watch, n *node) identity {
	data := datasetOf(&n.info)
	for _, other := range m.watches {
		if s := other.agreed.Shard; other != w && s != nil && s.Cluster == w.agreed.Shard.Cluster &&
			(s.Epoch == n.info.Shard.Epoch || other.recorded(data) && !w.recorded(data)) {
			return identityStranger
		}
	}
	return identityOurs
}

// mayServe reports whether the process at the master's address may serve the slots of the shard.
func (m *Machine) mayServe(w *watch) bool {
	return !m.unconfirmed(w) && !m.displaced(w) && !m.lacks(w, w.master)
}

// affirmed is an answer to a question of the master of a shard.
type affirmed struct {
	question, epoch uint64
	seq             uint64 // of the order
}

// leadShard has the master of a shard go on: each of its questions is answered once, by the Raft leader,
// which proves first that it is. Nodes that joined since the cluster was taken over are told whom they obey.
func (m *Machine) leadShard(w *watch) {
	shard := w.agreed.Shard
	if shard == nil || !m.leads() || w.undecided() != nil {
		return
	}
	m.grant(w)
	n := w.master
	is := &n.info.Shard
	obeys := is.Log == m.state.Cluster || is.Log == "" && shard.Slots == "" // a new one does when it is told
	if now := (affirmed{question: is.Question, epoch: shard.Epoch}); n.up && !n.infoAsked.Before(w.changedAt) && obeys &&
		is.Question != 0 && (now.question != w.affirmed.question || now.epoch != w.affirmed.epoch) && m.mayServe(w) && !m.waitsForSuccessor(w) {
		now.seq = m.send(n, PurposeShard, true, m.shardOrder(w, n, Addr{}))
		w.affirmed = now
	}
	if n.info.Shard.Epoch != shard.Epoch && !n.sdown.down && !failpoint.Enabled(failpoint.TellAll) {
		return // the leader first, unless it is down: only a replica that obeys can take its place
	}
	for _, r := range w.nodes {
		if !r.isReplica() || !r.up || !m.follows(w, r) || r.info.Shard.Log != "" || r.info.Shard.ID == "" {
			continue
		}
		if m.mayRepeat(w, &r.obeyDue) {
			m.send(r, PurposeShard, true, m.shardOrder(w, r, w.agreed.Addr))
			m.askInfo(w, r)
		}
	}
}

// inherit gives a shard that is watched from now on what sentinel.conf says of its cluster, and only this
// sentinel knows: the scripts, and the settings that are not in force yet. One that joins later has the
// scripts of the others.
func (m *Machine) inherit(w *watch, cause Command) {
	cluster := w.agreed.Shard.Cluster
	_, joins := cause.Body.(ClusterGive)
	if a := m.asked[cluster]; a != nil && !joins && m.asked[w.name] == nil {
		m.asked[w.name] = &askedState{Asked: a.Asked}
	}
	for _, name := range []string{w.name, cause.Master(), cluster, ShardName(cluster, 1)} {
		if scripts, there := m.scripts[name]; there {
			m.scripts[w.name] = scripts
			return
		}
	}
}
