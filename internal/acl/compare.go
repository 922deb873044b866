package acl

import "slices"

// Covers reports whether u is certain to allow every request that v allows. It compares patterns as text, so it can
// be false for equivalent users. Both must have the same command table.
func (u *User) Covers(v *User) bool {
	selectors := func(u *User) []*selector { p := u.p.Load(); return append([]*selector{p.root}, p.others...) }
	for _, t := range selectors(v) {
		if !slices.ContainsFunc(selectors(u), func(s *selector) bool { return s.coversCommands(u.table, t) && s.coversData(t) }) {
			return false
		}
	}
	return true
}

func (s *selector) coversCommands(c *Commands, t *selector) bool {
	for id, cmd := range c.list {
		if cmd.Open || s.has(id) {
			continue
		}
		ours, theirs := s.firstArgs[id], t.firstArgs[id]
		if t.has(id) || slices.ContainsFunc(theirs.Keys(), func(arg string) bool { return !ours.Has(arg) }) {
			return false
		}
	}
	return s.futureCommands || !t.futureCommands
}

func (s *selector) coversData(t *selector) bool {
	hasKeys := func(k keyPattern) bool {
		permits := func(own keyPattern) bool { return (own.read || !k.read) && (own.write || !k.write) }
		return s.allKeys || permits(s.keys.Get(k.pattern)) || permits(s.keys.Get("*"))
	}
	for _, k := range t.keys.All() {
		if !hasKeys(k) {
			return false
		}
	}
	switch {
	case t.allKeys && !hasKeys(keyPattern{"*", true, true}):
	case !s.allChannels && (t.allChannels || slices.ContainsFunc(t.channels.Keys(), func(p string) bool { return !s.channels.Has(p) })):
	case s.databases.restricted && !t.databases.restricted:
	default:
		return !slices.ContainsFunc(t.databases.allowed, func(db int) bool { return !s.databases.allows(db) })
	}
	return false
}
