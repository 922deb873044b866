package acl

import (
	"slices"
	"strings"

	"github.com/vedette-ha/vedette/internal/text/glob"
)

// Request describes a command call for a permission check.
type Request struct {
	ID       int      // see [Commands.ID]
	Added    *Command // set instead of ID for a module command
	Args     [][]byte // including the command name
	Keys     []Key
	Channels []Channel

	// Databases[:NumDatabases] are the databases that the command accesses.
	Databases    [2]Database
	NumDatabases int
}

// Key is a key argument and the access that it requires.
type Key struct {
	Name        []byte
	Read, Write bool
}

// Channel is a channel that a command publishes or subscribes to. Pattern is set for PSUBSCRIBE.
// Unsubscribing needs no permission, so omit those channels.
type Channel struct {
	Name    []byte
	Pattern bool
}

// Reason says what was denied.
type Reason int

// Denial reasons. If a user's selectors deny a request for different reasons, the reason with the
// highest value is reported.
const (
	Allowed Reason = iota
	DeniedCommand
	DeniedKey
	DeniedAuth
	DeniedChannel
	DeniedDatabase
	DeniedCertificate // it names no enabled user
)

// String returns the reason as shown by ACL LOG.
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
	case DeniedCertificate:
		return "tls-cert"
	}
	return "unknown"
}

// Denial is the result of a permission check. The zero value means allowed.
type Denial struct {
	Reason Reason
	Object string // the command's name, the key or the channel
}

// Error returns the NOPERM error reply, or "" if the request is allowed.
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

// explain returns the detailed message used by ACL DRYRUN.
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

// Check allows r if one of u's selectors permits the entire request. Otherwise it returns the denial
// from the selector that came closest to matching.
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
		d, pos := s.check(u.table, r)
		if d.Reason == Allowed {
			return Denial{}
		}
		if d.Reason > denied.Reason || d.Reason == denied.Reason && pos > at {
			denied, at = d, pos
		}
	}
	return denied
}

// AllowsAnyArguments reports whether Check would allow the built-in command id for all keys, channels and databases.
func (u *User) AllowsAnyArguments(id int) bool {
	s := u.p.Load().root
	return s.allKeys && s.allChannels && !s.databases.restricted && (s.allCommands || s.has(id))
}

// check tests r against one selector. pos is the 1-based index of the denied key or channel.
func (s *selector) check(c *Commands, r *Request) (d Denial, pos int) {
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
		return s.allowsModuleCommand(r)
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

// HasPrefix reports whether u may run command id in db and read (or, if writes is set, write) every key
// that starts with prefix.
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

// MaySubscribe reports whether u may subscribe to ch. It is used to recheck existing subscriptions
// after a permission change.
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

// MayRun reports whether u may run a command, given by its ACL name such as "config|set", on the channels.
// It is false for an unknown command.
func (u *User) MayRun(command string, channels ...string) bool {
	id, known := u.table.lookup(command)
	r := Request{ID: id}
	for word := range strings.SplitSeq(command, "|") {
		r.Args = append(r.Args, []byte(word))
	}
	for _, name := range channels {
		r.Channels = append(r.Channels, Channel{Name: []byte(name)})
	}
	return known && u.Check(&r).Reason == Allowed
}

// HasKeys reports whether one of u's selectors permits any key.
func (u *User) HasKeys() bool {
	p := u.p.Load()
	hasKeys := func(s *selector) bool { return s.allKeys || s.keys.Len() > 0 }
	return hasKeys(p.root) || slices.ContainsFunc(p.others, hasKeys)
}

// Lacks reports whether one of u's selectors has an explicit -command rule.
func (u *User) Lacks(command string) bool {
	p := u.p.Load()
	return slices.ContainsFunc(append([]*selector{p.root}, p.others...), func(s *selector) bool {
		return s.rules.Has(command) && !s.rules.Get(command)
	})
}
