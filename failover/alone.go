package failover

import (
	"fmt"
	"slices"
	"strings"
)

// TakeoverRisk says why this sentinel must not go on without the others, empty if it may. A
// sentinel whose port refuses connections has ended. A silent one may be alive behind a network
// failure and still form a majority with others: then clients go on writing to their master, and
// the data of two masters cannot be merged.
func (m *Machine) TakeoverRisk() string {
	var silent []string
	known := 0 // voters that are on this side, or have ended
	for _, id := range slices.Concat(m.quorum.Voters, m.quorum.Joining) {
		if m.unheard(id) {
			silent = append(silent, m.sentinelName(id)) // one that was joining may have its vote by now
		} else if slices.Contains(m.quorum.Voters, id) {
			known++
		}
	}
	if len(silent) == 0 || len(silent) < known { // at a tie, the other half could take over as well
		return ""
	}
	slices.Sort(silent)
	return fmt.Sprintf("This sentinel cannot know whether the others are lost, or it is cut off from them: no answer comes from %s. "+
		"If they are alive, they go on with the master they reach, and what clients write there is lost when the network is back. "+
		"Ask another sentinel. Only if these are lost for good and run nowhere, add FORCE", strings.Join(silent, ", "))
}

// unheard reports whether the sentinel id neither answers nor refuses connections.
func (m *Machine) unheard(id string) bool {
	switch p := m.peer(id); {
	case id == m.id:
		return false
	case p == nil:
		return true
	case p.up:
		return m.now.Sub(p.lastReply) >= CutOffAfter
	default:
		return p.fault != FaultRefused
	}
}

// TakeoverRefusal returns the error for SENTINEL FAILOVER with TAKEOVER, or "" if this sentinel may take over
// and can then fail the master over. A failover that the lost sentinels left unfinished is no obstacle.
func (m *Machine) TakeoverRefusal(name string, r FailoverRequest) string {
	if risk := m.TakeoverRisk(); risk != "" && !r.Force {
		return "NOQUORUM " + risk
	}
	if why := m.obstacle(m.watch(name), &r); why != "" {
		return why + ". Nothing was changed; SENTINEL RAFT TAKEOVER takes over without a failover"
	}
	return ""
}

// Replacing reports whether the master old is being replaced as r asks, and else whether r would be accepted.
func (m *Machine) Replacing(name string, old Addr, r FailoverRequest) (begun, possible bool) {
	w := m.watch(name)
	next := w.agreed.Addr
	if c := w.undecided(); c != nil && !c.Target.IsZero() {
		next = c.Target
	}
	return next != old && (r.To.IsZero() || m.same(r.To, next)), m.objection(w, &r) == "" && m.outnumbers(w)
}
