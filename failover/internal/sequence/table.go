package sequence

import "github.com/vedette-ha/vedette/failover/internal/state"

// phase is where this sentinel stands in the failover of one master. The phases are bits, so that a row of
// the table can apply to several.
type phase uint

const (
	idle        phase = 1 << iota // no failover has yet to commit its new master
	delegated                     // another sentinel is the failover leader
	interrupted                   // this sentinel is, but has restarted since
	claimed                       // this sentinel selects a target
	selected                      // it promotes the committed target
	rejected                      // like selected, when the target has just replied with a permanent error
	parks                         // like claimed, in no-loss mode over Redis: it parks the servers, and compares their offsets
	elected                       // like selected, in that mode
	switched                      // the target is the master; it repoints the replicas

	leading = claimed | selected | parks | elected | switched
)

// Further values of transition.to.
const (
	proceed  phase = 1 << (iota + 16) // evaluate the following rows too
	stay                              // wait for the next event or deadline
	resuming                          // the committed phase continues, under a new lease
)

// transition is one row of the table. The rows of the current phase are evaluated in order. The first whose
// condition holds is executed, and ends the evaluation unless it leads to proceed.
//
// Only a committed proposal changes the phase. Until then, the row is executed again on every event, which
// is harmless: at most one proposal is in flight, and Raft rejects a stale one.
type transition struct {
	from    phase
	when    func(seq) bool       // nil: always
	do      func(seq)            // optional: local changes, and commands to servers
	propose func(seq) state.Body // optional
	to      phase                // once the proposal is committed
}

type seq = *Sequence

