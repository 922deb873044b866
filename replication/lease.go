package replication

import (
	"time"

	"github.com/vedette-ha/vedette/internal/failpoint"
)

// Lease-based reads in no-loss mode. The master appends a lease marker to the replication stream. By
// acknowledging it, a replica promises not to become master for promiseDuration. Once all in-sync
// replicas have acknowledged it, no other server can be master during the lease, so reads need no round
// trip to the replicas.
//
// The master's timer starts before it sends the marker. The replica's timer starts on receipt and runs
// longer, which tolerates 10% clock drift. Clocks must keep running while a virtual machine is paused.
// Write safety does not depend on clocks.
const (
	leaseDuration      = 400 * time.Millisecond
	promiseDuration    = leaseDuration * 12 / 10
	leaseRenewInterval = leaseDuration / 4
)

// lease is the read lease that the in-sync replicas grant to the master.
type lease struct {
	// requestedAt is the time just before the master last asked its replicas to renew the lease.
	requestedAt time.Time
	// markerEnd is the stream offset after the last lease renewal request. It is 0 once all in-sync
	// replicas have acknowledged that request, or one may have skipped it in a full sync.
	markerEnd Offset
	expiresAt time.Time // no other server can become master before this time
}

// LeasedReads reports whether the master serves reads under a lease from its replicas, instead of
// confirming each read with them.
func (n *Node) LeasedReads() bool { return n.noLoss.leasedReads }

// Leased reports whether the master's read lease is valid at now, so that no other server can be
// master. The caller must sample now after reading the data for its reply, which proves that the lease
// covered the read.
func (n *Node) Leased(now time.Time) bool {
	l := &n.noLoss.lease
	if l.markerEnd != 0 && n.Confirmed() >= l.markerEnd {
		l.markerEnd, l.expiresAt = 0, l.requestedAt.Add(leaseDuration)
		if failpoint.Enabled(failpoint.LateCount) {
			l.expiresAt = now.Add(leaseDuration)
		}
	}
	return now.Before(l.expiresAt)
}

// RenewLease asks the replicas to extend the master's read lease if a renewal is due, and reports
// whether it did.
func (n *Node) RenewLease(now time.Time) bool {
	l := &n.noLoss.lease
	if l.markerEnd != 0 && now.Sub(l.requestedAt) < leaseDuration || now.Sub(l.requestedAt) < leaseRenewInterval {
		return false
	}
	if !n.control.append(n.stream, leaseFrame) {
		return false
	}
	l.requestedAt, l.markerEnd = now, n.stream.Offset()
	return true
}

// disconnectForPromotion closes the link to the master that this replica is about to replace. Otherwise
// that master could renew its lease forever and block the promotion. The replica reconnects if it is
// not promoted.
func (n *Node) disconnectForPromotion(now time.Time) {
	if n.IsMaster() {
		return
	}
	if n.link.state == LinkConnected {
		n.emit(CloseMaster{})
		n.link.downSince, n.link.readOffset = now, n.stream.Offset()
	}
	n.cancelAttempt()
	n.link.state, n.link.nextTry = LinkConnect, n.noLoss.promisedUntil.Add(reconnectDelay)
}

// Promise grants the master's read lease: this replica refuses promotion for promiseDuration. The
// caller must sample now after receiving the lease request, so that the refusal outlasts the lease.
func (n *Node) Promise(now time.Time) {
	n.noLoss.promisedUntil = now.Add(promiseDuration)
	if failpoint.Enabled(failpoint.ShortPromise) {
		n.noLoss.promisedUntil = now
	}
}
