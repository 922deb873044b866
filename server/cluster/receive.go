package cluster

import (
	"slices"
	"time"

	"github.com/vedette-ha/vedette/server/cluster/wire"
)

// Stats counts packets for CLUSTER INFO, by type.
type Stats struct{ Sent, Received [wire.Types]int64 }

// maxEpoch is the highest epoch that is believed: from there on nobody could be elected.
const maxEpoch = 1 << 62

// Received handles a packet that came on a connection.
func (s *State) Received(l *Link, p *wire.Packet, now time.Time) {
	s.now = now
	if l.closed || p.CurrentEpoch > maxEpoch || p.ConfigEpoch > maxEpoch {
		return
	}
	s.stats.Received[p.Type]++
	sender := s.Node(p.Sender)
	if sender != nil && sender != s.self {
		s.bind(l, sender)
		s.heard(sender, p)
	}
	switch p.Type {
	case wire.Ping, wire.Pong, wire.Meet:
		s.greeted(l, sender, p)
		return
	}
	if sender == nil || sender == s.self {
		return
	}
	switch p.Type {
	case wire.Fail:
		s.believeFailure(s.Node(p.Failed), sender)
	case wire.Update:
		sender.requested.disputed = sender.requested.disputed || l.Outbound // it precedes the PONG
		s.heedUpdate(p.Claim)
	case wire.AuthRequest:
		if s.VotesDecide() {
			s.vote(sender, p)
		}
	case wire.AuthAck:
		s.voted(sender, p)
	case wire.ManualStart:
		switch {
		case !s.VotesDecide():
		case sender == s.self.Master && p.Master == "":
			s.succeed()
		case s.self.IsMaster(): // else it took our place already, and had asked before that
			s.learnRole(sender, p) // it may follow us since a moment
			s.handOver(sender)
		}
	case wire.Publish, wire.PublishShard:
		s.do(Deliver{Channel: p.Channel, Message: p.Message, Sharded: p.Type == wire.PublishShard})
	}
}

// heard notes what every packet says of a node that we know.
func (s *State) heard(n *Node, p *wire.Packet) {
	n.dataAt = s.now
	n.Offset = int64(p.Offset)
	if p.CurrentEpoch > s.currentEpoch {
		s.currentEpoch = p.CurrentEpoch
		s.saving.due = true
	}
	claims := p.Type == wire.Ping || p.Type == wire.Pong || p.Type == wire.Meet || !s.named() // of others nobody reads the slots
	if p.Master == "" && p.ConfigEpoch > n.ConfigEpoch && claims {
		n.ConfigEpoch = p.ConfigEpoch
		s.saving.due = true
	}
	if n == s.self.Master && p.Marks&wire.Paused != 0 {
		s.pausedAt(n.Offset)
	}
}

// greeted handles PING, MEET and PONG. The first two are always answered, last: who asks has
// heard of newer claims by then.
func (s *State) greeted(l *Link, sender *Node, p *wire.Packet) {
	if p.Type != wire.Pong {
		s.learnAddress(l, sender, p.Type)
	}
	if s.identify(l, sender, p) {
		s.learn(l, s.Node(p.Sender), p)
	}
	if p.Type != wire.Pong {
		pong := s.gossip(wire.Pong, s.Node(p.Sender))
		if s.disputes(s.Node(p.Sender), p) {
			pong.Marks |= wire.Disputed
		}
		s.send(l, pong)
	}
}

// learnAddress takes our own IP from the connection that another node opened. The one in nodes.conf may be from
// before a restart, so the first known node that connects corrects it.
func (s *State) learnAddress(l *Link, sender *Node, t wire.Type) {
	first := !s.addressChecked && !l.Outbound && sender != nil && sender != s.self
	s.addressChecked = s.addressChecked || first
	if s.conf.Announce.IP == "" && l.local != "" && l.local != s.self.IP && (t == wire.Meet || s.self.IP == "" || first) {
		s.self.IP = l.local
		s.saving.due = true
		s.logf("IP address for this node updated to %s", l.local)
	}
}

// identify settles who is at the other end of a connection. False: a stranger, or not the one
// that we called.
func (s *State) identify(l *Link, sender *Node, p *wire.Packet) bool {
	n := l.Node
	switch {
	case !l.Outbound:
		if sender == nil && p.Type == wire.Meet {
			s.handshake(s.addressOf(l, p), 0)
		}
		return sender != nil && sender != s.self
	case n.Flags&Handshake != 0 && sender != nil: // we know it: only its address is news
		if sender != s.self {
			s.move(sender, s.addressOf(l, p))
		}
		s.remove(n)
		return false
	case n.Flags&Handshake != 0:
		s.accept(n, p)
	case n != sender: // another node has this address now
		s.warnf("%s:%d answers with another id than that of node %s", n.IP, n.BusPort, n.ID)
		if n.Flags |= NoAddress; n.Hostname == "" {
			n.IP, n.Port, n.BusPort = "", 0, 0
		}
		s.saving.due = true
		s.hangUp(l)
		return false
	}
	return true
}

