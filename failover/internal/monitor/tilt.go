package monitor

import (
	"time"

	"github.com/vedette-ha/vedette/failover/internal/clock"
)

// After a long stall, a sentinel is in tilt mode. What it observed before the stall is then void. As in Redis,
// it also acts on no timeout until tilt mode ends, but only where a needless failover could lose writes.

// Tilted reports whether tilt mode suspends timeouts and failovers for this replica set.
func (rs *ReplicaSet) Tilted() bool {
	losslessOverRedis := rs.Agreed.Voting != nil && rs.Agreed.Voting.Kept
	return rs.mon.clock.InTilt() && !rs.Agreed.FailoverIsLossless() && !losslessOverRedis
}

// evidenceValidSince returns the earliest start of a wait, which is zero outside tilt mode.
func (rs *ReplicaSet) evidenceValidSince() time.Time { return rs.mon.clock.TiltSince() }

// RepliedSinceStall reports whether n has replied to a PING that was sent after the stall. Its earlier replies
// may have waited in the socket for any time. It is true outside tilt mode.
func (rs *ReplicaSet) RepliedSinceStall(n *Server) bool {
	return !n.repliedPing.Before(rs.evidenceValidSince())
}

// mayTimeOut reports whether a timeout that expired at due may be acted on now. If not, the replica set is
// reconciled again when it may.
func (w *Watch) mayTimeOut(due time.Time) bool {
	if w.Tilted() {
		return false // the end of tilt mode reconciles every replica set
	}
	ok, retryAt := w.mon.clock.MayTimeOut(clock.Later(due, w.evidenceValidSince()))
	if !ok {
		w.WakeAt(retryAt)
	}
	return ok
}
