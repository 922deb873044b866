package containment

import (
	"time"

	"github.com/vedette-ha/vedette/failover/internal/monitor"
	"github.com/vedette-ha/vedette/failover/internal/state"
	"github.com/vedette-ha/vedette/internal/quarantine"
)

const (
	// minCrashSuspectAge is how long a request must have been running to be a suspect if its server crashes, as it does
	// when a script uses up all memory.
	minCrashSuspectAge = time.Second
	// recordTimeout is how long the other steps wait for the Raft log, which may have no leader.
	recordTimeout = time.Second
)

// record proposes the incident of an episode, once there is one.
func (c *Supervisor) record(n *monitor.Server, e *episode) {
	r := &e.request
	crashed := c.hasEnded(n, e)
	gaveUp := crashed && !e.blamedAt.IsZero() && c.isRecorded(e)
	if c.Quarantine().HasRecorded(r.ID) || gaveUp {
		if crashed {
			*e = episode{}
		}
		return
	}
	exceeded := r.Elapsed >= c.Allowance(r) || (n.SDown.Down && r.Nears(c.Allowance(r)))
	switch {
	case exceeded, crashed && r.Elapsed >= minCrashSuspectAge && r.UsedItsTime() && !c.IsExempt(r):
	case crashed:
		*e = episode{}
		return
	default:
		return
	}
	if e.blamedAt.IsZero() {
		e.blamedAt = c.Now()
	}
	if c.host.CanPropose() && c.host.RetryDue(&e.recordDue) {
		incident := quarantine.Incident{Request: *r, Server: c.Shown(n.ID.Addr).String(), Proven: exceeded && r.UsedItsTime(), Key: c.currentList().Key}
		c.host.Propose(state.RecordIncident{Name: c.Name, Incident: incident})
	}
}

// hasEnded reports whether the process that ran the episode's request is gone.
func (c *Supervisor) hasEnded(n *monitor.Server, e *episode) bool {
	if beat := c.LastBeat(n); beat != nil {
		return beat.RunID != e.runID
	}
	return n.Exited() || (n.HasLiveInfo() && n.RunID != e.runID)
}

// isRecorded reports whether the request of an episode may be ended without losing the evidence against it.
func (c *Supervisor) isRecorded(e *episode) bool {
	timedOut := !e.blamedAt.IsZero() && c.Now().Sub(e.blamedAt) >= recordTimeout
	return timedOut || c.Quarantine().HasRecorded(e.request.ID)
}
