package update

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/vedette-ha/vedette/internal/desired"
	"github.com/vedette-ha/vedette/internal/reference"
	"github.com/vedette-ha/vedette/internal/text/conf"
)

// Outcome says what becomes of an item that differs from the reference.
type Outcome int

// Values of [Outcome].
const (
	Changed Outcome = iota
	Kept            // the operator chose otherwise
	Failed          // the update is incomplete
)

// Process is a data server or a sentinel.
type Process struct {
	Addr     string
	Sentinel bool
}

// Step is the decision about one item of one process.
type Step struct {
	Process
	Outcome Outcome
	Text    string // contains no secret
	command []any  // of a Changed step
}

// state is what was read from one process.
type state struct {
	Process
	problem string // why it could not be read; the other fields are then unset
	// The options of a data server are its settings, and those of a sentinel the replica set's.
	options map[string]desired.Option
	users   map[string]desired.User
}

// merge holds the two revisions of the reference, and what the operator has the sentinels manage.
type merge struct {
	from, to *reference.Deployment
	managed  desired.Summary
}

// plan returns the steps for all processes.
func (m *merge) plan(states []state) (steps []Step) {
	// The sentinels share the replica set's options, so none may change while one of them is too old.
	oldSentinel := slices.ContainsFunc(states, func(s state) bool { return s.Sentinel && len(m.unknownOptions(s)) > 0 })
	for _, s := range states {
		if s.problem != "" {
			steps = append(steps, Step{Process: s.Process, Outcome: Failed, Text: s.problem})
			continue
		}
		if unknown := m.unknownOptions(s); len(unknown) > 0 {
			steps = append(steps, Step{Process: s.Process, Outcome: Failed, Text: "too old for " + strings.Join(unknown, ", ") + "; upgrade first"})
		}
		for _, setting := range settingsOf(m.to, s.Process) {
			if _, known := s.options[setting.Name]; known && !(s.Sentinel && oldSentinel) {
				steps = append(steps, m.mergeSetting(s, setting)...)
			}
		}
		for _, u := range usersOf(m.to, s.Process) {
			steps = append(steps, m.mergeUser(s, u)...)
		}
	}
	return steps
}

func settingsOf(d *reference.Deployment, p Process) []reference.Setting {
	if p.Sentinel {
		return d.MasterSettings()
	}
	return d.ServerSettings()
}

func usersOf(d *reference.Deployment, p Process) []reference.User {
	if p.Sentinel {
		return d.SentinelUsers()
	}
	return d.ServerUsers()
}

// valueIn returns the value that d gives a setting, or "".
func valueIn(d *reference.Deployment, p Process, name string) string {
	for _, s := range settingsOf(d, p) {
		if s.Name == name {
			return s.Value
		}
	}
	return ""
}

// unknownOptions returns the settings that a process is too old for. Every version has those of the first
// revision, although old sentinels report none.
func (m *merge) unknownOptions(s state) (names []string) {
	first := &reference.Deployment{Without: reference.AddedAfter(0)}
	for _, setting := range settingsOf(m.to, s.Process) {
		if _, known := s.options[setting.Name]; !known && s.problem == "" && valueIn(first, s.Process, setting.Name) == "" {
			names = append(names, setting.Name)
		}
	}
	return names
}

func (m *merge) mergeSetting(s state, want reference.Setting) []Step {
	live, before := s.options[want.Name], valueIn(m.from, s.Process, want.Name)
	if s.Sentinel { // one that has just restarted may not have the operator's latest choice yet
		live = m.managed.MasterOptions[want.Name]
	}
	step := Step{Process: s.Process, Text: "set " + want.Directive(), command: []any{"CONFIG", "SET", want.Name, want.Value}}
	switch {
	case live.Value == want.Value:
		return nil
	case live.Value != cmp.Or(before, live.Default) || m.chosen(s.Process, want.Name),
		want.Name == "save" && s.options["appendonly"].Value != "yes",              // its only persistence
		want.Name == "no-loss" && m.managed.MasterOptions[want.Name].Value == "no": // disabled with SENTINEL SET
		step = Step{Process: s.Process, Outcome: Kept, Text: fmt.Sprintf("%s %s (the reference has %s)", want.Name, live.Value, cmp.Or(want.Value, `""`))}
	case s.Sentinel:
		step.command = []any{"SENTINEL", "SET", m.to.Master, want.Name, want.Value}
	}
	return []Step{step}
}

// chosen reports whether the operator has named a setting, even if only to confirm its default.
func (m *merge) chosen(p Process, name string) bool {
	lines, prefix := m.to.ExtraServerLines, []string{name}
	if p.Sentinel {
		lines, prefix = m.to.ExtraSentinelLines, []string{"sentinel", name}
	}
	return m.isManaged(p, desired.Item{Kind: desired.KindSetting, Name: name}) || slices.ContainsFunc(lines, func(line string) bool {
		words, _ := conf.SplitArgs(line) // the directory has validated it
		return len(words) > len(prefix) && slices.EqualFunc(words[:len(prefix)], prefix, strings.EqualFold)
	})
}

// isManaged reports whether vedette config or vedette user has been used on an item of a data server.
func (m *merge) isManaged(p Process, item desired.Item) bool {
	_, managed := m.managed.Settings[item.Name]
	if item.Kind == desired.KindUser {
		managed = slices.Contains(m.managed.Users, item.Name) || slices.Contains(m.managed.Deleted, item.Name)
	}
	return !p.Sentinel && (managed || slices.Contains(m.managed.Ignored, item))
}

func (m *merge) mergeUser(s state, u reference.User) []Step {
	step := func(outcome Outcome, text string, rules ...string) []Step {
		command := []any{"ACL", "SETUSER", u.Name}
		for _, rule := range rules {
			command = append(command, rule)
		}
		return []Step{{Process: s.Process, Outcome: outcome, Text: text, command: command}}
	}
	old := usersOf(m.from, s.Process)
	i := slices.IndexFunc(old, func(o reference.User) bool { return o.Name == u.Name })
	hash, managed := desired.Hash(m.to.Secrets[u.Password]), m.isManaged(s.Process, desired.Item{Kind: desired.KindUser, Name: u.Name})
	live, exists := s.users[u.Name]
	switch {
	case !exists && (i >= 0 || managed):
		return step(Kept, "no user "+u.Name)
	case !exists:
		return step(Changed, "add the user "+u.Name, desired.User{}.With("on", "#"+hash).With(strings.Fields(u.Rules)...).Rules()...)
	case i < 0 && !slices.Contains(live.Hashes, hash):
		return step(Failed, fmt.Sprintf("a user %s exists with another password; write that to %s, or delete the user", u.Name, u.Password))
	}
	have, want := live.Permissions(), permissions(u)
	lacking := subtract(want, have)
	if len(lacking) == 0 {
		return nil
	}
	// A user that the operator has restricted gains nothing.
	denies := slices.ContainsFunc(subtract(have, want), func(rule string) bool { return strings.HasPrefix(rule, "-") })
	if i < 0 || managed || denies || len(subtract(permissions(old[i]), have)) > 0 {
		return step(Kept, fmt.Sprintf("the user %s without the rules %s", u.Name, strings.Join(lacking, " ")))
	}
	return step(Changed, fmt.Sprintf("give the user %s %s", u.Name, strings.Join(lacking, " ")), lacking...)
}

func permissions(u reference.User) []string {
	return desired.User{}.With(strings.Fields(u.Rules)...).Permissions()
}

func subtract(rules, others []string) []string {
	return slices.DeleteFunc(slices.Clone(rules), func(rule string) bool { return slices.Contains(others, rule) })
}