// handshake begins to make a node known whose address we have. A connection from it will tell
// its id.
func (s *State) handshake(a Address, more Flags) {
	for _, n := range s.nodes {
		if n.Flags&Handshake != 0 && n.IP == a.IP && n.BusPort == a.BusPort {
			n.Flags |= more
			return
		}
	}
	s.add(&Node{ID: s.opt.NewID(), Address: a, Flags: Handshake | more})
}

// accept ends a handshake: the node has told its id.
func (s *State) accept(n *Node, p *wire.Packet) {
	i, _ := s.find(n.ID)
	s.nodes = slices.Delete(s.nodes, i, i+1)
	n.ID = string([]byte(p.Sender)) // without the rest of the packet
	n.Flags = Flags(p.Flags) & (Master | Replica | NoFailover | Extends)
	if n.Flags&Replica == 0 {
		n.Flags |= Master
	}
	delete(s.forgotten, n.ID)
	s.add(n)
	s.heard(n, p)
	s.standing.due = true
}

// addressOf is where the sender of a packet is reached.
func (s *State) addressOf(l *Link, p *wire.Packet) Address {
	a := Address{IP: string([]byte(p.IP)), Port: int(p.Port), OtherPort: int(p.OtherPort), BusPort: int(p.BusPort)}
	if a.IP == "" {
		a.IP = l.remote
	}
	return a
}

// move notes that a node has another address.
func (s *State) move(n *Node, a Address) {
	a.Hostname = n.Hostname
	if a == n.Address && n.Flags&NoAddress == 0 {
		return
	}
	n.Address = a
	n.Flags &^= NoAddress
	n.dialAfter = time.Time{}
	s.hangUp(n.to)
	s.saving.due = true
	s.warnf("Address updated for node %s, now %s:%d", n.ID, n.IP, n.Port)
	if n == s.self.Master {
		s.do(Follow{n})
	}
}

// learn takes over what a node that we know says of itself and of others.
func (s *State) learn(l *Link, n *Node, p *wire.Packet) {
	switch {
	case l.Outbound && p.Type == wire.Pong:
		if p.Master == s.self.ID && p.Marks&wire.LeadsAlready == 0 && !n.PingSent.IsZero() {
			n.followedAt = n.PingSent // the answer may have waited for us
		}
		n.requested.disputed = n.requested.disputed || p.Marks&wire.Disputed != 0
		n.endorsement = n.requested
		s.answered(n)
		if host := l.remote; n.Flags&NoAddress != 0 || p.IP == "" && host != "" && host != n.IP {
			n.IP, n.Flags = host, n.Flags&^NoAddress // it was found by its name
			s.saving.due = true
		}
	case !l.Outbound && p.Type == wire.Ping:
		s.move(n, s.addressOf(l, p))
	}
	const told = NoFailover | Extends
	n.Flags = n.Flags&^told | Flags(p.Flags)&told
	if n.Flags&Failed != 0 && n.slots == 0 && p.Master == "" && p.Slots != (wire.Slots{}) {
		s.clearFailure(n) // it has taken over since it failed. With its slots it would count as failed for long
	}
	s.learnRole(n, p)
	if s.VotesDecide() {
		s.learnSlots(l, n, p)
	} else {
		s.heed(l, n, p)
	}
	s.learnGossip(n, p.Gossip)
	s.learnExtensions(n, p.Extensions)
}

// learnRole notes whether a node is a master, or whose replica it is.
func (s *State) learnRole(n *Node, p *wire.Packet) {
	if p.Master == "" {
		s.promote(n)
		return
	}
	m := s.Node(p.Master)
	if n.IsMaster() {
		if n.slots > 0 && p.ConfigEpoch < n.ConfigEpoch && s.since(n.promotedAt) < s.conf.NodeTimeout {
			return // from before it led: the news came on the other connection
		}
		// Its slots are its master's now, who may not have told us yet.
		s.heedUpdate(&wire.Claim{Owner: p.Master, ConfigEpoch: p.ConfigEpoch, Slots: p.Slots})
		s.slots.release(n)
		s.routeAll()
		n.Flags = n.Flags&^(Master|MigrateTo) | Replica
		s.saving.due, s.standing.due = true, true
	}
	if m != nil && m != n && n.Master != m {
		n.Master = m
		if m.IsMaster() {
			m.Flags |= MigrateTo
		}
		if m != s.self {
			s.slots.replace(n, m)
		}
		s.saving.due = true
	}
}

// promote notes that another node is a master.
func (s *State) promote(n *Node) {
	if n.IsMaster() && n.Master == nil {
		return
	}
	if n.Master != nil && n.Master != s.self {
		s.slots.replace(n.Master, n)
	}
	n.Flags = n.Flags&^Replica | Master | MigrateTo
	n.Master, n.promotedFrom, n.promotedAt = nil, n.Master, s.now
	s.saving.due, s.standing.due = true, true
}
