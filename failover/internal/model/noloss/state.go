// Package noloss is an executable specification of no-loss mode: up to three data servers, and the Raft log
// of their sentinels. See replication/DESIGN.md. Only its tests use it.
//
// The sentinels appear only as their Raft log. They may start a term at any time, and every command that
// they derive from the Raft log may arrive at any later time, in any order and repeatedly. This covers
// false alarms, frozen sentinels and delayed packets. Any step may be delayed forever, which covers
// partitions and frozen servers.
//
// Reading order: state.go, steps.go, key_reads.go, sites.go, invariants.go.
package noloss

import (
	"math/bits"
	"strconv"
	"strings"

	"github.com/vedette-ha/vedette/internal/testsupport/modelcheck"
)

// spec bounds the model, and may seed a bug.
type spec struct {
	Writes    uint8 // entries appended to a replication stream
	Failovers uint8 // terms after the first
	Proposals uint8 // requests to change the in-sync set
	Crashes   uint8 // restarts that lose the copy ID
	Restarts  uint8 // restarts that keep the data and the copy ID
	Resyncs   uint8 // full syncs of a replica that has not diverged
	Reads     bool  // reads of the whole dataset
	KeyReads  bool  // writes go to one of two keys, and reads wait only for their own
	// Durable is appendfsync always, with which a replica keeps its copy ID through a full sync.
	Durable bool
	// Witness is two data servers with no-loss-prefer consistency.
	Witness bool
	// Standby puts C in a second site (distant-zones), with no-loss-prefer consistency.
	Standby bool
	Bug     bug
}

// minInSync returns the minimum size of the in-sync set with min-ack-replicas 1.
func (c spec) minInSync() int {
	if c.Witness || c.Standby {
		return 1
	}
	return 2
}

// servers returns how many data servers take part.
func (c spec) servers() id {
	if c.Witness {
		return 2
	}
	return numServers
}

type state struct {
	servers [numServers]server
	// raft holds each version of each term's in-sync set, oldest first. The last is in effect.
	raft    [7]assignment
	entries uint8
	// proposals are on their way from a master to the Raft log. Each stays in flight forever.
	proposals [3]assignment

	sites sites

	// The number of steps taken, for the bounds in spec.
	writes, proposed, crashes, restarts, resyncs uint8

	// History variables, which only the invariants use.
	acknowledged stream // the longest stream that any reply has reflected
	forked       bool   // a reply contradicted an earlier one
	staleRead    bool   // a read missed a write that was acknowledged before it was executed
}

// server is a data server: replication.Node.
type server struct {
	active      activeMaster // zero unless the server leads a term
	data        stream
	copies      uint8 // how often its copy ID has changed
	highestTerm uint8
	replicaOf   id // none for a master, and for a restarted replica that awaits NOLOSS FOLLOW
	connected   bool
	_           uint8
}

// activeMaster is replication.masterState.
type activeMaster struct {
	committed copySet // the in-sync set, as of version
	joining   copySet // replicas that it waits for, but has not proposed yet
	proposed  copySet // replicas that it has proposed since version, and so may be committed

	term, version uint8
	confirmed     uint8 // the offset up to which replies may be sent
	floor         uint8 // the end of the stream when the term began; see keyspace.Changes
	links         [numServers]link
	read          read
}

// link is a master's record of its latest connection from a replica.
type link struct {
	copyID     copySet
	acked      uint8 // the offset of the last ACK sent, which the master may see at any later time
	joinOffset uint8
}

// read is a read whose reply is held.
type read struct {
	held   bool
	offset uint8 // the end of the stream when it was executed
	stale  bool  // history variable

	// A key read instead reveals the stream up to offset, the last write to its key.
	isKeyRead bool
	awaited   uint8 // the offset that the master found for the key
	seenBy    uint8 // bit set of the replicas that have since replied to a GETACK on their current link
}

// assignment is state.Safety.
type assignment struct {
	set, master   copySet
	term, version uint8
}

func (c spec) model() modelcheck.Model[state] {
	var all copySet
	for i := range c.servers() {
		all |= copyID(i, 0)
	}
	if c.Standby {
		all &^= copiesOf(distant)
	}
	s := state{entries: 1, sites: sites{two: c.Standby}}
	s.raft[0] = assignment{term: 1, master: copyID(0, 0), set: all}
	s.servers[0] = server{highestTerm: 1, replicaOf: none, active: activeMaster{term: 1, committed: all}}
	for r := id(1); r < c.servers(); r++ {
		s.servers[r] = server{highestTerm: 1, replicaOf: 0, connected: true}
		s.servers[0].active.links[r].copyID = copyID(r, 0)
	}
	return modelcheck.Model[state]{Init: s, Steps: c.steps, Invariants: invariants()}
}

func (s *state) current() assignment     { return s.raft[s.entries-1] }
func (s *state) copyOf(i id) copySet     { return copyID(i, s.servers[i].copies) }
func (n *server) leads() bool            { return n.active.term != 0 }
func (m *activeMaster) members() copySet { return m.committed | m.joining | m.proposed }

// id identifies a server. Traces call the servers A, B and C.
type id uint8

const (
	numServers id = 3
	none          = numServers
)

func (i id) String() string { return string('A' + rune(i)) }

// copySet is a set of copy IDs, or a single one. Traces call the copy IDs of server A A0, A1 and so on.
type copySet uint16

const maxCopies = 5 // per server

func copyID(i id, n uint8) copySet {
	if n >= maxCopies {
		panic("the bounds allow too many copy IDs")
	}
	return 1 << (uint8(i)*maxCopies + n)
}

// copiesOf returns all copy IDs that server i can have.
func copiesOf(i id) copySet { return (1<<maxCopies - 1) * copyID(i, 0) }

func (s copySet) has(c copySet) bool { return s&c == c }
func (s copySet) size() int          { return bits.OnesCount16(uint16(s)) }
func (s copySet) server() id         { return id(bits.TrailingZeros16(uint16(s)) / maxCopies) }

func (s copySet) String() string {
	var names []string
	for ; s != 0; s &= s - 1 {
		names = append(names, s.server().String()+strconv.Itoa(bits.TrailingZeros16(uint16(s))%maxCopies))
	}
	return "{" + strings.Join(names, " ") + "}"
}

// stream is a replication stream, and so a dataset. An entry is identified by its offset and the term
// in which it was written. It changes one key.
type stream struct {
	entries [4]entry
	end     uint8
}

// entry is a term times numKeys, plus a key.
type entry uint8

const numKeys = 2

// lastWrite returns the offset after the last write to key, or 0.
func (a stream) lastWrite(key uint8) uint8 {
	end := a.end
	for end > 0 && uint8(a.entries[end-1])%numKeys != key {
		end--
	}
	return end
}

func (a stream) append(e entry) stream {
	a.entries[a.end] = e
	a.end++
	return a
}

func (a stream) upTo(end uint8) stream {
	clear(a.entries[end:])
	a.end = end
	return a
}

func (a stream) contains(b stream) bool { return a.end >= b.end && a.upTo(b.end) == b }
