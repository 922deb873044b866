package failover

import (
	"slices"
	"strings"
	"time"

	"github.com/vedette-ha/vedette/failover/internal/clock"
	"github.com/vedette-ha/vedette/internal/diagnosis"
	"github.com/vedette-ha/vedette/internal/lineage"
)

// Two sentinel clusters may monitor the same servers under different names. The first one supervises
// them. The other is on standby: it observes, but sends no commands or hello messages.
//
// Hello messages are the only evidence available with all servers and sentinels, and another cluster's
// cannot be authenticated. They are therefore trusted only during probation, the first hello period of
// a new master. Standby is recorded in the history so that it survives restarts.

const (
	// helloReplyDelay gives a sentinel of a newer cluster time to subscribe before the supervising
	// sentinels reply to its hello message.
	helloReplyDelay = 100 * time.Millisecond
	// helloReplyLimit is how soon a sentinel cluster that already supervises the servers must reply to
	// our hello message. A cluster first heard later may be newer than ours.
	helloReplyLimit = 500 * time.Millisecond
	// standbyPeriods is the number of hello periods without a hello message after which another
	// sentinel cluster counts as gone.
	standbyPeriods = 10
	// supervisedAs precedes the other cluster's name for the master in the reason of a [Refuse].
	supervisedAs = "supervised by another sentinel cluster as "
)

// supervision tracks other sentinel clusters that monitor the same servers.
type supervision struct {
	probation bool
	// Time of the master's first INFO, when we began listening for other sentinel clusters.
	since   time.Time
	standby bool
	// name is the master's name in the sentinel cluster that monitored it first. It is kept after we
	// stop deferring to that cluster.
	name     string
	recorded bool   // the failover history records the name above
	sender   string // ID of a sentinel of the other cluster
	// heardAt is when the other sentinel cluster last sent a hello message, or when we last could have
	// missed one.
	heardAt   time.Time
	repliedAt time.Time // when we last replied to a hello
}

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
	if n == nil || name == w.name || m.KnowsSentinel(id) {
		return false
	}
	if shard := w.agreed.Shard; shard != nil && (name == shard.Cluster || strings.HasPrefix(name, shard.Cluster+"/")) {
		return false
	}
	if n.info.Shard.ID != "" && strings.HasPrefix(name, w.name+"/") {
		return false // a shard of the Redis Cluster that we were told to monitor
	}
	named := m.watch(name)
	return named == nil || !m.anyOfOurs(named, []Addr{via.Addr})
}

// loadSupervision derives from the replicated state whether this sentinel cluster has only just begun
// to monitor the master of w.
func (m *Machine) loadSupervision(w *watch) {
	s := &w.supervision
	s.recorded = false
	for i := range m.state.History {
		if r := &m.state.History[i]; r.Name == w.name {
			if name, ok := strings.CutPrefix(r.Outcome, "refused: "+supervisedAs); ok {
				s.name, s.recorded = name, true
			}
		}
	}
	if s.probation = !w.established() && (s.recorded || w.agreed.Lineage == nil); !s.probation {
		m.endStandby(w)
		*s = supervision{}
	}
}

// established reports whether the servers have been failed over, or supervised as a Redis Cluster
// shard, under the master name that this sentinel cluster uses.
func (w *watch) established() bool { return w.agreed.ConfigEpoch > 0 || w.agreed.Shard != nil }

// observeOnly reports whether this sentinel must not reconfigure the servers, because another sentinel
// cluster runs their failovers. During the first hello period of monitoring, signs of such a cluster
// are enough.
func (w *watch) observeOnly() bool {
	s, info := &w.supervision, &w.master.info
	return w.claim() == nil && (s.standby || s.probation && !s.since.IsZero() &&
		(s.recorded || w.agreed.Lineage == nil && (info.Role == RoleSlave || info.Guard == lineage.GuardOn)))
}

func (m *Machine) otherHello(ev OtherHello) {
	via, n := m.dataNode(ev.Node)
	if n == nil {
		return
	}
	m.noteOtherDeployment(via, n, ev.Hello)
	if ev.Name == via.name {
		return
	}
	// Duplicates of a hello message are dropped, so apply this one to every monitored replica set that
	// includes the server.
	for _, w := range m.watches {
		if w == via && !n.probe || m.anyOfOurs(w, []Addr{n.id.Addr}) {
			m.resolvePrecedence(w, ev.Hello)
			m.reconcile(w)
		}
	}
	if ev.Authentic && !via.supervision.standby {
		m.recordForeignMaster(ev.Hello)
	}
}

