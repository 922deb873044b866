package noloss

import (
	"slices"

	"github.com/vedette-ha/vedette/failover/internal/monitor"
	"github.com/vedette-ha/vedette/failover/internal/state"
)

// maxRosterSentinels limits a roster that keeps growing while a standby is unreachable. A full one lists sentinels
// that are gone, so it confirms nothing.
const maxRosterSentinels = 64

// ConfirmSite ends the wait after a cold start, once the evidence rules out a promotion of the standby site.
func (rc *Reconciler) ConfirmSite() {
	c := rc.judge.ColdStart()
	if c == nil || !rc.Raft().IsLeader {
		return
	}
	if c.RuledOut {
		rc.host.Propose(state.ConfirmSite{Name: rc.Name, RunIDs: c.RunIDs})
		return
	}
	for _, addr := range c.Awaited {
		if n := rc.Server(addr); n != nil && n.LastInfoRequest.Before(c.Since) {
			rc.host.RequestInfo(n)
		}
	}
}

// RecordRoster keeps the Raft log's list of servers and sentinels current for the next cold start.
func (rc *Reconciler) RecordRoster() {
	if !rc.Settings().ConfirmsColdStart() || !rc.Raft().IsLeader || rc.Claim() != nil || rc.judge.AwaitsSiteConfirmation() {
		return
	}
	next := state.Roster{Servers: rc.judge.ServerZones(), Sentinels: slices.Clone(rc.Raft().Voters)}
	if old := rc.Agreed.Roster; old != nil && !rc.reachesBothSites() {
		// A sentinel that was removed for being unreachable may still run, in the standby site.
		if len(old.Sentinels) >= maxRosterSentinels {
			next.Sentinels = nil
		}
		next.Sentinels = append(next.Sentinels, old.Sentinels...)
	}
	slices.Sort(next.Sentinels)
	next.Sentinels = slices.Compact(next.Sentinels)
	if !rc.Agreed.Roster.Equal(next) {
		rc.host.Propose(state.RecordRoster{Name: rc.Name, Roster: next})
	}
}

// reachesBothSites reports whether there is a standby, and every server responds.
func (rc *Reconciler) reachesBothSites() bool {
	hasStandby := slices.ContainsFunc(rc.Servers, func(n *monitor.Server) bool { return n.IsAsyncStandby(rc.Settings()) })
	return hasStandby && !slices.ContainsFunc(rc.Servers, func(n *monitor.Server) bool { return !n.Probe && !rc.Responsive(n) })
}
