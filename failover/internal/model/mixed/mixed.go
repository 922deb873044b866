// Package mixed is an executable specification of failovers while Redis Sentinels and Vedette sentinels monitor
// the same master. See "Redis Sentinels" in failover/DESIGN.md, and failover/votes.go. Only its tests use it.
//
// The master has failed. At first the network is arbitrary: any request may be delayed or lost, and any sentinel may
// misjudge which others are alive. Then it settles with any minority of the sentinels permanently down, and the
// rest must complete a failover.
//
// The model assumes that:
//   - a failover gives up before the votes for it expire;
//   - a Redis Sentinel starts no later election while another Redis Sentinel's is running or has succeeded, which is
//     what its own delay of twice failover-timeout is for;
//   - a voter hears the result of a failover within the ten seconds that role repair waits;
//   - no sentinel is swapped during a failover.
package mixed

import "github.com/vedette-ha/vedette/internal/testsupport/modelcheck"

// spec describes one stage of a migration. The first Vedettes sentinels are Vedette sentinels.
type spec struct {
	Sentinels, Vedettes int
	// Replaced counts the Raft voters in whose place a Redis Sentinel runs, and that are not yet removed. It is
	// nonzero only on the way back.
	Replaced int
	Epochs   uint8 // elections before the network settles
	Bug      bug
}

const maxSentinels = 5

// Candidates. Two Redis Sentinels are enough to split a vote.
const (
	raft = iota
	firstRedis
	candidates = firstRedis + 2
)

type state struct {
	ballots   [maxSentinels]ballot
	elections [candidates]election
	epoch     uint8 // the highest one used
	settled   bool
	down      set // once settled

	// History variables.
	winner   uint8 // the candidate that first promoted a replica, plus one
	winners  set   // the sentinels that voted for it
	expired  bool  // one of those gave up waiting for the result
	repeated bool  // a second failover has promoted a replica
	undone   bool  // role repair has demoted the new master
}

// ballot is a sentinel's persisted vote.
type ballot struct {
	candidate, epoch, redisEpoch uint8
	bound                        bool // its failover has not timed out; only Vedette sentinels track this
	knows                        bool // the sentinel has adopted the new master
}

type election struct {
	epoch uint8 // 0 unless it is running
	votes set
}

// set has one bit for each sentinel.
type set uint8

func (s set) has(i int) bool { return s&(1<<i) != 0 }

// bug is a deliberate departure from the protocol.
type bug string

const (
	neverVote         bug = "never vote for a Redis Sentinel"
	deferToAnyLeader  bug = "refuse votes whenever Raft has a majority"
	raftMajorityOnly  bug = "fail over with a Raft majority alone"
	voteDoesNotBar    bug = "support a claim after voting for a Redis Sentinel"
	supportDoesNotBar bug = "vote for a Redis Sentinel after supporting a claim"
	voteTwice         bug = "vote twice in an epoch"
	forgetVote        bug = "forget the vote in a restart"
	countReplaced     bug = "count a Redis Sentinel with a voter's ID as that voter"
	ignoreResult      bug = "ignore the result once Raft has a majority again"
	repairUnheard     bug = "repair roles without the other sentinels' hello messages"
)

func (c spec) model() modelcheck.Model[state] {
	return modelcheck.Model[state]{
		Steps: c.steps,
		Invariants: []modelcheck.Property[state]{
			{Name: "OneLeader", Holds: c.oneLeader},
			{Name: "OneFailover", Holds: func(s state) bool { return !s.repeated || s.expired }},
			{Name: "NotUndone", Holds: func(s state) bool { return !s.undone }},
		},
		Goal: modelcheck.Property[state]{Name: "FailsOver", Holds: func(s state) bool { return s.winner != 0 }},
	}
}

func (c spec) oneLeader(s state) bool {
	leaders := 0
	for candidate := range s.elections {
		if c.elected(s, candidate) {
			leaders++
		}
	}
	return leaders <= 1
}
