package config

import (
	"errors"
	"fmt"
	"net/netip"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"github.com/vedette-ha/vedette/failover"
	"github.com/vedette-ha/vedette/internal/acl"
	"github.com/vedette-ha/vedette/internal/frontend"
	"github.com/vedette-ha/vedette/internal/text/conf"
	"github.com/vedette-ha/vedette/sentinel/parse"
)

// Conf is a sentinel.conf that was read: the settings of the sentinel and the masters, and the
// directives that redis.conf has as well.
type Conf struct {
	Config Config
	// RewriteConfig is rewrite-config: whether the file is kept up to date.
	RewriteConfig bool
	// Plain are the directives that do not begin with "sentinel", in their order.
	// Those about users are checked here, since a sentinel has other commands than a
	// data server. Of the others only port, bind, protected-mode, requirepass,
	// maxclients, loglevel and dir are understood; the caller checks and uses them all.
	Plain []conf.Directive
	// Idle are the lines that change nothing.
	Idle []IdleLine

	path     string
	included map[string][]string       // lines of included files, by [rewriteKey]
	monitors map[string]conf.Directive // by master, for messages
}

// DefaultPort is where a sentinel listens unless told otherwise.
const DefaultPort = 26379

// ReadConf reads the file at path, and then the directives in more, which override it. An error in a
// line is a [*conf.Error] and names what is allowed there.
func ReadConf(path string, more ...conf.Directive) (*Conf, error) {
	ds, err := conf.Load(path)
	if err != nil {
		return nil, err
	}
	return NewConf(path, append(ds, more...))
}

// NewConf is ReadConf for directives that were read already; [Conf.Rewrite] writes to path.
func NewConf(path string, ds []conf.Directive) (*Conf, error) {
	c := &Conf{
		Config: Config{
			Port: DefaultPort, MaxClients: 10000, File: path,
			Initial: &failover.Agreed{Masters: []failover.Master{}},
		},
		RewriteConfig: true, path: path, monitors: map[string]conf.Directive{},
	}
	ds = c.sortIncluded(ds)
	// Lines come in any order: directives that masters depend on are read first, then the
	// masters, then directives that name one.
	var queues [queueCount][]conf.Directive
	for _, d := range ds {
		if d.Name != "sentinel" {
			c.Plain = append(c.Plain, d)
			continue
		}
		row, err := confRow(d)
		if err != nil {
			return nil, err
		}
		queues[row.queue] = append(queues[row.queue], d)
	}
	for _, d := range c.Plain {
		if err := c.plain(d); err != nil {
			return nil, err
		}
	}
	if err := c.readUsers(); err != nil {
		return nil, err
	}
	for _, d := range slices.Concat(queues[:]...) {
		row, _ := confRow(d) // it was found above
		if err := row.read(c, d, d.Args[1:]); err != nil {
			var line *conf.Error
			if !errors.As(err, &line) {
				err = d.Errorf("%w", err)
			}
			return nil, err
		}
	}
	c.Idle = c.idle(ds)
	return c, nil
}

// plain reads the few directives of redis.conf that the sentinel itself needs.
func (c *Conf) plain(d conf.Directive) error {
	number := func(into *int, least, most int) error {
		n, err := strconv.Atoi(strings.Join(d.Args, " "))
		if err != nil || n < least || n > most {
			return d.Errorf("%s must be a number from %d to %d", d.Name, least, most)
		}
		*into = n
		return nil
	}
	switch {
	case d.Name == "port":
		err := number(&c.Config.Port, 0, 65535)
		c.Config.NoPlainPort = err == nil && c.Config.Port == 0
		return err
	case d.Name == "tls-port":
		return number(&c.Config.TLSPort, 0, 65535)
	case d.Name == "tls-replication":
		on, err := conf.ParseBool(strings.Join(d.Args, " "))
		c.Config.TLSLinks = on
		return err
	case d.Name == "http-port": // redis.conf has it without the word
		return d.Errorf("in sentinel.conf it is: sentinel %s %s", d.Name, strings.Join(d.Args, " "))
	case d.Name == "maxclients":
		return number(&c.Config.MaxClients, 1, 1<<31-1)
	case d.Name == "bind":
		c.Config.Bind = d.Args
	case d.Name == "requirepass" && len(d.Args) == 1:
		c.Config.RequirePass = d.Args[0]
	case (d.Name == "requirepass-file" || d.Name == "requirepass-env") && len(d.Args) == 1:
		pass, err := c.readElsewhere("requirepass", d.Name, d.Args[0])
		if err != nil {
			return d.Errorf("%w", err)
		}
		c.Config.RequirePass = pass
	case d.Name == "dir" && len(d.Args) == 1:
		c.Config.Dir = d.Args[0]
	case d.Name == "aclfile" && len(d.Args) == 1 && d.Args[0] != "":
		path, err := filepath.Abs(d.Args[0])
		c.Config.ACLFile = path
		return err
	case d.Name == "acllog-max-len":
		err := number(&c.Config.ACLLogMost, 0, 1<<31-1)
		if c.Config.ACLLogMost == 0 {
			c.Config.ACLLogMost = -1
		}
		return err
	case d.Name == "acl-pubsub-default" && len(d.Args) == 1:
		c.Config.ACLAllChannels = d.Args[0] == "allchannels"
	case d.Name == "loglevel" && len(d.Args) == 1:
		c.Config.LogLevel = strings.ToLower(d.Args[0])
	case d.Name == "protected-mode" && len(d.Args) == 1:
		on, err := conf.ParseBool(d.Args[0])
		if err != nil {
			return d.Errorf("%w", err)
		}
		c.Config.ProtectedMode = on
	}
	return nil
}

