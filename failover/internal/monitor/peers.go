package monitor

import (
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/vedette-ha/vedette/failover/internal/clock"
	"github.com/vedette-ha/vedette/failover/internal/state"
	"github.com/vedette-ha/vedette/internal/info"
)

// Limit on the hello messages sent directly to one sentinel per hello period. Data nodes relay the
// rest.
const maxHellosPerPeer = 64

// reachabilityTTL is how long a peer's count of reachable servers stays valid: 2.5 reporting intervals.
const reachabilityTTL = 2500 * time.Millisecond

// Peer is another sentinel.
type Peer struct {
	Link
	ID         string
	Addr       info.Addr
	Foreign    bool
	Voter      bool
	Registered bool      // introduced by RegisterPeer
	Refusal    string    // its error reply to our join request, if any
	masters    []string  // masters it monitors, from PeerInfo.Masters; not updated by hellos
	next       time.Time // when PollPeer is due
	hellosSent int       // round-robin position in the list of masters

	AtOurAddr bool // this sentinel has taken over the peer's address

	Reachable   int       // number of data nodes the peer can reach
	reachableAt time.Time // when Reachable was reported
	pingFrom    time.Time // earliest time at which a tick sends the next PING
}

// PeerView is the per-master state of another sentinel.
type PeerView struct {
	Peer      *Peer
	SDown     SDown
	LastHello time.Time

	// The peer's last report on the master.
	reportedDown  bool
	reportedAt    time.Time
	reportedAddr  info.Addr
	reportedEpoch uint64
	canPauseUntil time.Time // when its last report with DownReport.CanPause expires
	askDue        time.Time // next AskMasterDown

	contact    contact
	verifiedAt time.Time // when it last replied "down" to AskMasterDown

	// The config epoch in its last hello message.
	announcedEpoch uint64
	announcedAt    time.Time
}

// LinkID returns the identity of the link to p.
func (p *Peer) LinkID() Node { return Node{Sentinel: p.ID} }

// Hello is what another sentinel announces about a master.
type Hello struct {
	ID     string // of the sender
	Name   string
	Master info.Addr
}

// PeerInfo is what the Raft store or sentinel.conf says about another sentinel.
type PeerInfo struct {
	ID        string
	Addr      info.Addr // zero if unknown
	Masters   []string  // nil means all
	Foreign   bool
	Refusal   string
	AtOurAddr bool
}

// RegisterPeer adds or updates a peer.
func (mon *Monitor) RegisterPeer(in PeerInfo) {
	p := mon.Peer(in.ID)
	if p == nil {
		p = mon.addPeer(in.ID)
	}
	p.Foreign, p.Registered, p.Refusal, p.AtOurAddr = in.Foreign, true, in.Refusal, in.AtOurAddr
	p.Voter = mon.isVoter(p)
	p.masters = slices.Clone(in.Masters)
	if !in.Addr.IsZero() && in.Addr != p.Addr {
		p.Addr = in.Addr
		mon.connectPeer(p)
	}
	for _, w := range mon.watches {
		w.ensurePeerView(p)
	}
}

// RaftChanged records the status of the Raft cluster, and makes every voter a peer. It returns the IDs of the
// peers that were known only as voters, and no longer are.
func (mon *Monitor) RaftChanged(raft RaftStatus) (former []string) {
	mon.raft = raft
	for _, id := range raft.Voters {
		if id != raft.ID && mon.Peer(id) == nil {
			mon.addPeer(id)
		}
	}
	for _, p := range mon.Peers {
		knownOnlyAsVoter := p.Voter && !p.Registered && p.Addr.IsZero()
		if p.Voter = mon.isVoter(p); p.Voter {
			for _, w := range mon.watches {
				w.ensurePeerView(p)
			}
		} else if knownOnlyAsVoter {
			former = append(former, p.ID)
		}
	}
	return former
}

// isVoter reports whether p is a Raft voter. A Redis Sentinel that has taken over a voter's ID is not.
func (mon *Monitor) isVoter(p *Peer) bool {
	return !p.Foreign && slices.Contains(mon.raft.Voters, p.ID)
}

// RemovePeer disconnects a sentinel and deletes its state. It reports whether the sentinel was known.
func (mon *Monitor) RemovePeer(id string) bool {
	i, ok := mon.peerIndex(id)
	if !ok {
		return false
	}
	mon.host.Disconnect(Node{Sentinel: id})
	mon.Peers = slices.Delete(mon.Peers, i, i+1)
	for _, w := range mon.watches {
		w.PeerViews = slices.DeleteFunc(w.PeerViews, func(s *PeerView) bool { return s.Peer.ID == id })
	}
	mon.host.ConfigChanged()
	return true
}

