package failover

import (
	"slices"
	"strings"
	"time"

	"github.com/vedette-ha/vedette/failover/internal/state"
)

// A new master's settings from sentinel.conf take effect immediately, with two exceptions. No-loss
// settings are proposed later, once the guarantee can be met, because a new Raft log has no in-sync set.
// And if the sentinels' files differ, one file wins and the other sentinels report
// their settings as ignored.

// Asked holds a master's non-default settings from sentinel.conf, which may not be in effect yet.
type Asked struct {
	Edits []Edit
	// Edited lists the options that an operator changed since the sentinel last rewrote the file. They
	// override the replicated settings.
	Edited []string
}

// pendingSettings holds the settings from sentinel.conf that are not in effect yet.
type pendingSettings struct {
	Asked
	blocker   string    // why they cannot be applied; empty if they can
	since     time.Time // when blocker last changed
	announced string    // last published blocker
}

const (
	// pendingWarnDelay is how long settings may be blocked before a warning is published. A replica set
	// needs a few seconds to start.
	pendingWarnDelay = 10 * time.Second
	// pendingFollowerDelay is how long followers wait for the Raft leader to propose the settings,
	// since the files are usually identical.
	pendingFollowerDelay = time.Second
)

// proposePendingSettings proposes the pending settings from sentinel.conf, or publishes why they are
// blocked.
func (m *Machine) proposePendingSettings(w *watch) {
	a := m.pending[w.Name]
	if a == nil {
		return
	}
	if m.state.Formed() && m.quorum.Leader != "" {
		m.dropDecided(w, a)
		if len(a.Edits) == 0 {
			delete(m.pending, w.Name)
			m.dirty = true
			return
		}
	}
	if reason := m.pendingBlocker(w, a); reason != a.blocker || a.since.IsZero() {
		a.blocker, a.since = reason, m.now()
	}
	due := a.since.Add(pendingWarnDelay)
	if a.blocker == "" {
		if due = a.since.Add(pendingFollowerDelay); m.isLeader() || !m.now().Before(due) {
			w.Propose(Set{Name: w.Name, Edits: a.Edits, NoLoss: m.NoLossBeginning(w.Name).For(a.Edits)})
			return
		}
	}
	if m.now().Before(due) {
		w.WakeAt(due)
		return
	}
	if text := a.text(); text != "" && a.announced != a.blocker {
		a.announced = a.blocker
		w.MasterEvent(Warning, "-no-loss-impossible", "#sentinel.conf sets "+text+", which is not in effect yet: "+a.blocker)
	}
}

// dropDecided drops the pending edits that are already in effect or are overridden by the replicated
// settings.
func (m *Machine) dropDecided(w *watch, a *pendingSettings) {
	s := w.Settings()
	decided := s.NoLoss || w.Agreed.Safety != nil
	a.Edits = slices.DeleteFunc(slices.Clone(a.Edits), func(e Edit) bool {
		if s.Matches(e) {
			return true
		}
		if ConcernsNoLoss(e.Option) && (!decided || slices.Contains(a.Edited, e.Option)) && !disablesNoLoss(e) {
			return false
		}
		m.ignoreSetting(w, e)
		return true
	})
}

// disablesNoLoss reports whether e turns no-loss mode off. Such an edit may come from a line missing in
// one file, which must not disable the protection cluster-wide.
func disablesNoLoss(e Edit) bool { return e.Option == "no-loss" && e.Values[0] == "no" }

// ignoreSetting records and publishes that a directive in sentinel.conf is ignored.
func (m *Machine) ignoreSetting(w *watch, e Edit) {
	m.ignore(w, e)
	configured, agreed := w.displaySetting(e)
	w.MasterEvent(Warning, "-setting-ignored", e.Option, strings.Join(configured, " "),
		"#set in sentinel.conf, but the cluster-wide value is "+agreed+": use SENTINEL SET to change it")
}

// overridePending drops the pending edits for the options that b sets.
func (m *Machine) overridePending(b Set) {
	a, w := m.pending[b.Name], m.watch(b.Name)
	for _, e := range b.Edits {
		if w != nil {
			w.forgetIgnored(e)
		}
	}
	if a == nil || w == nil {
		return
	}
	a.Edits = slices.DeleteFunc(slices.Clone(a.Edits), func(e Edit) bool {
		named := slices.ContainsFunc(b.Edits, func(x Edit) bool { return strings.EqualFold(x.Option, e.Option) })
		if named && ConcernsNoLoss(e.Option) && !w.Settings().Matches(e) {
			m.ignoreSetting(w, e)
		}
		return named
	})
	if len(a.Edits) == 0 {
		delete(m.pending, b.Name)
	}
}

