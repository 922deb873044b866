package replication

import (
	"fmt"
	"time"

	"github.com/vedette-ha/vedette/internal/info"
)

// A replica on which a command of the stream has failed holds other data than its master, whatever its
// offset says. It acknowledges nothing beyond that command, so it does not count for WAIT or FAILOVER,
// and it asks for a full synchronization. Until then it keeps applying the stream: in an emergency its
// data are better than none.

// resync schedules the full synchronizations of a diverged replica. They are expensive for the master
// and the same command may fail again, so the delay doubles each time.
type resync struct {
	due   time.Time // of the last one that was scheduled
	delay time.Duration
}

const (
	minResyncDelay = 5 * time.Second
	maxResyncDelay = 10 * time.Minute // after as long without a failure, the delay starts over
)

// Skipped reports that the next command of our master's stream has failed here.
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

// Halt closes the link before a command that cannot be skipped, because the following ones would change the
// wrong data. The next attempt is the full synchronization that Skipped schedules.
func (n *Node) Halt(cause string, now time.Time) {
	l := &n.link
	if l.state != LinkConnected {
		return
	}
	n.Skipped(now)
	n.do(CloseMaster{})
	n.logf(Warning, "Replication stopped: %s", cause)
	l.fault.note(fmt.Errorf("%s: %s", info.StreamUnusable, cause))
	l.state, l.downSince, l.readOffset = LinkConnect, now, n.stream.Offset()
	l.nextTry = n.resync.due
}

// resyncIfDue drops the link of a diverged replica. The next attempt asks for all data.
func (n *Node) resyncIfDue(now time.Time) {
	if n.stream.skipped && n.link.state == LinkConnected && !now.Before(n.resync.due) {
		n.do(CloseMaster{})
		n.MasterLost(false, now)
	}
}

// ackable returns how much of the stream up to at this replica has applied without a failure.
func (s *Stream) ackable(at Offset) Offset {
	if s.skipped {
		return min(at, s.skippedAt)
	}
	return at
}
