package state

import (
	"slices"
	"strings"
)

// This file has the replicated state of confirm-cold-start. failover/internal/promotion/cold_start.go has the rule.

// ColdStartOption is the name of the setting.
const ColdStartOption = "confirm-cold-start"

// coldStartOption has the empty default, so that a new distant-zones can tell an operator's no from no choice.
func coldStartOption() option {
	set := func(s *Settings, v []string) bool {
		value := strings.ToLower(v[0])
		if value != "yes" && value != "no" && value != "" {
			return false
		}
		s.ConfirmColdStart = value
		return true
	}
	return option{ColdStartOption, 1, set, func(s *Settings) string { return s.ConfirmColdStart }, ""}
}

// ConfirmsColdStart reports whether the active site must rule out a promotion of the standby site after a cold start.
func (s *Settings) ConfirmsColdStart() bool {
	return s.DistantZones != "" && s.ConfirmColdStart == "yes"
}

// ColdStartDefault returns the edit that enables confirm-cold-start if edits add a standby site, and the operator
// has made no choice. Otherwise it returns nil.
func (s *Settings) ColdStartDefault(edits []Edit) []Edit {
	next := s.Clone()
	for _, e := range edits {
		_ = next.Set(e) // the caller reports invalid edits
	}
	if s.DistantZones != "" || next.DistantZones == "" || next.ConfirmColdStart != "" {
		return nil
	}
	return []Edit{{ColdStartOption, []string{"yes"}}}
}

// dropColdStartState runs after edits. The setting ends with the standby site, so that older versions can start.
func (m *Master) dropColdStartState(hadStandby bool) {
	if hadStandby && m.Settings.DistantZones == "" {
		m.Settings.ConfirmColdStart = ""
	}
	if !m.Settings.ConfirmsColdStart() {
		m.Roster, m.SiteConfirmed = nil, nil
	}
}

// Roster lists the processes that can take part in a promotion of the standby site. After a cold start, the
// sentinels could learn neither the zone of an unreachable server, nor a sentinel that they have removed.
type Roster struct {
	Servers   []ServerZone `json:"servers"`
	Sentinels []string     `json:"sentinels"` // IDs, sorted
}

// ServerZone is the last known zone of a server, or "".
type ServerZone struct {
	Addr Addr   `json:"addr"`
	Zone string `json:"zone,omitempty"`
}

// Equal reports whether r, which may be nil, is the same as o.
func (r *Roster) Equal(o Roster) bool {
	return r != nil && slices.Equal(r.Servers, o.Servers) && slices.Equal(r.Sentinels, o.Sentinels)
}

// RecordRoster replaces [Master.Roster].
type RecordRoster struct {
	Name   string `json:"name"`
	Roster Roster `json:"roster"`
}

func (RecordRoster) kind() string     { return "record-roster" }
func (b RecordRoster) master() string { return b.Name }

func (b RecordRoster) apply(a *Agreed, _ Command) Result {
	m := a.Master(b.Name)
	switch {
	case m == nil:
		return Result{Reason: NoSuchMaster}
	case !m.Settings.ConfirmsColdStart():
		return Result{Reason: Outdated}
	}
	m.Roster = &b.Roster
	return Result{}
}

// ConfirmSite records that the standby site had not been promoted when some processes of the active site were
// running. It is valid for as long as one of them runs, so it never covers a later cold start.
type ConfirmSite struct {
	Name   string   `json:"name"`
	RunIDs []string `json:"run_ids"`
}

func (ConfirmSite) kind() string     { return "confirm-site" }
func (b ConfirmSite) master() string { return b.Name }

func (b ConfirmSite) apply(a *Agreed, _ Command) Result {
	m := a.Master(b.Name)
	switch {
	case m == nil:
		return Result{Reason: NoSuchMaster}
	case !m.Settings.ConfirmsColdStart():
		return Result{Reason: Outdated}
	}
	m.SiteConfirmed = b.RunIDs
	return Result{}
}
