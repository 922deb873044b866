package cluster

import (
	"slices"
	"time"

	"github.com/vedette-ha/vedette/server/cluster/wire"
)

// Link is a connection to another node's bus port, or from it to ours. Packets go both ways
// on each.
type Link struct {
	Node     *Node // nil: it has not said who it is
	Outbound bool
	Since    time.Time
	Conn     any // the loop's

	remote, local string // IPs of its ends
	open          bool
	closed        bool
}

// Accept takes note of a connection to our bus port, from one IP to another.
func (s *State) Accept(conn any, remote, local string, now time.Time) *Link {
	s.now = now
	l := &Link{Since: now, Conn: conn, remote: remote, local: local, open: true}
	s.inbound = append(s.inbound, l)
	return l
}

// strangersMost is how many connections there may be to our bus port beside one for each node.
const strangersMost = 100

// Crowded reports whether no more should be accepted: most are of strangers who say nothing.
func (s *State) Crowded() bool { return len(s.inbound) >= len(s.nodes)+strangersMost }

// Connected must be called when a Dial succeeded.
func (s *State) Connected(l *Link, remote, local string, now time.Time) {
	s.now = now
	if l.closed {
		return
	}
	l.open, l.remote, l.local, l.Since = true, remote, local, now
	n := l.Node
	n.Connected = true
	if n.Flags&SendMeet != 0 {
		n.Flags &^= SendMeet
		s.send(l, s.gossip(wire.Meet, n))
		return
	}
	s.ping(n)
}

// Lost must be called when a connection ended by itself, or a Dial failed.
func (s *State) Lost(l *Link, now time.Time) {
	s.now = now
	s.unlink(l)
	if n := l.Node; l.Outbound && n.PingSent.IsZero() {
		n.PingSent = now // nobody answers there any more: its silence counts from here
	}
}

// Overrun is Lost for a connection with more to write than cluster-link-sendbuf-limit allows.
func (s *State) Overrun(l *Link, now time.Time) {
	s.overruns++
	s.Lost(l, now)
}

// hangUp closes a connection of ours; nil is none.
func (s *State) hangUp(l *Link) {
	if l == nil || l.closed {
		return
	}
	s.unlink(l)
	s.do(HangUp{l})
}

// Disconnect closes the connection to a node, from it, or both. There will be others soon.
func (s *State) Disconnect(n *Node, to, from bool) {
	if to {
		s.hangUp(n.to)
	}
	if from {
		s.hangUp(n.from)
	}
}

// DisconnectAll closes every connection of the bus, before this node ends.
func (s *State) DisconnectAll() {
	for _, n := range s.nodes {
		s.hangUp(n.to)
	}
	for _, l := range slices.Clone(s.inbound) {
		s.hangUp(l)
	}
}

func (s *State) unlink(l *Link) {
	l.open, l.closed = false, true
	if n := l.Node; n != nil && n.to == l {
		n.to, n.Connected = nil, false
		n.dialAfter = s.now.Add(s.redialPause())
	} else if n != nil && n.from == l {
		n.from = nil
	}
	if !l.Outbound {
		s.inbound = slices.DeleteFunc(s.inbound, func(other *Link) bool { return other == l })
	}
}

// redialPause keeps dead nodes from costing a connection in every tick.
func (s *State) redialPause() time.Duration { return min(s.conf.NodeTimeout/10, time.Second) }

// bind notes whose connection to us this is. An older one is of no use any more.
func (s *State) bind(l *Link, n *Node) {
	if l.Outbound || l.Node == n {
		return
	}
	old := n.from
	l.Node, n.from = n, l
	s.hangUp(old)
}

// tickLinks dials, pings, and renews connections that may be broken.
func (s *State) tickLinks() {
	s.tickRate()
	for _, n := range slices.Clone(s.nodes) {
		switch {
		case n == s.self:
		case n.Flags&Handshake != 0 && s.since(n.createdAt) > max(s.conf.NodeTimeout, time.Second):
			s.remove(n) // nobody has answered there
		case n.to == nil:
			s.dial(n)
		case !n.to.open:
		case s.mayBeBroken(n):
			s.hangUp(n.to)
		case s.handover.replica == n: // it waits for our offset
			s.ping(n)
		case n.PingSent.IsZero() && s.pingDue(n):
			s.ping(n)
		}
	}
	s.pingInTurn()
}

