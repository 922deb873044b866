package config

import (
	"path/filepath"

	"github.com/vedette-ha/vedette/internal/acl/passwords"
	"github.com/vedette-ha/vedette/internal/text/conf"
)

// secret is a password of the configuration: written there, or standing in another place
// that a second directive names. What is said last counts.
type secret struct {
	name   string // of the directive that holds it
	pass   *string
	former *string // gets the old password when it changes; nil: not needed
	place  passwords.Place
}

// password is the row of a directive that holds a password, and those that say where else
// it stands. These are not for CONFIG SET: a client that may use it could read any file.
func (c *Config) password(name string, pass, former *string) []directive {
	s := &secret{name: name, pass: pass, former: former}
	c.secrets = append(c.secrets, s)
	return []directive{
		{name: name, v: passwordValue{s}, flags: sensitive},
		{name: name + "-file", v: placeValue{s, &s.place.File}, flags: immutable | hidden},
		{name: name + "-env", v: placeValue{s, &s.place.Env}, flags: immutable | hidden},
	}
}

func (s *secret) change(pass string) {
	if s.former != nil && *s.pass != pass {
		*s.former = *s.pass
	}
	*s.pass = pass
}

func (s *secret) keep() func() {
	restorePass, restorePlace := keepPointer(s.pass), keepPointer(&s.place)
	restoreFormer := func() {}
	if s.former != nil {
		restoreFormer = keepPointer(s.former)
	}
	return func() { restorePass(); restorePlace(); restoreFormer() }
}

// passwordValue is the password itself.
type passwordValue struct{ *secret }

func (v passwordValue) set(args []string) error {
	v.change(args[0])
	v.place = passwords.Place{}
	return nil
}

func (v passwordValue) String() string { return *v.pass }

// lines returns none for a password that is kept elsewhere: it must not get into the file.
func (v passwordValue) lines() []string {
	if *v.pass == "" || !v.place.IsZero() {
		return nil
	}
	return []string{conf.Quote(*v.pass)}
}

// placeValue is a file, or the name of a variable, that has the password.
type placeValue struct {
	*secret
	p *string
}

func (v placeValue) set(args []string) error {
	if args[0] == "" {
		return nil
	}
	place := passwords.Place{Env: args[0]}
	if v.p == &v.place.File {
		path, err := filepath.Abs(args[0]) // the server may enter another folder
		if err != nil {
			return err
		}
		place = passwords.Place{File: path}
	}
	pass, err := place.Read()
	if err != nil {
		return err
	}
	v.change(pass)
	v.place = place
	return nil
}

func (v placeValue) String() string { return *v.p }

func (v placeValue) lines() []string {
	if *v.p == "" {
		return nil
	}
	return []string{conf.Quote(*v.p)}
}

// standsElsewhere says where the password of a directive comes from; "": from here.
func (c *Config) standsElsewhere(d *directive) string {
	v, ok := d.v.(passwordValue)
	switch {
	case !ok || v.place.IsZero():
		return ""
	case v.place.Env != "":
		return "the password comes from the environment: " + v.name + "-env"
	}
	return "the password comes from " + v.place.File + ": change it there, the file is read again within a second"
}

// PasswordAt is where the password of a directive stands; zero: it is here.
func (c *Config) PasswordAt(name string) passwords.Place {
	for _, s := range c.secrets {
		if s.name == name {
			return s.place
		}
	}
	return passwords.Place{}
}

// WatchPasswords has w look after the files of passwords, by the names of their directives.
func (c *Config) WatchPasswords(w *passwords.Watch) {
	for _, s := range c.secrets {
		w.Add(s.name, s.place, *s.pass)
	}
}

// RenewPasswords takes over what [passwords.Watch.Look] found, as [Config.Set] would.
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
