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

// Passwords may be in files or environment variables instead of sentinel.conf. Each sentinel reads its own:
// they are neither in the shared log nor written into the configuration.

// Elsewhere names the places of such passwords: by "requirepass", "sentinel-pass", "cluster-secret", or
// "auth-pass" and the name of a master.
type Elsewhere map[string]passwords.Source

// NodePasswords are the passwords of data nodes from such places, by master. They take precedence over the
// auth-pass that the sentinels have agreed on.
type NodePasswords map[string]string

// errNoPlace is the error of a directive with an empty path or name.
var errNoPlace = errors.New("it takes a file, or the name of a variable")

// placeOf reads "-file" or "-env" of a directive's name.
func placeOf(directive, value string) passwords.Source {
	if strings.HasSuffix(directive, "-env") {
		return passwords.Source{Env: value}
	}
	return passwords.Source{File: value}
}

// readElsewhere notes the place of a password, and reads it there.
func (c *Conf) readElsewhere(name, directive, value string) (string, error) {
	if value == "" {
		return "", errNoPlace
	}
	at := placeOf(directive, value)
	if at.File != "" {
		path, err := filepath.Abs(at.File) // the sentinel will change its folder to dir
		if err != nil {
			return "", err
		}
		at.File = path
	}
	pass, err := at.Read()
	if err != nil {
		return "", err
	}
	if c.Config.Elsewhere == nil {
		c.Config.Elsewhere = Elsewhere{}
	}
	c.Config.Elsewhere[name] = at
	return pass, nil
}

// elsewhereDirectives returns the rows of the directives that name the place of a password.
func elsewhereDirectives() (rows []sentinelDirective) {
	for _, end := range []string{"-file", "-env"} {
		syntax := map[string]string{"-file": "<path>", "-env": "<variable>"}[end]
		rows = append(rows,
			sentinelDirective{name: "sentinel-pass" + end, syntax: syntax, queue: queueBefore, args: 1, ours: true,
				read: func(c *Conf, d conf.Directive, args []string) (err error) {
					c.Config.SentinelPass, err = c.readElsewhere("sentinel-pass", d.Args[0], args[0])
					return err
				}},
			sentinelDirective{name: "cluster-secret" + end, syntax: syntax, queue: queueBefore, args: 1, ours: true,
				read: func(c *Conf, d conf.Directive, args []string) error {
					secret, err := c.readElsewhere("cluster-secret", d.Args[0], args[0])
					if c.Config.ClusterSecret = secret; err == nil && !IsClusterSecret(secret) {
						err = quorum.ErrShortSecret
					}
					return err
				}},
			sentinelDirective{name: "auth-pass" + end, syntax: "<name> " + syntax, queue: queueAfter, args: 2, ours: true,
				read: func(c *Conf, d conf.Directive, args []string) error {
					m, err := c.master(d, args[0])
					if err != nil {
						return err
					}
					pass, err := c.readElsewhere("auth-pass "+m.Name, d.Args[0], args[1])
					if c.Config.NodePasswords == nil {
						c.Config.NodePasswords = NodePasswords{}
					}
					c.Config.NodePasswords[m.Name] = pass
					return err
				}})
	}
	return rows
}

// lines returns the line of sentinel.conf that names the place of a password, none if it has no place.
func (e Elsewhere) lines(name string, words ...string) []confLine {
	at := e[name]
	directive, _, _ := strings.Cut(name, " ")
	var ls []confLine
	for end, value := range map[string]string{"-file": at.File, "-env": at.Env} {
		if value != "" {
			l := line(true, directive+end, append(words, value)...)
			l.key = strings.Join(append([]string{"sentinel", directive + end}, words...), " ")
			ls = append(ls, l)
		}
	}
	return ls
}

// Refusal returns the error of SENTINEL CONFIG SET if one of the parameters in words, which are names and
// values, comes from a file or variable: after a restart it would have its old value again.
func (e Elsewhere) Refusal(words [][]byte) error {
	for i := 0; i < len(words); i += 2 {
		switch at := e[strings.ToLower(string(words[i]))]; {
		case at.File != "":
			return resp.Errorf("ERR %s comes from %s: change it there, the file is read again within a second", words[i], at.File)
		case at.Env != "":
			return resp.Errorf("ERR %s comes from the environment variable %s", words[i], at.Env)
		}
	}
	return nil
}
