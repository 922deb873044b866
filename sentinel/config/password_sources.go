package config

import (
	"errors"
	"path/filepath"
	"strings"

	"github.com/vedette-ha/vedette/internal/acl/passwords"
	"github.com/vedette-ha/vedette/internal/resp"
	"github.com/vedette-ha/vedette/internal/text/conf"
	"github.com/vedette-ha/vedette/sentinel/quorum"
)

// Passwords can be loaded from files or environment variables. Such passwords are local to each
// sentinel and are never written to the Raft log or sentinel.conf.

// Elsewhere maps a password to the file or environment variable it is loaded from. The keys are
// "requirepass", "sentinel-pass", "cluster-secret" and "auth-pass <master>".
type Elsewhere map[string]passwords.Source

// NodePasswords maps master names to passwords loaded from files or the environment. They take
// precedence over the replicated auth-pass.
type NodePasswords map[string]string

var errEmptySource = errors.New("expected a file path or an environment variable name")

// passwordSource interprets value according to the directive's "-file" or "-env" suffix.
func passwordSource(directive, value string) passwords.Source {
	if strings.HasSuffix(directive, "-env") {
		return passwords.Source{Env: value}
	}
	return passwords.Source{File: value}
}

// loadPassword reads a password from its file or environment variable and records the source.
func (c *Conf) loadPassword(name, directive, value string) (string, error) {
	if value == "" {
		return "", errEmptySource
	}
	src := passwordSource(directive, value)
	if src.File != "" {
		path, err := filepath.Abs(src.File) // resolve before the sentinel changes directory to dir
		if err != nil {
			return "", err
		}
		src.File = path
	}
	pass, err := src.Read()
	if err != nil {
		return "", err
	}
	if c.Config.Elsewhere == nil {
		c.Config.Elsewhere = Elsewhere{}
	}
	c.Config.Elsewhere[name] = src
	return pass, nil
}

// passwordSourceDirectives returns the -file and -env variants of the password directives.
func passwordSourceDirectives() (specs []sentinelDirective) {
	for _, suffix := range []string{"-file", "-env"} {
		syntax := map[string]string{"-file": "<path>", "-env": "<variable>"}[suffix]
		specs = append(specs,
			sentinelDirective{name: "sentinel-pass" + suffix, syntax: syntax, phase: phaseGlobal, args: 1, vedetteOnly: true,
				read: func(c *Conf, d conf.Directive, args []string) (err error) {
					c.Config.SentinelPass, err = c.loadPassword("sentinel-pass", d.Args[0], args[0])
					return err
				}},
			sentinelDirective{name: "cluster-secret" + suffix, syntax: syntax, phase: phaseGlobal, args: 1, vedetteOnly: true,
				read: func(c *Conf, d conf.Directive, args []string) error {
					secret, err := c.loadPassword("cluster-secret", d.Args[0], args[0])
					if c.Config.ClusterSecret = secret; err == nil && !IsClusterSecret(secret) {
						err = quorum.ErrShortSecret
					}
					return err
				}},
			sentinelDirective{name: "auth-pass" + suffix, syntax: "<name> " + syntax, phase: phasePerMaster, args: 2, vedetteOnly: true,
				read: func(c *Conf, d conf.Directive, args []string) error {
					m, err := c.master(d, args[0])
					if err != nil {
						return err
					}
					pass, err := c.loadPassword("auth-pass "+m.Name, d.Args[0], args[1])
					if c.Config.NodePasswords == nil {
						c.Config.NodePasswords = NodePasswords{}
					}
					c.Config.NodePasswords[m.Name] = pass
					return err
				}})
	}
	return specs
}

// lines returns the -file or -env directive for the named password, if it has one.
func (e Elsewhere) lines(name string, args ...string) []confLine {
	src := e[name]
	directive, _, _ := strings.Cut(name, " ")
	var ls []confLine
	for suffix, value := range map[string]string{"-file": src.File, "-env": src.Env} {
		if value != "" {
			l := line(true, directive+suffix, append(args, value)...)
			l.key = strings.Join(append([]string{"sentinel", directive + suffix}, args...), " ")
			ls = append(ls, l)
		}
	}
	return ls
}

// Refusal returns an error if the SENTINEL CONFIG SET name/value pairs change a password that is loaded
// from a file or environment variable. A restart would revert such a change.
func (e Elsewhere) Refusal(args [][]byte) error {
	for i := 0; i < len(args); i += 2 {
		switch src := e[strings.ToLower(string(args[i]))]; {
		case src.File != "":
			return resp.Errorf("ERR %s comes from %s: change it there, the file is read again within a second", args[i], src.File)
		case src.Env != "":
			return resp.Errorf("ERR %s comes from the environment variable %s", args[i], src.Env)
		}
	}
	return nil
}
