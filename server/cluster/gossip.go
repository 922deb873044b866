package cluster

import (
	"strings"
	"time"

	"github.com/vedette-ha/vedette/server/cluster/wire"
)

// forgetTTL is how long gossip is prevented from re-adding a node after CLUSTER FORGET.
const forgetTTL = time.Minute

// gossip builds a PING, PONG or MEET whose gossip section has a sample of nodes plus all unresponsive
// ones. to is nil if the recipient is unknown.
func (s *State) gossip(t wire.Type, to *Node) *wire.Packet {
	p := s.heartbeat(t, to != nil && to.Flags&Extends != 0)
	p.Gossip = s.gossipEntries(to)
	return p
}

// heartbeat builds a PING, PONG or MEET without a gossip section. extends says whether the recipient
// supports all extensions.
func (s *State) heartbeat(t wire.Type, extends bool) *wire.Packet {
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

func (s *State) gossipEntries(to *Node) []wire.Gossip {
	entries := make([]wire.Gossip, 0, max(3, len(s.nodes)/10)+1)
	for _, n := range s.nodes {
		if n.Flags&Suspect != 0 && n.Flags&Handshake == 0 || s.overdue(n) || s.distrusts(n) {
			entries = append(entries, s.gossipEntry(n))
		}
	}
	// Consecutive nodes from a random starting index are a good enough random sample.
	wanted, at := max(3, len(s.nodes)/10), s.randIntN(len(s.nodes))
	for i := 0; i < len(s.nodes) && wanted > 0; i++ {
		n := s.nodes[(at+i)%len(s.nodes)]
		if n == to || n.Flags&(Myself|Handshake|NoAddress|Suspect) != 0 || s.overdue(n) || s.distrusts(n) || n.outbound == nil && n.slots == 0 {
			continue
		}
		entries = append(entries, s.gossipEntry(n))
		wanted--
	}
	return entries
}

// gossipEntry builds the gossip entry for n. PingSent is set only if the PONG is overdue, because it
// makes the receiver ping all nodes more frequently.
func (s *State) gossipEntry(n *Node) wire.Gossip {
	var pingSent time.Time
	if s.overdue(n) {
		pingSent = n.PingSent
	}
	flags := n.Flags &^ Extends
	if s.distrusts(n) {
		flags |= distrusted
	}
	return wire.Gossip{
		ID:           n.ID,
		PingSent:     uint32(unixMilli(pingSent) / 1000),
		PongReceived: uint32(unixMilli(n.PongAt) / 1000),
		IP:           n.IP,
		Port:         uint16(n.Port),
		BusPort:      uint16(n.BusPort),
		OtherPort:    uint16(n.OtherPort),
		Flags:        uint16(flags),
	}
}

// learnGossip processes the gossip section of a packet.
func (s *State) learnGossip(from *Node, gossip []wire.Gossip) {
	for i := range gossip {
		g := &gossip[i]
		flags := Flags(g.Flags)
		n := s.Node(g.ID)
		if n == s.self {
			continue
		}
		if n == nil {
			s.addFromGossip(g)
			continue
		}
		if g.PingSent != 0 && n.Flags&Failed == 0 {
			s.useActiveRate()
		}
		// Redis repeats flags that it does not know, so only a node that sets KeepsSplit is believed.
		if from == n.Master && from.marks&wire.KeepsSplit != 0 {
			if n.distrustedBy = nil; flags&distrusted != 0 {
				n.distrustedBy = from
			}
		}
		fails := flags&(Suspect|Failed) != 0
		if from.IsMaster() {
			s.updateFailureReport(n, from, fails)
		}
		if !fails && flags&NoAddress == 0 && g.IP != "" && n.Flags&(Suspect|Failed|NoAddress) != 0 {
			s.updateAddress(n, address(g)) // the sender can reach n and we cannot, so try its address for n
		}
	}
}

// addFromGossip adds a node that was discovered through gossip.
func (s *State) addFromGossip(g *wire.Gossip) {
	flags := Flags(g.Flags)
	if _, forgotten := s.forgotten[g.ID]; forgotten || flags&(NoAddress|Handshake) != 0 || g.IP == "" {
		return
	}
	if g.IP == s.self.IP && int(g.BusPort) == s.self.BusPort {
		// The entry has this node's own ID from before CLUSTER RESET. Adding it would undo CLUSTER
		// FORGET on the other nodes.
		return
	}
	s.add(&Node{ID: string([]byte(g.ID)), Address: address(g), Flags: flags & (Master | Replica)})
}

func address(g *wire.Gossip) Address {
	return Address{IP: string([]byte(g.IP)), Port: int(g.Port), OtherPort: int(g.OtherPort), BusPort: int(g.BusPort)}
}

// learnExtensions processes the extensions in a heartbeat from n.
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
				s.handleForgotten(id, time.Duration(min(seconds, 3600))*time.Second)
			}
		}
	}
	if isPrintableName(name) && name != n.HumanName {
		n.HumanName = string([]byte(name))
	}
	if isHostname(hostname) && hostname != n.Hostname {
		n.Hostname = string([]byte(hostname))
		s.persist.dirty = true
	}
}

// isHostname reports whether name is safe to store as a hostname in nodes.conf.
func isHostname(name string) bool {
	for _, c := range []byte(name) {
		if (c < 'a' || c > 'z') && (c < 'A' || c > 'Z') && (c < '0' || c > '9') && c != '-' && c != '.' && c != '_' {
			return false
		}
	}
	return len(name) < 256
}

// isPrintableName reports whether name is safe to write to the log file.
func isPrintableName(name string) bool {
	return len(name) < 256 && !strings.ContainsFunc(name, func(c rune) bool { return c <= ' ' || c > '~' })
}

// adoptShard copies the master's shard ID if this node is a replica.
func (s *State) adoptShard() {
	if m := s.self.Master; m != nil && m.Shard != "" && s.self.Shard != m.Shard {
		s.self.Shard = m.Shard
		s.persist.dirty = true
	}
}

// handleForgotten applies a CLUSTER FORGET that another node propagated.
func (s *State) handleForgotten(id string, d time.Duration) {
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

// broadcastPong announces this node's configuration to all nodes without waiting for the next PING. It
// omits gossip, which with 1000 nodes would multiply the traffic per migrated slot by five.
//
// A role change is sent on both links to each node. Otherwise an older packet in flight on the other
// link could be read last and override it.
func (s *State) broadcastPong(newRole bool) {
	for _, extends := range []Flags{0, Extends} {
		p, to := s.heartbeat(wire.Pong, extends != 0), func(n *Node) bool { return n.Flags&Extends == extends }
		s.broadcast(p, to)
		if newRole {
			s.broadcastInbound(p, to)
		}
	}
}

// sendPongTo immediately sends a PONG with gossip to the nodes that match the filter.
func (s *State) sendPongTo(to func(*Node) bool) {
	for _, n := range s.nodes {
		if n.Flags&(Myself|Handshake) == 0 && to(n) {
			s.send(n.outbound, s.gossip(wire.Pong, n))
		}
	}
}
