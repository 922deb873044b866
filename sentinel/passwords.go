package sentinel

import (
	"cmp"
	"context"
	"maps"
	"strings"
	"time"

	"github.com/vedette-ha/vedette/failover"
	"github.com/vedette-ha/vedette/internal/acl/passwords"
	"github.com/vedette-ha/vedette/internal/client"
	"github.com/vedette-ha/vedette/sentinel/link"
)

// passwordPeriod is how often the files are read.
const passwordPeriod = time.Second

// watchPasswords reads the files again each second, until ctx ends.
func (s *Sentinel) watchPasswords(ctx context.Context) {
	var w passwords.Watch
	c := s.settings()
	for name, at := range c.Elsewhere {
		pass := c.NodePasswords[strings.TrimPrefix(name, "auth-pass ")]
		switch name {
		case "requirepass":
			pass = c.RequirePass
		case "sentinel-pass":
			pass = c.SentinelPass
		case "cluster-secret":
			pass = c.ClusterSecret
		}
		w.Add(name, at, pass)
	}
	for tick := time.Tick(passwordPeriod); w.Any() || s.users.PasswordsElsewhere(); {
		select {
		case <-tick:
			s.users.Refresh(&s.log)
			if changed := w.Look(&s.log); changed != nil {
				s.renewPasswords(ctx, changed)
			}
		case <-ctx.Done():
			return
		}
	}
}

// renewPasswords puts changed passwords into force, and opens the links again that log in with them.
func (s *Sentinel) renewPasswords(ctx context.Context, changed map[string]string) {
	before, after := s.configure(func(c *Config) {
		c.NodePasswords = maps.Clone(c.NodePasswords)
		for name, pass := range changed {
			switch name {
			case "requirepass":
				c.RequirePass = pass
			case "sentinel-pass":
				c.SentinelPass = pass
			case "cluster-secret":
				c.ClusterSecret = pass
			default:
				c.NodePasswords[strings.TrimPrefix(name, "auth-pass ")] = pass
			}
		}
	})
	if before.RequirePass != after.RequirePass {
		s.users.SetPassword(after.RequirePass)
	}
	if before.ClusterSecret != after.ClusterSecret {
		if err := s.quorum.SetSecret(after.ClusterSecret); err != nil {
			s.log.Warn().Err(err).Msg("use a new cluster-secret")
		}
	}
	_ = s.do(ctx, func(lp *loop) {
		for node, n := range lp.links {
			if node.IsSentinel() || before.NodePasswords[node.Master] != after.NodePasswords[node.Master] {
				for _, l := range n.all() {
					l.Reset()
				}
			}
		}
	})
}

// login is the user and password of a link.
type login struct{ user, pass string }

// logins returns the AUTH commands of a new connection. While a password is being changed everywhere, the
// node may still have the old one. So the last login that it accepted is sent first, then the new one: a
// refused AUTH does not undo an earlier one.
func (s *linkSettings) logins(now login, auth string) (cmds []link.Opening) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.taken != now && s.taken.pass != "" {
		cmds = append(cmds, link.Opening{Args: s.taken.auth(auth)})
	}
	if now.pass != "" {
		cmds = append(cmds, link.Opening{Args: now.auth(auth), Answered: func(r client.Reply) {
			if r.Err == nil && r.Value.Err() == nil {
				s.mu.Lock()
				defer s.mu.Unlock()
				s.taken = now
			}
		}})
	}
	return cmds
}

func (l login) auth(command string) []any {
	if l.user != "" {
		return []any{command, l.user, l.pass}
	}
	return []any{command, l.pass}
}

// loginOf returns the user and password for the links of a node.
func (s *Sentinel) loginOf(node failover.Node, g failover.Greeting) login {
	if node.IsSentinel() {
		user, pass := s.peerAuth()
		return login{user, pass}
	}
	set, _, _ := strings.Cut(node.Master, "/") // a shard has the password of its cluster
	if pass := cmp.Or(s.settings().NodePasswords[node.Master], s.settings().NodePasswords[set]); pass != "" {
		return login{g.User, pass}
	}
	return login{g.User, g.Pass}
}
