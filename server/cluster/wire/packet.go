// Package wire reads and writes the packets of Redis's cluster bus. It knows bytes, not what
// they mean for a cluster.
//
// [Length] says from the first bytes how long a packet is, or that it must not be read at all;
// [Parse] takes a whole one, and [Packet.Append] writes it. All numbers are big endian.
//
// Source: https://redis.io/docs/latest/operate/oss_and_stack/reference/cluster-spec/
package wire

import "math/bits"

// Type says what a packet is for.
type Type uint16

// The types.
const (
	Ping         Type = iota
	Pong              // answers a Ping or a Meet, or tells news
	Meet              // a Ping that asks to be accepted as a node
	Fail              // a majority of the masters does not reach a node
	Publish           //
	AuthRequest       // a replica asks for a vote
	AuthAck           // the vote
	Update            // somebody else has a newer claim to slots
	ManualStart       // a replica asks its master to hand over
	Module            // of a module of Redis: not read here
	PublishShard      //

	// Types is how many there are.
	Types = int(iota)
)

// names are those of CLUSTER INFO.
var names = [Types]string{"ping", "pong", "meet", "fail", "publish", "auth-req", "auth-ack", "update", "mfstart", "module", "publishshard"}

// String is the name in CLUSTER INFO.
func (t Type) String() string {
	if int(t) < Types {
		return names[t]
	}
	return "unknown"
}

// hasGossip tells whether packets of this type carry what the sender knows of others.
func (t Type) hasGossip() bool { return t <= Meet }

// Packet is one message. The strings and slices of one that was parsed share its memory: who
// keeps a part for long should copy it.
type Packet struct {
	Type Type
	Header

	// Of Ping, Pong and Meet.
	Gossip     []Gossip
	Extensions []Extension

	Failed           string // Fail: the id of the node
	Claim            *Claim // Update
	Channel, Message []byte // Publish, PublishShard
}

// Header is what every packet says of its sender.
type Header struct {
	Sender string // its id
	Master string // the id of its master, empty if it is one
	Slots  Slots  // its own, or its master's

	CurrentEpoch uint64
	ConfigEpoch  uint64 // its own, or its master's
	Offset       uint64 // of replication

	IP        string // empty: where the packet came from
	Port      uint16 // for clients: with TLS if the bus uses it
	OtherPort uint16 // for clients: the other kind; 0: none
	BusPort   uint16

	Flags  uint16 // of the node
	Failed bool   // the sender sees the cluster as down
	Marks  Marks
}

// Marks are flags of a packet, not of its sender.
type Marks uint8

// The marks.
const (
	Paused        Marks = 1 << iota // the sender is a master that takes no writes, so that its replica catches up
	Forced                          // vote although the master is up
	HasExtensions                   // the sender understands extensions
	LeadsAlready                    // the sender says that it is a replica until its disk has it that it leads
	Disputed                        // in a PONG: the sender knows of a rival for the slots of the PING's sender
)

// Slots is a set of slots, a bit each.
type Slots [2048]byte

// Has tells whether a slot is in the set.
func (s *Slots) Has(slot int) bool { return s[slot>>3]&(1<<(slot&7)) != 0 }

// Add puts a slot into the set.
func (s *Slots) Add(slot int) { s[slot>>3] |= 1 << (slot & 7) }

// Remove takes a slot out of the set.
func (s *Slots) Remove(slot int) { s[slot>>3] &^= 1 << (slot & 7) }

// Without lists the slots of the set that are not in another one.
func (s *Slots) Without(other *Slots) (slots []int) {
	for i, eight := range s {
		for left := eight &^ other[i]; left != 0; left &= left - 1 {
			slots = append(slots, i<<3+bits.TrailingZeros8(left))
		}
	}
	return slots
}

// Gossip is what the sender knows of another node.
type Gossip struct {
	ID                       string
	PingSent, PongReceived   uint32 // Unix seconds
	IP                       string
	Port, BusPort, OtherPort uint16
	Flags                    uint16
}

// Claim is a master's claim to slots.
type Claim struct {
	Owner       string
	ConfigEpoch uint64
	Slots       Slots
}

// Extension is a field that newer versions added.
type Extension struct {
	Type ExtensionType
	Data []byte // with its padding
}

// ExtensionType says what is in an extension.
type ExtensionType uint16

// The extensions.
const (
	Hostname  ExtensionType = iota
	HumanName               //
	Forgotten               // an id, and for how many seconds
	ShardID                 //
)
