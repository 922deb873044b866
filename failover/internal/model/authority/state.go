// Package authority is an executable specification of how a Redis Cluster passes from elections to
// sentinel supervision, and back. See server/cluster/DESIGN.md. Only its tests use it.
//
// The cluster has three shards, whose masters A, B and C vote. The model follows the slots of A's shard,
// which also has the replicas R and, optionally, Q. Every bus packet and sentinel command may arrive at
// any later time, in any order and repeatedly. A replica may start an election at any time.
//
// Reading order: state.go, elections.go, supervision.go, invariants.go.
package authority

import (
	"slices"

	"github.com/vedette-ha/vedette/internal/testsupport/modelcheck"
)

// spec bounds the model, and may seed a bug. Recoverable needs enough Ends to abort every attempt.
type spec struct {
	Begins    uint8 // attempts to start supervision
	Ends      uint8 // aborted attempts and SENTINEL REMOVE
	Failovers uint8 // by the sentinels
	Elections uint8
	Takeovers uint8 // CLUSTER FAILOVER TAKEOVER and CLUSTER BUMPEPOCH
	Deaths    uint8 // nodes that fail permanently
	LogLosses uint8 // sentinel clusters that fail permanently

	SecondReplica bool
	SecondLog     bool // a second sentinel cluster competes for the nodes
	Bug           bug
}

type state struct {
	nodes [numNodes]node
	logs  [2]raftLog
	// claims holds all claims since A's initial one, oldest first.
	claims    [9]claim
	numClaims uint8

	// The number of steps taken, for the bounds in spec.
	begins, ends, failovers, elections, takeovers, deaths, logLosses uint8
}

// node is cluster.State.
type node struct {
	// These fields are in nodes.conf before another process learns of them.
	currentEpoch, lastVote epoch
	ownerEpoch             epoch // the epoch of the owner's claim
	owner                  id    // the master of A's shard, in this node's view
	supervisor             source
	change                 uint8 // the last accepted change number

	// These are lost in a restart.
	serving  bool // it accepts writes to the shard's slots
	votes    idSet
	dead     bool
	election epoch // the epoch in which it is a candidate, or 0
}

// raftLog is the replicated state of one sentinel cluster: state.Cluster.
type raftLog struct {
	phase  phase
	change uint8

	// While collecting: the nodes that have accepted CLUSTER OBEY, the slot owners that their replies
	// name, and the newest of those claims.
	promised, named idSet
	newest          claim

	// The change numbers for which CLUSTER OBEY and CLUSTER FREE are in flight, as bit sets.
	pendingObey, pendingFree uint8

	lost bool
	// History variables.
	timedOut   bool // the node timeout has passed since the other masters learned the slot map
	passedOver bool // the slot map ignored a newer claim of a node that had accepted CLUSTER OBEY
	_          bool
}

type phase uint8

const (
	idle        phase = iota
	collecting        // after ClusterBegin
	supervising       // after ClusterMap
	releasing         // after ClusterEnd
)

// claim says that a node is the master of its shard in an epoch.
type claim struct {
	epoch  epoch
	node   id
	by     source
	change uint8 // of an assignment
	// announced is set once the node has adopted the claim, which then spreads over the bus.
	announced bool
}

// source is what chose an epoch. A claim by a sentinel cluster is an assignment.
type source uint8

const (
	unsupervised source = iota
	log1
	log2
	election
	takeover
)

func (l source) String() string { return "Raft log " + string('0'+rune(l)) }

// An epoch packs the change number, a count of assignments and a count of the nodes' own increments. The
// implementation reserves 24 bits for assignments and 16 for increments.
type epoch uint16

const (
	perAssignment epoch = 10
	perChange     epoch = 1000
	maxChange           = 7
)

func (e epoch) change() uint8    { return uint8(e / perChange) }
func (e epoch) supervised() bool { return e.change()%2 == 1 }

type id uint8

const (
	nodeA id = iota
	nodeR
	nodeQ
	nodeB
	nodeC
	numNodes
)

func (i id) String() string { return "ARQBC"[i : i+1] }
func (i id) inShard() bool  { return i < nodeB }
func (i id) set() idSet     { return 1 << i }

type idSet uint8

func (c spec) model() modelcheck.Model[state] {
	var s state
	for i := range s.nodes {
		s.nodes[i] = node{currentEpoch: 3, owner: nodeA, ownerEpoch: 1}
	}
	s.nodes[nodeA].serving = true
	if !c.SecondReplica {
		s.nodes[nodeQ] = node{dead: true}
	}
	return modelcheck.Model[state]{Init: s, Steps: c.steps, Invariants: invariants(),
		Goal: modelcheck.Property[state]{Name: "Recoverable", Holds: stable}}
}

type successors = modelcheck.Next[state]

// Each step is a condition, and a method that returns the next state.
func (c spec) steps(s state, next *successors) {
	for i := range numNodes {
		if !s.nodes[i].dead {
			c.busSteps(&s, i, next)
			c.electionSteps(&s, i, next)
			c.servingSteps(&s, i, next)
			c.faultSteps(&s, i, next)
		}
	}
	c.supervisionSteps(&s, log1, next)
	if c.SecondLog {
		c.supervisionSteps(&s, log2, next)
	}
}

func (s *state) log(l source) *raftLog { return &s.logs[l-log1] }
func (s *state) history() []claim      { return s.claims[:s.numClaims] }
func (s *state) isMaster(i id) bool    { return !i.inShard() || s.nodes[i].owner == i }

func (s *state) record(c claim) {
	s.claims[s.numClaims] = c
	s.numClaims++
}

// assignment returns the index in claims of a Raft log's last assignment for A's shard in a change, or -1.
func (s *state) assignment(l source, change uint8) int {
	last := -1
	for k, c := range s.history() {
		if c.by == l && c.change == change && c.node.inShard() {
			last = k
		}
	}
	return last
}

// hasAssignment reports whether node i is a master in an epoch that its supervisor assigned.
func (s *state) hasAssignment(i id) bool {
	n := &s.nodes[i]
	return slices.Contains(s.history(), claim{epoch: n.ownerEpoch, node: i, by: n.supervisor, change: n.change, announced: true})
}

// all reports whether holds is true of every node that is not dead.
func (s *state) all(holds func(i id, n node) bool) bool {
	for i := range numNodes {
		if !s.nodes[i].dead && !holds(i, s.nodes[i]) {
			return false
		}
	}
	return true
}
