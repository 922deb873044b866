package config

import (
	"maps"
	"slices"
	"strings"

	"github.com/vedette-ha/vedette/internal/platform/errno"
	"github.com/vedette-ha/vedette/internal/text/conf"
)

const errNoFile = valueError("The server is running without a config file")

// Rewrite implements CONFIG REWRITE: it writes the running configuration back to the file the server
// was started with. Existing lines are updated in place. Comments, includes, users and renamed commands
// are preserved, unknown directives are commented out, and non-default values without a line are
// appended. I/O errors carry the strerror text, as in Redis.
//
// Include files are never modified, because other servers may share them. A value from an include file
// is not repeated unless it has changed; in that case an overriding line is appended.
func (c *Config) Rewrite() error { return c.rewrite(false) }

// RewriteAll is [Config.Rewrite] with a line for every directive.
func (c *Config) RewriteAll() error { return c.rewrite(true) }

func (c *Config) rewrite(all bool) error {
	if c.file == "" {
		return errNoFile
	}
	in := c.included()
	f, err := conf.OpenFile(c.file, func(d conf.Directive) (string, bool) { return c.lineKey(d, in) })
	if err == nil {
		err = conf.WriteAtomic(c.file, c.rewritten(f, in, all), 0o644)
	}
	if err != nil {
		return errno.Error(err)
	}
	return nil
}

func (c *Config) rewritten(f *conf.File, in *included, all bool) []byte {
	for i := range c.table {
		d := &c.table[i]
		if c.ClusterEnabled && d.name == "replicaof" {
			f.Drop(d.name) // in cluster mode, nodes.conf records the master
			continue
		}
		if in.names[d.name] {
			if all || !slices.Equal(in.onDisk.byName[d.name].v.lines(), d.v.lines()) {
				f.Override(d.name, d.overrideLines()...)
			}
			continue
		}
		f.Drop(d.name)
		for n, line := range d.v.lines() {
			isDefault := n < len(d.def) && line == d.def[n] && d.flags&alwaysWrite == 0
			if all || !isDefault || d.flags&recent == 0 {
				f.Put(d.name, d.name+" "+line, all || !isDefault)
			}
		}
	}
	if c.UserLines != nil {
		c.rewriteUsers(f, in)
	}
	return f.Bytes()
}

// overrideLines returns config lines that set the current value regardless of any earlier lines.
func (d *directive) overrideLines() []string {
	args := d.v.lines()
	switch v := d.v.(type) {
	case masterValue:
		if v.p.IsZero() {
			args = []string{"no one"}
		}
	case saveValue:
		args = []string{`""`} // clear first, because save lines accumulate
		if len(*v.p) > 0 {
			// Put all save points on one line: after an include, Redis keeps only the last save line.
			args = append(args, v.String())
		}
	}
	if len(args) == 0 {
		args = []string{`""`}
	}
	lines := make([]string, len(args))
	for i, a := range args {
		lines[i] = d.name + " " + a
	}
	return lines
}

// rewriteUsers replaces the file's user lines. A user defined in an include file gets a line only if
// the running definition differs.
func (c *Config) rewriteUsers(f *conf.File, in *included) {
	f.Drop("user")
	running := map[string]string{} // current lines of users defined in include files
	for _, line := range c.UserLines() {
		args, _ := conf.SplitArgs(line)
		if _, ok := in.users[args[1]]; ok {
			running[args[1]] = line
			continue
		}
		f.Put("user", line, true)
	}
	for _, name := range slices.Sorted(maps.Keys(in.users)) {
		u, line := in.users[name], running[name]
		if line == "" {
			line = u.deleted
		}
		if line != u.onDisk {
			start := "user " + conf.QuoteIfNeeded(name) + " "
			f.Override("user "+name, start+resetRule+" "+strings.TrimPrefix(line, start))
		}
	}
}

// lineKey tells the rewriter which directive a line of the file belongs to.
func (c *Config) lineKey(d conf.Directive, in *included) (key string, keep bool) {
	if entry := c.byName[d.Name]; entry != nil {
		return entry.name, false
	}
	if d.Name == "user" && c.UserLines != nil {
		if len(d.Args) > 0 && in.users[d.Args[0]] != nil {
			return "user " + d.Args[0], false
		}
		return "user", false
	}
	_, fixed := fixedDirectives()[d.Name]
	return "", fixed || newerNoopReason(d.Name) != "" || slices.Contains([]string{"include", "user", "rename-command", "loadmodule"}, d.Name)
}
