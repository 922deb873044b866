package failover

import (
	"strconv"
	"time"

	"github.com/vedette-ha/vedette/failover/internal/monitor"
	"github.com/vedette-ha/vedette/failover/internal/state"
	"github.com/vedette-ha/vedette/internal/quarantine"
)

// This file connects package containment to the Machine.

// LiftQuarantine is the Raft command that ends the refusal of requests that have blocked a server.
type LiftQuarantine = state.LiftQuarantine

// ExemptJob is the Raft command that lets a script or command run for longer than down-after-milliseconds.
type ExemptJob = state.ExemptJob

// restartsInPlace is the recorded reason for not failing over a stuck master.
const restartsInPlace = "too few servers would remain, so the stuck master restarts in place"

func (w *watch) OrderRestart(n *monitor.Server, requestID string) {
	w.m.emit(OrderRestart{Node: n.ID, Request: requestID})
}

func (w *watch) AgreedTime() time.Time { return w.m.agreedTime(w.Now()) }

// agreedTime converts an event time to the clock of the replicated state.
func (m *Machine) agreedTime(now time.Time) time.Time { return m.wall(now).Add(-m.quorum.Ahead) }

// onQuarantineChange handles a committed change of a quarantine, which all shards of a cluster share.
func (m *Machine) onQuarantineChange(c Command) {
	changed := m.watch(c.Master())
	if changed == nil {
		return
	}
	before := changed.Agreed.Quarantine
	for _, w := range m.watches {
		if w.Agreed.Group() == changed.Agreed.Group() {
			m.syncWatch(w.Name, c)
			w.WakeAt(m.now())
		}
	}
	switch b := c.Body.(type) {
	case state.RecordIncident:
		e := changed.Quarantine().EntryOf(b.Request.ID)
		if e != nil && e.For > 0 && before.EntryOf(b.Request.ID) == nil {
			changed.MasterEvent(Warning, "+quarantine", "#"+quarantine.DescribeJob(e.Request.Job), "has blocked", e.Server+",",
				"and is refused", e.Scope.Describe(), "for", strconv.Itoa(int(e.For.Seconds())), "s")
		}
	case LiftQuarantine:
		changed.MasterEvent(Warning, "-quarantine", "#lifted by an operator")
	}
}
