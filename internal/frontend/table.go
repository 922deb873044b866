package frontend

import (
	"bytes"
	"errors"
	"maps"
	"slices"
	"strings"

	"github.com/vedette-ha/vedette/internal/acl"
	"github.com/vedette-ha/vedette/internal/resp"
)

// Flags is a set of command flags, which the dispatcher checks before execution.
type Flags uint32

// The flags of commands.jsonl, in the order COMMAND INFO lists them.
const (
	Write Flags = 1 << iota
	ReadOnly
	DenyOOM
	Module
	Admin
	PubSub
	NoScript
	Blocking
	Loading // may run while the dataset is loading
	Stale   // may run on a replica that lost its master
	SkipMonitor
	SkipSlowlog
	Asking
	Fast
	NoAuth
	MayReplicate
	Sentinel
	OnlySentinel
	NoMandatoryKeys
	Protected
	NoAsyncLoading
	NoMulti
	AllowBusy
	TouchesArbitraryKeys
)

type flagName struct{ data, wire string }

// flagNames maps each flag's name in commands.jsonl to its name in COMMAND INFO, which is empty for
// hidden flags.
var flagNames = [...]flagName{
	{"WRITE", "write"}, {"READONLY", "readonly"}, {"DENYOOM", "denyoom"}, {"MODULE", "module"},
	{"ADMIN", "admin"}, {"PUBSUB", "pubsub"}, {"NOSCRIPT", "noscript"}, {"BLOCKING", "blocking"},
	{"LOADING", "loading"}, {"STALE", "stale"}, {"SKIP_MONITOR", "skip_monitor"},
	{"SKIP_SLOWLOG", "skip_slowlog"}, {"ASKING", "asking"}, {"FAST", "fast"}, {"NO_AUTH", "no_auth"},
	{"MAY_REPLICATE", "may_replicate"}, {"SENTINEL", ""}, {"ONLY_SENTINEL", ""},
	{"NO_MANDATORY_KEYS", "no_mandatory_keys"}, {"PROTECTED", ""}, {"NO_ASYNC_LOADING", "no_async_loading"},
	{"NO_MULTI", "no_multi"}, {"ALLOW_BUSY", "allow_busy"}, {"TOUCHES_ARBITRARY_KEYS", ""},
}

// Spec is a command's metadata. All fields except Stats and Gone are immutable.
type Spec struct {
	ID     int    // index in [Role.ACL]; -1 for a module command
	Name   string // as in commands.jsonl: "CONFIG GET"
	Full   string // as in replies and statistics: "config|get"
	Arity  int    // -n means at least n; includes command and subcommand names
	Flags  Flags
	Doc    *Doc
	Script bool         // runs a script or function, which may declare its own flags
	Slots  SlotArgs     // for cluster mode
	Added  *acl.Command // set for a module command; see [Table.Offer]
	Gone   bool         // the module command has been unregistered
	Stats  Stats
}

func specOf(id int, d *Doc) Spec {
	s := Spec{ID: id, Name: d.Name, Full: d.fullName(), Arity: d.Arity, Doc: d}
	for _, word := range d.Flags {
		s.Flags |= flagByName(word)
	}
	s.Slots = s.slotArgs()
	s.Script = strings.HasPrefix(d.Name, "EVAL") || strings.HasPrefix(d.Name, "FCALL")
	return s
}

// Has reports whether any of the flags is set.
func (s *Spec) Has(f Flags) bool { return s.Flags&f != 0 }

// ArityOK reports whether n arguments, including the command name, satisfy the arity.
func (s *Spec) ArityOK(n int) bool {
	if s.Arity >= 0 {
		return n == s.Arity
	}
	return n >= -s.Arity
}

// Group returns the command's group, as in COMMAND DOCS.
func (s *Spec) Group() string { return s.Doc.Group }

