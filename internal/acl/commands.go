package acl

import (
	"slices"
	"strings"
	"sync/atomic"
)

// Command is the command metadata needed for permission checks.
type Command struct {
	Name       string   // "get", or "config|get" for a subcommand
	Categories []string // without @
	// Open marks commands that every user may run: AUTH, HELLO, QUIT and RESET.
	Open bool
}

// Commands is the command table for permission checks. It is immutable except for moduleCommands.
type Commands struct {
	list   []Command
	masks  []uint32 // category bitmask per command; see categoryBit
	parent []int    // ID of the container command, or -1
	subs   [][]int
	byName map[string]int

	moduleCommands atomic.Pointer[[]*Command] // see module_commands.go
	allowUnloaded  bool                       // accept rules for module commands that are not loaded yet
}

// Categories returns the names of the categories in the order ACL CAT lists them.
func Categories() []string {
	return []string{
		"keyspace", "read", "write", "set", "sortedset", "list", "hash", "string", "bitmap",
		"hyperloglog", "geo", "stream", "pubsub", "admin", "fast", "slow", "blocking",
		"dangerous", "connection", "transaction", "scripting",
		"json", "bloom", "cuckoo", "cms", "topk", "tdigest", "timeseries", "search", "array",
	}
}

// NewCommands makes a table. Names are lower case; a subcommand comes after its
// container.
func NewCommands(list []Command) *Commands {
	c := &Commands{
		list: list, masks: make([]uint32, len(list)), parent: make([]int, len(list)),
		subs: make([][]int, len(list)), byName: make(map[string]int, len(list)),
	}
	for i, cmd := range list {
		c.byName[cmd.Name] = i
		c.parent[i] = -1
		for bit, name := range Categories() {
			if slices.Contains(cmd.Categories, name) {
				c.masks[i] |= 1 << bit
			}
		}
		if container, _, isSub := strings.Cut(cmd.Name, "|"); isSub {
			c.parent[i] = c.byName[container]
			c.subs[c.parent[i]] = append(c.subs[c.parent[i]], i)
		}
	}
	return c
}

// List returns the commands, by ID. The caller must not modify it.
func (c *Commands) List() []Command { return c.list }

// ID returns the index of the command with the given lowercase name, or -1.
func (c *Commands) ID(name string) int {
	if id, ok := c.byName[name]; ok {
		return id
	}
	return -1
}

// lookup finds a command by case-insensitive name.
func (c *Commands) lookup(name string) (id int, ok bool) {
	id, ok = c.byName[strings.ToLower(name)]
	return id, ok
}

// In returns the names of the commands in a category. ok is false if the category is unknown.
func (c *Commands) In(category string) (names []string, ok bool) {
	bit := categoryBit(category)
	if bit < 0 {
		return nil, false
	}
	for i := range c.list {
		if c.masks[i]&(1<<bit) != 0 {
			names = append(names, c.list[i].Name)
		}
	}
	if added := c.moduleCommands.Load(); added != nil {
		for _, a := range *added {
			if slices.Contains(a.Categories, Categories()[bit]) {
				names = append(names, a.Name)
			}
		}
	}
	return names, true
}

// categoryBit returns the index of name in Categories, or -1.
func categoryBit(name string) int {
	return slices.IndexFunc(Categories(), func(c string) bool { return strings.EqualFold(c, name) })
}