// mayBeBroken tells whether another connection is worth a try: nothing came on this one for
// half of the timeout.
func (s *State) mayBeBroken(n *Node) bool {
	return s.since(n.to.Since) > s.conf.NodeTimeout && !n.PingSent.IsZero() &&
		s.silence(n) > s.conf.NodeTimeout/2
}

func (s *State) dial(n *Node) {
	if s.now.Before(n.dialAfter) || n.Flags&NoAddress != 0 && n.Hostname == "" {
		return
	}
	host := n.IP
	if n.Hostname != "" && (n.Flags&NoAddress != 0 || n.dials%2 == 1) {
		host = n.Hostname // it may have come back with another address
	}
	if n.Flags&(Suspect|Failed) != 0 {
		n.dials++
	}
	n.to = &Link{Node: n, Outbound: true, Since: s.now}
	s.do(Dial{Link: n.to, Host: host, Port: n.BusPort})
}

// ping asks a node whether it is there. The age of an older question counts on.
func (s *State) ping(n *Node) {
	if n.PingSent.IsZero() {
		n.PingSent, n.requested = s.now, endorsement{at: s.now, epoch: s.saving.shown.epoch}
	}
	s.send(n.to, s.gossip(wire.Ping, n))
}

func (s *State) since(t time.Time) time.Duration { return s.now.Sub(t) }

// send writes a packet to a connection, if there is one.
func (s *State) send(l *Link, p *wire.Packet) {
	if l == nil || !l.open {
		return
	}
	s.stats.Sent[p.Type]++
	s.do(Send{l, p})
}

// broadcast sends a packet to all nodes that the test allows; nil allows all.
func (s *State) broadcast(p *wire.Packet, to func(*Node) bool) {
	for _, n := range s.nodes {
		if n.Flags&(Myself|Handshake) == 0 && (to == nil || to(n)) {
			s.send(n.to, p)
		}
	}
}

// broadcastBack sends it on the connections that the nodes have made to us.
func (s *State) broadcastBack(p *wire.Packet, to func(*Node) bool) {
	for _, n := range s.nodes {
		if n.Flags&(Myself|Handshake) == 0 && (to == nil || to(n)) {
			s.send(n.from, p)
		}
	}
}

// packet returns one with what every packet says of us.
func (s *State) packet(t wire.Type) *wire.Packet {
	shown := &s.saving.shown
	flags := s.self.Flags&^(Master|Replica) | Master
	if shown.master != "" {
		flags ^= Master | Replica
	}
	p := &wire.Packet{Type: t, Header: wire.Header{
		Sender:       s.self.ID,
		Master:       shown.master,
		Slots:        shown.slots,
		CurrentEpoch: s.currentEpoch,
		ConfigEpoch:  shown.epoch,
		Offset:       uint64(s.opt.Offset()),
		IP:           s.conf.Announce.IP,
		Port:         uint16(s.self.Port),
		OtherPort:    uint16(s.self.OtherPort),
		BusPort:      uint16(s.self.BusPort),
		Flags:        uint16(flags | Extends),
		Failed:       !s.standing.up,
		Marks:        wire.HasExtensions,
	}}
	if s.handover.replica != nil {
		p.Marks |= wire.Paused
	}
	if shown.master != "" && s.self.IsMaster() {
		p.Marks |= wire.LeadsAlready
	}
	return p
}

// Publish sends a message to all nodes, or to those of our shard.
func (s *State) Publish(channel, message []byte, sharded bool) {
	if len(s.nodes) == 1 {
		return
	}
	p, to := s.packet(wire.Publish), (func(*Node) bool)(nil)
	if sharded {
		p.Type, to = wire.PublishShard, func(n *Node) bool { return n.leader() == s.self.leader() }
	}
	p.Channel, p.Message = slices.Clone(channel), slices.Clone(message)
	s.broadcast(p, to)
}
