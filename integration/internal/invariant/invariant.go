// Package invariant checks the invariants of the DESIGN.md files against a running deployment.
//
// The simulator reports each step to a [Checker]: an event of a sentinel's state machine, an iteration of a
// server's event loop, or a reply to a client. The Checker only observes, and restates each rule instead of
// calling the code that enforces it.
package invariant

import (
	"fmt"
	"maps"
	"sync"
)

// Name is the name of an invariant in a DESIGN.md file.
type Name string

// The checked invariants, by design document.
const (
	// failover/DESIGN.md
	OneClaimPerEpoch           Name = "OneClaimPerEpoch"
	AdvancesFromSeenPhase      Name = "AdvancesFromSeenPhase"
	OnlyLeaderPromotes         Name = "OnlyLeaderPromotes"
	ReassignedAfterLease       Name = "ReassignedAfterLease"
	SwitchAfterPromotion       Name = "SwitchAfterPromotion"
	TiltIsLossless             Name = "TiltIsLossless"
	RepointsToAcceptedData     Name = "RepointsToAcceptedData"
	OnlyRaftLeaderRepairs      Name = "OnlyRaftLeaderRepairs"
	OnlyMembersPromoted        Name = "OnlyMembersPromoted"
	SetChangesFromSeenVersion  Name = "SetChangesFromSeenVersion"
	SlotsMoveBetweenSeenEpochs Name = "SlotsMoveBetweenSeenEpochs"

	// replication/DESIGN.md
	MembersHaveAckedWrites Name = "MembersHaveAckedWrites"
	MasterAwaitsMembers    Name = "MasterAwaitsMembers"
	OneMasterPerTerm       Name = "OneMasterPerTerm"
	SingleHistory          Name = "SingleHistory"
	FreshReads             Name = "FreshReads"

	// server/cluster/DESIGN.md
	OneSupervisor            Name = "OneSupervisor"
	OneOwnerPerEpoch         Name = "OneOwnerPerEpoch"
	AssignmentWins           Name = "AssignmentWins"
	OnlyAssignedMastersServe Name = "OnlyAssignedMastersServe"
	OnlyOwnerServes          Name = "OnlyOwnerServes"
	OwnerHasAckedWrites      Name = "OwnerHasAckedWrites"

	// proxy/DESIGN.md
	ExactlyOnce             Name = "ExactlyOnce"
	RepliesAreFaultFree     Name = "RepliesAreFaultFree"
	ClosesOnlyAfterEviction Name = "ClosesOnlyAfterEviction"
)

// Checker holds what the invariants need to know about a run. It is safe for concurrent use.
type Checker struct {
	report func(name Name, detail string)

	mu        sync.Mutex // guards the fields below, and those of Sentinel and Request
	evaluated map[Name]int
	muted     map[Name]bool // waived, or already reported

	sets    map[setID]*replicaSet
	servers map[string]*server // by address
	terms   map[termID]*term
	acked   map[string]int64 // highest acknowledged size, by key

	supervisors map[uint64]string      // sentinel cluster, by change number
	assignments map[uint64]*assignment // by shard epoch
}

// New returns a Checker that calls report at the first violation of each invariant.
func New(report func(name Name, detail string)) *Checker {
	return &Checker{
		report: report, evaluated: map[Name]int{}, muted: map[Name]bool{},
		sets: map[setID]*replicaSet{}, servers: map[string]*server{}, terms: map[termID]*term{}, acked: map[string]int64{},
		supervisors: map[uint64]string{}, assignments: map[uint64]*assignment{},
	}
}

// Waive stops checking invariants, for a fault that breaks one of their documented assumptions.
func (c *Checker) Waive(names ...Name) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, name := range names {
		c.muted[name] = true
	}
}

// Evaluations returns how many steps each invariant has applied to.
func (c *Checker) Evaluations() map[Name]int {
	c.mu.Lock()
	defer c.mu.Unlock()
	return maps.Clone(c.evaluated)
}

func (c *Checker) require(name Name, holds bool, format string, args ...any) {
	if c.muted[name] {
		return
	}
	if c.evaluated[name]++; !holds {
		c.muted[name] = true
		c.report(name, fmt.Sprintf(format, args...))
	}
}
