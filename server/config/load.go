package config

import (
	"path/filepath"
	"slices"
	"strings"

	"github.com/vedette-ha/vedette/internal/acl/passwords"
	"github.com/vedette-ha/vedette/internal/text/conf"
)

// New returns the default configuration. It has no file for [Config.Rewrite], and Dir is the working
// directory.
func New() *Config {
	c := &Config{byName: map[string]*directive{}, hooks: map[string]*hook{}}
	c.table = c.directives()
	c.startupDir = c.Dir
	slices.SortFunc(c.table, func(a, b directive) int { return strings.Compare(a.name, b.name) })
	for i := range c.table {
		d := &c.table[i]
		d.def = d.v.lines()
		c.index(d.name, d)
		if d.alias != "" {
			c.index(d.alias, d)
		}
	}
	for alias, name := range newerAliases() {
		c.index(alias, c.byName[name])
	}
	return c
}

func (c *Config) index(name string, d *directive) {
	if c.byName[name] != nil {
		panic("config: duplicate directive " + name)
	}
	c.byName[name] = d
}

// Load builds a configuration by applying directives, first the file's and then the command line's, to
// the defaults. file is the path that CONFIG REWRITE writes to, or "". An invalid directive yields a
// [*conf.Error]; for an unknown name, the error suggests the closest known one.
func Load(file string, directives []conf.Directive) (*Config, error) {
	c := New()
	if file != "" {
		abs, err := filepath.Abs(file)
		if err != nil {
			return nil, err
		}
		c.file = abs
	}
	seen := map[string]bool{}
	for _, d := range directives {
		if err := c.load(d, seen[d.Name]); err != nil {
			return nil, err
		}
		seen[d.Name] = true
	}
	return c, c.rejectReplicaOfInCluster(directives)
}

// load applies one config line. repeated is true if an earlier line had the same directive.
func (c *Config) load(d conf.Directive, repeated bool) error {
	if repeated && d.Name == "save" {
		return c.addSavePoints(d)
	}
	if load, ok := fileOnly()[d.Name]; ok {
		return load(c, d)
	}
	entry := c.byName[d.Name]
	if entry == nil && slices.Contains(removedDirectives(), d.Name) && len(d.Args) == 1 {
		return nil
	}
	if entry == nil {
		if known, err := c.loadNewer(d); known {
			return err
		}
		return d.Errorf("%w", unknownDirective(d, c.names()))
	}
	args, err := entry.lineArgs(d.Args)
	if err == nil {
		err = entry.v.set(args)
	}
	if err != nil {
		return d.Errorf("%w%s", err, syntaxHint(d))
	}
	return nil
}

// syntaxHint returns a hint to append to the error if the line has a trailing comment.
func syntaxHint(d conf.Directive) string {
	if slices.ContainsFunc(d.Args, func(a string) bool { return strings.HasPrefix(a, "#") }) {
		return " (comments must be on their own line)"
	}
	return ""
}

// removedDirectives returns the directives that Redis has removed but still accepts in files.
func removedDirectives() []string {
	return []string{"list-max-ziplist-entries", "list-max-ziplist-value", "lua-replicate-commands"}
}

// errBadDirective is Redis's error for an unknown directive or a wrong argument count.
const errBadDirective = valueError("Bad directive or wrong number of arguments")

type unknownError struct{ nearest string }

func (e unknownError) Error() string {
	if e.nearest == "" {
		return errBadDirective.Error()
	}
	return errBadDirective.Error() + " (did you mean '" + e.nearest + "'?)"
}

func (unknownError) Unwrap() error { return errBadDirective }

func unknownDirective(d conf.Directive, known []string) error {
	return unknownError{conf.Nearest(d.Name, known)}
}

// lineArgs validates a line's argument count. For a multi-argument directive, it splits a single quoted
// argument into its parts.
func (d *directive) lineArgs(args []string) ([]string, error) {
	switch {
	case len(args) != 1 && d.flags&sensitive != 0:
		return nil, valueError(passwords.ArityMessage(len(args)))
	case len(args) != 1 && d.flags&multiArg == 0:
		return nil, errArgCount
	case len(args) == 1 && d.flags&multiArg != 0 && args[0] != "":
		return conf.SplitArgs(args[0])
	}
	return args, nil
}

// addSavePoints handles a repeated save line, which appends to the earlier save points.
func (c *Config) addSavePoints(d conf.Directive) error {
	entry := c.byName["save"]
	args, err := entry.lineArgs(d.Args)
	if err == nil {
		err = entry.v.(saveValue).add(args)
	}
	if err != nil {
		return d.Errorf("%w", err)
	}
	return nil
}

// fileOnly returns the handlers for directives allowed only in a file or on the command line.
func fileOnly() map[string]func(*Config, conf.Directive) error {
	return map[string]func(*Config, conf.Directive) error{
		"user":           (*Config).loadUser,
		"rename-command": (*Config).loadRename,
		"loadmodule":     (*Config).loadModule,
		"sentinel":       (*Config).rejectSentinel,
		"include":        (*Config).rejectInclude,
	}
}

func (c *Config) loadUser(d conf.Directive) error {
	if len(d.Args) == 0 {
		return d.Errorf("%w", errBadDirective)
	}
	u := User{Name: d.Args[0], Rules: d.Args[1:]}
	before := slices.IndexFunc(c.Users, func(v User) bool { return v.Name == u.Name })
	if before >= 0 && !startsWithReset(u) {
		return d.Errorf("Error in user declaration '%s': Duplicate user found. A user can only be defined once in config files", u.Name)
	}
	if err := c.checkUser(u); err != nil {
		return d.Errorf("Error in user declaration '%s': %w", u.Name, err)
	}
	if before >= 0 {
		c.Users = slices.Delete(c.Users, before, before+1)
	}
	c.Users = append(c.Users, u)
	return nil
}

func (c *Config) loadRename(d conf.Directive) error {
	if len(d.Args) != 2 {
		return d.Errorf("%w", errBadDirective)
	}
	c.RenamedCommands = append(c.RenamedCommands, d)
	return nil
}

func (c *Config) rejectSentinel(d conf.Directive) error {
	return d.Errorf("sentinel directive while not in sentinel mode")
}

// rejectInclude reports an include line with the wrong number of arguments. Valid includes were already
// expanded by the parser.
func (c *Config) rejectInclude(d conf.Directive) error {
	return d.Errorf("%w", errBadDirective)
}

// names returns the directive names to suggest for a misspelled one.
func (c *Config) names() []string {
	var all []string
	for _, d := range c.table {
		all = append(all, d.name)
	}
	for _, d := range c.table {
		if d.alias != "" {
			all = append(all, d.alias)
		}
	}
	return append(all, "user", "rename-command", "include")
}

// File returns the absolute path of the config file, or "" if there is none.
func (c *Config) File() string { return c.file }

// Inert returns the names of no-op directives that are set to a non-default value, for logging.
func (c *Config) Inert() []string {
	var names []string
	for i := range c.table {
		if d := &c.table[i]; d.noop != "" && !slices.Equal(d.def, d.v.lines()) {
			names = append(names, d.name)
		}
	}
	return names
}