// HeardFrom records a hello message. It returns the sender, or nil if there are too many peers. changed is
// set if the sender or its address is new to this replica set.
func (w *Watch) HeardFrom(id string, addr info.Addr) (p *Peer, changed bool) {
	if p = w.mon.Peer(id); p == nil {
		if len(w.mon.Peers) >= maxPeers {
			return nil, false
		}
		p = w.mon.addPeer(id)
	}
	if changed = p.Addr != addr; changed {
		w.setPeerAddr(p, addr)
	}
	if w.PeerView(id) == nil {
		changed = true
		w.addPeerView(p)
		w.mon.host.ConfigChanged()
		w.sentinelEvent(Notice, "+sentinel", p)
	}
	w.PeerView(id).LastHello = w.Now()
	return p, changed
}

// setPeerAddr changes a peer's address, and invalidates that address for any other peer.
func (w *Watch) setPeerAddr(p *Peer, addr info.Addr) {
	known := w.PeerView(p.ID) != nil && !p.Addr.IsZero()
	for _, other := range w.mon.Peers {
		if other != p && other.Addr == addr {
			w.mon.invalidAddress(other)
		}
	}
	p.Addr = addr
	w.mon.host.ConfigChanged()
	w.mon.connectPeer(p)
	if !known {
		return
	}
	w.MasterEvent(Notice, "+sentinel-address-switch", "ip", w.Shown(addr).Host, "port", strconv.Itoa(addr.Port), "for", p.ID)
	others := 0
	for _, v := range w.mon.watches {
		if v != w && v.PeerView(p.ID) != nil {
			others++
		}
	}
	if others > 0 {
		w.MasterEvent(Notice, "+sentinel-address-update", strconv.Itoa(others), "additional matching instances")
	}
}

// PeerUp records that the link to p is connected, and polls p.
func (mon *Monitor) PeerUp(p *Peer) {
	p.connected(mon.clock.Now())
	mon.PollPeer(p)
}

// PeerDown records a lost link to p, or a failed dial. It reports whether that is news: a dial that fails
// like the previous one concerns no replica set.
func (mon *Monitor) PeerDown(p *Peer, f LinkFailure) (changed bool) {
	before := p.Link
	p.disconnected(f, mon.clock.Now())
	before.refusedAt = p.refusedAt
	return before != p.Link
}

// PeerReplied records the reply of p to PING.
func (mon *Monitor) PeerReplied(p *Peer, r Reply) {
	mon.recordPingReply(&p.Link, p.LinkID(), r)
	mon.PollPeer(p)
}

// PeerReaches records how many data servers a peer can reach.
func (mon *Monitor) PeerReaches(id string, servers int) {
	if p := mon.Peer(id); p != nil {
		p.Reachable, p.reachableAt = servers, mon.clock.Now()
	}
}

// PollDuePeers polls the peers whose deadline has passed, or whose PING may share this wakeup.
func (mon *Monitor) PollDuePeers() {
	for _, p := range mon.Peers {
		if now := mon.clock.Now(); !p.next.After(now) || !p.pingFrom.After(now) {
			mon.PollPeer(p)
		}
	}
}

// KnowsSentinel reports whether id is a peer that monitors any of our masters.
func (mon *Monitor) KnowsSentinel(id string) bool {
	p := mon.Peer(id)
	return p != nil && mon.sharesMaster(p)
}

// InDoubt reports whether the peer was last considered down or unreachable.
func (s *PeerView) InDoubt() bool { return s.SDown.Down || s.contact.lost }

// Peer returns the sentinel with the given ID, or nil.
func (mon *Monitor) Peer(id string) *Peer {
	i, ok := mon.peerIndex(id)
	if !ok {
		return nil
	}
	return mon.Peers[i]
}

func (mon *Monitor) peerIndex(id string) (int, bool) {
	return slices.BinarySearchFunc(mon.Peers, id, func(p *Peer, id string) int {
		return strings.Compare(p.ID, id)
	})
}

func (mon *Monitor) addPeer(id string) *Peer {
	p := &Peer{ID: id, Link: newLink(mon.clock.Now()), next: mon.clock.Now()}
	i, _ := mon.peerIndex(id)
	mon.Peers = slices.Insert(mon.Peers, i, p)
	return p
}

func (mon *Monitor) invalidAddress(p *Peer) {
	for _, w := range mon.watches {
		if w.PeerView(p.ID) != nil {
			w.sentinelEvent(Notice, "+sentinel-invalid-addr", p)
		}
	}
	p.Addr = info.Addr{}
	p.disconnected(LinkFailure{Fault: FaultClosed}, mon.clock.Now())
	mon.host.Disconnect(p.LinkID())
}

func (mon *Monitor) connectPeer(p *Peer) {
	if p.Addr.IsZero() {
		return
	}
	s := mon.strictestSettings()
	mon.names.noteHost(p.Addr.Host)
	mon.host.Connect(p.LinkID(), p.Addr, mon.redialInterval(&s), nil)
}

