package plan

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"

	"github.com/vedette-ha/vedette/cli/internal/deployfile"
	"github.com/vedette-ha/vedette/internal/desired"
	"github.com/vedette-ha/vedette/internal/reference/bundle"
)

// This file plans what a deleted line undoes. With deleted-lines: revert, its item is first edited to the value of a
// fresh installation, like any other, and then released.

func setting(name string) desired.Item { return desired.Item{Kind: desired.KindSetting, Name: name} }

var defaultUser = desired.Item{Kind: desired.KindUser, Name: desired.DefaultUser}

// Deleted returns the items of a set that an earlier file has applied, and that its lines lack. prefix is
// [State.Prefix].
func (r *Record) Deleted(set deployfile.Set, prefix string) (items []desired.Item) {
	inFile := set.Values()
	for _, key := range slices.Sorted(maps.Keys(r.Values)) {
		rest, isOwn := strings.CutPrefix(key, prefix)
		kind, name, _ := strings.Cut(rest, " ")
		item := desired.Item{Kind: desired.Kind(kind), Name: name}
		if _, stays := inFile[item]; isOwn && !stays && !strings.Contains(rest, ": ") {
			items = append(items, item)
		}
	}
	return items
}

func (p *planner) deleted(set deployfile.Set) []desired.Item {
	if p.startsEmpty(set.Name) {
		return nil
	}
	return p.record.Deleted(set, p.prefix(set.Name))
}

func (p *planner) reverts(set deployfile.Set, item desired.Item) bool {
	return p.g.File.RevertsDeleted && slices.Contains(p.deleted(set), item)
}

// wantedValues returns the file's settings and users, and those that its deleted lines restore. A user without rules is
// to be deleted.
func (p *planner) wantedValues(set deployfile.Set) map[desired.Item]string {
	values := set.Values()
	for _, item := range p.deleted(set) {
		if p.g.File.RevertsDeleted {
			values[item] = p.freshValue(set, item)
		}
	}
	return values
}

// freshValue returns what an item would be if the file, which lacks it, were installed now.
func (p *planner) freshValue(set deployfile.Set, item desired.Item) string {
	view := p.spec.Only(set.Spec())
	view.SentinelSettings = view.WithLayoutDefaults()
	reference := view.Reference(p.spec.AppliedRevision, nil)
	switch {
	case item == defaultUser:
		return reference.ServerUsers()[0].Rules
	case item.Kind == desired.KindUser:
		return ""
	case item.Name == "quorum":
		return strconv.Itoa(reference.Quorum)
	case item.Name == "maxmemory":
		return p.freshLimit(set)
	}
	settings, otherwise := reference.ServerSettings(), deployfile.Default
	if desired.IsMasterOption(item.Name) {
		settings, otherwise = reference.MasterSettings(), func(name string) string { return p.s.liveSet(set.Name).Defaults[name] }
		if value, isLayoutDefault := deployfile.FromSpec(view).Set.Settings[item.Name]; isLayoutDefault {
			return value
		}
	}
	for _, s := range settings {
		if s.Name == item.Name {
			return s.Value
		}
	}
	return otherwise(item.Name)
}

func (p *planner) freshLimit(set deployfile.Set) string {
	limit := p.s.liveSet(set.Name).DerivedLimit
	if p.spec.SharesMemory() {
		limit, _, _ = p.derivedLimit(set)
	}
	return fmt.Sprintf("%dmb", max(limit, 0)>>20)
}

// release plans the end of the deleted items that selected accepts. A server that is down would keep the value
// that the sentinels no longer manage, so a revert needs all of them.
func (p *planner) release(set deployfile.Set, selected func(desired.Item) bool) {
	prefix := p.prefix(set.Name)
	for _, item := range p.deleted(set) {
		step := Step{Action: Release, Set: set.Name, Prefix: prefix, Values: map[desired.Item]string{item: ""}}
		switch {
		case !selected(item):
		case p.g.File.RevertsDeleted:
			step.Action, step.Blocked = Unmanage, p.incomplete
			for _, earlier := range p.Steps {
				if earlier.Set == set.Name {
					step.Blocked = cmp.Or(step.Blocked, earlier.Blocked)
				}
			}
			p.add(step, prefix, item)
		case item.Kind == desired.KindUser:
			p.add(step, prefix, item, "it can log in until you run vedette user delete "+item.Name)
		default:
			p.add(step, prefix, item, "it keeps its value")
		}
		if selected(item) && !p.g.File.RevertsDeleted {
			p.note("To have deleted lines undo their settings and users, add this to the file: deleted-lines: revert")
		}
	}
}

// followLines edits the bundles' configuration, from which a new host starts. It concerns the values that the
// sentinels do not give that host: those that are reverted, and those that are read only at startup.
func followLines(f *deployfile.File, s *State, spec *bundle.Spec, r *Record) (changes []string) {
	for _, set := range spec.Sets() {
		wanted, stays := f.Named(set.Name)
		has, prefix := deployfile.SetOf(set).Settings, s.Prefix(set.Name)
		for name := range has {
			if _, inFile := wanted.Settings[name]; stays && !inFile && f.RevertsDeleted {
				set = deployfile.WithLine(set, name, nil)
				set.SentinelSettings = spec.Only(set).WithLayoutDefaults()
			}
		}
		for name, value := range wanted.Settings {
			if old, hasLine := has[name]; deployfile.IsImmutable(name) && (!hasLine || old != value) {
				set = deployfile.WithLine(set, name, &value)
			}
		}
		if next := deployfile.SetOf(set).Settings; !maps.Equal(next, has) {
			for _, name := range slices.AppendSeq(slices.Collect(maps.Keys(has)), maps.Keys(next)) {
				if key := prefix + setting(name).String(); has[name] != next[name] && r.Values[key] == "" { // a host may have the line
					r.Values[key] = inDoubt
				}
			}
			spec.Put(set)
			changes = append(changes, "the settings of "+set.Name+" for new hosts")
		}
	}
	return changes
}
