package failover

import (
	"slices"
	"time"

	"github.com/vedette-ha/vedette/failover/internal/monitor"
)

// handleHello processes another sentinel's hello message.
func (m *Machine) handleHello(ev Hello) {
	w := m.watch(ev.Name)
	if w == nil && ev.ID != m.id {
		m.mon.RecordForeignMaster(ev.message())
	}
	if w == nil || ev.ID == m.id || ev.ID == "" || ev.Addr.IsZero() {
		return
	}
	p, changed := w.HeardFrom(ev.ID, ev.Addr)
	w.RecordConfigEpoch(ev.ID, ev.ConfigEpoch)
	hasNews := changed || ev.CurrentEpoch > m.state.Epoch || ev.ConfigEpoch > w.Agreed.ConfigEpoch
	if p == nil || !hasNews {
		return
	}
	m.adoptEpoch(p, ev.CurrentEpoch)
	m.adoptConfig(w, p, ev)
	m.reconcile(w)
}

func (e Hello) message() monitor.Hello {
	return monitor.Hello{ID: e.ID, Name: e.Name, Master: e.Master}
}

// adoptEpoch adopts a higher epoch that originated outside the Raft log.
func (m *Machine) adoptEpoch(p *monitor.Peer, epoch uint64) {
	if epoch <= m.state.Epoch {
		return
	}
	if !m.state.Formed() {
		m.applyLocally(NewEpoch{Epoch: epoch})
		return
	}
	if p.Foreign && m.isLeader() && epoch > m.epochProposed {
		m.epochProposed = epoch
		m.emit(Propose{Command: m.command(NewEpoch{Epoch: epoch})})
	}
}

// adoptConfig adopts a master switch from a hello message. After bootstrap, it accepts one only from
// Redis Sentinels, and only if our voters do not outnumber them, or this sentinel voted in that election.
func (m *Machine) adoptConfig(w *watch, p *monitor.Peer, ev Hello) {
	if ev.ConfigEpoch <= w.Agreed.ConfigEpoch || ev.Master.IsZero() {
		return
	}
	adopt := Adopt{Name: w.Name, Old: w.Agreed.Addr, Addr: w.CanonicalAddr(ev.Master),
		ConfigEpoch: ev.ConfigEpoch, Why: "foreign", Source: p.ID}
	voted := w.helpedElect(ev.ConfigEpoch)
	leaderless := m.quorum.Leader == "" || m.quorum.Behind
	switch {
	case !m.state.Formed():
		m.applyLocally(adopt)
	case !voted && (!p.Foreign || w.OutnumbersForeign()):
	case m.quorumLost(m.now()), voted && leaderless:
		m.adoptPassively(adopt)
	case m.isLeader(), voted:
		w.Propose(adoptionStep(&w.Agreed, adopt))
	}
}

// KnowsSentinel reports whether id is a peer that monitors any of our masters.
func (m *Machine) KnowsSentinel(id string) bool { return m.mon.KnowsSentinel(id) }

// handlePeer adds or updates a peer.
func (m *Machine) handlePeer(ev Peer) {
	if ev.ID == m.id || ev.ID == "" {
		return
	}
	m.mon.RegisterPeer(monitor.PeerInfo{ID: ev.ID, Addr: ev.Addr, Masters: ev.Masters, Foreign: ev.Foreign, Refusal: ev.Refusal, AtOurAddr: ev.AtOurAddr})
	m.reconcileAll()
}

func (m *Machine) removePeer(id string) {
	if m.mon.RemovePeer(id) {
		m.reconcileAll()
	}
}

func (m *Machine) peerReport(ev PeerReport) {
	w := m.watch(ev.Master)
	if w == nil {
		return
	}
	if s := w.PeerView(ev.From); s != nil { // the peer is unknown until its hello message arrives
		w.PeerReport(s, monitor.DownReport{Addr: ev.Addr, Epoch: ev.Epoch, Down: ev.Down, CanPause: ev.CanPause, Solicited: ev.Solicited})
		m.reconcile(w)
	}
}

func (m *Machine) renewed(ev Renewed) {
	if w := m.watch(ev.Master); w != nil && ev.OK && w.seq.LeaseRenewed(ev.Epoch, ev.Sent) {
		m.reconcile(w)
	}
}

func (m *Machine) renewRequest(ev RenewRequest) {
	w := m.watch(ev.Master)
	granted := w != nil && w.seq.GrantLease(ev.From, ev.Epoch)
	if granted {
		m.reconcile(w)
	}
	m.emit(AnswerRenew{Token: ev.Token, OK: granted})
}

// quorumChanged handles a change in Raft membership or leadership.
func (m *Machine) quorumChanged(ev Quorum) {
	if ev.Leader != m.quorum.Leader {
		m.leaderSince = m.now()
	}
	if !ev.Behind {
		m.behindSince = time.Time{}
	} else if m.behindSince.IsZero() {
		m.behindSince = m.now()
	}
	m.quorum = ev
	m.quorum.Voters = slices.Clone(ev.Voters)
	raft := monitor.RaftStatus{ID: m.id, IsLeader: m.isLeader(), Leader: ev.Leader, LeaderSince: m.leaderSince,
		Voters: m.quorum.Voters, PreInherit: ev.PreInherit, PreDetection: ev.PreDetection}
	// A joining sentinel sees former voters in the Raft log, but gets no Forget event for them.
	for _, id := range m.mon.RaftChanged(raft) {
		m.removePeer(id)
	}
	m.reconcileAll()
}

// isLeader reports whether this sentinel is the Raft leader. The result may be stale.
func (m *Machine) isLeader() bool { return m.quorum.Formed && m.quorum.Leader == m.id }
