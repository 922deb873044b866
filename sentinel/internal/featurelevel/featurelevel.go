// Package featurelevel versions the Raft log format for rolling upgrades. A feature is used only after every member
// has announced support for its level. The package does no I/O.
package featurelevel

import (
	"slices"
	"strings"

	"github.com/vedette-ha/vedette/failover"
)

// The levels, oldest first.
const (
	Reasons = 1 // adds the field failover.Remove.Why
	// NoLoss adds no-loss mode: its settings, the commands failover.Lead and CopySet, and the
	// dataset IDs in Select.
	NoLoss  = 2
	Left    = 3 // adds failover.Left, which records writes lost in a failover
	Cluster = 4 // failover.ClusterBegin and the other Redis Cluster commands
	Give    = 5 // adds the commands failover.ClusterGive and ClusterLeave
	Lineage = 6 // adds the commands failover.Confirm and Progress
	// Inherit adds the commands for which failover.CarriesOver is true, as well as
	// failover.Discard and the field Last of handshakes.
	Inherit = 7
	// Desired adds the command failover.Desire, the zone settings and the fields that refer to zones.
	Desired = 8
	// Detection adds the settings of fast-detection. The replicated state never requires it: an older
	// member may join, and then the settings have no effect.
	Detection = 9
	// Acknowledge adds the command failover.Acknowledge. An older member may join, and then ignores it.
	Acknowledge = 10
	Migration   = 11 // adds the command failover.Migrate
	// Consistency adds no-loss-prefer consistency, which changes how entries about the in-sync set apply.
	Consistency = 12
	// Sites adds distant-zones, the command that records the active site, and migrations into shards.
	Sites = 13
	// Containment adds confirm-cold-start, no-loss mode over Redis servers, and their commands.
	Containment = 14
	Current     = Containment
)

// Required returns the level that a sentinel must support to join a cluster with the state a.
func Required(a *failover.Agreed) int {
	if level := ToReplay(a); level > 0 {
		return level
	}
	var noLoss, zones bool
	for i := range a.Masters {
		m := &a.Masters[i]
		if m.Migration != nil {
			return Migration
		}
		noLoss, zones = noLoss || m.Settings.NoLoss, zones || m.Settings.UsesZones()
	}
	switch {
	case zones || a.UsesDesired():
		return Desired
	case slices.ContainsFunc(a.Clusters, func(c failover.Cluster) bool { return c.Gives }):
		return Give
	case len(a.Clusters) > 0:
		return Cluster
	case noLoss:
		return NoLoss
	}
	return 0
}

// ToReplay returns the level of the newest setting in use that changes how entries apply, or 0. When it drops, a
// snapshot must replace the Raft log, because an older version would replay its entries to another state.
func ToReplay(a *failover.Agreed) (level int) {
	for i := range a.Masters {
		switch s := &a.Masters[i].Settings; {
		case s.ConfirmColdStart != "", a.Masters[i].Voting != nil:
			return Containment
		case s.DistantZones != "", a.Masters[i].Shard != nil && a.Masters[i].Migration != nil:
			level = Sites
		case s.PreferConsistency:
			level = max(level, Consistency)
		}
	}
	return level
}

// namesSites reports whether b has a value for distant-zones.
func namesSites(b failover.Body) bool {
	switch b := b.(type) {
	case failover.Monitor:
		return b.Settings.DistantZones != ""
	case failover.Set:
		return slices.ContainsFunc(b.Edits, func(e failover.Edit) bool { return strings.EqualFold(e.Option, "distant-zones") })
	}
	return false
}

// namesColdStart reports whether b has a value for confirm-cold-start.
func namesColdStart(b failover.Body) bool {
	switch b := b.(type) {
	case failover.Monitor:
		return b.Settings.ConfirmColdStart != ""
	case failover.Set:
		return slices.ContainsFunc(b.Edits, func(e failover.Edit) bool { return strings.EqualFold(e.Option, "confirm-cold-start") })
	}
	return false
}

// enablesConsistency reports whether b sets no-loss-prefer consistency.
func enablesConsistency(b failover.Body) bool {
	switch b := b.(type) {
	case failover.ReclaimNoLoss:
		return b.Settings.PreferConsistency
	case failover.Set:
		return slices.ContainsFunc(b.Edits, func(e failover.Edit) bool {
			var s failover.Settings
			return s.Set(e) == nil && s.PreferConsistency
		})
	}
	return false
}

// Gate decides which commands the members of a cluster can apply.
type Gate struct {
	Required int // see [Required]
	// MemberBelow returns the address of a member that has not announced support for level, or "".
	MemberBelow func(level int) string
	// Master returns a master of the replicated state, or nil.
	Master func(name string) *failover.Master
}

