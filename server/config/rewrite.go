package config

import (
	"maps"
	"slices"
	"strings"

	"github.com/vedette-ha/vedette/internal/platform/errno"
	"github.com/vedette-ha/vedette/internal/text/conf"
)

// errNoFile says that the server was started without a file.
const errNoFile = valueError("The server is running without a config file")

// Rewrite writes the running configuration back into the file the server was
// started with, as CONFIG REWRITE does: lines of the operator stay where they
// are with their values replaced; comments, includes, users and renamed commands
// stay; lines of unknown directives become comments; what differs from its
// default and has no line is appended. The text of an error is the system's, as
// CONFIG REWRITE shows it.
//
// Included files are not changed, since other servers may have them, too. What they say and
// is in force gets no line; what has changed gets one at the end, where it counts.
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
	for i := range c.rows {
		d := &c.rows[i]
		if c.ClusterEnabled && d.name == "replicaof" {
			f.Drop(d.name) // nodes.conf has our master
			continue
		}
		if in.names[d.name] {
			if all || !slices.Equal(in.said.byName[d.name].v.lines(), d.v.lines()) {
				f.Override(d.name, d.overriding()...)
			}
			continue
		}
		f.Drop(d.name)
		for n, line := range d.v.lines() {
			isDefault := n < len(d.def) && line == d.def[n] && d.flags&alwaysWrite == 0
			f.Put(d.name, d.name+" "+line, all || !isDefault)
		}
	}
	if c.UserLines != nil {
		c.rewriteUsers(f, in)
	}
	return f.Bytes()
}

// overriding are the lines that put the value into force, whatever was said before.
func (d *directive) overriding() []string {
	args := d.v.lines()
	switch v := d.v.(type) {
	case masterValue:
		if v.p.IsZero() {
			args = []string{"no one"}
		}
	case saveValue:
		args = []string{`""`} // further lines add to those before
		if len(*v.p) > 0 {
			args = append(args, v.String()) // in one: behind an include Redis keeps the last line alone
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

// rewriteUsers replaces the lines of users. One whom an included file defines gets a line only if
// that is no longer true.
func (c *Config) rewriteUsers(f *conf.File, in *included) {
	f.Drop("user")
	running := map[string]string{} // of users that included files define
	for _, line := range c.UserLines() {
		words, _ := conf.SplitArgs(line)
		if _, there := in.users[words[1]]; there {
			running[words[1]] = line
			continue
		}
		f.Put("user", line, true)
	}
	for _, name := range slices.Sorted(maps.Keys(in.users)) {
		u, line := in.users[name], running[name]
		if line == "" {
			line = u.deleted
		}
		if line != u.said {
			start := "user " + conf.QuoteIfNeeded(name) + " "
			f.Override("user "+name, start+overrides+" "+strings.TrimPrefix(line, start))
		}
	}
}

// lineKey tells the rewriter which directive a line of the file belongs to.
func (c *Config) lineKey(d conf.Directive, in *included) (key string, keep bool) {
	if row := c.byName[d.Name]; row != nil {
		return row.name, false
	}
	if d.Name == "user" && c.UserLines != nil {
		if len(d.Args) > 0 && in.users[d.Args[0]] != nil {
			return "user " + d.Args[0], false
		}
		return "user", false
	}
	_, demands := mustStay()[d.Name]
	return "", demands || newer(d.Name) != "" || slices.Contains([]string{"include", "user", "rename-command", "loadmodule"}, d.Name)
}
