package failover

import (
	"slices"
	"strings"

	"github.com/vedette-ha/vedette/failover/internal/monitor"
	"github.com/vedette-ha/vedette/internal/diagnosis"
)

// This file handles the hello messages of other sentinel clusters. Package monitor decides what they mean.

// OtherHello is a hello, received on Node, for which [Machine.FromOtherCluster] or
// [Machine.FromOtherDeployment] is true.
type OtherHello struct {
	Hello
	Node      Node
	Authentic bool // the sender knows our cluster secret, or none is required
}

// FromOtherCluster reports whether a hello on a data node is from an unknown sentinel that monitors the
// node under another name than we do. Such a sentinel must not become a peer.
func (m *Machine) FromOtherCluster(via Node, id, name string) bool {
	w, n := m.dataNode(via)
	if n == nil || name == w.Name || m.KnowsSentinel(id) {
		return false
	}
	if shard := w.Agreed.Shard; shard != nil && (name == shard.Cluster || strings.HasPrefix(name, shard.Cluster+"/")) {
		return false
	}
	if n.Info.Shard.ID != "" && strings.HasPrefix(name, w.Name+"/") {
		return false // a shard of the Redis Cluster that we were told to monitor
	}
	named := m.watch(name)
	return named == nil || !named.AnyOfOurs([]Addr{via.Addr})
}

// FromOtherDeployment reports whether a hello message is from an unknown sentinel that may monitor other
// servers under our master name. via is the data node that delivered it, or zero for a direct PUBLISH.
// Such a sentinel must not become a peer; pass the message as an [OtherHello].
func (m *Machine) FromOtherDeployment(via Node, h Hello) bool {
	if m.KnowsSentinel(h.ID) {
		return false
	}
	if w, n := m.dataNode(via); n != nil {
		return w.FromOtherDeployment(n, h.message())
	}
	// The sender knows only our address, which may have been another sentinel's.
	return !slices.ContainsFunc(m.watches, func(w *watch) bool { return w.AnyOfOurs([]Addr{h.Master}) })
}

func (m *Machine) otherHello(ev OtherHello) {
	via, n := m.dataNode(ev.Node)
	if n == nil {
		return
	}
	via.NoteOtherDeployment(n, ev.message())
	if ev.Name == via.Name {
		return
	}
	// Duplicates of a hello message are dropped, so apply this one to every monitored replica set that
	// includes the server.
	for _, w := range m.watches {
		if deliveredByMember := w == via && !n.Probe; !deliveredByMember && !w.AnyOfOurs([]Addr{n.ID.Addr}) {
			continue
		}
		if began := w.ResolvePrecedence(ev.message()); began {
			w.guards.withdraw()
			w.MasterEvent(Warning, "+standby", "#"+monitor.SupervisedAs+ev.Name)
		}
		m.reconcile(w)
	}
	if ev.Authentic && !via.OnStandby() {
		m.mon.RecordForeignMaster(ev.message())
	}
}

// updateSupervision ends standby and probation when they expire, and records standby in the history.
func (m *Machine) updateSupervision(w *watch) {
	if unrecorded := w.UpdateStandby(); unrecorded && m.state.Formed() {
		w.Propose(m.refusal(w, &Attempt{}, monitor.SupervisedAs+w.Supervisor()))
	}
	w.UpdateProbation()
}

// standbyRefusal returns the error for SENTINEL FAILOVER while another sentinel cluster supervises, or
// may supervise, the servers of w.
func (w *watch) standbyRefusal() string {
	return "NOQUORUM No failover: " + diagnosis.StandbyText(w.Supervisor())
}

// Standby returns the reply to SENTINEL FAILOVER if another cluster supervises the master, else "".
func (m *Machine) Standby(name string) string {
	if w := m.watch(name); w != nil && w.OnStandby() {
		return w.standbyRefusal()
	}
	return ""
}
