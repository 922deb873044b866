package cluster

import (
	"strings"
	"time"

	"github.com/vedette-ha/vedette/server/cluster/wire"
)

// forgetFor is how long gossip does not bring back a node that was forgotten.
const forgetFor = time.Minute

// gossip returns a PING, PONG or MEET to a node, nil for a stranger: it tells of some others,
// and of all that do not answer us.
func (s *State) gossip(t wire.Type, to *Node) *wire.Packet {
	p := s.greeting(t, to != nil && to.Flags&Extends != 0)
	p.Gossip = s.entries(to)
	return p
}

// greeting is a PING, PONG or MEET that tells only of us. Whoever understands extensions gets all.
func (s *State) greeting(t wire.Type, extends bool) *wire.Packet {
	p := s.packet(t)
	if s.self.Hostname != "" {
		p.Extensions = append(p.Extensions, wire.NewName(wire.Hostname, s.self.Hostname))
	}
	if extends && s.self.Shard != "" {
		p.Extensions = append(p.Extensions, wire.NewShardID(s.self.Shard))
	}
	if extends && s.self.HumanName != "" {
		p.Extensions = append(p.Extensions, wire.NewName(wire.HumanName, s.self.HumanName))
	}
	return p
}

func (s *State) entries(to *Node) []wire.Gossip {
	entries := make([]wire.Gossip, 0, max(3, len(s.nodes)/10)+1)
	for _, n := range s.nodes {
		if n.Flags&Suspect != 0 && n.Flags&Handshake == 0 || s.overdue(n) {
			entries = append(entries, s.entryOf(n))
		}
	}
	// A run of neighbours from a random place on is as good as a random choice.
	wanted, at := max(3, len(s.nodes)/10), s.roll(len(s.nodes))
	for i := 0; i < len(s.nodes) && wanted > 0; i++ {
		n := s.nodes[(at+i)%len(s.nodes)]
		if n == to || n.Flags&(Myself|Handshake|NoAddress|Suspect) != 0 || s.overdue(n) || n.to == nil && n.slots == 0 {
			continue
		}
		entries = append(entries, s.entryOf(n))
		wanted--
	}
	return entries
}

// entryOf describes n. It shows a PING only if the PONG is overdue, because that activates the receiver.
func (s *State) entryOf(n *Node) wire.Gossip {
	var pingSent time.Time
	if s.overdue(n) {
		pingSent = n.PingSent
	}
	return wire.Gossip{
		ID:           n.ID,
		PingSent:     uint32(unixMilli(pingSent) / 1000),
		PongReceived: uint32(unixMilli(n.PongAt) / 1000),
		IP:           n.IP,
		Port:         uint16(n.Port),
		BusPort:      uint16(n.BusPort),
		OtherPort:    uint16(n.OtherPort),
		Flags:        uint16(n.Flags &^ Extends),
	}
}

// learnGossip reads what a node says of others.
func (s *State) learnGossip(from *Node, gossip []wire.Gossip) {
	for i := range gossip {
		g := &gossip[i]
		flags := Flags(g.Flags)
		n := s.Node(g.ID)
		if n == s.self {
			continue
		}
		if n == nil {
			s.introduced(g)
			continue
		}
		if g.PingSent != 0 && n.Flags&Failed == 0 {
			s.activate()
		}
		fails := flags&(Suspect|Failed) != 0
		if from.IsMaster() {
			s.reported(n, from, fails)
		}
		if !fails && flags&NoAddress == 0 && g.IP != "" && n.Flags&(Suspect|Failed|NoAddress) != 0 {
			s.move(n, address(g)) // silent for us, but not there
		}
	}
}

// introduced makes a node known that another one named.
func (s *State) introduced(g *wire.Gossip) {
	flags := Flags(g.Flags)
	if _, forgotten := s.forgotten[g.ID]; forgotten || flags&(NoAddress|Handshake) != 0 || g.IP == "" {
		return
	}
	if g.IP == s.self.IP && int(g.BusPort) == s.self.BusPort {
		return // this server before a reset: it would outlive the CLUSTER FORGET that the others are getting
	}
	s.add(&Node{ID: string([]byte(g.ID)), Address: address(g), Flags: flags & (Master | Replica)})
}

func address(g *wire.Gossip) Address {
	return Address{IP: string([]byte(g.IP)), Port: int(g.Port), OtherPort: int(g.OtherPort), BusPort: int(g.BusPort)}
}

// learnExtensions reads what newer versions say besides.
func (s *State) learnExtensions(n *Node, extensions []wire.Extension) {
	hostname, name := "", ""
	for _, e := range extensions {
		switch e.Type {
		case wire.Hostname:
			hostname = e.Text()
		case wire.HumanName:
			name = e.Text()
		case wire.ShardID:
			n.Flags |= Extends
			if id := e.Text(); isID(id) && id != n.Shard {
				n.Shard = string([]byte(id))
				s.adoptShard()
			}
		case wire.Forgotten:
			if id, seconds := e.Forgotten(); seconds > 0 {
				s.forgetToo(id, time.Duration(min(seconds, 3600))*time.Second)
			}
		}
	}
	if isPlain(name) && name != n.HumanName {
		n.HumanName = string([]byte(name))
	}
	if isHostname(hostname) && hostname != n.Hostname {
		n.Hostname = string([]byte(hostname))
		s.saving.due = true
	}
}

// isHostname tells whether a name can stand in nodes.conf.
func isHostname(name string) bool {
	for _, c := range []byte(name) {
		if (c < 'a' || c > 'z') && (c < 'A' || c > 'Z') && (c < '0' || c > '9') && c != '-' && c != '.' && c != '_' {
			return false
		}
	}
	return len(name) < 256
}

// isPlain tells whether a name can stand in the log.
func isPlain(name string) bool {
	return len(name) < 256 && !strings.ContainsFunc(name, func(c rune) bool { return c <= ' ' || c > '~' })
}

// adoptShard gives a replica the shard of its master.
func (s *State) adoptShard() {
	if m := s.self.Master; m != nil && m.Shard != "" && s.self.Shard != m.Shard {
		s.self.Shard = m.Shard
		s.saving.due = true
	}
}

// forgetToo follows the CLUSTER FORGET of another node.
func (s *State) forgetToo(id string, d time.Duration) {
	if n := s.Node(id); n != nil && n != s.self && n != s.self.Master {
		s.forgotten[n.ID] = s.now.Add(d)
		s.remove(n)
	}
}

func (s *State) forgetExpired() {
	for id, until := range s.forgotten {
		if s.now.After(until) {
			delete(s.forgotten, id)
		}
	}
}

// tellAll sends a PONG to everybody: so news of us need not wait for the next PING. What we know of others
// can: with 1000 nodes that would be five times as much, for each slot that moves.
//
// A new role is told on both connections of each node: on the other one there may be a packet that says the
// opposite, and who reads that last would believe it.
func (s *State) tellAll(newRole bool) {
	for _, extends := range []Flags{0, Extends} {
		p, to := s.greeting(wire.Pong, extends != 0), func(n *Node) bool { return n.Flags&Extends == extends }
		s.broadcast(p, to)
		if newRole {
			s.broadcastBack(p, to)
		}
	}
}

// tellNow does not wait for the next PING, either.
func (s *State) tellNow(to func(*Node) bool) {
	for _, n := range s.nodes {
		if n.Flags&(Myself|Handshake) == 0 && to(n) {
			s.send(n.to, s.gossip(wire.Pong, n))
		}
	}
}