// UnsupportedReason returns why c cannot be proposed yet, or "" if it can. Each command needs a certain
// version of the Raft log format (feature level). It is rejected if a member does not support that
// version, unless the replicated state already requires it.
func (g *Gate) UnsupportedReason(c failover.Command) string {
	if _, begins := c.Body.(failover.ClusterBegin); begins && !g.allSupport(Cluster) {
		return "the sentinel at " + g.MemberBelow(Cluster) + " cannot supervise a Redis Cluster, or has not responded yet: upgrade all sentinels first"
	}
	if enablesConsistency(c.Body) && !g.mayUse(Consistency) {
		return "the sentinel at " + g.MemberBelow(Consistency) + " does not support no-loss-prefer consistency, or has not responded yet: upgrade all sentinels first"
	}
	if namesSites(c.Body) && !g.mayUse(Sites) {
		return "the sentinel at " + g.MemberBelow(Sites) + " does not support distant-zones, or has not responded yet: upgrade all sentinels first"
	}
	if namesColdStart(c.Body) && !g.mayUse(Containment) {
		return "the sentinel at " + g.MemberBelow(Containment) + " does not support confirm-cold-start, or has not responded yet: upgrade all sentinels first"
	}
	if b, ok := c.Body.(failover.Set); ok && b.NoLoss != nil && len(b.NoLoss.Members) > 0 && !g.mayUse(Containment) {
		return "the sentinel at " + g.MemberBelow(Containment) + " does not support no-loss mode over Redis, or has not responded yet: upgrade all sentinels first"
	}
	switch c.Body.(type) {
	case failover.Desire:
		if !g.mayUse(Desired) {
			return "the sentinel at " + g.MemberBelow(Desired) + " cannot manage settings and users, or has not responded yet: upgrade all sentinels first"
		}
	case failover.Acknowledge:
		if !g.allSupport(Acknowledge) {
			return "the sentinel at " + g.MemberBelow(Acknowledge) + " does not support acknowledgments, or has not responded yet: upgrade all sentinels first"
		}
	case failover.Migrate:
		if m := g.Master(c.Master()); m != nil && m.Shard != nil && !g.mayUse(Sites) {
			return "the sentinel at " + g.MemberBelow(Sites) + " cannot record a migration into shards, or has not responded yet: upgrade all sentinels first"
		}
		if !g.mayUse(Migration) {
			return "the sentinel at " + g.MemberBelow(Migration) + " cannot record a migration, or has not responded yet: upgrade all sentinels first"
		}
	case failover.Discard:
		if !g.allSupport(Inherit) {
			return "the sentinel at " + g.MemberBelow(Inherit) + " cannot record discarded writes, or has not responded yet"
		}
	case failover.ClusterGive, failover.ClusterLeave:
		if !g.allSupport(Give) {
			return "the sentinel at " + g.MemberBelow(Give) + " does not support slot migration, or has not responded yet: upgrade all sentinels first"
		}
	}
	b, ok := c.Body.(failover.Set)
	claim, _ := c.Body.(failover.Claim)
	usesZones := claim.Zone != "" || slices.ContainsFunc(b.Edits, func(e failover.Edit) bool { return failover.ConcernsZones(e.Option) })
	if usesZones && !g.mayUse(Desired) {
		return "the sentinel at " + g.MemberBelow(Desired) + " does not support zones, or has not responded yet: upgrade all sentinels first"
	}
	if slices.ContainsFunc(b.Edits, func(e failover.Edit) bool { return failover.ConcernsDetection(e.Option) }) && !g.mayEditDetection(b) {
		return "the sentinel at " + g.MemberBelow(Detection) + " does not support fast-detection, or has not responded yet: upgrade all sentinels first"
	}
	if !ok || !slices.ContainsFunc(b.Edits, func(e failover.Edit) bool { return failover.ConcernsNoLoss(e.Option) }) {
		return ""
	}
	if g.mayUse(NoLoss) {
		return ""
	}
	return "the sentinel at " + g.MemberBelow(NoLoss) + " does not support no-loss mode, or has not responded yet: upgrade all sentinels first"
}

// mayEditDetection reports whether b, which edits a setting of fast-detection, may be proposed. An older
// member would reject all of b. That is harmless if b edits nothing else, which lets an operator tune or
// disable the feature while a member is down.
func (g *Gate) mayEditDetection(b failover.Set) bool {
	if g.allSupport(Detection) {
		return true
	}
	if slices.ContainsFunc(b.Edits, func(e failover.Edit) bool { return !failover.ConcernsDetection(e.Option) }) {
		return false
	}
	m := g.Master(b.Name)
	return m != nil && m.Settings.FastDetection != ""
}

// mayUse reports whether the replicated state already requires level, or all members support it.
func (g *Gate) mayUse(level int) bool { return g.Required >= level || g.allSupport(level) }

// allSupport reports whether every member has announced support for level, a version of the Raft log
// format.
func (g *Gate) allSupport(level int) bool { return g.MemberBelow(level) == "" }

// DetectionEditsLast moves the edits of fast-detection to the end of a Set. An older version may replay the
// entry after a rollback, or when it joins, and it stops at the first option that it does not know.
func DetectionEditsLast(c failover.Command) failover.Command {
	b, ok := c.Body.(failover.Set)
	if !ok {
		return c
	}
	var known, last []failover.Edit
	for _, e := range b.Edits {
		if failover.ConcernsDetection(e.Option) {
			last = append(last, e)
		} else {
			known = append(known, e)
		}
	}
	b.Edits = append(known, last...)
	c.Body = b
	return c
}
