// Package voters is the executable specification of no-loss mode over Redis servers. It checks the rules in
// failover/internal/voters/DESIGN.md, including how the mode is enabled and how a member is replaced.
//
// The sentinels are their Raft log. A proxy may write to any server that acts as master, and a write and its marker
// are one entry of the stream. A full sync is atomic, or fails and leaves no data. The commands of a deposed leader
// arrive late, in any order and repeatedly, until a role change closes their connection.
package voters

import "github.com/vedette-ha/vedette/internal/testsupport/modelcheck"

// The first three servers are the members. The spare can replace one of them.
const (
	spare   = 3
	servers = 4
)

// A role is the server to replicate from, or one of these. It is also the command that sets it.
const (
	parked = servers + iota
	master
)

// set is a set of servers, or of roles.
type set uint8

const firstMembers set = 1<<spare - 1

func (s set) has(i uint8) bool { return s>>i&1 != 0 }

// A stream is a sequence of up to three distinct writes, numbered from 1, in two bits each.
type stream uint8

const maxWrites = 3

func (s stream) offset() (n uint8) {
	for ; s != 0; s >>= 2 {
		n++
	}
	return n
}

func (s stream) prefix(n uint8) stream { return s & (1<<(2*n) - 1) }
func (s stream) extends(p stream) bool { return s.prefix(p.offset()) == p }
func (s stream) with(w uint8) stream   { return s | stream(w)<<(2*s.offset()) }
func (s stream) last() uint8           { return uint8(s >> (2 * (s.offset() - 1))) }

type server struct {
	data   stream
	role   uint8
	linked bool // its replication link is up
	blank  bool // a full sync has flushed its data, and then failed
	late   set  // role commands that may still arrive on open connections
	// counted lists the servers whose markers a proxy may count for writes on this one, besides the current members.
	counted set

	voter     bool // the Raft log lists this process
	incumbent bool // the Raft log names this process as master
	targeted  bool // it was selected since the last switch

	fenced bool  // the connection that parked it in this epoch is still open
	report uint8 // 1 + the offset that this epoch has counted, or 0
	goal   uint8 // 1 + the offset that it must reach to become a voter, or 0
}

type phase uint8

const (
	disabled phase = iota
	switched
	claimed
	selected
	promoted
)

type state struct {
	at      [servers]server
	phase   phase
	master  uint8 // the address in the Raft log
	target  uint8
	members set
	kept    bool // there have been two voters, so the guarantee is in effect

	counted [maxWrites + 1]set // for each write, the servers whose markers its proxy counted when it was sent
	acked   stream             // the longest stream that a released reply may reflect
	forked  bool               // replies were released for two histories
	used    bounds
}

type bounds struct{ Writes, Claims, Restarts uint8 }

// A bug weakens one rule.
type bug string

const (
	restartsAsMaster    bug = "a server starts without being parked"
	restartedVotes      bug = "a restarted server votes"
	blankVotes          bug = "a server votes after a failed load"
	countsWithoutPark   bug = "offsets are compared without parking"
	oneVoterSuffices    bug = "one voter selects"
	priorityFirst       bug = "priority ranks before the offset"
	lateCommandsSurvive bug = "a role change leaves other connections open"
	admitsEarly         bug = "a server is admitted before it has caught up"
	incumbentAlways     bug = "the old master continues alone after another was selected"
	keptAtOnce          bug = "the guarantee begins before a second voter"
	spareNotParked      bug = "a spare that was not parked becomes a member"
	staleMembers        bug = "a proxy keeps the former members for a new master"
)

// spec selects what is checked.
type spec struct {
	bounds
	// Enables begins before the mode is enabled, with servers in any role.
	Enables bool
	// Replaces adds the spare.
	Replaces bool
	Bug      bug
}

func (sp spec) model() modelcheck.Model[state] {
	init := state{phase: disabled, members: firstMembers}
	init.at[0] = server{role: master, voter: true, incumbent: true}
	for i := uint8(1); i < sp.count(); i++ {
		init.at[i] = server{linked: true, voter: !sp.Enables && i != spare}
	}
	if !sp.Enables {
		init.phase, init.kept = switched, true
	}
	return modelcheck.Model[state]{Init: init, Steps: sp.steps, Invariants: []modelcheck.Property[state]{
		{Name: "NoAckedWriteLost", Holds: func(s state) bool { return !s.forked && s.masterHasAckedWrites() }},
	}}
}

func (sp spec) count() uint8 {
	if sp.Replaces {
		return servers
	}
	return spare
}

func (s *state) masterHasAckedWrites() bool {
	n := &s.at[s.master]
	return s.phase != switched || n.role != master || n.data.extends(s.acked)
}
