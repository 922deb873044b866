package sequence

import (
	"slices"
	"time"

	"github.com/vedette-ha/vedette/failover/internal/commands"
	"github.com/vedette-ha/vedette/failover/internal/monitor"
	"github.com/vedette-ha/vedette/failover/internal/promotion"
	"github.com/vedette-ha/vedette/failover/internal/state"
	"github.com/vedette-ha/vedette/internal/failpoint"
)

// In no-loss mode over Redis servers, the failover leader parks the servers, and selects the voter with the highest
// offset. The old master is an ordinary candidate. A planned failover parks it first, and lets a replica catch up. See
// failover/internal/voters/DESIGN.md.

const (
	// lastVoteWait is how long a third voter may take. It may be ahead, and would then need a full sync.
	lastVoteWait = 50 * time.Millisecond
	// voteTimeout is how long the failover waits for a second voter, or for the master of a planned failover.
	voteTimeout = time.Second
)

// vote is the progress of parking in one epoch.
type vote struct {
	servers   monitor.PerServer[parking]
	masterAt  time.Time       // when a planned failover began to park the master, or zero
	allAt     time.Time       // when it began to park all servers, or zero
	decidedAt time.Time       // when the parked servers first sufficed, or zero
	choice    *monitor.Server // nil until it is proposed
	lossless  bool            // the choice has every acknowledged write
}

// parking is the state of one server. It ends with the connection.
type parking struct {
	seq     uint64    // of the command in flight, or 0
	retryAt time.Time // after an error reply
	done    bool
	// infosBefore is the server's count of INFO replies when it confirmed the command. A connection's replies are
	// ordered, so any later one has the final offset.
	infosBefore uint64
}

func (q *Sequence) park(n *monitor.Server) {
	p := q.run.vote.servers.At(n)
	if p.done || p.seq != 0 || !q.expired(p.retryAt) || !q.holdsLease() || !q.mayChangeRole(n) {
		return
	}
	p.seq = q.host.Send(n, commands.PurposePark, false, commands.Park(q.ReplicaSet, n)...)
	q.host.RequestInfo(n)
}

func (q *Sequence) handleParkReply(n *monitor.Server, err string) {
	p := q.run.vote.servers.At(n)
	*p = parking{retryAt: q.Now().Add(resendDelay), done: err == "", infosBefore: n.Infos}
	if p.done && !n.AwaitsInfo() {
		q.host.RequestInfo(n)
	}
}

// isParked reports whether n has reported its final offset, on the connection that parked it.
func (q *Sequence) isParked(n *monitor.Server) bool {
	p := q.run.vote.servers.Get(n)
	return p.done && n.Infos > p.infosBefore && (n.Info.Parked() || failpoint.Enabled(failpoint.NoParking))
}

func (q *Sequence) parked() []*monitor.Server {
	return slices.DeleteFunc(slices.Clone(q.Servers), func(n *monitor.Server) bool { return !q.isParked(n) })
}

// parksMasterFirst reports whether a planned failover has yet to park the replicas of a working master.
func (q *Sequence) parksMasterFirst() bool {
	c := q.Claim()
	return c.Manual && !c.Restore && q.run.vote.allAt.IsZero() && !q.Master.SDown.Down && q.HasValidOffset(q.Master)
}

func (q *Sequence) awaitingDrainToPark() bool {
	return q.parksMasterFirst() && q.drainPending && !q.Master.Info.Parked() && !q.expired(q.run.began.Add(maxDrainWait))
}

func (q *Sequence) parkMaster() {
	if v := &q.run.vote; v.masterAt.IsZero() {
		v.masterAt = q.Now()
	}
	q.park(q.Master)
}

// successorLags reports whether the preferred replica may still receive the rest of the parked master's stream.
func (q *Sequence) successorLags() bool {
	if !q.parksMasterFirst() {
		return false
	}
	began := q.run.vote.masterAt
	if !q.isParked(q.Master) {
		return !q.expired(began.Add(voteTimeout))
	}
	successor := q.best()
	if successor == nil || successor.Info.Offset >= q.Master.Info.MasterOffset {
		return false
	}
	if successor.LastInfoRequest.Before(began) {
		q.host.RequestInfo(successor)
	}
	return q.FollowsMaster(successor) && successor.Info.MasterLinkUp && !q.expired(began.Add(q.catchUpTimeout(q.Claim())))
}

// parkAll parks the members, and a replica that is to replace one.
func (q *Sequence) parkAll() {
	if v := &q.run.vote; v.allAt.IsZero() {
		v.allAt = q.Now()
	}
	for _, n := range q.Servers {
		if q.takesPart(n) {
			q.park(n)
		}
	}
}

func (q *Sequence) takesPart(n *monitor.Server) bool {
	if n.Info.Vedette || q.Identify(n) == monitor.Foreign || q.IsAlias(n) {
		return false
	}
	return q.Agreed.Voting.IsMember(n.ID.Addr) || n == q.spare()
}

func (q *Sequence) elect() *monitor.Server {
	if choice := q.run.vote.choice; choice != nil {
		return choice
	}
	return q.judge.Elect(q.parked(), promotion.RequestOf(q.Claim()))
}

