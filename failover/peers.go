package failover

import (
	"slices"
	"strconv"
	"time"
)

// handleHello processes another sentinel's hello message.
func (m *Machine) handleHello(ev Hello) {
	w := m.watch(ev.Name)
	if w == nil && ev.ID != m.id {
		m.recordForeignMaster(ev)
	}
	if w == nil || ev.ID == m.id || ev.ID == "" || ev.Addr.IsZero() {
		return
	}
	if s := w.peerView(ev.ID); s != nil && s.peer.addr == ev.Addr &&
		ev.CurrentEpoch <= m.state.Epoch && ev.ConfigEpoch <= w.agreed.ConfigEpoch {
		s.lastHello = m.now // common case: nothing has changed
		return
	}
	p := m.discoverPeer(w, ev)
	if p == nil {
		return
	}
	w.peerView(p.id).lastHello = m.now
	m.adoptEpoch(p, ev.CurrentEpoch)
	m.adoptConfig(w, p, ev)
	m.reconcile(w)
}

// discoverPeer returns the sender of a hello message and adds it to w. It returns nil if maxPeers is
// reached.
func (m *Machine) discoverPeer(w *watch, ev Hello) *peer {
	p := m.peer(ev.ID)
	if p == nil {
		if len(m.peers) >= maxPeers {
			return nil
		}
		p = m.addPeer(ev.ID)
	}
	if p.addr != ev.Addr {
		m.setPeerAddr(w, p, ev.Addr)
	}
	if w.peerView(p.id) == nil {
		m.addPeerView(w, p)
		m.dirty = true
		m.sentinelEvent(Notice, "+sentinel", w, p)
	}
	return p
}

func (m *Machine) addPeer(id string) *peer {
	p := &peer{id: id, health: newHealth(m.now), next: m.now}
	i, _ := m.peerIndex(id)
	m.peers = slices.Insert(m.peers, i, p)
	return p
}

func (m *Machine) addPeerView(w *watch, p *peer) {
	w.peerViews = append(w.peerViews, &peerView{peer: p, lastHello: m.now})
}

// setPeerAddr changes a peer's address, and invalidates that address for any other peer.
func (m *Machine) setPeerAddr(w *watch, p *peer, addr Addr) {
	known := w.peerView(p.id) != nil && !p.addr.IsZero()
	for _, other := range m.peers {
		if other != p && other.addr == addr {
			m.invalidAddress(other)
		}
	}
	p.addr = addr
	m.dirty = true
	m.connectPeer(p)
	if !known {
		return
	}
	m.masterEvent(Notice, "+sentinel-address-switch", w,
		"ip", m.Shown(addr).Host, "port", strconv.Itoa(addr.Port), "for", p.id)
	others := 0
	for _, v := range m.watches {
		if v != w && v.peerView(p.id) != nil {
			others++
		}
	}
	if others > 0 {
		m.masterEvent(Notice, "+sentinel-address-update", w, strconv.Itoa(others), "additional matching instances")
	}
}

func (m *Machine) invalidAddress(p *peer) {
	for _, w := range m.watches {
		if w.peerView(p.id) != nil {
			m.sentinelEvent(Notice, "+sentinel-invalid-addr", w, p)
		}
	}
	p.addr = Addr{}
	p.disconnected(LinkDown{Fault: FaultClosed}, m.now)
	m.emit(Disconnect{Node: p.node()})
}

func (m *Machine) connectPeer(p *peer) {
	if p.addr.IsZero() {
		return
	}
	s := m.strictestSettings()
	m.emit(Connect{Node: p.node(), Addr: p.addr, Every: m.redialInterval(&s)})
}

// adoptEpoch adopts a higher epoch that originated outside the Raft log.
func (m *Machine) adoptEpoch(p *peer, epoch uint64) {
	if epoch <= m.state.Epoch {
		return
	}
	if !m.state.Formed() {
		m.applyLocally(NewEpoch{Epoch: epoch})
		return
	}
	if p.foreign && m.isLeader() && epoch > m.epochProposed {
		m.epochProposed = epoch
		m.emit(Propose{Command: m.command(NewEpoch{Epoch: epoch})})
	}
}

