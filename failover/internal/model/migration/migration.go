// Package migration is an executable specification of atomic slot migration under sentinel supervision.
// See server/cluster/DESIGN.md. Only its tests use it.
//
// One slot migrates from the source shard to the target shard while clients write to it. No-loss mode is
// assumed: a shard's keys survive failovers and restarts, and a replaced master acknowledges nothing once
// its successor leads. Each shard is therefore one node, which loses its memory in a failover. CLUSTER LEAD
// may arrive at any later time, in any order and repeatedly.
package migration

import "github.com/vedette-ha/vedette/internal/testsupport/modelcheck"

// spec bounds the model, and may seed a bug.
type spec struct {
	Writes, Attempts    uint8
	Failovers, Restarts uint8 // of either shard
	// Renewals are new epochs for other reasons: a preflight, another migration or an aborted failover.
	Renewals uint8
	Bug      bug
}

type state struct {
	logs  [2]shardLog
	nodes [2]node
	out   outgoing
	in    incoming
	// request is the source's latest request for TransferSlots. It stays in flight forever.
	request struct{ sourceEpoch, targetEpoch uint8 }

	// The number of steps taken, for the bounds in spec.
	writes, attempts, failovers, restarts, renewals uint8

	acknowledged writeSet // history variable
}

type shard uint8

const (
	source shard = iota
	target
)

func (i shard) String() string { return [...]string{"source", "target"}[i] }

// shardLog is what the Raft log says about a shard.
type shardLog struct {
	epoch   uint8
	byEpoch [12]assignment
}

type assignment struct {
	master uint8 // counts the shard's failovers
	owns   bool
}

// node is a shard's master.
type node struct {
	// These fields are durable.
	assignment
	epoch   uint8
	keys    writeSet
	pending bool // it awaits the sentinels' decision in this epoch: authority.decisionEpoch

	restarted  bool // while pending
	wantsEpoch bool // it requests a new epoch without a transfer
}

// writeSet is a bit set of client writes.
type writeSet uint8

// outgoing is node.outgoingMigration.
type outgoing struct {
	phase phase
	// The epochs of both nodes when they recorded the pending decision.
	sourceEpoch, targetEpoch uint8
}

type phase uint8

const (
	idle phase = iota
	copying
	prepared   // the source has recorded the pending decision
	awaited    // so has the target
	paused     // clients wait, and the target has all writes
	committing // the source has requested TransferSlots
)

// incoming is node.Arrival.
type incoming struct {
	staged      bool  // the target holds hidden keys
	connected   bool  // it accepts writes from the source's current migration
	sourceEpoch uint8 // from RECEIVESLOTS AWAIT, or 0
}

// bug is a deliberate departure from the protocol. The tests require that each violates a property.
type bug string

const (
	pauseTimesOut     bug = "resume clients without a decision"
	ignoreSourceEpoch bug = "commit a request from an older epoch of the source"
	ignoreTargetEpoch bug = "commit a request for an older epoch of the target"
	acceptOldLead     bug = "accept CLUSTER LEAD for an older epoch"
	importOverStaged  bug = "accept an import for a slot that has hidden keys"
	sourceForgets     bug = "forget the pending decision when the source restarts"
	targetForgets     bug = "forget the pending decision when the target restarts"
	abortWithoutEpoch bug = "abort without requesting a new epoch"
	discardOnClose    bug = "discard the keys whenever the source disconnects"
)

func (c spec) model() modelcheck.Model[state] {
	var s state
	s.logs[source].epoch, s.logs[target].epoch = 1, 1
	s.logs[source].byEpoch[1].owns = true
	s.nodes = [2]node{{epoch: 1, assignment: assignment{owns: true}}, {epoch: 1}}
	return modelcheck.Model[state]{
		Init:  s,
		Steps: c.steps,
		Invariants: []modelcheck.Property[state]{
			{Name: "OnlyOwnerServes", Holds: func(s state) bool { return !s.serves(1 - s.owner()) }},
			{Name: "OwnerHasAckedWrites", Holds: func(s state) bool { return s.nodes[s.owner()].keys == s.acknowledged }},
		},
		Goal: modelcheck.Property[state]{Name: "Recoverable", Holds: func(s state) bool { return s.serves(s.owner()) && !s.in.staged }},
	}
}

// owner returns the shard that owns the slot in the Raft log.
func (s *state) owner() shard {
	if s.logs[source].current().owns {
		return source
	}
	return target
}

func (l *shardLog) current() assignment { return l.byEpoch[l.epoch] }

func (s *state) serves(i shard) bool {
	return s.nodes[i].owns && !s.nodes[i].restarted && (i == target || s.out.phase < paused)
}
