package sequence

import (
	"slices"
	"time"

	"github.com/vedette-ha/vedette/failover/internal/clock"
	"github.com/vedette-ha/vedette/failover/internal/monitor"
	"github.com/vedette-ha/vedette/failover/internal/state"
)

// The failover leader sends commands to servers only while it holds a lease from the Raft leader. The Raft
// leader reassigns the failover only after that lease must have expired.

const (
	renewPeriod     = 200 * time.Millisecond
	leaseDuration   = 500 * time.Millisecond // how long a failover leader may send commands after a renewal
	takeoverTimeout = time.Second            // time without a renewal before a failover is reassigned
	// How long a new Raft leader waits before it reassigns a running failover. It must exceed
	// leaseDuration, so that a lease from the previous leader has expired.
	newLeaderWait = 600 * time.Millisecond
	// Delay before a failover is reassigned if the sentinel that runs it refuses connections.
	crashTakeoverTimeout = 200 * time.Millisecond
)

// holdsLease reports whether this sentinel's failover lease is valid. The failover leader sends
// commands only under a valid lease.
func (q *Sequence) holdsLease() bool {
	return !q.run.leasedAt.IsZero() && q.Now().Sub(q.run.leasedAt) < leaseDuration
}

// renewLease periodically asks the Raft leader to extend the failover lease.
func (q *Sequence) renewLease() {
	r := q.run
	if q.Raft().Leader == "" {
		return
	}
	if !q.Now().Before(r.renewDue) {
		r.renewDue = q.Now().Add(renewPeriod)
		q.host.RenewLease(r.epoch)
	}
	q.host.WakeAt(r.renewDue)
}

// LeaseRenewed extends the lease on the failover with the given epoch, counting from when the request was
// sent. It reports whether this sentinel still runs that failover.
func (q *Sequence) LeaseRenewed(epoch uint64, sent time.Time) bool {
	if q.run == nil || q.run.epoch != epoch {
		return false
	}
	q.run.leasedAt = clock.Later(q.run.leasedAt, sent)
	return true
}

// GrantLease grants a renewal if this sentinel is the Raft leader and the sender is still the failover
// leader.
func (q *Sequence) GrantLease(to string, epoch uint64) bool {
	c := q.Claim()
	granted := q.Raft().IsLeader && c != nil && c.Claimant == to && c.Epoch == epoch
	if granted {
		q.grantedAt = q.Now()
	}
	return granted
}

// leaseExpired reports whether this sentinel is the Raft leader, and the failover leader has stopped
// renewing its lease.
func (q *Sequence) leaseExpired() bool {
	if !q.Raft().IsLeader {
		return false
	}
	due := q.takeoverDue(q.Claim())
	if q.Now().Before(due) || !q.clock.TimeoutReliable(due) {
		q.host.WakeAt(clock.Later(due, q.Now().Add(clock.MinInterval)))
		return false
	}
	return true
}

// takeoverDue returns when the failover c may be reassigned. Its leader may send commands for
// leaseDuration after the last renewal by this or the previous Raft leader, so an earlier takeover
// could leave two sentinels running the same failover.
func (q *Sequence) takeoverDue(c *state.Attempt) time.Time {
	heard := clock.Later(q.progressAt, q.grantedAt)
	due := heard.Add(takeoverTimeout)
	if !q.Raft().LeaderSince.Before(heard) {
		due = q.Raft().LeaderSince.Add(newLeaderWait)
	}
	p := q.FindPeer(c.Claimant)
	if p != nil && !p.Up && p.EverUp && p.Fault == monitor.FaultRefused { // the failover leader's process has exited
		due = clock.Earlier(due, clock.Later(q.grantedAt, p.ChangedAt).Add(crashTakeoverTimeout))
	}
	return due
}

// isolated reports whether this sentinel reaches no server, and can hand the failover to another.
// Takeovers are limited to the number of voters; after that, the failover aborts for lack of an eligible
// replica.
func (q *Sequence) isolated() bool {
	c := q.Claim()
	return q.AllDown() && c.Takeovers < len(q.Raft().Voters) && q.successor(c) != q.Raft().ID && q.host.CanPropose()
}

func (q *Sequence) reassign() state.Body {
	return state.Takeover{Stand: q.precondition(), To: q.successor(q.Claim())}
}

// resume continues our own failover after a restart. The Raft entry is recorded, and grants a new lease.
func (q *Sequence) resume() state.Body {
	return state.Takeover{Stand: q.precondition(), To: q.Raft().ID}
}

// successor returns the ID of the next failover leader for c: this sentinel if it can reach the replica
// set, otherwise the next responsive voter in ID order.
func (q *Sequence) successor(c *state.Attempt) string {
	if !q.AllDown() {
		return q.Raft().ID
	}
	voters := q.Raft().Voters
	i, _ := slices.BinarySearch(voters, q.Raft().ID)
	for k := range voters {
		id := voters[(i+1+k)%len(voters)]
		if s := q.PeerView(id); id != c.Claimant && s != nil && s.Peer.Up && !s.SDown.Down {
			return id
		}
	}
	return q.Raft().ID
}
