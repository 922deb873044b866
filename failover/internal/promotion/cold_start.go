package promotion

import (
	"slices"
	"time"

	"github.com/vedette-ha/vedette/failover/internal/monitor"
	"github.com/vedette-ha/vedette/failover/internal/state"
	"github.com/vedette-ha/vedette/internal/info"
)

// An operator may promote the standby site of distant-zones while the active site is stopped, with a single sentinel
// and a single server. The old site's Raft log does not show that, and its sentinels may still be a majority. So after
// a cold start, none of its servers becomes master until the log has a [state.ConfirmSite] for a running process.

// ColdStart is the evidence about the standby site while the active one awaits confirmation.
type ColdStart struct {
	RunIDs   []string    // the processes of the active site that respond
	Since    time.Time   // when the first of them was seen
	Awaited  []info.Addr // the standbys that have not shown since then that they were not promoted
	Promoted info.Addr   // a standby that knows a later term, or zero
	// RuledOut is set if every standby, or every sentinel, has shown that it took part in no promotion. Only the
	// Raft leader has the evidence of the sentinels.
	RuledOut bool
}

// AwaitsSiteConfirmation reports whether all servers of the active site may have been down together, and no
// promotion of the standby site has been ruled out since.
func (j *Judge) AwaitsSiteConfirmation() bool {
	if !j.Settings().ConfirmsColdStart() || j.activeSiteTerm() == 0 { // without a term, nothing was ever served
		return false
	}
	return !slices.ContainsFunc(j.Servers, func(n *monitor.Server) bool { return j.respondsInActiveSite(n) && j.ranWithAuthority(n) })
}

func (j *Judge) respondsInActiveSite(n *monitor.Server) bool {
	return !n.Probe && j.Responsive(n) && !n.IsAsyncStandby(j.Settings()) && j.Identify(n) != monitor.Foreign
}

// ranWithAuthority reports whether the process of n was already running when its site was known to be the active one.
func (j *Judge) ranWithAuthority(n *monitor.Server) bool {
	noLoss := &n.Info.NoLoss
	keptInMemory := j.Agreed.Safety != nil && j.Agreed.Safety.Has(noLoss.Copy) && !j.Recovered(n) && !n.Info.Loading
	if noLoss.Leads || keptInMemory || slices.Contains(j.Agreed.SiteConfirmed, n.RunID) {
		return true
	}
	l := j.Agreed.Lineage
	if l == nil || n.RunID == "" {
		return false
	}
	at, _ := l.Replica(n.ID.Addr)
	return n.RunID == l.RunID || n.RunID == at.RunID
}

// activeSiteTerm returns the highest no-loss term in the Raft log or in the active site.
func (j *Judge) activeSiteTerm() uint64 {
	term := j.Agreed.Term()
	for _, n := range j.Servers {
		if j.respondsInActiveSite(n) {
			term = max(term, n.HighestKnownTerm())
		}
	}
	return term
}

// ColdStart returns the evidence, or nil unless a running server awaits the confirmation of its site.
func (j *Judge) ColdStart() *ColdStart {
	if !j.AwaitsSiteConfirmation() {
		return nil
	}
	c := &ColdStart{Since: j.Now()}
	for _, n := range j.Servers {
		if !j.respondsInActiveSite(n) {
			continue
		}
		c.RunIDs = append(c.RunIDs, n.RunID)
		if n.FirstSeenAt.Before(c.Since) {
			c.Since = n.FirstSeenAt
		}
	}
	if len(c.RunIDs) == 0 {
		return nil
	}
	standbys := j.possibleStandbys()
	for _, addr := range standbys {
		switch n := j.Server(addr); {
		case n == nil, !j.Responsive(n), n.InfoSentAt.Before(c.Since), n.Info.Loading:
			c.Awaited = append(c.Awaited, addr)
		case n.HighestKnownTerm() > j.activeSiteTerm():
			c.Promoted = addr
		case n.Info.NoLoss.Leads, j.hasUnrecordedWrites(n), j.Identify(n) == monitor.Foreign:
			c.Awaited = append(c.Awaited, addr)
		}
	}
	allStandbys := len(standbys) > 0 && len(c.Awaited) == 0
	c.RuledOut = c.Promoted.IsZero() && (allStandbys || j.allSentinelsFollow(c.Since))
	return c
}

// possibleStandbys returns the recorded and the monitored servers that are not known to be in the active site.
func (j *Judge) possibleStandbys() (addrs []info.Addr) {
	servers := j.ServerZones()
	if r := j.Agreed.Roster; r != nil {
		for _, s := range r.Servers {
			if j.Server(s.Addr) == nil {
				servers = append(servers, s)
			}
		}
	}
	for _, s := range servers {
		n := j.Server(s.Addr)
		active := n == j.Master || (n != nil && j.respondsInActiveSite(n))
		if !active && (s.Zone == "" || j.Settings().ZoneRules().IsAsync(s.Zone)) {
			addrs = append(addrs, s.Addr)
		}
	}
	return addrs
}

// ServerZones returns the monitored servers with their last known zones, in the order of their addresses.
func (j *Judge) ServerZones() (servers []state.ServerZone) {
	for _, n := range j.Servers {
		if n.Probe || j.IsAlias(n) {
			continue
		}
		s := state.ServerZone{Addr: n.ID.Addr, Zone: n.Zone()}
		if r := j.Agreed.Roster; r != nil && s.Zone == "" {
			if i := slices.IndexFunc(r.Servers, func(old state.ServerZone) bool { return old.Addr == s.Addr }); i >= 0 {
				s = r.Servers[i]
			}
		}
		servers = append(servers, s)
	}
	slices.SortFunc(servers, func(a, b state.ServerZone) int { return a.Addr.Compare(b.Addr) })
	return servers
}

// hasUnrecordedWrites reports whether n has writes under a replication ID that the Raft log lacks. A server that
// was promoted may have forgotten its term in a crash.
func (j *Judge) hasUnrecordedWrites(n *monitor.Server) bool {
	l, d := j.Agreed.Lineage, monitor.DatasetOf(&n.Info)
	if l == nil || d.Written == 0 {
		return false
	}
	return !j.InLineage(d) || l.ClipAbandoned(d).Written < d.Written
}

// allSentinelsFollow reports whether no recorded sentinel has left this Raft cluster, as a takeover makes it do.
func (j *Judge) allSentinelsFollow(since time.Time) bool {
	r := j.Agreed.Roster
	return r != nil && j.Raft().IsLeader && !slices.ContainsFunc(r.Sentinels, func(id string) bool { return !j.FollowedSince(id, since) })
}
