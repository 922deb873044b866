package authority

import "github.com/vedette-ha/vedette/internal/testsupport/modelcheck"

func invariants() []modelcheck.Property[state] {
	return []modelcheck.Property[state]{
		{Name: "OneSupervisor", Holds: func(s state) bool { return s.logs[0].phase != supervising || s.logs[1].phase != supervising }},
		{Name: "OneOwnerPerEpoch", Holds: oneOwnerPerEpoch},
		{Name: "MapHasNewestClaim", Holds: func(s state) bool { return !s.logs[0].passedOver && !s.logs[1].passedOver }},
		{Name: "AssignmentWins", Holds: whileSupervised(assignmentWins)},
		{Name: "MasterKeepsKeys", Holds: whileSupervised(masterKeepsKeys)},
		{Name: "OnlyAssignedMastersServe", Holds: whileSupervised(onlyAssignedMastersServe)},
	}
}

// No two nodes claim the same epoch. As in Redis, a takeover is exempt, but only outside supervision.
func oneOwnerPerEpoch(s state) bool {
	for k, a := range s.history() {
		for _, b := range s.claims[:k] {
			exempt := (a.by == takeover || b.by == takeover) && !a.epoch.supervised()
			if a.epoch == b.epoch && a.node != b.node && !exempt {
				return false
			}
		}
	}
	return true
}

// whileSupervised applies a property to the current assignment of a supervising Raft log.
func whileSupervised(holds func(s state, current claim) bool) func(state) bool {
	return func(s state) bool {
		for l := log1; l <= log2; l++ {
			if log := s.log(l); log.phase == supervising && !holds(s, s.claims[s.assignment(l, log.change)]) {
				return false
			}
		}
		return true
	}
}

// The current assignment has a higher epoch than every other claim to the shard, whether older or newer.
func assignmentWins(s state, current claim) bool {
	for _, c := range s.history() {
		if c.node.inShard() && c.epoch >= current.epoch && c != current {
			return false
		}
	}
	return true
}

// The assigned master has not given up its slots, unless it is a replica that awaits its promotion.
func masterKeepsKeys(s state, current claim) bool {
	n := s.nodes[current.node]
	awaitsPromotion := s.failovers > 0 && !current.announced
	return n.dead || awaitsPromotion || n.owner == current.node
}

// After the node timeout, only masters that the sentinels assigned serve. A replaced one may do so until
// its lease ends, which the model does not time.
func onlyAssignedMastersServe(s state, current claim) bool {
	return !s.log(current.by).timedOut || s.all(func(i id, n node) bool { return !n.serving || s.hasAssignment(i) })
}

// stable is the goal: all nodes agree on the shard's master and on the authority. The master serves, or is
// dead and can be replaced.
func stable(s state) bool {
	if s.all(func(i id, _ node) bool { return !i.inShard() }) {
		return true // no node of the shard is left
	}
	owner := s.nodes[nodeC].owner
	if !s.all(func(i id, n node) bool { return n.owner == owner && n.serving == (i == owner) }) {
		return false
	}
	for l := log1; l <= log2; l++ {
		if log := s.log(l); log.phase == supervising {
			return s.all(func(_ id, n node) bool { return n.supervisor == l && n.change == log.change })
		}
	}
	return s.logs[0].phase == idle && s.logs[1].phase == idle && s.all(func(_ id, n node) bool { return spec{}.votesDecide(n) })
}

// bug is a deliberate departure from the protocol. The tests require that each violates a property.
type bug string

const (
	forgetVote           bug = "forget a vote in a restart"
	forgetSupervisor     bug = "forget supervision in a restart"
	pongBeforeUpdate     bug = "send PONG before the UPDATE that corrects the sender"
	bumpAssignedEpoch    bug = "take the epoch after an assigned one"
	busTakesSlots        bug = "lose slots over the bus while supervised"
	countLateVotes       bug = "count votes after CLUSTER OBEY"
	obeyAnyLog           bug = "accept a second sentinel cluster"
	ignoreChangeNumber   bug = "ignore the change number of commands"
	readBeforePromise    bug = "read the slot map before CLUSTER OBEY"
	majorityPromises     bug = "commit the slot map although one master has not accepted"
	incrementSeenEpoch   bug = "assign the epoch after the highest one seen"
	reuseEpochs          bug = "assign the same epochs in each change"
	followBeforeLead     bug = "reconfigure other nodes before the new master"
	neverAbort           bug = "never abort the start of supervision"
	abortRaisesEpoch     bug = "raise epochs in an abort, unnoticed by other sentinels"
	forgetBeforeRelease  bug = "forget the cluster before all nodes are released"
	freeForgetsMap       bug = "release nodes without the final assignment and a higher epoch"
	forcedFreeKeepsEpoch bug = "keep the current epoch after an operator's CLUSTER FREE"
)