// pendingBlocker returns why the pending edits cannot be applied now, or "" if they can.
func (m *Machine) pendingBlocker(w *watch, a *pendingSettings) string {
	switch {
	case !m.state.Formed():
		return state.NotFormed
	case m.quorum.Leader == "":
		return "a majority of the sentinels is unreachable"
	}
	s := w.Settings().Clone()
	begins := !s.NoLoss
	for _, e := range a.Edits {
		_ = s.Set(e) // validated when the file was loaded
	}
	begins = begins && s.NoLoss
	switch {
	case m.quorum.Outdated != "":
		return "the sentinel at " + m.quorum.Outdated + " does not support no-loss mode, or has not responded yet. Upgrade all sentinels"
	case s.PreferConsistency && m.quorum.PreConsistency != "":
		return "the sentinel at " + m.quorum.PreConsistency + " does not support no-loss-prefer consistency, or has not responded yet. Upgrade all sentinels"
	case begins && w.ForeignSupervised(w.Master) && w.noLoss.HighestTerm() > 0:
		return "the master is supervised by another sentinel cluster. SENTINEL SET " + w.Name + " no-loss yes takes it over and keeps its data"
	case begins:
		return m.NoLossObjection(w.Name, &s)
	}
	reason := m.StopsWrites(w.Name, &s)
	if reason != "" && !s.PreferConsistency {
		return "all writes would stop: " + reason
	}
	return reason
}

// text formats the pending no-loss directives. Other edits are omitted, because they are in effect
// locally until the cluster is bootstrapped.
func (a *pendingSettings) text() string {
	var lines []string
	for _, e := range a.Edits {
		if ConcernsNoLoss(e.Option) {
			lines = append(lines, e.Option+" "+e.Values[0])
		}
	}
	return strings.Join(lines, ", ")
}

// noLossPending reports whether the no-loss directive in sentinel.conf has yet to take effect.
func (m *Machine) noLossPending(w *watch) bool {
	a := m.pending[w.Name]
	return a != nil && slices.ContainsFunc(a.Edits, func(e Edit) bool { return e.Option == "no-loss" })
}

// NotInForce describes which settings from sentinel.conf are not in effect yet, and why. It returns ""
// if there are none.
func (m *Machine) NotInForce(name string) string {
	a := m.pending[name]
	if a == nil || a.text() == "" {
		return ""
	}
	reason := a.blocker
	if reason == "" {
		reason = "the change is about to be committed"
	}
	return "sentinel.conf sets " + a.text() + ", which is not in effect yet: " + reason + "."
}

// KeepAsked applies the pending settings to s, so that rewriting sentinel.conf preserves them.
func (m *Machine) KeepAsked(name string, s *Settings) {
	if a := m.pending[name]; a != nil {
		for _, e := range a.Edits {
			_ = s.Set(e)
		}
	}
}

// NoLossBeginning returns the [Set.NoLoss] value for an edit that enables or disables no-loss mode, or
// nil if the master is unknown.
func (m *Machine) NoLossBeginning(name string) *Beginning {
	w := m.watch(name)
	if w == nil {
		return nil
	}
	from := w.noLoss.StartState()
	if w.voters.Applies() && w.Agreed.Voting == nil {
		from.Members = w.voters.Members()
	}
	return from
}

// NoLossObjection returns why no-loss mode cannot be enabled now with the settings s, or "" if it can.
func (m *Machine) NoLossObjection(name string, s *Settings) string {
	switch w := m.watch(name); {
	case w == nil:
		return state.NotFormed
	case w.voters.Applies():
		return w.voters.Objection(s)
	default:
		return w.noLoss.Objection(s)
	}
}

// StopsWrites returns why the settings s would immediately block writes in no-loss mode, or "" if they
// would not.
func (m *Machine) StopsWrites(name string, s *Settings) string {
	switch w := m.watch(name); {
	case w == nil:
		return ""
	case w.Agreed.Voting != nil:
		return w.voters.Objection(s)
	default:
		return w.noLoss.StopsWrites(s)
	}
}