// RunsSubscribed reports whether the command is allowed in RESP2 subscriber mode.
func (s *Spec) RunsSubscribed() bool {
	switch s.Name {
	case "PING", "SUBSCRIBE", "PSUBSCRIBE", "SSUBSCRIBE", "UNSUBSCRIBE", "PUNSUBSCRIBE", "SUNSUBSCRIBE", "QUIT", "RESET":
		return true
	}
	return false
}

// Row is a command table entry. It binds a name ("GET", or "CONFIG GET" for a subcommand) to a handler,
// whose type depends on the role.
type Row[Run any] struct {
	Name string
	Run  Run
}

// Command is a handler together with its metadata.
type Command[Run any] struct {
	Spec
	Run    Run // nil for a container that only has subcommands
	Parent *Command[Run]
	Subs   []*Command[Run] // in table order

	owner string // who registered it with Offer; empty if built in

	hasHandler bool                     // Run is not nil
	subs       map[string]*Command[Run] // by upper-case name
}

// Table is the command table. It is safe for concurrent reads, except for Stats.
type Table[Run any] struct {
	byName         map[string]*Command[Run]
	byOriginalName map[string]*Command[Run] // byName before [Table.Rename]; nil if nothing was renamed
	list           []*Command[Run]          // top level, sorted by name as commands.jsonl is
	unimplemented  map[string]bool          // commands with metadata but no handler
}

// NewTable joins handlers with the role's command metadata. It panics if a handler has no metadata or
// is registered twice.
func NewTable[Run any](role Role, families ...[]Row[Run]) *Table[Run] {
	rows := make(map[string]Row[Run])
	for _, family := range families {
		for _, r := range family {
			if _, dup := rows[r.Name]; dup {
				panic("frontend: duplicate handler for " + r.Name)
			}
			rows[r.Name] = r
		}
	}
	t := &Table[Run]{byName: make(map[string]*Command[Run]), unimplemented: make(map[string]bool)}
	docs := role.Docs()
	for i := range docs {
		d := &docs[i]
		r, runs := rows[d.Name]
		delete(rows, d.Name)
		c := &Command[Run]{Spec: specOf(i, d), Run: r.Run, hasHandler: runs}
		if parent, word, isSub := strings.Cut(d.Name, " "); !isSub {
			t.byName[d.Name] = c
			t.list = append(t.list, c)
		} else if p := t.byName[parent]; p != nil && runs {
			p.addSub(word, c)
		}
	}
	t.dropEmptyContainers()
	for name := range rows {
		panic("frontend: no description for " + name)
	}
	return t
}

func (c *Command[Run]) addSub(word string, sub *Command[Run]) {
	sub.Parent = c
	if c.subs == nil {
		c.subs = make(map[string]*Command[Run])
	}
	c.subs[word] = sub
	c.Subs = append(c.Subs, sub)
}

// dropEmptyContainers removes commands that have neither a handler nor subcommands.
func (t *Table[Run]) dropEmptyContainers() {
	for name, c := range t.byName {
		if !c.hasHandler && len(c.Subs) == 0 {
			delete(t.byName, name)
			t.unimplemented[name] = true
		}
	}
	t.list = slices.DeleteFunc(t.list, func(c *Command[Run]) bool { return t.byName[c.Name] == nil })
}

func flagByName(word string) Flags {
	for i, n := range flagNames {
		if n.data == word {
			return 1 << i
		}
	}
	panic("frontend: unknown flag " + word)
}

// FlagWords lists the flags as COMMAND INFO shows them.
func (s *Spec) FlagWords() []string {
	var words []string
	for i, n := range flagNames {
		if 1<<i == AllowBusy && s.MovableKeys() {
			words = append(words, "movablekeys")
		}
		if s.Has(1<<i) && n.wire != "" {
			words = append(words, n.wire)
		}
	}
	return words
}

// maxName is the maximum length of a command name.
const maxName = 32

