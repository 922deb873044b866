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

// Flags says what dispatch must know of a command before it runs.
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
	Loading // may run while a data set is loaded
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

// flagNames pairs the word in commands.jsonl with the word on the wire ("" for a
// flag COMMAND INFO does not show).
var flagNames = [...]flagName{
	{"WRITE", "write"}, {"READONLY", "readonly"}, {"DENYOOM", "denyoom"}, {"MODULE", "module"},
	{"ADMIN", "admin"}, {"PUBSUB", "pubsub"}, {"NOSCRIPT", "noscript"}, {"BLOCKING", "blocking"},
	{"LOADING", "loading"}, {"STALE", "stale"}, {"SKIP_MONITOR", "skip_monitor"},
	{"SKIP_SLOWLOG", "skip_slowlog"}, {"ASKING", "asking"}, {"FAST", "fast"}, {"NO_AUTH", "no_auth"},
	{"MAY_REPLICATE", "may_replicate"}, {"SENTINEL", ""}, {"ONLY_SENTINEL", ""},
	{"NO_MANDATORY_KEYS", "no_mandatory_keys"}, {"PROTECTED", ""}, {"NO_ASYNC_LOADING", "no_async_loading"},
	{"NO_MULTI", "no_multi"}, {"ALLOW_BUSY", "allow_busy"}, {"TOUCHES_ARBITRARY_KEYS", ""},
}

// Spec describes a command, for both roles. All but Stats and Gone is constant.
type Spec struct {
	ID     int    // see [Role.ACL]; -1: Added
	Name   string // as in commands.jsonl: "CONFIG GET"
	Full   string // as replies and statistics write it: "config|get"
	Arity  int    // -n is at least n; a subcommand counts its container
	Flags  Flags
	Doc    *Doc
	Script bool         // runs a script or function, which may say itself what it needs
	Slots  SlotWords    // for cluster mode
	Added  *acl.Command // of a command that was added: see [Table.Offer]
	Gone   bool         // and taken away
	Stats  Stats
}

func specOf(id int, d *Doc) Spec {
	s := Spec{ID: id, Name: d.Name, Full: d.fullName(), Arity: d.Arity, Doc: d}
	for _, word := range d.Flags {
		s.Flags |= flagByName(word)
	}
	s.Slots = s.slotWords()
	s.Script = strings.HasPrefix(d.Name, "EVAL") || strings.HasPrefix(d.Name, "FCALL")
	return s
}

// Has reports whether any of the flags is set.
func (s *Spec) Has(f Flags) bool { return s.Flags&f != 0 }

// ArityOK reports whether a command of n words, its name included, may run.
func (s *Spec) ArityOK(n int) bool {
	if s.Arity >= 0 {
		return n == s.Arity
	}
	return n >= -s.Arity
}

// Group is the family, as in COMMAND DOCS.
func (s *Spec) Group() string { return s.Doc.Group }

// RunsSubscribed reports whether a client of RESP2 that listens to something may send the
// command.
func (s *Spec) RunsSubscribed() bool {
	switch s.Name {
	case "PING", "SUBSCRIBE", "PSUBSCRIBE", "SSUBSCRIBE", "UNSUBSCRIBE", "PUNSUBSCRIBE", "SUNSUBSCRIBE", "QUIT", "RESET":
		return true
	}
	return false
}

// Row joins a command's name ("GET", or "CONFIG GET" for a subcommand) with what runs it: a
// function of the role's own type.
type Row[Run any] struct {
	Name string
	Run  Run
}

// Command is a row with its description.
type Command[Run any] struct {
	Spec
	Run    Run // nil for a container, whose subcommands run
	Parent *Command[Run]
	Subs   []*Command[Run] // in table order

	owner string // who added it; "": the program

	runs bool                     // Run is not nil
	subs map[string]*Command[Run] // by upper-case name
}

// Table is every command that a process runs, found by name. Safe for concurrent reading,
// Stats apart.
type Table[Run any] struct {
	byName map[string]*Command[Run]
	first  map[string]*Command[Run] // by the names they had before [Table.Rename]; nil: byName
	list   []*Command[Run]          // top level, sorted by name as commands.jsonl is
	absent map[string]bool          // the commands of the role that have no row
}

