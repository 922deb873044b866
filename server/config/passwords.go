package config

import (
	"path/filepath"

	"github.com/vedette-ha/vedette/internal/acl/passwords"
	"github.com/vedette-ha/vedette/internal/text/conf"
)

// secret is a configured password, given either inline or through the matching -file or -env directive.
// The last directive wins.
type secret struct {
	name     string // name of the inline directive
	pass     *string
	previous *string // if not nil, receives the old password on a change
	source   passwords.Source
}

// password returns the entries for a password directive and its -file and -env variants. The variants
// are immutable, since otherwise CONFIG SET would let a client read any file.
func (c *Config) password(name string, pass, previous *string) []directive {
	s := &secret{name: name, pass: pass, previous: previous}
	c.secrets = append(c.secrets, s)
	return []directive{
		{name: name, v: passwordValue{s}, flags: sensitive},
		{name: name + "-file", v: passwordSourceValue{s, &s.source.File}, flags: immutable | hidden},
		{name: name + "-env", v: passwordSourceValue{s, &s.source.Env}, flags: immutable | hidden},
	}
}

func (s *secret) change(pass string) {
	if s.previous != nil && *s.pass != pass {
		*s.previous = *s.pass
	}
	*s.pass = pass
}

func (s *secret) snapshot() func() {
	restorePass, restoreSource := snapshotPointer(s.pass), snapshotPointer(&s.source)
	restorePrevious := func() {}
	if s.previous != nil {
		restorePrevious = snapshotPointer(s.previous)
	}
	return func() { restorePass(); restoreSource(); restorePrevious() }
}

// passwordValue is a password given inline.
type passwordValue struct{ *secret }

func (v passwordValue) set(args []string) error {
	v.change(args[0])
	v.source = passwords.Source{}
	return nil
}

func (v passwordValue) String() string { return *v.pass }

// lines returns nil for a password from a file or the environment, so that CONFIG REWRITE does not leak
// it into the config file.
func (v passwordValue) lines() []string {
	if *v.pass == "" || !v.source.IsZero() {
		return nil
	}
	return []string{conf.Quote(*v.pass)}
}

// passwordSourceValue names the file or environment variable that holds a password.
type passwordSourceValue struct {
	*secret
	p *string
}

func (v passwordSourceValue) set(args []string) error {
	if args[0] == "" {
		return nil
	}
	source := passwords.Source{Env: args[0]}
	if v.p == &v.source.File {
		path, err := filepath.Abs(args[0]) // the server may chdir later
		if err != nil {
			return err
		}
		source = passwords.Source{File: path}
	}
	pass, err := source.Read()
	if err != nil {
		return err
	}
	v.change(pass)
	v.source = source
	return nil
}

func (v passwordSourceValue) String() string { return *v.p }

func (v passwordSourceValue) lines() []string {
	if *v.p == "" {
		return nil
	}
	return []string{conf.Quote(*v.p)}
}

// externalPasswordHint returns the CONFIG SET error text for a password that comes from a file or the
// environment, and "" for any other directive.
func (c *Config) externalPasswordHint(d *directive) string {
	v, ok := d.v.(passwordValue)
	switch {
	case !ok || v.source.IsZero():
		return ""
	case v.source.Env != "":
		return "the password comes from the environment: " + v.name + "-env"
	}
	return "the password comes from " + v.source.File + ": change it there; the file is reloaded within a second"
}

// PasswordAt returns the file or environment variable that supplies the named password, or the zero
// value if the password is inline.
func (c *Config) PasswordAt(name string) passwords.Source {
	for _, s := range c.secrets {
		if s.name == name {
			return s.source
		}
	}
	return passwords.Source{}
}

// WatchPasswords registers the password files with w, keyed by directive name.
func (c *Config) WatchPasswords(w *passwords.Watcher) {
	for _, s := range c.secrets {
		w.Add(s.name, s.source, *s.pass)
	}
}

// RenewPasswords applies the changed passwords detected by a [passwords.Watch] and runs their hooks, as
// [Config.Set] would.
func (c *Config) RenewPasswords(changed map[string]string) error {
	for _, s := range c.secrets {
		pass, ok := changed[s.name]
		if !ok {
			continue
		}
		s.change(pass)
		if h := c.hooks[s.name]; h != nil {
			if err := h.apply(); err != nil {
				return err
			}
		}
	}
	return nil
}
