package cluster

import (
	"fmt"
	"time"

	"github.com/vedette-ha/vedette/server/cluster/wire"
)

// Node is one server of the cluster, as this server knows it. Others read its fields; only
// the State changes them.
type Node struct {
	ID    string // 40 hexadecimal digits
	Shard string // likewise, the same for a master and its replicas; empty if unknown
	Address
	Flags  Flags
	Master *Node // of a replica; nil if it is unknown

	// The version of a master's claim to its slots. Unique if all is well.
	ConfigEpoch uint64

	Offset    int64     // of replication, as it said last
	PingSent  time.Time // zero: no answer is outstanding
	PongAt    time.Time // when its last answer came
	Connected bool      // we have a connection to its bus port

	HumanName string // what its operator calls it; empty: nothing

	slots  int        // how many it owns
	claims wire.Slots // which

	to, from  *Link     // the connections to it, and from it
	createdAt time.Time // when it became known
	dialAfter time.Time
	dials     int           // while it did not answer
	roundTrip time.Duration // of the last PING
	dataAt    time.Time     // when the last packet came

	requested   endorsement // the PING that awaits its PONG
	endorsement endorsement // the last one that got it

	reports      []report  // of masters that do not reach it
	failedAt     time.Time // since when it has the flag Failed
	promotedAt   time.Time // when this replica became a master
	promotedFrom *Node     // its master until then
	replacedIn   uint64    // the epoch in which its replica last took its slots
	followedAt   time.Time // when we asked what it answered last as a replica of ours
	votedAt      time.Time // when we voted for a replica of this master
	votedFor     *Node     // that replica
	votedEpoch   uint64    // the epoch of that vote
	orphanedAt   time.Time // since when this master has no working replica; zero: it has, or needs none
}

// Address is where a node is reached.
type Address struct {
	IP        string // empty: unknown
	Hostname  string // empty: it has none
	Port      int    // for clients: with TLS if the bus uses it
	OtherPort int    // for clients: without TLS if Port has it, and the reverse. 0: none
	BusPort   int
}

// Flags of a node, as they are sent.
type Flags uint16

// The flags.
const (
	Master     Flags = 1 << iota
	Replica          // of the node in Master
	Suspect          // PFAIL: it does not answer us
	Failed           // FAIL: a majority of the masters says so
	Myself           //
	Handshake        // its id is not known yet
	NoAddress        //
	SendMeet         // it has to be greeted with MEET
	MigrateTo        // replicas may migrate to it
	NoFailover       // a replica that does not stand for election
	Extends          // it understands extensions
)

// flagNames are the words of CLUSTER NODES and nodes.conf, in their order there.
var flagNames = [...]struct {
	flag Flags
	name string
}{
	{Myself, "myself"}, {Master, "master"}, {Replica, "slave"}, {Suspect, "fail?"}, {Failed, "fail"},
	{Handshake, "handshake"}, {NoAddress, "noaddr"}, {NoFailover, "nofailover"},
}

// String lists the flags as CLUSTER NODES does.
func (f Flags) String() string {
	var b []byte
	for _, n := range flagNames {
		if f&n.flag != 0 {
			b = append(append(b, n.name...), ',')
		}
	}
	if len(b) == 0 {
		return "noflags"
	}
	return string(b[:len(b)-1])
}

// String names the node in the log: by its id, and as people call it.
func (n *Node) String() string {
	if n.HumanName == "" {
		return n.ID
	}
	return n.ID + " (" + n.HumanName + ")"
}

// IsMaster tells whether the node is a master, with or without slots.
func (n *Node) IsMaster() bool { return n.Flags&Master != 0 }

// SlotCount is how many slots it owns.
func (n *Node) SlotCount() int { return n.slots }

// leader is the node whose slots this one has: its master, or itself.
func (n *Node) leader() *Node {
	if n.Master != nil {
		return n.Master
	}
	return n
}

// Lines describes nodes as CLUSTER NODES does, a line each, without its end. otherPort names
// the other client port where there is one: for clients that came without TLS when the bus
// has it.
func (s *State) Lines(nodes []*Node, otherPort bool) []string {
	ranges := s.rangesByOwner()
	lines := make([]string, len(nodes))
	for i, n := range nodes {
		lines[i] = s.line(n, ranges[n], otherPort)
	}
	return lines
}

func (s *State) line(n *Node, ranges []Range, otherPort bool) string {
	port, hostname, master, link := n.Port, "", "-", "disconnected"
	if otherPort && n.OtherPort != 0 {
		port = n.OtherPort
	}
	if n.Hostname != "" {
		hostname = "," + n.Hostname
	}
	if n.Master != nil {
		master = n.Master.ID
	}
	if n.Connected || n == s.self {
		link = "connected"
	}
	b := fmt.Appendf(nil, "%s %s:%d@%d%s %s %s %d %d %d %s", n.ID, n.IP, port, n.BusPort, hostname,
		n.Flags, master, unixMilli(n.PingSent), unixMilli(n.PongAt), n.leader().ConfigEpoch, link)
	for _, r := range ranges {
		b = r.append(append(b, ' '))
	}
	if n == s.self {
		b = s.appendOpen(b)
	}
	return string(b)
}

// unixMilli is the time in nodes.conf, where 0 means never.
func unixMilli(t time.Time) int64 {
	if t.IsZero() {
		return 0
	}
	return t.UnixMilli()
}
