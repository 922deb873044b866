package node

import (
	"time"

	"github.com/vedette-ha/vedette/server/cluster"
)

// A node leaves its cluster through CLUSTER RESET. Clients with a stale slot map still send it
// commands, and most would surface -CLUSTERDOWN to the application. The node therefore keeps
// redirecting them until the traffic stops or it is reused.

// redirectIdleTimeout is how long after its last redirect a node that left its cluster keeps that
// cluster's slot map. The map expires because the addresses become stale.
const redirectIdleTimeout = 10 * time.Minute

// formerSlots is the slot map of the cluster that this node has left.
type formerSlots struct {
	ranges []cluster.Range
	usedAt time.Time
}

// slotsToRedirect returns the slot map to keep across CLUSTER RESET. It is empty if this node still
// owns slots.
func (n *Node) slotsToRedirect() formerSlots {
	if n.Myself().SlotCount() > 0 {
		return formerSlots{}
	}
	return formerSlots{ranges: n.Ranges(), usedAt: n.loop.Now()}
}

// expireRedirects drops the slot map kept across CLUSTER RESET once no client has needed it for
// redirectIdleTimeout, or the node is reused.
func (n *Node) expireRedirects() {
	if n.former.ranges != nil && (!n.Outside() || n.loop.Now().Sub(n.former.usedAt) > redirectIdleTimeout) {
		n.former = formerSlots{}
	}
}

// unassignedSlotError returns MOVED if the slot map kept across CLUSTER RESET has an owner for the
// slot, and CLUSTERDOWN otherwise.
func (n *Node) unassignedSlotError(c Client, number int) error {
	for _, r := range n.former.ranges {
		if r.First <= number && number <= r.Last && r.Owner.IP != "" {
			n.former.usedAt = n.loop.Now()
			return n.redirectTo(c, "MOVED", number, r.Owner)
		}
	}
	return errUnserved
}
