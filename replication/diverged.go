package replication

import (
	"fmt"
	"time"

	"github.com/vedette-ha/vedette/internal/info"
)

// A replica on which a replicated command failed has diverged from its master, regardless of its
// offset. It acknowledges nothing past that command, so it does not count for WAIT or FAILOVER, and it
// schedules a full sync. Until then it keeps applying the stream, because in an emergency diverged data
// is better than none.

// resync schedules the full synchronizations of a diverged replica. They are expensive for the master
// and the same command may fail again, so the delay doubles each time.
type resync struct {
	due   time.Time // time of the most recently scheduled full sync
	delay time.Duration
}

const (
	minResyncDelay = 5 * time.Second
	maxResyncDelay = 10 * time.Minute // the backoff also resets after this long without a failure
)

// Skipped records that the next command in the master's stream failed on this replica, and schedules a
// full sync.
func (n *Node) Skipped(now time.Time) {
	s, r := n.stream, &n.resync
	if s.skipped || n.IsMaster() {
		return
	}
	s.skipped, s.skippedAt = true, s.Offset()
	if now.Sub(r.due) > maxResyncDelay {
		r.delay = 0
	}
	r.delay = min(max(2*r.delay, minResyncDelay), maxResyncDelay)
	r.due = now.Add(r.delay)
	n.logf(Warning, "This replica has diverged from its master: full synchronization in %s", r.delay)
}

// Halt disconnects from the master at a replicated command that can be neither executed nor skipped.
// Skipping it would make later commands change the wrong data. The replica reconnects for a full sync,
// scheduled as by [Node.Skipped].
func (n *Node) Halt(cause string, now time.Time) {
	l := &n.link
	if l.state != LinkConnected {
		return
	}
	n.Skipped(now)
	n.emit(CloseMaster{})
	n.logf(Warning, "Replication stopped: %s", cause)
	l.lastError.record(fmt.Errorf("%s: %s", info.StreamUnusable, cause))
	l.state, l.downSince, l.readOffset = LinkConnect, now, n.stream.Offset()
	l.nextTry = n.resync.due
}

// resyncIfDue disconnects a diverged replica once its backoff expires. The next attempt requests a full
// sync.
func (n *Node) resyncIfDue(now time.Time) {
	if n.stream.skipped && n.link.state == LinkConnected && !now.Before(n.resync.due) {
		n.emit(CloseMaster{})
		n.MasterLost(false, now)
	}
}

// ackable caps the offset at to the position of the first replicated command that failed, if any.
func (n *Node) ackable(at Offset) Offset {
	if n.Stale(Acks, time.Time{}) != NotStale { // only a master's staleness depends on the time
		return min(at, n.stream.skippedAt)
	}
	return at
}