// adoptConfig adopts a master switch from a hello message. After bootstrap, it accepts one only from
// Redis Sentinels, and only while our voters do not outnumber them.
func (m *Machine) adoptConfig(w *watch, p *peer, ev Hello) {
	if ev.ConfigEpoch <= w.agreed.ConfigEpoch || ev.Master.IsZero() {
		return
	}
	adopt := Adopt{Name: w.name, Old: w.agreed.Addr, Addr: m.canonicalAddr(w, ev.Master),
		ConfigEpoch: ev.ConfigEpoch, Why: "foreign", Source: p.id}
	switch {
	case !m.state.Formed():
		m.applyLocally(adopt)
	case !p.foreign || m.outnumbersForeign(w):
	case m.isLeader():
		m.propose(w, adopt)
	case m.quorumLost(m.now):
		m.adoptPassively(adopt)
	}
}

// outnumbersForeign reports whether the live Raft voters outnumber the live Redis Sentinels of w. If
// not, failovers are left to the Redis Sentinels.
func (m *Machine) outnumbersForeign(w *watch) bool {
	ours, foreign := 1, 0
	for _, s := range w.peerViews {
		switch {
		case s.sdown.down:
		case s.peer.foreign:
			foreign++
		case s.peer.voter:
			ours++
		}
	}
	return ours > foreign
}

// handlePeer adds or updates a peer.
func (m *Machine) handlePeer(ev Peer) {
	if ev.ID == m.id || ev.ID == "" {
		return
	}
	p := m.peer(ev.ID)
	if p == nil {
		p = m.addPeer(ev.ID)
	}
	p.foreign, p.registered, p.refusal, p.atOurAddr = ev.Foreign, true, ev.Refusal, ev.AtOurAddr
	p.masters = slices.Clone(ev.Masters)
	if !ev.Addr.IsZero() && ev.Addr != p.addr {
		p.addr = ev.Addr
		m.connectPeer(p)
	}
	for _, w := range m.watches {
		m.ensurePeerView(w, p)
	}
	m.reconcileAll()
}

// ensurePeerView adds p to w if p is a voter or is known to monitor that master.
func (m *Machine) ensurePeerView(w *watch, p *peer) {
	all := p.voter || p.registered && p.masters == nil && !p.foreign
	watches := all || slices.Contains(p.masters, w.name)
	if watches && w.peerView(p.id) == nil {
		m.addPeerView(w, p)
	}
}

// sharesMaster reports whether p monitors any of our masters.
func (m *Machine) sharesMaster(p *peer) bool {
	return slices.ContainsFunc(m.watches, func(w *watch) bool { return w.peerView(p.id) != nil })
}

// removePeer disconnects a sentinel and deletes its state.
func (m *Machine) removePeer(id string) {
	i, ok := m.peerIndex(id)
	if !ok {
		return
	}
	m.emit(Disconnect{Node: Node{Sentinel: id}})
	m.peers = slices.Delete(m.peers, i, i+1)
	for _, w := range m.watches {
		w.peerViews = slices.DeleteFunc(w.peerViews, func(s *peerView) bool { return s.peer.id == id })
	}
	m.dirty = true
	m.reconcileAll()
}

// quorumChanged handles a change in Raft membership or leadership.
func (m *Machine) quorumChanged(ev Quorum) {
	if ev.Leader != m.quorum.Leader {
		m.leaderSince = m.now
	}
	if !ev.Behind {
		m.behindSince = time.Time{}
	} else if m.behindSince.IsZero() {
		m.behindSince = m.now
	}
	m.quorum = ev
	m.quorum.Voters = slices.Clone(ev.Voters)
	for _, id := range ev.Voters {
		if id != m.id && m.peer(id) == nil {
			m.addPeer(id)
		}
	}
	var former []string
	for _, p := range m.peers {
		voted := p.voter
		p.voter = slices.Contains(ev.Voters, p.id)
		if !p.voter {
			if voted && !p.registered && p.addr.IsZero() {
				former = append(former, p.id)
			}
			continue
		}
		for _, w := range m.watches {
			m.ensurePeerView(w, p)
		}
	}
	// A joining sentinel sees former voters in the Raft log, but gets no Forget event for them.
	for _, id := range former {
		m.removePeer(id)
	}
	m.reconcileAll()
}

// isLeader reports whether this sentinel is the Raft leader. The result may be stale.
func (m *Machine) isLeader() bool { return m.quorum.Formed && m.quorum.Leader == m.id }

// rank returns this sentinel's 1-based position among the followers, in ID order.
func (m *Machine) rank() time.Duration {
	r := 1
	for _, id := range m.quorum.Voters {
		if id != m.quorum.Leader && id < m.id {
			r++
		}
	}
	return time.Duration(r)
}
