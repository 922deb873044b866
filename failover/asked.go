package failover

import (
	"slices"
	"strings"
	"time"
)

// A new master gets its settings from sentinel.conf at once, with two exceptions. The settings of
// no-loss operation are put into the log later, as soon as its promise can be kept: a new log knows
// no copies of the data yet (see withoutNoLoss). And if the files of the sentinels differ, one of
// them counts, and the other sentinels report that theirs does not.

// Asked are the settings in sentinel.conf for a master, apart from defaults. They may not be in
// force yet.
type Asked struct {
	Edits []Edit
	// Edited are the options that an operator changed after the sentinel last wrote the file.
	// They count even if the sentinels had agreed on something else.
	Edited []string
}

// askedState holds the edits of Asked that are not in force yet.
type askedState struct {
	Asked
	why   string    // why they are not, in words; empty: nothing is in the way
	since time.Time // when why last changed
	told  string    // the reason that was announced last
}

const (
	// askedPatience is how long something may be in the way before it is announced: a set that is
	// being started needs some seconds.
	askedPatience = 10 * time.Second
	// askedLeaderHead is how long the others wait for the leader to propose the settings:
	// usually all files say the same.
	askedLeaderHead = time.Second
)

// followFile puts the settings that sentinel.conf asks for into the log, or announces why they
// cannot be in force yet.
func (m *Machine) followFile(w *watch) {
	a := m.asked[w.name]
	if a == nil {
		return
	}
	if m.state.Formed() && m.quorum.Leader != "" {
		m.dropDecided(w, a)
		if len(a.Edits) == 0 {
			delete(m.asked, w.name)
			m.dirty = true
			return
		}
	}
	if why := m.askedObjection(w, a); why != a.why || a.since.IsZero() {
		a.why, a.since = why, m.now
	}
	due := a.since.Add(askedPatience)
	if a.why == "" {
		if due = a.since.Add(askedLeaderHead); m.leads() || !m.now.Before(due) {
			m.propose(w, Set{Name: w.name, Edits: a.Edits, NoLoss: m.NoLossBeginning(w.name)})
			return
		}
	}
	if m.now.Before(due) {
		w.wake(due)
		return
	}
	if text := a.text(); text != "" && a.told != a.why {
		a.told = a.why
		m.onMaster(Warning, "-no-loss-impossible", w, "#sentinel.conf says "+text+", which does not hold yet: "+a.why)
	}
}

// dropDecided forgets the edits that are in force, and those that the sentinels have decided
// otherwise.
func (m *Machine) dropDecided(w *watch, a *askedState) {
	s := w.settings()
	decided := s.NoLoss || w.agreed.Safety != nil
	a.Edits = slices.DeleteFunc(slices.Clone(a.Edits), func(e Edit) bool {
		if s.holds(e) {
			return true
		}
		if ConcernsNoLoss(e.Option) && (!decided || slices.Contains(a.Edited, e.Option)) && !e.endsNoLoss() {
			return false
		}
		m.ignoreSetting(w, e)
		return true
	})
}

// endsNoLoss reports whether e switches no-loss operation off. A file may do that only because a
// line is missing in it, and that must not end the protection for all.
func (e Edit) endsNoLoss() bool { return e.Option == "no-loss" && e.Values[0] == "no" }

// ignoreSetting announces that a line of sentinel.conf does not count.
func (m *Machine) ignoreSetting(w *watch, e Edit) {
	m.ignore(w, e)
	said, agreed := w.shownSetting(e)
	m.onMaster(Warning, "-setting-ignored", w, e.Option, strings.Join(said, " "),
		"#sentinel.conf says so, but the sentinels have agreed on "+agreed+": SENTINEL SET changes it for all")
}

// overrule forgets the edits of sentinel.conf whose options a client has set since.
func (m *Machine) overrule(b Set) {
	a, w := m.asked[b.Name], m.watch(b.Name)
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
		if named && ConcernsNoLoss(e.Option) && !w.settings().holds(e) {
			m.ignoreSetting(w, e)
		}
		return named
	})
	if len(a.Edits) == 0 {
		delete(m.asked, b.Name)
	}
}

// askedObjection returns why the edits of a cannot be put into force now, empty if they can.
func (m *Machine) askedObjection(w *watch, a *askedState) string {
	s := w.settings().Clone()
	if !m.state.Formed() {
		s.NoLoss = false // the file alone says so
	}
	begins := !s.NoLoss
	for _, e := range a.Edits {
		_ = s.Set(e) // the file was checked
	}
	begins = begins && s.NoLoss
	switch {
	case !m.state.Formed():
		return notFormed
	case m.quorum.Leader == "":
		return "no majority of the sentinels can be reached"
	case m.quorum.Outdated != "":
		return "the sentinel at " + m.quorum.Outdated + " does not know no-loss operation, or has not been heard yet. Upgrade all sentinels"
	case begins && m.obeysOthers(w, w.master) && w.highestTerm() > 0:
		return "the master obeys other sentinels. SENTINEL SET " + w.name + " no-loss yes goes on with its data"
	case begins:
		return m.NoLossObjection(w.name, &s)
	}
	if why := m.StopsWrites(w.name, &s); why != "" {
		return "all writes would stop: " + why
	}
	return ""
}

// text returns the lines of the file about no-loss operation that are not in force. The other
// edits need no announcement: until there is a cluster they are in force here.
func (a *askedState) text() string {
	var lines []string
	for _, e := range a.Edits {
		if ConcernsNoLoss(e.Option) {
			lines = append(lines, e.Option+" "+e.Values[0])
		}
	}
	return strings.Join(lines, ", ")
}

// asksNoLoss reports whether sentinel.conf asks for no-loss operation, which is off.
func (m *Machine) asksNoLoss(w *watch) bool {
	a := m.asked[w.name]
	return a != nil && slices.ContainsFunc(a.Edits, func(e Edit) bool { return e.Option == "no-loss" })
}

// NotInForce returns a sentence about the settings in sentinel.conf that are not in force yet, and
// why; empty if there are none.
func (m *Machine) NotInForce(name string) string {
	a := m.asked[name]
	if a == nil || a.text() == "" {
		return ""
	}
	why := a.why
	if why == "" {
		why = "the sentinels are about to agree on it"
	}
	return "sentinel.conf says " + a.text() + ", which does not hold yet: " + why + "."
}

// KeepAsked adds to s the settings in sentinel.conf that are not in force yet, so that they stay
// in the file when it is written again.
func (m *Machine) KeepAsked(name string, s *Settings) {
	if a := m.asked[name]; a != nil {
		for _, e := range a.Edits {
			_ = s.Set(e)
		}
	}
}
