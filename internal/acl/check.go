package acl

import (
	"slices"
	"strings"

	"github.com/vedette-ha/vedette/internal/text/glob"
)

// Request is a command somebody wants to run.
type Request struct {
	ID       int      // of the command, see [Commands.ID]
	Added    *Command // instead of ID: the command was added
	Args     [][]byte // all words of it
	Keys     []Key
	Channels []Channel

	// Databases has the NumDatabases that the command accesses.
	Databases    [2]Database
	NumDatabases int
}

// Key is a key a command names, and what it does with it.
type Key struct {
	Name        []byte
	Read, Write bool
}

// Channel is a channel a command publishes or subscribes to; Pattern: PSUBSCRIBE.
// Channels one unsubscribes from are never looked at: leave them out.
type Channel struct {
	Name    []byte
	Pattern bool
}

// Reason says what was denied.
type Reason int

// The reasons, the more telling ones last.
const (
	Allowed Reason = iota
	DeniedCommand
	DeniedKey
	DeniedAuth
	DeniedChannel
	DeniedDatabase
)

// String returns the word of ACL LOG.
func (r Reason) String() string {
	switch r {
	case DeniedCommand:
		return "command"
	case DeniedKey:
		return "key"
	case DeniedAuth:
		return "auth"
	case DeniedChannel:
		return "channel"
	case DeniedDatabase:
		return "database"
	}
	return "unknown"
}

// Denial is the outcome of a check. The zero value is none: allowed.
type Denial struct {
	Reason Reason
	Object string // the command's name, the key or the channel
}

// Error returns what the client is told, with its prefix; empty if it is allowed.
func (d Denial) Error(u *User) string {
	switch d.Reason {
	case DeniedCommand:
		return "NOPERM " + d.explain(u)
	case DeniedKey:
		return "NOPERM No permissions to access a key"
	case DeniedChannel:
		return "NOPERM No permissions to access a channel"
	case DeniedDatabase:
		return "NOPERM No permissions to access database"
	}
	return ""
}

// explain is what ACL DRYRUN says.
func (d Denial) explain(u *User) string {
	switch d.Reason {
	case DeniedCommand:
		return "User " + u.name + " has no permissions to run the '" + d.Object + "' command"
	case DeniedKey:
		return "User " + u.name + " has no permissions to access the '" + d.Object + "' key"
	case DeniedDatabase:
		return "User " + u.name + " has no permissions to access database " + d.Object
	}
	return "User " + u.name + " has no permissions to access the '" + d.Object + "' channel"
}

// Check reports whether u may run a command: whether one of its selectors allows all
// of it. Otherwise it names what the selector that came farthest stumbled over.
func (u *User) Check(r *Request) Denial {
	p := u.p.Load()
	if p.unlimited {
		return Denial{}
	}
	denied, at := Denial{DeniedCommand, u.table.nameOf(r)}, 0
	for i := -1; i < len(p.others); i++ {
		s := p.root
		if i >= 0 {
			s = p.others[i]
		}
		d, place := s.check(u.table, r)
		if d.Reason == Allowed {
			return Denial{}
		}
		if d.Reason > denied.Reason || d.Reason == denied.Reason && place > at {
			denied, at = d, place
		}
	}
	return denied
}

// check is Check of one selector; place tells how far it came.
func (s *selector) check(c *Commands, r *Request) (d Denial, place int) {
	if !s.allCommands && !s.allowsCommand(c, r) {
		return Denial{DeniedCommand, c.nameOf(r)}, 0
	}
	for _, db := range r.Databases[:r.NumDatabases] {
		if !s.databases.allows(db.Index) {
			return Denial{DeniedDatabase, string(db.Shown)}, 0
		}
	}
	if !s.allKeys {
		for i, k := range r.Keys {
			if !s.allowsKey(k) {
				return Denial{DeniedKey, string(k.Name)}, i + 1
			}
		}
	}
	if !s.allChannels {
		for i, ch := range r.Channels {
			if !s.allowsChannel(ch) {
				return Denial{DeniedChannel, string(ch.Name)}, i + 1
			}
		}
	}
	return Denial{}, 0
}

func (c *Commands) nameOf(r *Request) string {
	if r.Added != nil {
		return r.Added.Name
	}
	return c.list[r.ID].Name
}

func (s *selector) allowsCommand(c *Commands, r *Request) bool {
	if r.Added != nil {
		return s.allowsAdded(r)
	}
	return c.list[r.ID].Open || s.has(r.ID) || s.allowsFirstArg(c, r)
}

func (s *selector) allowsFirstArg(c *Commands, r *Request) bool {
	at := 1
	if c.parent[r.ID] >= 0 {
		at = 2
	}
	if len(r.Args) <= at {
		return false
	}
	args, some := s.firstArgs[r.ID]
	return some && args.Has(strings.ToLower(string(r.Args[at])))
}

func (s *selector) allowsKey(k Key) bool {
	for _, p := range s.keys.All() {
		if (p.read || !k.Read) && (p.write || !k.Write) && glob.Match(p.pattern, k.Name) {
			return true
		}
	}
	return false
}

func (s *selector) allowsChannel(ch Channel) bool {
	for p := range s.channels.All() {
		if ch.Pattern && p == string(ch.Name) || !ch.Pattern && glob.Match(p, ch.Name) {
			return true
		}
	}
	return false
}

// ReadsAll reports whether u may run a command and read every key of database db: whether
// one of its selectors allows both.
func (u *User) ReadsAll(id, db int) bool {
	p := u.p.Load()
	return p.root.readsAll(u.table, id, db) || slices.ContainsFunc(p.others, func(s *selector) bool { return s.readsAll(u.table, id, db) })
}

func (s *selector) readsAll(c *Commands, id, db int) bool {
	if !s.databases.allows(db) || !s.allCommands && !c.list[id].Open && !s.has(id) {
		return false
	}
	return s.allKeys || s.keys.Get("*").read
}

// HasPrefix reports whether u may run a command and read every key that begins with prefix, or
// with writes change it.
func (u *User) HasPrefix(id, db int, prefix string, writes bool) bool {
	reads := func(s *selector) bool {
		if !s.databases.allows(db) || !s.allCommands && !u.table.list[id].Open && !s.has(id) {
			return false
		}
		if s.allKeys {
			return true
		}
		for pattern, may := range s.keys.All() {
			begin, whole := strings.CutSuffix(pattern, "*")
			if (may.read && !writes || may.write && writes) && whole && !strings.ContainsAny(begin, `*?[\`) && strings.HasPrefix(prefix, begin) {
				return true
			}
		}
		return false
	}
	p := u.p.Load()
	return reads(p.root) || slices.ContainsFunc(p.others, reads)
}

// MaySubscribe reports whether u may listen to a channel: after its permissions have
// changed, subscriptions it has may not be allowed any more.
func (u *User) MaySubscribe(ch Channel) bool {
	p := u.p.Load()
	if p.root.allChannels || p.root.allowsChannel(ch) {
		return true
	}
	for _, s := range p.others {
		if s.allChannels || s.allowsChannel(ch) {
			return true
		}
	}
	return false
}

// Lacks reports whether a rule takes a command away from u by its name.
func (u *User) Lacks(command string) bool {
	p := u.p.Load()
	return slices.ContainsFunc(append([]*selector{p.root}, p.others...), func(s *selector) bool {
		return s.rules.Has(command) && !s.rules.Get(command)
	})
}
