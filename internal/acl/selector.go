package acl

import (
	"slices"
	"strings"

	"github.com/vedette-ha/vedette/internal/ordered"
	"github.com/vedette-ha/vedette/internal/text/conf"
)

// selector is an ACL selector: a set of permitted commands, keys and channels. It is immutable once in
// use.
type selector struct {
	allKeys, allChannels bool
	allCommands          bool // +@all with no later exclusion
	futureCommands       bool // commands registered later are allowed by default
	allowed              []uint64
	firstArgs            map[int]stringSet // allowed first arguments (lowercase), by command ID
	keys                 ordered.Map[string, keyPattern]
	channels             stringSet
	databases            databases
	rules                ordered.Map[string, bool] // command rules in order, such as "get" or "@write"; true means allow
}

// stringSet is an insertion-ordered set. It may hold thousands of entries.
type stringSet = ordered.Map[string, struct{}]

// keyPattern is a key glob pattern with its read and write permissions.
type keyPattern struct {
	pattern     string
	read, write bool
}

func (k keyPattern) String() string {
	switch {
	case k.read && k.write:
		return "~" + k.pattern
	case k.read:
		return "%R~" + k.pattern
	}
	return "%W~" + k.pattern
}

func (s *selector) clone() *selector {
	c := *s
	c.allowed = slices.Clone(s.allowed)
	c.keys, c.channels, c.rules = s.keys.Clone(), s.channels.Clone(), s.rules.Clone()
	if s.firstArgs != nil {
		c.firstArgs = make(map[int]stringSet, len(s.firstArgs))
		for id, args := range s.firstArgs {
			c.firstArgs[id] = args.Clone()
		}
	}
	return &c
}

func (s *selector) has(id int) bool {
	return id>>6 < len(s.allowed) && s.allowed[id>>6]&(1<<(id&63)) != 0
}

// Rule errors. The texts match Redis.
const (
	errUnknown  ruleError = "Unknown command or category name in ACL"
	errSyntax   ruleError = "Syntax error"
	errAllKeys  ruleError = "Adding a pattern after the * pattern (or the 'allkeys' flag) is not valid and does not have any effect. Try 'resetkeys' to start with an empty list of patterns"
	errAllChans ruleError = "Adding a pattern after the * pattern (or the 'allchannels' flag) is not valid and does not have any effect. Try 'resetchannels' to start with an empty list of channels"
	errNoSuchPw ruleError = "The password you are trying to remove from the user does not exist"
	errBadHash  ruleError = "The password hash must be exactly 64 characters and contain only lowercase hexadecimal characters"
	errFirstArg ruleError = "Allowing first-arg of a subcommand is not supported"
)

type ruleError string

func (e ruleError) Error() string { return string(e) }

// apply applies one ACL rule to s.
func (s *selector) apply(c *Commands, rule string) error {
	if handled, err := s.databases.apply(strings.ToLower(rule)); handled {
		return err
	}
	switch strings.ToLower(rule) {
	case "allkeys", "~*":
		s.allKeys, s.keys = true, ordered.Map[string, keyPattern]{}
		return nil
	case "resetkeys":
		s.allKeys, s.keys = false, ordered.Map[string, keyPattern]{}
		return nil
	case "allchannels", "&*":
		s.allChannels, s.channels = true, stringSet{}
		return nil
	case "resetchannels":
		s.allChannels, s.channels = false, stringSet{}
		return nil
	case "allcommands", "+@all":
		s.setAll(c, true)
		return nil
	case "nocommands", "-@all":
		s.setAll(c, false)
		return nil
	}
	switch {
	case rule == "":
		return errSyntax
	case (rule[0] == '+' || rule[0] == '-') && c.isModuleRule(rule):
		s.applyModuleRule(rule)
		return nil
	case rule[0] == '~' || rule[0] == '%':
		return s.addKeys(rule)
	case rule[0] == '&':
		return s.addChannel(rule[1:])
	case strings.HasPrefix(rule, "+@") || strings.HasPrefix(rule, "-@"):
		return s.setCategory(c, rule)
	case rule[0] == '+' && strings.Contains(rule, "|"):
		return s.allowSubcommand(c, rule)
	case rule[0] == '+' || rule[0] == '-':
		return s.setCommand(c, rule)
	}
	return errSyntax
}

// setAll applies +@all or -@all.
func (s *selector) setAll(c *Commands, on bool) {
	s.allCommands, s.futureCommands, s.firstArgs, s.rules = on, on, nil, ordered.Map[string, bool]{}
	s.allowed = make([]uint64, (len(c.list)+63)/64)
	if on {
		for i := range s.allowed {
			s.allowed[i] = ^uint64(0)
		}
	}
}