// NewTable joins families of rows with their descriptions. It panics on a row
// that has none, and on a name that comes twice: both are our own mistakes.
func NewTable[Run any](role Role, families ...[]Row[Run]) *Table[Run] {
	rows := make(map[string]Row[Run])
	for _, family := range families {
		for _, r := range family {
			if _, dup := rows[r.Name]; dup {
				panic("port: two rows for " + r.Name)
			}
			rows[r.Name] = r
		}
	}
	t := &Table[Run]{byName: make(map[string]*Command[Run]), absent: make(map[string]bool)}
	docs := role.Docs()
	for i := range docs {
		d := &docs[i]
		r, runs := rows[d.Name]
		delete(rows, d.Name)
		c := &Command[Run]{Spec: specOf(i, d), Run: r.Run, runs: runs}
		if parent, word, isSub := strings.Cut(d.Name, " "); !isSub {
			t.byName[d.Name] = c
			t.list = append(t.list, c)
		} else if p := t.byName[parent]; p != nil && runs {
			p.addSub(word, c)
		}
	}
	t.dropEmptyContainers()
	for name := range rows {
		panic("port: no description for " + name)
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

// dropEmptyContainers forgets the commands that nothing runs.
func (t *Table[Run]) dropEmptyContainers() {
	for name, c := range t.byName {
		if !c.runs && len(c.Subs) == 0 {
			delete(t.byName, name)
			t.absent[name] = true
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
	panic("port: unknown flag " + word)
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

// maxName is longer than any command's name.
const maxName = 32

// Lookup finds a command by its first word, in any case; nil if there is none. A
// container is returned as such: see [Command.Sub].
func (t *Table[Run]) Lookup(name []byte) *Command[Run] {
	var buf [maxName]byte
	if len(name) > maxName {
		return nil
	}
	return t.byName[string(tableKey(buf[:0], name))]
}

// tableKey appends the key of a command's name to dst. Redis 8 propagates FT.X as _FT.X.
func tableKey(dst, name []byte) []byte {
	key := upper(dst, name)
	if len(key) > 4 && string(key[:4]) == "_FT." {
		return key[1:]
	}
	return key
}

// Original is Lookup by the name a command had before it was renamed or taken away: what
// an append-only file says.
func (t *Table[Run]) Original(name []byte) *Command[Run] {
	if t.first == nil {
		return t.Lookup(name)
	}
	var buf [maxName]byte
	if len(name) > maxName {
		return nil
	}
	if c := t.first[string(tableKey(buf[:0], name))]; c != nil {
		return c
	}
	return t.Lookup(name)
}

// Sub finds a container's subcommand, in any case; nil if there is none.
func (c *Command[Run]) Sub(name []byte) *Command[Run] {
	var buf [maxName]byte
	if len(name) > maxName {
		return nil
	}
	return c.subs[string(upper(buf[:0], name))]
}

// Find is the command that a request runs. With the error of Redis, it is the one that refuses,
// or nil.
func (t *Table[Run]) Find(args [][]byte) (*Command[Run], error) {
	c := t.Lookup(args[0])
	if c == nil {
		return nil, resp.UnknownCommand(args)
	}
	return c.For(args)
}

// For is the command that a request with these words runs, given the one
// that the first of them names: that one, or its subcommand. Errors are as those of Find.
func (c *Command[Run]) For(args [][]byte) (*Command[Run], error) {
	if len(c.Subs) > 0 && len(args) > 1 {
		sub := c.Sub(args[1])
		if sub == nil {
			return nil, resp.UnknownSubcommand(c.Name, args[1])
		}
		c = sub
	}
	if !c.runs || !c.ArityOK(len(args)) {
		return c, resp.BadArity(c.Full)
	}
	return c, nil
}

// Named finds "get" and "config|get", in any case; nil if there is none.
func (t *Table[Run]) Named(name []byte) *Command[Run] {
	top, sub, isSub := bytes.Cut(name, []byte("|"))
	c := t.Lookup(top)
	if c == nil || !isSub {
		return c
	}
	return c.Sub(sub)
}

// IsContainer reports whether the command only gathers subcommands.
func (c *Command[Run]) IsContainer() bool { return len(c.Subs) > 0 }

// Rename gives a command another name, or, with an empty one, takes it away. It is
// for the time before the table is used. A command of Redis that we do not have is
// away already: files that hide EVAL or BGREWRITEAOF are common.
func (t *Table[Run]) Rename(old, name string) error {
	key := strings.ToUpper(old)
	c := t.byName[key]
	if c == nil && t.absent[key] {
		return nil
	}
	if c == nil {
		return errors.New("No such command in rename-command")
	}
	if t.first == nil {
		t.first = maps.Clone(t.byName)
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
