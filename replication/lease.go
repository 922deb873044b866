package replication

import (
	"time"

	"github.com/vedette-ha/vedette/internal/failpoint"
)

// Reads with a lease, in no-loss operation. The leader writes a marker into the stream. A replica that
// acknowledges it promises not to lead for a while. When all copies of the set have acknowledged it,
// nobody else can lead for that time, and reads need no confirmation.
//
// The leader's time begins before it sends the marker. The replica's begins when it gets the marker, and
// is longer: the clocks may run at rates that differ by a tenth. They must not stop while a virtual
// machine is stopped. Writes do not depend on this.
const (
	leaseFor     = 400 * time.Millisecond
	promisedFor  = leaseFor * 12 / 10
	leaseRenewal = leaseFor / 4
)

// lease is the promise of the replicas to a leader.
type lease struct {
	asked time.Time // just before the last marker was sent
	mark  Offset    // the end of the stream after that marker; 0: all have acknowledged it
	until time.Time // nobody else leads before
}

// LeasedReads reports whether reads are confirmed by a lease.
func (n *Node) LeasedReads() bool { return n.keep.leasedReads }

// Leased reports whether no other server can lead at now. The caller must take now after it has read the
// data that it is about to answer with.
func (n *Node) Leased(now time.Time) bool {
	l := &n.keep.lease
	if l.mark != 0 && n.Confirmed() >= l.mark {
		l.mark, l.until = 0, l.asked.Add(leaseFor)
		if failpoint.Made(failpoint.LateCount) {
			l.until = now.Add(leaseFor)
		}
	}
	return now.Before(l.until)
}

// RenewLease asks for the lease again if it is time, and reports whether a marker was sent.
func (n *Node) RenewLease(now time.Time) bool {
	l := &n.keep.lease
	if l.mark != 0 && now.Sub(l.asked) < leaseFor || now.Sub(l.asked) < leaseRenewal {
		return false
	}
	n.stream.appendFraming(leaseFrame)
	l.asked, l.mark = now, n.stream.Offset()
	return true
}

// withdraw ends the connection with our master, since we are about to take its place: over the connection
// our promise not to lead would be renewed for ever. If we do not become the leader we follow again.
func (n *Node) withdraw(now time.Time) {
	if n.IsMaster() {
		return
	}
	if n.link.state == LinkConnected {
		n.do(CloseMaster{})
		n.link.downSince, n.link.readOffset = now, n.stream.Offset()
	}
	n.cancelAttempt()
	n.link.state, n.link.nextTry = LinkConnect, n.keep.bound.Add(reconnectPause)
}

// Promise keeps a replica from leading for a while after it has got a marker. The caller must take now
// after it has read the marker.
func (n *Node) Promise(now time.Time) {
	n.keep.bound = now.Add(promisedFor)
	if failpoint.Made(failpoint.ShortPromise) {
		n.keep.bound = now
	}
}
