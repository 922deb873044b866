package acl

import (
	"slices"
	"strings"
)

// Module commands are registered at run time, and their names contain a '.'. Permissions for them are
// evaluated from the rule list on every check, so rules also cover commands that are loaded or reloaded
// later. Configuration files may refer to them before they are loaded.

// Add replaces the set of module commands.
func (us *Users) Add(all []*Command) { us.table.moduleCommands.Store(&all) }

// hasModuleCommand reports whether a module command with this lowercase name is registered.
func (c *Commands) hasModuleCommand(name string) bool {
	all := c.moduleCommands.Load()
	return all != nil && slices.ContainsFunc(*all, func(a *Command) bool { return a.Name == name })
}

// isModuleRule reports whether rule refers to a registered module command or, if allowUnloaded is set,
// to any valid module command name.
func (c *Commands) isModuleRule(rule string) bool {
	name, part, isPart := strings.Cut(strings.ToLower(rule[1:]), "|")
	if _, builtin := c.byName[name]; builtin || !strings.Contains(name, ".") || isPart && (rule[0] == '-' || part == "") {
		return false
	}
	return c.hasModuleCommand(name) || c.allowUnloaded && strings.Trim(name, "abcdefghijklmnopqrstuvwxyz0123456789_-.") == ""
}

// forConfigFile returns a table that accepts rules for module commands that are not loaded yet.
func (c *Commands) forConfigFile() *Commands {
	f := c.cloneBuiltins()
	f.allowUnloaded = true
	return f
}

// cloneBuiltins returns a table with c's built-in commands and its own, empty set of module commands.
func (c *Commands) cloneBuiltins() *Commands {
	return &Commands{list: c.list, masks: c.masks, parent: c.parent, subs: c.subs, byName: c.byName}
}

// applyModuleRule records a rule for a module command.
func (s *selector) applyModuleRule(rule string) {
	s.allCommands = s.allCommands && rule[0] == '+'
	s.recordRule(rule)
}

// allowsModuleCommand reports whether s allows the module command in r. The last matching rule wins.
func (s *selector) allowsModuleCommand(r *Request) bool {
	on, part := s.futureCommands, ""
	if len(r.Args) > 1 && s.rules.Len() > 0 {
		part = strings.ToLower(string(r.Args[1]))
	}
	for target, allowed := range s.rules.All() {
		name, arg, isPart := strings.Cut(target, "|")
		switch {
		case isPart && arg != part:
		case name == r.Added.Name, target[0] == '@' && slices.Contains(r.Added.Categories, target[1:]):
			on = allowed
		}
	}
	return on
}
