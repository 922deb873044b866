package node

import (
	"time"

	"github.com/vedette-ha/vedette/server/cluster"
)

// A node leaves its cluster by CLUSTER RESET. Clients with an old slot map still send it commands, and most of them
// report -CLUSTERDOWN to the application. So it keeps redirecting them, until they have left or the node is reused.

// redirectIdle is how long after the last redirection the clients count as gone. It is limited because the
// addresses get stale.
const redirectIdle = 10 * time.Minute

// formerSlots is the slot map of the cluster that this node has left.
type formerSlots struct {
	ranges []cluster.Range
	usedAt time.Time
}

// slotsToRedirect returns what to keep across a reset.
func (n *Node) slotsToRedirect() formerSlots {
	if n.Myself().SlotCount() > 0 {
		return formerSlots{}
	}
	return formerSlots{ranges: n.Ranges(), usedAt: n.loop.Now()}
}

// expireRedirects drops the former slot map when it must not be used any more.
func (n *Node) expireRedirects() {
	if n.former.ranges != nil && (!n.Outside() || n.loop.Now().Sub(n.former.usedAt) > redirectIdle) {
		n.former = formerSlots{}
	}
}

// refusalWithoutOwner is the error for a slot that no known node owns.
func (n *Node) refusalWithoutOwner(c Client, number int) error {
	for _, r := range n.former.ranges {
		if r.First <= number && number <= r.Last && r.Owner.IP != "" {
			n.former.usedAt = n.loop.Now()
			return n.sendTo(c, "MOVED", number, r.Owner)
		}
	}
	return errUnserved
}