// awaitingVotes reports whether another server should get time to report.
func (q *Sequence) awaitingVotes() bool {
	v := &q.run.vote
	owesReport := func(n *monitor.Server) bool {
		responds := n.Up && (!n.SDown.Down || n.SDown.Verdict == "" || q.MayVote(n)) && !n.Info.Loading
		return q.takesPart(n) && responds && !q.isParked(n)
	}
	switch {
	case v.choice != nil:
		return false
	case q.elect() == nil:
		return !q.expired(v.allAt.Add(voteTimeout))
	case !slices.ContainsFunc(q.Servers, owesReport):
		return false
	case !q.hasTwoVotes(), q.judge.IsFailedMaster(q.elect()), q.Claim().Manual && q.Claim().WaivesVotes():
		return !q.expired(v.allAt.Add(voteTimeout))
	case v.decidedAt.IsZero():
		v.decidedAt = q.Now()
	}
	if q.Claim().Manual { // the replica that was asked for may be the last
		return !q.expired(v.decidedAt.Add(freshInfoWait))
	}
	return !q.expired(v.decidedAt.Add(lastVoteWait))
}

func (q *Sequence) hasTwoVotes() bool {
	return len(slices.DeleteFunc(q.parked(), func(n *monitor.Server) bool { return !q.HasValidOffset(n) })) >= state.VotingQuorum
}

func (q *Sequence) tooFewVotes() bool { return q.elect() == nil }

// noteElected fixes the choice, because only one Select may be proposed in an epoch.
func (q *Sequence) noteElected() {
	v, c := &q.run.vote, q.Claim()
	if v.choice != nil {
		return
	}
	v.choice = q.elect()
	strict := q.judge.Elect(q.parked(), promotion.Request{Failed: c.Lost})
	v.lossless = q.Agreed.Voting.Kept && strict != nil && q.VoteOffset(v.choice) == q.VoteOffset(strict)
	q.run.mayLackData = !v.lossless
}

func (q *Sequence) selectElected() state.Body {
	n := q.run.vote.choice
	return state.Select{Stand: q.precondition(), Pick: n.ID.Addr, RunID: n.RunID, Candidates: q.candidates()}
}

// choiceIsVoid reports whether the failover must begin again, because the connection that parked its target has broken.
// Another sentinel may have closed it, or the target may have restarted.
func (q *Sequence) choiceIsVoid() bool {
	v := &q.run.vote
	if v.choice == nil {
		return q.Claim().Step == state.StepSelected // only the process that has parked a target may promote it
	}
	failedSince := v.choice.SDown.Verdict != "" && v.choice.SDown.Since.After(v.allAt)
	return !v.servers.Get(v.choice).done || failedSince
}

func (q *Sequence) electedIsMaster() bool { return q.run.promotionSent && q.targetIsMaster() }

func (q *Sequence) electedTimedOut() bool {
	return q.expired(q.run.targetSince.Add(min(q.Settings().FailoverTimeout, max(q.Settings().DownAfter, targetTimeout))))
}

func (q *Sequence) promoteElected() {
	r, n := q.run, q.target()
	if r.promoteSeq != 0 || !q.expired(r.promoteDue) || !q.holdsLease() {
		return
	}
	r.promoteSeq = q.host.Send(n, commands.PurposePromote, false, q.roleChange(n, state.Addr{})...)
	q.host.RequestInfo(n)
	q.announceWaitPromotion(n)
}

func (q *Sequence) switchToElected() state.Body {
	c, n := q.Claim(), q.target()
	b := state.Switch{Stand: q.precondition(), Lineage: q.LineageOf(n, c.Epoch), Replaces: q.replacement()}
	if !q.run.vote.lossless {
		b.Loss = q.judge.KnownLoss(n)
	}
	return b
}

// A running failover keeps an operator from accepting a loss, and the Raft leader from admitting a member that has
// restarted. So it waits neither for a master that has failed, nor for a member's full sync.

func (q *Sequence) electedIsDown() bool { return q.Agreed.Voting != nil && q.Master.SDown.Down }

// leftToRepair reports whether the failover no longer waits for the member n to connect.
func (q *Sequence) leftToRepair(n *monitor.Server) bool {
	return q.isVotingMember(n) && q.expired(q.run.switchedAt.Add(maxRewriteDelay))
}

// A planned failover replaces a member that is down with another replica. A proxy may still count the former members
// for the old master, and already the new ones, so both that master and the newcomer must be parked.

// absentMember returns the address of a member that a planned failover would replace.
func (q *Sequence) absentMember() (addr state.Addr, ok bool) {
	for _, addr := range q.Agreed.Voting.Members {
		if n := q.Server(addr); n == nil || (n != q.Master && n.SDown.Down) {
			return addr, q.Claim().Manual
		}
	}
	return addr, false
}

// spare returns the replica that would replace it, or nil.
func (q *Sequence) spare() *monitor.Server {
	if _, ok := q.absentMember(); !ok {
		return nil
	}
	for _, n := range q.Servers {
		inSync := q.run.vote.servers.Get(n) != parking{} || q.IsLiveReplica(n)
		if !q.Agreed.Voting.IsMember(n.ID.Addr) && q.IsAdvertised(n) && q.judge.AllowedByConfig(n) && !n.Info.Vedette && inSync {
			return n
		}
	}
	return nil
}

func (q *Sequence) replacement() *state.Replacement {
	old, _ := q.absentMember()
	spare := q.spare()
	if spare == nil || !q.isParked(spare) || !q.run.vote.servers.Get(q.Master).done {
		return nil
	}
	return &state.Replacement{Old: old, New: spare.ID.Addr}
}
