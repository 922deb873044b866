// Package replay is an executable specification of how a subscriber behind a proxy resumes without a gap. See the
// proxy's DESIGN.md. Only its tests use it.
//
// One client publishes numbered messages through a proxy, and one subscribes through another. There are two
// servers, both in the in-sync set. Connections break, the servers swap roles, evict messages and restart.
package replay

import (
	"slices"

	"github.com/vedette-ha/vedette/internal/testsupport/modelcheck"
)

// spec bounds the model, and may seed a bug.
type spec struct {
	// Program has the channel of each message. The subscriber begins with channel a, and may add b.
	Program string
	Faults  uint8 // broken connections, failovers, evictions and restarts
	Bug     bug
}

const (
	maxMessages = 3
	maxFaults   = 3
	maxOffset   = maxMessages + maxFaults // a seeded bug repeats messages
)

type state struct {
	master, replica server
	// branch is the master's replication ID. forks has the offset at which each branch began.
	branch uint8
	forks  [maxFaults + 1]uint8

	// The publisher has the replies to the messages up to acked, and the master has executed those up to sent.
	// Messages are numbered from 1.
	acked, sent uint8
	abandoned   [maxMessages + 1]bool // never acknowledged, although it is not above acked

	proxy proxy
	conn  conn

	faults  uint8
	dropped bool // a server has evicted a message or restarted
	lost    bool // a failover has discarded a message
}

// server has a replication stream, in which each message takes one offset.
type server struct {
	stream [maxOffset]uint8
	end    uint8
	synced uint8 // the offset that survives a restart
	// history has the message at each offset from floor on, as replay.History does.
	history [maxOffset]uint8
	floor   uint8
}

// position is resume.Position.
type position struct{ branch, offset, delivered uint8 }

// proxy is the subscriber's session.
type proxy struct {
	position position
	hasB     bool  // the subscription to b is confirmed
	bAfter   uint8 // it covers the messages above this number
	closed   bool
	received [maxMessages + 1]uint8 // how often the client got each message
}

// conn is the subscriber's connection to the master.
type conn struct {
	open, hasB bool
	output     [maxOffset + 5]frame // unread by the proxy
	n          uint8
}

type frame struct {
	kind     kind
	message  uint8
	position position
}

type kind uint8

const (
	message kind = iota + 1
	checkpoint
	subscribed // the reply to SUBSCRIBE b
	gap
)

// bug is a deliberate departure from the protocol. The tests require that each violates a property.
type bug string

const (
	noReplay           bug = "resubscribe without a replay"
	earlyReply         bug = "acknowledge PUBLISH before the replica has it"
	replyBeforeFsync   bug = "acknowledge PUBLISH before it is on the replica's disk"
	noReceipt          bug = "propagate PUBLISH without a receipt"
	ignoreFork         bug = "use an offset beyond the fork point"
	skipBeyondFork     bug = "skip delivered messages beyond the fork point"
	noCount            bug = "replay everything after the checkpoint"
	noTranslation      bug = "replay without first translating the position"
	lateCheckpoint     bug = "send the checkpoint after the reply to SUBSCRIBE"
	evictionKeepsFloor bug = "evict a message without raising the floor"
	restartKeepsFloor  bug = "claim a complete history after a restart"
	rewindKeepsHistory bug = "keep the messages that a rewind discards"
)

func (c spec) model() modelcheck.Model[state] {
	return modelcheck.Model[state]{
		Init:  state{conn: conn{open: true}},
		Steps: c.steps,
		Invariants: []modelcheck.Property[state]{
			{Name: "NoHiddenGap", Holds: c.noHiddenGap},
			{Name: "RepeatsOnlyAfterLoss", Holds: func(s state) bool { return s.lost || slices.Max(s.proxy.received[:]) <= 1 }},
			{Name: "ClosesOnlyAfterDrop", Holds: func(s state) bool { return s.dropped || !s.proxy.closed }},
		},
		Goal: modelcheck.Property[state]{Name: "Completes", Holds: func(s state) bool {
			return s.proxy.closed || int(s.acked) == len(c.Program) && s.caughtUp()
		}},
	}
}

func (s *state) caughtUp() bool { return !s.proxy.closed && s.conn.open && s.conn.n == 0 }

// A connected subscriber that has read all its output has every acknowledged message of its channels.
func (c spec) noHiddenGap(s state) bool {
	for m := uint8(1); m <= s.acked && s.caughtUp(); m++ {
		if c.matches(m, s.proxy.hasB && m > s.proxy.bAfter) && !s.abandoned[m] && s.proxy.received[m] == 0 {
			return false
		}
	}
	return true
}

func (c spec) matches(m uint8, hasB bool) bool { return m > 0 && (hasB || c.Program[m-1] == 'a') }
