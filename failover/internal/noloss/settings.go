package noloss

import (
	"fmt"

	"github.com/vedette-ha/vedette/failover/internal/monitor"
	"github.com/vedette-ha/vedette/failover/internal/state"
	"github.com/vedette-ha/vedette/internal/topology"
)

// This file checks changes to the no-loss settings against the state of the servers.

// StartState returns the [state.Set.NoLoss] value for an edit that enables or disables no-loss mode.
func (rc *Reconciler) StartState() *state.NoLossStart {
	from := &state.NoLossStart{Heard: rc.Agreed.Term()}
	for _, n := range rc.Servers {
		if noLoss := &n.Info.NoLoss; noLoss.On {
			from.Heard = max(from.Heard, noLoss.Term, 1)
		}
	}
	for _, e := range rc.Settings().Directives() {
		if state.ConcernsNoLoss(e.Option) && e.Option != "no-loss" {
			from.Settings = append(from.Settings, e)
		}
	}
	return from
}

// Objection returns why no-loss mode cannot be enabled now with the settings s, or "" if it can.
func (rc *Reconciler) Objection(s *state.Settings) string {
	switch {
	case !rc.Replicated().Formed():
		return state.NotFormed
	case rc.consistencyObjection(s) != "":
		return rc.consistencyObjection(s)
	case rc.Agreed.NoLossActive() && !rc.ForeignSupervised(rc.Master):
		return ""
	case rc.Agreed.Claim != nil:
		return "a failover is running"
	case !rc.Master.Up || rc.Master.InfoAt.IsZero() || rc.Master.SDown.Down:
		return fmt.Sprintf("the master %s does not respond to this sentinel", rc.Shown(rc.Agreed.Addr))
	case rc.Agreed.Shard == nil && rc.Master.Info.Shard.ID != "":
		return "the sentinels do not supervise its Redis Cluster yet"
	case rc.Master.Info.NoLoss.Copy == "":
		return fmt.Sprintf("the master %s is not a Vedette server that supports no-loss mode", rc.Shown(rc.Agreed.Addr))
	}
	if n := rc.foreignActiveMaster(); n != nil {
		return fmt.Sprintf("another sentinel cluster promoted %s. Use SENTINEL REMOVE and SENTINEL MONITOR to monitor that master", rc.Shown(n.ID.Addr))
	}
	if rc.Master.Info.NoLoss.On && rc.HighestTerm() == 0 {
		// The server's own config enables no-loss mode, so replicas cannot connect until the sentinels
		// assign the master a term.
		return ""
	}
	eligible, details := 0, ""
	for _, n := range rc.Servers {
		if !n.IsReplica() || n.IsAsyncStandby(rc.Settings()) {
			continue
		}
		if reason := rc.cannotSyncReason(n); reason != "" {
			details += fmt.Sprintf(". %s: %s", rc.Shown(n.ID.Addr), reason)
			continue
		}
		eligible++
	}
	if eligible < s.Copies()-1 {
		return fmt.Sprintf("min-ack-replicas requires %d in-sync replicas that support no-loss mode, found %d%s", s.Copies()-1, eligible, details)
	}
	return rc.otherZoneObjection(s, func(n *monitor.Server) bool { return rc.CannotSyncCode(n) == "" })
}

// foreignActiveMaster returns a server that acts as master in a later no-loss term than our master's,
// or nil. Only another sentinel cluster can have promoted it.
func (rc *Reconciler) foreignActiveMaster() *monitor.Server {
	for _, n := range rc.Servers {
		if n != rc.Master && n.Up && !n.SDown.Down && n.Info.NoLoss.Leads && n.Info.NoLoss.Term > rc.Master.Info.NoLoss.Term {
			return n
		}
	}
	return nil
}

// StopsWrites returns why the settings s would immediately block writes in no-loss mode, or would not let the
// master continue alone as they promise. Otherwise it returns "".
func (rc *Reconciler) StopsWrites(s *state.Settings) string {
	switch {
	case rc.consistencyObjection(s) != "":
		return rc.consistencyObjection(s)
	case !rc.Agreed.NoLossEnforced():
		return ""
	case s.MinCopies() > max(len(rc.Agreed.Safety.Set), rc.Settings().MinCopies()):
		return fmt.Sprintf("the in-sync set needs %d members, including the master, but has %d", s.MinCopies(), len(rc.Agreed.Safety.Set))
	case s.RequiresOtherZone() && !rc.Settings().RequiresOtherZone():
		return rc.otherZoneObjection(s, func(n *monitor.Server) bool { return rc.Agreed.Safety.Has(n.Info.NoLoss.Copy) })
	}
	return ""
}

// consistencyObjection returns why the master could not continue alone although s prefers consistency, or "".
func (rc *Reconciler) consistencyObjection(s *state.Settings) string {
	switch {
	case !s.PreferConsistency:
		return ""
	case s.OtherZone:
		return "no-loss-prefer consistency lets one server acknowledge writes, which no-loss-other-zone forbids"
	case rc.Settings().PreferConsistency: // other settings remain editable
		return ""
	}
	for _, n := range rc.Servers {
		if setting := n.Info.VolatileSetting; setting != "" && n.Up {
			return fmt.Sprintf("no-loss-prefer consistency requires appendonly yes and appendfsync always, but %s has %s", rc.Shown(n.ID.Addr), setting)
		}
	}
	return ""
}

// cannotSyncReason describes why a replica cannot join the in-sync set. It returns "" if it can.
func (rc *Reconciler) cannotSyncReason(n *monitor.Server) string {
	s := topology.Server{Trouble: string(rc.host.ClassifyFault(n)), Text: n.Certificate, Copy: rc.CannotSyncCode(n)}
	return s.WhyNoCopy()
}

// CannotSyncCode returns the diagnosis code for why a replica cannot join the in-sync set, or "" if it
// can.
func (rc *Reconciler) CannotSyncCode(n *monitor.Server) string {
	switch {
	case rc.host.ClassifyFault(n) != topology.TroubleNone, !n.Up, n.SDown.Down, n.InfoAt.IsZero():
		return topology.CopyUnavailable
	case n.Info.NoLoss.Copy == "":
		return topology.CopyUnsupported
	case n.Info.Syncing:
		return topology.CopySyncing
	case !n.Info.MasterLinkUp || !rc.FollowsMaster(n):
		return topology.CopyDisconnected
	}
	return ""
}