// sharesMaster reports whether p monitors any of our masters.
func (mon *Monitor) sharesMaster(p *Peer) bool {
	return slices.ContainsFunc(mon.watches, func(w *Watch) bool { return w.PeerView(p.ID) != nil })
}

// PollPeer sends a sentinel any PING or hello messages that are due.
func (mon *Monitor) PollPeer(p *Peer) {
	p.next = mon.clock.Now().Add(clock.IdleDeadline)
	p.pingFrom = p.next
	if !p.Up {
		return
	}
	s := mon.strictestSettings()
	interval := mon.peerPingInterval(&s)
	p.next = clock.Earlier(p.next, mon.ping(&p.Link, p.LinkID(), &s, interval))
	if !p.InFlight {
		p.pingFrom = p.lastPing.Add(interval - mon.pingSlack(&s, interval))
	}
	if mon.clock.Now().Before(p.helloDue) {
		p.next = clock.Earlier(p.next, p.helloDue)
		return
	}
	p.helloDue = mon.clock.Now().Add(mon.clock.Timers.PublishPeriod)
	p.next = clock.Earlier(p.next, p.helloDue)
	for range min(len(mon.watches), maxHellosPerPeer) {
		mon.host.SayHello(p.LinkID(), "PUBLISH", &mon.watches[p.hellosSent%len(mon.watches)].Agreed)
		p.hellosSent++
	}
}

// strictestSettings returns the shortest down-after timeouts of all masters, for the shared links to
// other sentinels.
func (mon *Monitor) strictestSettings() state.Settings {
	s := state.DefaultSettings(1)
	for _, w := range mon.watches {
		s.DownAfter = min(s.DownAfter, w.Settings().DownAfter)
		if crash := w.Settings().CrashAfter(); s.CrashDownAfter == 0 || crash < s.CrashDownAfter {
			s.CrashDownAfter = crash
		}
		if silent := w.Settings().SilentAfter(); w.Settings().UsesHeartbeats() && (s.SilentDownAfter == 0 || silent < s.SilentDownAfter) {
			s.FastDetection, s.SilentDownAfter = state.FastYes, silent
		}
	}
	return s
}

// ReportsReachability reports whether p is a connected voter with a recent count of reachable nodes.
func (mon *Monitor) ReportsReachability(p *Peer) bool {
	return p.Voter && p.Up && mon.clock.Now().Sub(p.reachableAt) < reachabilityTTL
}

// FollowedSince reports whether the sentinel id is this one, or has taken it for its Raft leader since t. Only
// followers report how many servers they reach.
func (rs *ReplicaSet) FollowedSince(id string, t time.Time) bool {
	p := rs.FindPeer(id)
	return id == rs.Raft().ID || (p != nil && p.Voter && p.reachableAt.After(t))
}

// BestConnectedPeer returns the voter with the highest recent reachable node count, or nil.
func (mon *Monitor) BestConnectedPeer() (best *Peer) {
	for _, p := range mon.Peers {
		if mon.ReportsReachability(p) && (best == nil || p.Reachable > best.Reachable) {
			best = p
		}
	}
	return best
}

// PeersMayReachNodes reports whether another voter can reach data nodes or has no recent report.
func (mon *Monitor) PeersMayReachNodes() bool {
	return slices.ContainsFunc(mon.Peers, func(p *Peer) bool {
		return p.Voter && p.Up && (p.Reachable > 0 || mon.clock.Now().Sub(p.reachableAt) > reachabilityTTL)
	})
}

func (w *Watch) addPeerView(p *Peer) {
	w.PeerViews = append(w.PeerViews, &PeerView{Peer: p, LastHello: w.Now()})
}

// ensurePeerView adds p to the set if p is a voter or is known to monitor that master.
func (w *Watch) ensurePeerView(p *Peer) {
	registeredForAll := p.Registered && p.masters == nil && !p.Foreign
	watches := p.Voter || registeredForAll || slices.Contains(p.masters, w.Name)
	if watches && w.PeerView(p.ID) == nil {
		w.addPeerView(p)
	}
}

// OutnumbersForeign reports whether the live Raft voters outnumber the live Redis Sentinels of the set, and
// can keep them from electing a leader. If not, failovers are left to the Redis Sentinels.
func (rs *ReplicaSet) OutnumbersForeign() bool {
	ours, foreign := 1, 0
	for _, s := range rs.PeerViews {
		switch {
		case s.SDown.Down:
		case s.Peer.Foreign:
			foreign++
		case s.Peer.Voter:
			ours++
		}
	}
	return ours > foreign && rs.BlocksRedisElection(func(*PeerView) bool { return true })
}
