package confedits

import (
	"slices"
	"strconv"
	"time"

	"github.com/vedette-ha/vedette/failover"
)

// The Raft store records the directives of sentinel.conf as last read or written. At the next start,
// only differences from that record count as operator edits and are proposed to the cluster. Everything
// else in the file may be older than the Raft log.

// DirectivesOf returns the sentinel.conf directives for the masters in a, without discovered state such
// as addresses. Each master yields its monitor line, reduced to the quorum, and its settings.
func DirectivesOf(a *failover.Agreed) [][]string {
	var ds [][]string
	for i := range a.Masters {
		m := &a.Masters[i]
		ds = append(ds, []string{"monitor", m.Name, strconv.Itoa(m.Settings.Quorum)})
		for _, e := range m.Settings.Directives() {
			ds = append(ds, append([]string{e.Option, m.Name}, e.Values...))
		}
	}
	return ds
}

// fileEdits returns the operator's changes between two versions of the file, as commands in a valid
// order. A changed address of an existing master never counts as an edit, because a failover may have
// caused it.
func fileEdits(before, now [][]string, file *failover.Agreed, at time.Time) []failover.Command {
	old, current := byMaster(before), byMaster(now)
	var cs []failover.Command
	propose := func(b failover.Body) { cs = append(cs, failover.Command{At: at, Body: b}) }
	for _, name := range old.names {
		if current.byName[name] == nil {
			propose(failover.Remove{Name: name, Now: true})
		}
	}
	for _, name := range current.names {
		if old.byName[name] == nil {
			m := file.Master(name)
			propose(failover.Monitor{Name: name, Addr: m.Addr, Settings: m.Settings})
			continue
		}
		for _, e := range settingEdits(old.byName[name], current.byName[name]) { // separate commands, so that one rejection does not affect the rest
			propose(failover.Set{Name: name, Edits: []failover.Edit{e}})
		}
	}
	return cs
}

// changedInTemplate keeps only the setting edits that also differ between the old and new template. The
// template is sentinel.conf as deployed, before the sentinel rewrites it. A container that always
// starts from the same template must not undo SENTINEL SET for all sentinels.
func changedInTemplate(edits []failover.Command, before, now [][]string) []failover.Command {
	old, current := byMaster(before), byMaster(now)
	return slices.DeleteFunc(edits, func(c failover.Command) bool {
		b, ok := c.Body.(failover.Set)
		return ok && !slices.ContainsFunc(settingEdits(old.byName[b.Name], current.byName[b.Name]), func(e failover.Edit) bool {
			return e.Option == b.Edits[0].Option
		})
	})
}

// directiveSet groups directives by master name.
type directiveSet struct {
	names  []string // in the order of their monitor lines
	byName map[string][][]string
}

func byMaster(ds [][]string) directiveSet {
	s := directiveSet{byName: map[string][][]string{}}
	for _, d := range ds {
		if len(d) < 3 {
			continue // written by a newer version
		}
		if d[0] == "monitor" {
			s.names = append(s.names, d[1])
			d = []string{"quorum", d[1], d[2]}
		}
		s.byName[d[1]] = append(s.byName[d[1]], d)
	}
	return s
}

// settingEdits returns the changes to one master's settings. A setting removed from the file reverts to
// its default.
func settingEdits(old, current [][]string) []failover.Edit {
	var edits []failover.Edit
	same := func(a []string) func([]string) bool {
		return func(b []string) bool { return slices.Equal(a, b) }
	}
	shared := func(ds [][]string) [][]string { // script settings are not replicated
		return slices.DeleteFunc(slices.Clone(ds), func(d []string) bool { return failover.IsScript(d[0]) })
	}
	old, current = shared(old), shared(current)
	for _, d := range old {
		if !slices.ContainsFunc(current, same(d)) && !slices.ContainsFunc(current, sameOption(d)) {
			edits = append(edits, resetEdit(d))
		}
	}
	for _, d := range current {
		if !slices.ContainsFunc(old, same(d)) {
			edits = append(edits, failover.Edit{Option: d[0], Values: d[2:]})
		}
	}
	return edits
}

// differingSettings returns commands for the settings in the file that differ from those of a known
// master. It skips settings that the file omits, and no-loss settings, which the failover state machine
// applies.
func differingSettings(known *failover.Master, file failover.Master, at time.Time) (cs []failover.Command) {
	lines := func(m failover.Master) [][]string {
		return byMaster(DirectivesOf(&failover.Agreed{Masters: []failover.Master{m}})).byName[m.Name]
	}
	for _, e := range settingEdits(lines(*known), lines(file)) {
		named := slices.ContainsFunc(lines(file), func(d []string) bool { return d[0] == e.Option && slices.Equal(d[2:], e.Values) })
		if named && !failover.ConcernsNoLoss(e.Option) {
			cs = append(cs, failover.Command{At: at, Body: failover.Set{Name: file.Name, Edits: []failover.Edit{e}}})
		}
	}
	return cs
}

// sameOption returns a predicate that matches directives for the same option as d. For rename-command,
// the renamed command must match too.
func sameOption(d []string) func([]string) bool {
	return func(b []string) bool {
		return d[0] == b[0] && (d[0] != "rename-command" || len(b) > 2 && d[2] == b[2])
	}
}

// resetEdit returns the edit that restores a directive's default.
func resetEdit(d []string) failover.Edit {
	if d[0] == "rename-command" {
		return failover.Edit{Option: d[0], Values: []string{d[2], d[2]}}
	}
	for _, e := range failover.Defaults() {
		if e.Option == d[0] {
			return e
		}
	}
	return failover.Edit{Option: d[0], Values: []string{""}}
}

// newerInFile returns commands that adopt a master from sentinel.conf if its config epoch is higher
// there than in the known state. This happens if Redis Sentinel ran with the file while this sentinel
// was stopped.
func newerInFile(file, known *failover.Agreed, at time.Time) []failover.Command {
	var cs []failover.Command
	for i := range file.Masters {
		f := &file.Masters[i]
		m := known.Master(f.Name)
		if m == nil || f.ConfigEpoch <= m.ConfigEpoch {
			continue
		}
		cs = append(cs, failover.Command{At: at, Body: failover.Adopt{
			Name: f.Name, Old: m.Addr, Addr: f.Addr, ConfigEpoch: f.ConfigEpoch, Why: "operator",
		}})
	}
	return cs
}
