package failover

import (
	"fmt"
	"slices"
	"strings"
)

// TakeoverRisk returns why it is unsafe for this sentinel to continue without its peers, or "" if it is
// safe. A peer that refuses connections has stopped. An unresponsive peer may be partitioned and still
// be part of a majority. A takeover would then cause a split brain, with two masters whose data cannot
// be merged.
func (m *Machine) TakeoverRisk() string {
	var unreachable []string
	known := 0 // voters that are reachable or known to have stopped
	for _, id := range slices.Concat(m.quorum.Voters, m.quorum.Joining) {
		if m.peerUnreachable(id) {
			unreachable = append(unreachable, m.sentinelName(id)) // a joining member may have become a voter
		} else if slices.Contains(m.quorum.Voters, id) {
			known++
		}
	}
	// The unreachable sentinels must be a strict minority. At a tie, they too could continue on their
	// own.
	if len(unreachable) == 0 || len(unreachable) < known {
		return ""
	}
	slices.Sort(unreachable)
	return fmt.Sprintf("This sentinel cannot tell whether the others are down or partitioned from it: no reply from %s. "+
		"If they are running, they keep using the master they can reach, and writes to it are lost when the partition heals. "+
		"Try another sentinel. Only if these sentinels are permanently down, add FORCE", strings.Join(unreachable, ", "))
}

// peerUnreachable reports whether a sentinel neither responds nor refuses connections.
func (m *Machine) peerUnreachable(id string) bool {
	switch p := m.mon.Peer(id); {
	case id == m.id:
		return false
	case p == nil:
		return true
	case p.Up:
		return m.now().Sub(p.LastReply) >= CutOffAfter
	default:
		return p.Fault != FaultRefused
	}
}

// TakeoverRefusal returns the error for SENTINEL FAILOVER with TAKEOVER, or "" if both the takeover and
// the failover can proceed. It ignores a failover that the lost sentinels left unfinished.
func (m *Machine) TakeoverRefusal(name string, r FailoverRequest) string {
	if risk := m.TakeoverRisk(); risk != "" && !r.Force {
		return "NOQUORUM " + risk
	}
	switch reason := m.preconditionError(m.watch(name), &r); {
	case reason == "", SitesOf(m, name).Abandon(r) != nil: // the latter completes an earlier takeover
		return ""
	case r.SiteStopped:
		return reason
	default:
		return reason + ". Nothing was changed; SENTINEL RAFT TAKEOVER takes over without a failover"
	}
}

// Replacing reports whether a failover that satisfies r is already replacing the master old, and
// whether r would be accepted now.
func (m *Machine) Replacing(name string, old Addr, r FailoverRequest) (begun, possible bool) {
	w := m.watch(name)
	next := w.Agreed.Addr
	if c := w.ClaimBeforeSwitch(); c != nil && !c.Target.IsZero() {
		next = c.Target
	}
	if n := w.Server(next); r.Zone != "" && n != nil && n.Zone() != r.Zone {
		next = old
	}
	return next != old && (r.To.IsZero() || m.names.SameAddr(r.To, next)), m.requestError(w, &r) == "" && w.OutnumbersForeign()
}
