package desired

import (
	"cmp"
	"slices"
)

// Tracker decides which managed items one server process lacks. The zero value is ready for use.
//
// A server may print a value differently than it was given: 1gb as 1073741824, or ACL rules in another
// order. A Tracker therefore remembers how the server printed each value that it has accepted.
type Tracker struct {
	settings map[string][2]string // the value given, and as printed
	users    map[string][2]User
}

// Outdated returns the items of s that server does not have yet, in the order in which to apply them: a
// new login must exist before masterauth refers to it, and the old one is deleted last.
func (t *Tracker) Outdated(s *State, server *Server) []Item {
	items := slices.DeleteFunc(s.Items(), func(item Item) bool { return t.has(s, server, item) })
	rank := func(item Item) int {
		switch {
		case item.Kind == KindSetting:
			return 1
		case s.Users[item.Name] == nil:
			return 2
		}
		return 0
	}
	slices.SortStableFunc(items, func(a, b Item) int { return cmp.Compare(rank(a), rank(b)) })
	return items
}

func (t *Tracker) has(s *State, server *Server, item Item) bool {
	if item.Kind == KindSetting {
		want := s.Settings[item.Name]
		got, listed := server.Settings[item.Name]
		accepted, known := t.settings[item.Name]
		return listed && (got == want || known && accepted == [2]string{want, got})
	}
	want := s.Users[item.Name]
	got, exists := server.Users[item.Name]
	if want == nil || !exists {
		return want == nil && !exists
	}
	accepted, known := t.users[item.Name]
	return want.equal(got) || known && want.equal(accepted[0]) && got.equal(accepted[1]) && want.difference(got, false) == ""
}

// Accepted records that the server has accepted an item of s, and that after was read afterwards.
func (t *Tracker) Accepted(s *State, item Item, after *Server) {
	if t.settings == nil {
		t.settings, t.users = map[string][2]string{}, map[string][2]User{}
	}
	if item.Kind == KindSetting {
		t.settings[item.Name] = [2]string{s.Settings[item.Name], after.Settings[item.Name]}
	} else if u := s.Users[item.Name]; u != nil {
		t.users[item.Name] = [2]User{*u, after.Users[item.Name]}
	}
}

// Command returns the command that gives a server the desired value of a managed item.
func (s *State) Command(item Item) []string {
	switch u := s.Users[item.Name]; {
	case item.Kind == KindSetting:
		return []string{"CONFIG", "SET", item.Name, s.Settings[item.Name]}
	case u == nil:
		return []string{"ACL", "DELUSER", item.Name}
	default:
		return append([]string{"ACL", "SETUSER", item.Name}, u.Rules()...)
	}
}