// addKeys applies ~pattern, %R~pattern, %W~pattern or %RW~pattern.
func (s *selector) addKeys(rule string) error {
	if s.allKeys {
		return errAllKeys
	}
	k := keyPattern{pattern: rule[1:], read: true, write: true}
	if rule[0] == '%' {
		var ok bool
		if k, ok = parsePermission(rule[1:]); !ok {
			return errSyntax
		}
	}
	if hasSpaces(k.pattern) {
		return errSyntax
	}
	old := s.keys.Get(k.pattern)
	k.read, k.write = k.read || old.read, k.write || old.write
	s.keys.Set(k.pattern, k)
	return nil
}

// parsePermission reads what follows '%': R and W, each once, '~' and the pattern.
func parsePermission(text string) (k keyPattern, ok bool) {
	for i := range len(text) {
		switch {
		case (text[i] == 'R' || text[i] == 'r') && !k.read:
			k.read = true
		case (text[i] == 'W' || text[i] == 'w') && !k.write:
			k.write = true
		case text[i] == '~':
			k.pattern = text[i+1:]
			return k, k.read || k.write
		default:
			return k, false
		}
	}
	return k, k.read || k.write // without '~': the empty pattern, as in Redis
}

func (s *selector) addChannel(pattern string) error {
	if s.allChannels {
		return errAllChans
	}
	if hasSpaces(pattern) {
		return errSyntax
	}
	s.channels.Set(pattern, struct{}{})
	return nil
}

// hasSpaces reports whether s contains whitespace or NUL, which would make a rule list ambiguous.
func hasSpaces(s string) bool {
	for i := range len(s) {
		if c := s[i]; c == ' ' || c >= '\t' && c <= '\r' || c == 0 {
			return true
		}
	}
	return false
}

// setCategory applies +@category or -@category.
func (s *selector) setCategory(c *Commands, rule string) error {
	bit := categoryBit(rule[2:])
	if bit < 0 {
		return errUnknown
	}
	for id := range c.list {
		if c.masks[id]&(1<<bit) != 0 {
			s.set(c, id, rule[0] == '+')
		}
	}
	s.allCommands = s.allCommands && rule[0] == '+' // modules may add commands to the category later
	s.recordRule(rule)
	return nil
}

// setCommand applies +command, -command or -command|subcommand.
func (s *selector) setCommand(c *Commands, rule string) error {
	id, ok := c.lookup(rule[1:])
	if !ok {
		return errUnknown
	}
	s.set(c, id, rule[0] == '+')
	s.recordRule(rule[:1] + c.list[id].Name)
	return nil
}

// allowSubcommand applies +command|subcommand or, for a command without subcommands,
// +command|first-argument.
func (s *selector) allowSubcommand(c *Commands, rule string) error {
	at := strings.LastIndexByte(rule, '|')
	name, part := rule[1:at], rule[at+1:]
	container, ok := c.lookup(name)
	switch {
	case !ok:
		return errUnknown
	case c.parent[container] >= 0:
		return errFirstArg
	case part == "":
		return errSyntax
	}
	if len(c.subs[container]) == 0 {
		s.allowFirstArg(container, part)
		s.recordRule(rule)
		return nil
	}
	id, ok := c.lookup(rule[1:])
	if !ok {
		return errUnknown
	}
	s.set(c, id, true)
	s.recordRule(rule)
	return nil
}

func (s *selector) allowFirstArg(id int, arg string) {
	if s.firstArgs == nil {
		s.firstArgs = map[int]stringSet{}
	}
	args := s.firstArgs[id]
	args.Set(strings.ToLower(arg), struct{}{})
	s.firstArgs[id] = args
}

// set allows or forbids a command with all its subcommands.
func (s *selector) set(c *Commands, id int, on bool) {
	if s.allowed == nil {
		s.allowed = make([]uint64, (len(c.list)+63)/64)
	}
	if on {
		s.allowed[id>>6] |= 1 << (id & 63)
	} else {
		s.allowed[id>>6] &^= 1 << (id & 63)
		s.allCommands = false
	}
	delete(s.firstArgs, id)
	for _, sub := range c.subs[id] {
		s.set(c, sub, on)
	}
}

// recordRule appends a command rule to s.rules, replacing earlier rules for the same target and its
// subcommands.
func (s *selector) recordRule(rule string) {
	target := strings.ToLower(rule[1:])
	s.rules.Delete(target)
	if !strings.Contains(target, "|") { // only top-level commands have subcommands
		for old := range s.rules.All() {
			if strings.HasPrefix(old, target+"|") {
				s.rules.Delete(old)
			}
		}
	}
	s.rules.Set(target, rule[0] == '+')
}

// parseSelector reads "(rule rule …)".
func parseSelector(c *Commands, text string, allChannels bool) (*selector, error) {
	words, err := conf.SplitArgs(text[1 : len(text)-1])
	if err != nil {
		return nil, errSyntax
	}
	s := &selector{allChannels: allChannels}
	for _, w := range words {
		if err := s.apply(c, w); err != nil {
			return nil, err
		}
	}
	return s, nil
}
