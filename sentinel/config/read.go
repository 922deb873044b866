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
	"github.com/vedette-ha/vedette/internal/proxyproto"
	"github.com/vedette-ha/vedette/internal/text/conf"
	"github.com/vedette-ha/vedette/sentinel/parse"
)

// Conf is a parsed sentinel.conf.
type Conf struct {
	Config Config
	// RewriteConfig is rewrite-config: whether the file is kept up to date.
	RewriteConfig bool
	// Plain holds the directives that do not begin with "sentinel", in file order. This package
	// interprets only some of them, such as port, bind and dir; the caller must validate and apply them
	// all. ACL users are validated here, against the sentinel's command set.
	Plain []conf.Directive
	// Idle lists the directives that have no effect.
	Idle []IdleLine

	path     string
	included map[string][]string       // lines of included files, by [rewriteKey]
	monitors map[string]conf.Directive // monitor directives by master name, for error messages
}

// DefaultPort is the default sentinel port.
const DefaultPort = 26379

// ReadConf parses the file at path, followed by the overriding directives in more. An invalid line
// yields a [*conf.Error] that states the expected syntax.
func ReadConf(path string, more ...conf.Directive) (*Conf, error) {
	ds, err := conf.Load(path)
	if err != nil {
		return nil, err
	}
	return NewConf(path, append(ds, more...))
}

// NewConf is like ReadConf for already parsed directives. [Conf.Rewrite] writes to path.
func NewConf(path string, ds []conf.Directive) (*Conf, error) {
	c := &Conf{
		Config: Config{
			Port: DefaultPort, MaxClients: 10000, File: path,
			Initial: &failover.Agreed{Masters: []failover.Master{}},
		},
		RewriteConfig: true, path: path, monitors: map[string]conf.Directive{},
	}
	ds = c.applyIncludeOverrides(ds)
	// Directives may appear in any order, so process them in phases: global directives, then monitor,
	// then per-master directives.
	var queues [phaseCount][]conf.Directive
	for _, d := range ds {
		if d.Name != "sentinel" {
			c.Plain = append(c.Plain, d)
			continue
		}
		spec, err := lookupDirective(d)
		if err != nil {
			return nil, err
		}
		queues[spec.phase] = append(queues[spec.phase], d)
	}
	for _, d := range c.Plain {
		if err := c.readPlain(d); err != nil {
			return nil, err
		}
	}
	if err := c.readUsers(); err != nil {
		return nil, err
	}
	for _, d := range slices.Concat(queues[:]...) {
		spec, _ := lookupDirective(d) // validated above
		if err := spec.read(c, d, d.Args[1:]); err != nil {
			if _, ok := errors.AsType[*conf.Error](err); !ok {
				err = d.Errorf("%w", err)
			}
			return nil, err
		}
	}
	for _, m := range c.Config.Initial.Masters {
		if why := m.SiteConflict(nil); why != "" {
			return nil, c.monitors[m.Name].Errorf("%s", why)
		}
	}
	c.Idle = c.ignoredLines(ds)
	return c, nil
}

// readPlain reads the few directives of redis.conf that the sentinel itself needs.
func (c *Conf) readPlain(d conf.Directive) error {
	number := func(into *int, lo, hi int) error {
		n, err := strconv.Atoi(strings.Join(d.Args, " "))
		if err != nil || n < lo || n > hi {
			return d.Errorf("%s must be a number from %d to %d", d.Name, lo, hi)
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
	case d.Name == "http-port": // in sentinel.conf, this must be written as "sentinel http-port"
		return d.Errorf("in sentinel.conf, use: sentinel %s %s", d.Name, strings.Join(d.Args, " "))
	case d.Name == "maxclients":
		return number(&c.Config.MaxClients, 1, 1<<31-1)
	case d.Name == "bind":
		c.Config.Bind = d.Args
	case d.Name == "proxy-protocol-from":
		senders, err := proxyproto.ParseSenders(d.Args...)
		if err != nil {
			return d.Errorf("%w", err)
		}
		c.Config.ProxyProtocolFrom = senders
	case d.Name == "requirepass" && len(d.Args) == 1:
		c.Config.RequirePass = d.Args[0]
	case (d.Name == "requirepass-file" || d.Name == "requirepass-env") && len(d.Args) == 1:
		pass, err := c.loadPassword("requirepass", d.Name, d.Args[0])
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
	case d.Name == "tls-auth-clients-user" && len(d.Args) == 1:
		c.Config.CertificateUser = d.Args[0]
	case d.Name == "availability-zone" && len(d.Args) == 1:
		c.Config.AvailabilityZone = d.Args[0]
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

// inDir resolves a relative path against the dir directive.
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

// parseAddr parses a host and port. Host names require resolve-hostnames, unless the file has a myid: a
// sentinel wrote that file, and may have learned the name from a peer or while resolve-hostnames was
// on.
func (c *Conf) parseAddr(host, port string) (failover.Addr, error) {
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

// addKnownSentinel merges a known-sentinel directive. The last address for an ID wins.
func (c *Conf) addKnownSentinel(k KnownSentinel) {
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
			return d.Errorf("wrong number of arguments; usage: user <name> <rule> [<rule> ...]")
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