// inDir returns the path as it is after the sentinel has changed its folder to dir.
func (c *Conf) inDir(path string) string {
	if filepath.IsAbs(path) {
		return path
	}
	return filepath.Join(c.Config.Dir, path)
}

// master finds the master a directive names.
func (c *Conf) master(d conf.Directive, name string) (*failover.Master, error) {
	if m := c.Config.Initial.Master(name); m != nil {
		return m, nil
	}
	known := c.Config.Initial.Names()
	if near := conf.Nearest(name, known); near != "" {
		return nil, d.Errorf("No such master with specified name: %s; did you mean %s?", name, near)
	}
	return nil, d.Errorf("No such master with specified name: %s", name)
}

// addr reads a host and a port. A host name needs resolve-hostnames, except in a file with a myid: that
// was written by a sentinel, which may have the name from others or from a time when resolve-hostnames
// was on.
func (c *Conf) addr(host, port string) (failover.Addr, error) {
	n, err := strconv.Atoi(port)
	if err != nil || n < 1 || n > 65535 {
		return failover.Addr{}, fmt.Errorf("Invalid port number: %s; 1 to 65535 are allowed", port)
	}
	if !parse.IsWord(host) {
		return failover.Addr{}, fmt.Errorf("Invalid hostname %q", host)
	}
	if _, err := netip.ParseAddr(host); err != nil && !c.Config.ResolveHostnames && c.Config.MyID == "" {
		return failover.Addr{}, fmt.Errorf("Can't resolve instance hostname %s: "+
			"host names need \"sentinel resolve-hostnames yes\"", host)
	}
	return failover.Addr{Host: host, Port: n}, nil
}

// known adds a sentinel of one master; the address in the last line about one counts.
func (c *Conf) known(k KnownSentinel) {
	for i := range c.Config.Known {
		if old := &c.Config.Known[i]; old.ID == k.ID {
			old.Addr = k.Addr
			if !slices.Contains(old.Masters, k.Masters[0]) {
				old.Masters = append(old.Masters, k.Masters...)
			}
			return
		}
	}
	c.Config.Known = append(c.Config.Known, k)
}

// readUsers checks the lines "user name rules…" and keeps them. It is called after the other
// directives are read, since acl-pubsub-default changes what a rule means.
func (c *Conf) readUsers() error {
	var us *acl.Users
	for _, d := range c.Plain {
		if d.Name != "user" {
			continue
		}
		if len(d.Args) == 0 {
			return d.Errorf("wrong number of arguments; it is: user <name> <rule> [<rule> ...]")
		}
		u := User{Name: d.Args[0], Rules: d.Args[1:]}
		if slices.ContainsFunc(c.Config.Users, func(o User) bool { return o.Name == u.Name }) {
			return d.Errorf("Error in user declaration '%s': Duplicate user found. A user can only be defined once in config files", u.Name)
		}
		if us == nil {
			us = acl.New(frontend.RoleSentinel.ACL())
			us.Configure(c.Config.ACLAllChannels, 0)
		}
		if err := us.SetLine(u); err != nil {
			return d.Errorf("Error in user declaration '%s': %w", u.Name, err)
		}
		c.Config.Users = append(c.Config.Users, u)
	}
	return nil
}
