package voters

import (
	"github.com/vedette-ha/vedette/failover/internal/monitor"
	"github.com/vedette-ha/vedette/failover/internal/state"
	"github.com/vedette-ha/vedette/internal/failpoint"
)

// Every role change closes the server's other connections. So a sentinel may send one on a connection that had
// replied before one of its own proposals, once it has applied that proposal: any epoch that it does not know began
// later, and closes the connection before it relies on that server. No clock is involved.

// fence is the state of the current connection to one server.
type fence int

const (
	unconfirmed fence = iota
	confirming        // it had replied before the proposal in flight
	confirmed
)

// Proposed is called for every proposal about the replica set. At most one is in flight.
func (rc *Reconciler) Proposed() {
	for _, n := range rc.Servers {
		if !n.Info.Vedette && n.HasLiveInfo() && rc.fences.Get(n) == unconfirmed {
			*rc.fences.At(n) = confirming
		}
	}
}

// Applied is called when this sentinel has applied its last proposal, whatever the result.
func (rc *Reconciler) Applied() {
	for _, n := range rc.Servers {
		if rc.fences.Get(n) == confirming {
			*rc.fences.At(n) = confirmed
		}
	}
}

// MayChangeRole reports whether a role change may be sent to n now. If not, it has the connection confirmed.
func (rc *Reconciler) MayChangeRole(n *monitor.Server) bool {
	switch {
	case rc.Agreed.Voting == nil, n.Info.Vedette: // a Vedette server never votes
		return true
	case !n.HasLiveInfo():
		return false
	case rc.fences.Get(n) == confirmed, failpoint.Enabled(failpoint.UnconfirmedLink):
		return true
	}
	rc.host.Propose(state.Barrier{Name: rc.Name})
	return false
}
