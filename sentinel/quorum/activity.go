package quorum

import (
	"maps"
	"sync"
	"time"

	"github.com/vedette-ha/vedette/failover"
)

// activity tracks recent commits, so that non-urgent disk writes can avoid delaying a failover.
type activity struct {
	mu sync.Mutex // guards the fields below
	// decision is the Raft index of the last committed command, not counting those that only record
	// replication offsets (failover.Progress).
	decision   uint64
	progressAt time.Time // when replication offsets (failover.Progress) were last committed
	// failovers holds, by master name, the failovers that clients are waiting for.
	failovers map[string]failoverStep
	// burstUntil is when a burst of failovers is taken to be over; see burstGap.
	burstUntil time.Time
}

// failoverStep is the last committed step of a failover.
type failoverStep struct {
	at               time.Time
	noLoss, switched bool
}

// reconnectTime limits how long a no-loss failover has priority after its switch. Clients then still wait
// for the replicas, which must record the new term on disks that they may share with the sentinels.
const reconnectTime = 250 * time.Millisecond

// burstGap returns how long the next failover is awaited after one has switched. Masters often fail together,
// and saving a large state between their failovers would delay the rest. It is 0 below 100 masters.
func burstGap(masters int) time.Duration {
	return min(time.Duration(masters/100)*100*time.Millisecond, time.Second)
}

func (a *activity) record(c Commit, masters int) {
	a.mu.Lock()
	defer a.mu.Unlock()
	if _, routine := c.Command.Body.(failover.Progress); routine {
		a.progressAt = time.Now()
		return
	}
	a.decision = c.Index
	if c.Result.OK() {
		a.trackFailover(c.Command)
	}
	if _, switched := c.Command.Body.(failover.Switch); switched {
		a.burstUntil = time.Now().Add(burstGap(masters))
	}
}

func (a *activity) trackFailover(c failover.Command) {
	name, step := c.Master(), failoverStep{at: time.Now()}
	switch b := c.Body.(type) {
	case failover.Claim, failover.TargetFailed:
	case failover.Select:
		step.noLoss = b.Copy != ""
	case failover.Switch:
		if step.switched = true; !a.failovers[name].noLoss {
			delete(a.failovers, name)
			return
		}
	case failover.Abort, failover.End:
		delete(a.failovers, name)
		return
	default:
		return
	}
	if a.failovers == nil {
		a.failovers = map[string]failoverStep{}
	}
	a.failovers[name] = step
}

// failingOver reports whether clients are waiting for a failover that has made progress within limit.
func (a *activity) failingOver(limit time.Duration) bool {
	a.mu.Lock()
	defer a.mu.Unlock()
	maps.DeleteFunc(a.failovers, func(_ string, s failoverStep) bool {
		return time.Since(s.at) >= limit || s.switched && time.Since(s.at) >= reconnectTime
	})
	return len(a.failovers) > 0 || time.Now().Before(a.burstUntil)
}

func (a *activity) last() (decision uint64, progressAt time.Time) {
	a.mu.Lock()
	defer a.mu.Unlock()
	return a.decision, a.progressAt
}