// resolvePrecedence makes this sentinel only observe the servers (standby) if the cluster that sent h
// monitored them first.
func (m *Machine) resolvePrecedence(w *watch, h Hello) {
	s := &w.supervision
	// A hello that names another master may be meant for a server that has left the sender's set.
	overlaps := w.master.info.Role == RoleSlave || m.sameAddr(h.Master, w.agreed.Addr)
	switch {
	case w.established():
	case h.Name == s.name && (s.standby || overlaps || m.anyOfOurs(w, []Addr{h.Master})):
		m.beginStandby(w, h)
	case !s.probation || !overlaps || s.standby:
	case w.observeOnly(), s.since.IsZero(), m.now.Sub(s.since) < helloReplyLimit,
		h.ID == s.sender && m.now.Sub(s.heardAt) > m.timers.PublishPeriod/2: // the sender ignored our hello
		m.beginStandby(w, h)
	case s.sender == "":
		s.sender, s.heardAt = h.ID, m.now
	}
	if m.now.Sub(s.repliedAt) >= helloReplyLimit/2 { // the rate limit prevents a reply loop
		s.repliedAt = m.now
		w.master.helloDue = clock.Earlier(w.master.helloDue, m.now.Add(helloReplyDelay))
	}
}

func (m *Machine) beginStandby(w *watch, h Hello) {
	s := &w.supervision
	s.recorded = s.recorded && s.name == h.Name
	s.name, s.sender, s.heardAt = h.Name, h.ID, m.now
	if s.standby {
		return
	}
	// Turn off REPLICAOF GUARD: Redis Sentinels would never send the permission that a guarded server
	// waits for.
	for _, n := range w.nodes {
		if n.up && n.lastGuard.arg != "" && n.info.Guard == lineage.GuardOn {
			n.lastGuard = sentGuard{}
			m.send(n, PurposeGuard, false, w.guardCommand(guardOff))
		}
	}
	s.standby = true
	m.masterEvent(Warning, "+standby", w, "#"+supervisedAs+h.Name)
}

func (m *Machine) endStandby(w *watch) {
	if w.supervision.standby {
		w.supervision.standby = false
		// If the monitored server is a replica, allow time to adopt its master before it counts as
		// down.
		w.master.reportedAt = m.now
		m.masterEvent(Warning, "-standby", w)
	}
}

// updateSupervision ends two states when they expire. In probation, the sentinel initially listens for
// other sentinel clusters. In standby, it only observes, because another cluster runs the failovers.
func (m *Machine) updateSupervision(w *watch) {
	s := &w.supervision
	if s.standby {
		m.updateStandby(w)
	}
	if !s.probation || w.master.infoAt.IsZero() {
		return
	}
	if s.since.IsZero() {
		s.since = m.now
	}
	if due := clock.Later(s.since, s.heardAt).Add(m.timers.PublishPeriod * 5 / 4); m.now.Before(due) && !w.established() {
		w.wakeAt(due)
		return
	}
	if w.observeOnly() {
		m.requestInfo(w, w.master) // if INFO shows a replica, redirect adopts its master
	}
	s.probation = false
}

func (m *Machine) updateStandby(w *watch) {
	s := &w.supervision
	if !m.tiltSince.IsZero() || slices.ContainsFunc(w.nodes, func(n *node) bool {
		return !n.probe && (!m.repliedRecently(w, n) || m.replLinkDown(w, n))
	}) {
		s.heardAt = m.now // the other cluster may be behind a partition
	}
	periods := time.Duration(standbyPeriods)
	if w.name > s.name {
		// Two sentinel clusters that start simultaneously defer to each other. The one with the greater
		// master name waits longer, so that the other resumes first.
		periods += 2
	}
	switch {
	case m.KnowsSentinel(s.sender): // the sender is our own peer, not another cluster
		m.endStandby(w)
		s.name = ""
	case m.now.Sub(s.heardAt) >= periods*m.timers.PublishPeriod:
		m.endStandby(w)
	case !s.recorded && m.state.Formed():
		m.propose(w, m.refusal(w, &Attempt{}, supervisedAs+s.name))
	}
}

// standbyRefusal returns the error for SENTINEL FAILOVER while another sentinel cluster supervises, or
// may supervise, the servers of w.
func (w *watch) standbyRefusal() string {
	return "NOQUORUM No failover: " + diagnosis.StandbyText(w.supervisor())
}

// Standby returns the reply to SENTINEL FAILOVER if another cluster supervises the master, else "".
func (m *Machine) Standby(name string) string {
	if w := m.watch(name); w != nil && w.supervision.standby {
		return w.standbyRefusal()
	}
	return ""
}

// supervisor returns the name under which another sentinel cluster runs this master's failovers, or ""
// if none does.
func (w *watch) supervisor() string {
	if !w.supervision.standby {
		return ""
	}
	return w.supervision.name
}