// table is the failover sequence. The functions that its rows name are in the files for their phases.
var table = [...]transition{
	// from, when, do, propose, to

	// Become the failover leader of a master that is ODOWN (claim.go). SENTINEL FAILOVER and the handover
	// after SIGTERM propose the same Raft command directly, if preconditionError in failover/request.go allows.
	{idle, seq.cannotClaim, seq.StopClaiming, nil, stay},
	{idle, seq.replicaReturned, seq.shortenBackoff, nil, proceed},
	{idle, seq.awaitingTurn, nil, nil, stay},
	{idle, seq.suppressed, seq.StopClaiming, nil, stay},
	{idle, nil, seq.warnIfNotElected, nil, proceed},
	{idle, seq.votesAreFresh, nil, seq.claimAutomatically, claimed},

	// Keep exactly one sentinel working on the failover (lease.go).
	{delegated, seq.leaseExpired, nil, seq.reassign, resuming},
	{interrupted, nil, nil, seq.resume, resuming},
	{leading, nil, seq.renewLease, nil, proceed},
	{leading, seq.isolated, nil, seq.reassign, resuming},

	// Keep Redis Sentinels, if there are any, from failing over at the same time (support.go).
	{claimed | selected, seq.supportTimedOut, seq.unpause, seq.abortUnsupported, idle},
	{claimed | selected, seq.awaitingSupport, nil, nil, stay},

	// Leave a master that only this sentinel finds down to one that can stop its writes (second_opinion.go).
	{claimed | selected | parks, seq.awaitingReports, nil, nil, stay},
	{claimed | selected | parks, seq.needsSecondOpinion, nil, seq.passOn, resuming},
	{claimed | selected, seq.masterMayServe, seq.unpause, seq.abortForMaster, idle},

	// Select the target (select.go). A distant standby site first joins the in-sync set (sites.go).
	{claimed, seq.masterReturned, nil, seq.abortForReturn, idle},
	{claimed, siteSwitchFailed, nil, abortSiteSwitch, idle},
	{claimed, standbySiteBehind, nil, nil, stay},
	{claimed, seq.offsetsMissing, seq.requestOffsets, nil, proceed},
	{claimed, seq.awaitingOffsets, nil, nil, stay},
	{claimed, seq.noEligibleReplica, nil, seq.abortWithoutReplica, idle},
	{claimed, nil, seq.noteChoice, seq.selectBest, selected},

	// Promote it (promote.go). A master that still accepts writes is paused first, until the target has
	// caught up (advanceCatchUp in catch_up.go). Outside no-loss mode and shards, that step may instead send
	// FAILOVER TO: the master then promotes the target itself, and targetIsMaster follows without promoteTarget.
	// In no-loss mode, the other replicas first stop replicating from a master that is not paused (fence.go).
	{selected, seq.targetIsNew, seq.beginTarget, nil, proceed},
	{selected, seq.targetFailed, seq.unpause, seq.abandonTarget, claimed},
	{selected, seq.targetIsMaster, seq.announcePromotion, seq.switchToTarget, switched},
	{selected, seq.promotionTimedOut, seq.unpause, seq.abortForTarget, idle},
	{selected, seq.requiredMasterIsDown, seq.unpause, seq.abortForMaster, idle},
	{selected, seq.awaitingDrain, nil, nil, stay},
	{selected, seq.fenceIsDue, seq.fenceReplicas, nil, proceed},
	{selected, seq.awaitingFence, nil, nil, stay},
	{selected, seq.fenceCompleted, seq.compareWithFenced, nil, proceed},
	{selected, seq.targetMayCatchUp, nil, nil, stay},
	{selected, seq.targetOvertaken, seq.noteOvertaken, seq.abandonLaggingTarget, claimed},
	{selected, seq.pauseLapsed, seq.repeatCatchUp, nil, proceed},
	{selected, seq.needsNoCatchUp, seq.promoteTarget, nil, stay},
	{selected, seq.catchUpTimedOut, seq.unpause, seq.abortCatchUp, idle},
	{selected, seq.handoverCanceled, nil, seq.abortForTarget, idle},
	{selected, nil, seq.advanceCatchUp, nil, proceed},
	{selected, seq.requiredPauseRefused, seq.unpause, seq.abortForMaster, idle},
	{selected, seq.catchUpEnded, seq.promoteTarget, nil, stay},
	{rejected, nil, seq.unpause, seq.abandonRejectingTarget, claimed},

	// In no-loss mode over Redis servers, park them, and promote the voter with the highest offset (vote.go). Every
	// return to the phase parks begins a new epoch. After an abort, the master counts as down.
	{parks | elected, seq.choiceIsVoid, nil, seq.resume, parks},
	{parks, seq.awaitingDrainToPark, nil, nil, stay},
	{parks, seq.parksMasterFirst, seq.parkMaster, nil, proceed},
	{parks, seq.successorLags, nil, nil, stay},
	{parks, nil, seq.parkAll, nil, proceed},
	{parks, seq.awaitingVotes, nil, nil, stay},
	{parks, seq.tooFewVotes, nil, seq.abortWithoutReplica, idle},
	{parks, nil, seq.noteElected, seq.selectElected, elected},
	{elected, seq.targetIsNew, seq.beginTarget, nil, proceed},
	{elected, seq.electedIsMaster, seq.announcePromotion, seq.switchToElected, switched},
	{elected, seq.electedTimedOut, nil, seq.resume, parks},
	{elected, nil, seq.promoteElected, nil, stay},

	// Point the other servers at the new master, while mayRepoint holds (reconfigure.go). Once endByTimeout
	// is committed, finish repoints the remaining ones regardless of parallel-syncs.
	{switched, seq.electedIsDown, nil, seq.end, idle},
	{switched, nil, seq.demoteOldMaster, nil, proceed},
	{switched, seq.rewriteIsDue, seq.rewriteConfigs, nil, proceed},
	{switched, seq.reconfTimedOut, seq.rewriteConfigs, seq.endByTimeout, idle},
	{switched, nil, seq.trackReplicas, nil, proceed},
	{switched, seq.allReconfigured, seq.rewriteConfigs, seq.end, idle},
	{switched, nil, seq.reconfigureNext, nil, stay},
}

// evaluate runs the rows of a phase.
func (q *Sequence) evaluate(p phase) {
	for i := range table {
		t := &table[i]
		if t.from&p == 0 {
			continue
		}
		if t.when != nil && !t.when(q) {
			continue
		}
		if t.do != nil {
			t.do(q)
		}
		if t.propose != nil {
			q.host.Propose(t.propose(q))
		}
		if t.to != proceed {
			return
		}
	}
}

// phase derives the phase from the replicated state.
func (q *Sequence) phase() phase {
	switch c := q.Claim(); {
	case c == nil:
		return idle
	case c.Claimant != q.Raft().ID:
		return delegated
	case q.run == nil:
		return interrupted
	case c.Step == state.StepClaimed && q.Agreed.Voting != nil:
		return parks
	case c.Step == state.StepSelected && q.Agreed.Voting != nil:
		return elected
	case c.Step == state.StepClaimed:
		return claimed
	case c.Step == state.StepSelected:
		return selected
	}
	return switched
}

// Supervise reassigns a failover that another sentinel has stopped working on.
func (q *Sequence) Supervise() {
	if q.phase() == delegated {
		q.evaluate(delegated)
	}
}

// Drive advances this sentinel's failover, or starts one if it is due.
func (q *Sequence) Drive() {
	if p := q.phase(); p != idle && p != delegated {
		q.evaluate(p)
	}
	// A new master can fail while the replicas are still being repointed. The next claim then supersedes
	// the running one.
	if q.ClaimBeforeSwitch() == nil {
		q.evaluate(idle)
	}
}
