package failover

import (
	"slices"
	"time"

	"github.com/vedette-ha/vedette/failover/internal/commands"
	"github.com/vedette-ha/vedette/failover/internal/monitor"
)

// This file passes the events from links to the components, and then reconciles.

// LinkUp marks a link as connected and polls the instance immediately.
func (m *Machine) linkUp(ev LinkUp) {
	m.names.LinkUp(ev.Node, ev.LocalIP)
	if w, n := m.dataNode(ev.Node); n != nil {
		w.LinkUp(n)
		m.reconcile(w)
	} else if p := m.sentinel(ev.Node); p != nil {
		m.mon.PeerUp(p)
		m.reconcileForPeer(p)
		m.mon.RepeatReports(p)
	}
}

func (m *Machine) linkDown(ev LinkDown) {
	failure := monitor.LinkFailure{Fault: ev.Fault, Unresolved: ev.Unresolved, Certificate: ev.Certificate}
	if w, n := m.dataNode(ev.Node); n != nil {
		w.LinkDown(n, failure)
		w.repairs.linkLost(n)
		w.seq.LinkLost(n)
		w.voters.LinkLost(n)
		m.reconcile(w)
	} else if p := m.sentinel(ev.Node); p != nil && m.mon.PeerDown(p, failure) {
		m.reconcileForPeer(p)
	}
}

// sentinel returns the peer at the other end of a link, or nil.
func (m *Machine) sentinel(id Node) *monitor.Peer {
	if !id.IsSentinel() {
		return nil
	}
	return m.mon.Peer(id.Sentinel)
}

func (m *Machine) pubsub(id Node, up bool) {
	if w, n := m.dataNode(id); n != nil {
		w.SetPubSub(n, up)
	}
}

func (m *Machine) pingReply(ev PingReply) {
	if w, n := m.dataNode(ev.Node); n != nil {
		if killScript := w.PingReply(n, ev.Reply); killScript {
			for _, kill := range commands.KillScript(w.ReplicaSet) {
				w.Send(n, PurposeScriptKill, false, kill)
			}
		}
		m.reconcile(w)
	} else if p := m.sentinel(ev.Node); p != nil {
		m.mon.PeerReplied(p, ev.Reply)
		m.reconcileAfterPeerReply(p)
	}
}

func (m *Machine) heartbeat(ev *Heartbeat) {
	switch w, n := m.dataNode(ev.Node); {
	case n == nil || !w.Settings().UsesHeartbeats():
	case ev.Refusal != "":
		w.HeartbeatsRefused(n, ev.Refusal)
	case w.Heartbeat(n, &ev.Beat):
		m.reconcile(w)
	}
}

func (m *Machine) connectionChecked(ev ConnectionChecked) {
	if w, n := m.dataNode(ev.Node); n != nil && w.ConnectionChecked(n, ev.Result) {
		m.reconcile(w)
	}
}

func (m *Machine) infoReply(ev InfoReply) {
	w, n := m.dataNode(ev.Node)
	if n == nil || !n.AwaitsInfo() {
		return
	}
	current, newProcess := w.InfoReply(n, &ev.Info)
	if newProcess {
		*w.handedOver.At(n) = false
		w.voters.ObserveStart(n)
	}
	if current {
		m.useInfo(w, n)
	}
	m.reconcile(w)
}

// useInfo draws the conclusions that need the moment at which a new INFO of n arrives.
func (m *Machine) useInfo(w *watch, n *monitor.Server) {
	if n == w.Master && n.Info.Role == RoleMaster {
		m.sample(w, &n.Info)
	}
	if w.Master.SDown.Down && w.judge.InSyncMember(n) { // the master may be back at a new address
		for _, addr := range n.Info.Replicas {
			if slices.Contains(n.Info.Waiting, addr) {
				w.DiscoverReplica(addr)
			}
		}
	}
	w.strays.At(n).observe(w, n)
	m.measureLostWrites(w, n)
	m.updateSupervision(w)
	m.redirect(w, n)
}

func (m *Machine) infoFailed(ev InfoFailed) {
	if w, n := m.dataNode(ev.Node); n != nil && n.AwaitsInfo() {
		w.InfoFailed(n, ev.Reply)
		m.reconcile(w)
	}
}

func (m *Machine) handleReplicationInfo(ev RollCall) {
	w, n := m.dataNode(ev.Node)
	if n == nil || n != w.Master || n.Info.Role != RoleMaster {
		return
	}
	if w.Agreed.Shard != nil && ev.Shard.ID != "" {
		w.SetMasterShard(ev.Shard)
		w.shard.Reconcile()
	}
	added := w.ReplicasListed(ev.Replicas)
	if newID := ev.Info.ReplID != "" && ev.Info.ReplID != n.Info.ReplID; newID || monitor.InFailover(&ev.Info) {
		// Get the full INFO: a new replication ID must be committed to the Raft log, and a running
		// FAILOVER may get stuck.
		w.RequestInfo(n)
	}
	m.sample(w, &ev.Info)
	if added || w.Settings().NoLoss {
		w.SetMasterNoLoss(ev.NoLoss)
		m.reconcile(w)
	}
}

// sendReply offers the result of a Send to each component. They recognize theirs by sequence number.
func (m *Machine) sendReply(ev SendReply) {
	w, n := m.dataNode(ev.Node)
	if n == nil {
		return
	}
	if awaited := w.shard.SendReplied(n, ev.Seq, ev.Err); awaited {
		for _, source := range m.watches {
			if s := source.Agreed.Shard; s != nil && s.Successor == w.Name {
				source.shard.Reconcile()
			}
		}
	}
	w.repairs.sendReplied(n, ev.Seq, ev.Err)
	w.seq.SendReplied(n, ev.Seq, ev.Err)
	w.voters.SendReplied(n, ev.Seq, ev.Err)
	m.reconcile(w)
}

func (m *Machine) handleStopped(ev Stopped) {
	if w, n := m.dataNode(ev.Node); n != nil {
		w.Stopped(n, ev.RunID)
	}
}

// handleChangeRequest polls a node that has announced a request to change its in-sync set, or a change
// in its Redis Cluster shard.
func (m *Machine) handleChangeRequest(ev Wished) {
	w, n := m.dataNode(ev.Node)
	if n == nil || !n.Up {
		return
	}
	leadsInSyncSet := n == w.Master && w.Settings().NoLoss
	switch {
	case ev.Files:
		if len(n.PendingInfos) < 2 { // any client can publish the note
			w.RequestInfo(n)
		}
	case leadsInSyncSet, m.isLeader() && w.Agreed.Shard != nil:
		w.RequestReplicationInfo(n)
	}
}

// LookAge is the maximum age of a node's INFO when a user inspects its replica set. It is short because
// users check right after making a fix.
const LookAge = 100 * time.Millisecond

// refreshInfo requests INFO from a replica set that a user is inspecting. Healthy nodes are otherwise
// polled only every ten seconds.
func (m *Machine) refreshInfo(ev Look) {
	w := m.watch(ev.Master)
	if w == nil {
		return
	}
	for _, n := range w.Servers {
		if m.now().Sub(n.LastInfoRequest) >= LookAge {
			w.RequestInfo(n)
		}
	}
}