// Lookup returns the top-level command with the given name (case-insensitive), or nil. Use
// [Command.Sub] to resolve subcommands.
func (t *Table[Run]) Lookup(name []byte) *Command[Run] {
	var buf [maxName]byte
	if len(name) > maxName {
		return nil
	}
	return t.byName[string(tableKey(buf[:0], name))]
}

// tableKey appends the lookup key for a command name to dst. It maps _FT.X to FT.X, because Redis 8
// replicates search commands with that underscore.
func tableKey(dst, name []byte) []byte {
	key := upper(dst, name)
	if len(key) > 4 && string(key[:4]) == "_FT." {
		return key[1:]
	}
	return key
}

// Original is like Lookup, but also finds renamed and disabled commands by their original names, which
// the AOF uses.
func (t *Table[Run]) Original(name []byte) *Command[Run] {
	if t.byOriginalName == nil {
		return t.Lookup(name)
	}
	var buf [maxName]byte
	if len(name) > maxName {
		return nil
	}
	if c := t.byOriginalName[string(tableKey(buf[:0], name))]; c != nil {
		return c
	}
	return t.Lookup(name)
}

// Sub returns the subcommand with the given name (case-insensitive), or nil.
func (c *Command[Run]) Sub(name []byte) *Command[Run] {
	var buf [maxName]byte
	if len(name) > maxName {
		return nil
	}
	return c.subs[string(upper(buf[:0], name))]
}

// Find resolves args to a command or subcommand and checks its arity. Errors match Redis. On an arity
// error it also returns the command.
func (t *Table[Run]) Find(args [][]byte) (*Command[Run], error) {
	c := t.Lookup(args[0])
	if c == nil {
		return nil, resp.UnknownCommand(args)
	}
	return c.For(args)
}

// For is like Find, for a caller that has already resolved args[0] to c.
func (c *Command[Run]) For(args [][]byte) (*Command[Run], error) {
	if len(c.Subs) > 0 && len(args) > 1 {
		sub := c.Sub(args[1])
		if sub == nil {
			return nil, resp.UnknownSubcommand(c.Name, args[1])
		}
		c = sub
	}
	if !c.hasHandler || !c.ArityOK(len(args)) {
		return c, resp.BadArity(c.Full)
	}
	return c, nil
}

// Named looks up a case-insensitive full name such as "get" or "config|get". It returns nil if there is
// no such command.
func (t *Table[Run]) Named(name []byte) *Command[Run] {
	top, sub, isSub := bytes.Cut(name, []byte("|"))
	c := t.Lookup(top)
	if c == nil || !isSub {
		return c
	}
	return c.Sub(sub)
}

// IsContainer reports whether the command has subcommands.
func (c *Command[Run]) IsContainer() bool { return len(c.Subs) > 0 }

// Rename implements rename-command; an empty name disables the command. It must be called before the
// table is in use. Renaming an unimplemented Redis command is a no-op, so existing configuration files
// still load.
func (t *Table[Run]) Rename(old, name string) error {
	key := strings.ToUpper(old)
	c := t.byName[key]
	if c == nil && t.unimplemented[key] {
		return nil
	}
	if c == nil {
		return errors.New("No such command in rename-command")
	}
	if t.byOriginalName == nil {
		t.byOriginalName = maps.Clone(t.byName)
	}
	delete(t.byName, key)
	if name == "" {
		t.list = slices.DeleteFunc(t.list, func(o *Command[Run]) bool { return o == c })
		return nil
	}
	if t.byName[strings.ToUpper(name)] != nil {
		return errors.New("Target command name already exists")
	}
	t.byName[strings.ToUpper(name)] = c
	return nil
}

// All lists the top-level commands in a fixed order.
func (t *Table[Run]) All() []*Command[Run] { return t.list }

func upper(dst, s []byte) []byte {
	for _, ch := range s {
		if 'a' <= ch && ch <= 'z' {
			ch -= 'a' - 'A'
		}
		dst = append(dst, ch)
	}
	return dst
}
