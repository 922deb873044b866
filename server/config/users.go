package config

import (
	"strings"

	"github.com/vedette-ha/vedette/internal/acl"
	"github.com/vedette-ha/vedette/internal/frontend"
)

// checkUser rejects ACL rules that Redis would reject at startup.
func (c *Config) checkUser(u User) error {
	if c.users == nil {
		c.users = acl.New(frontend.RoleServer.ACL())
	}
	return c.users.SetLine(u)
}

// resetRule, as the first rule of a user line, allows redefining a user. CONFIG REWRITE needs this to
// override a user from an include file, which it never modifies. Any other duplicate user line is an
// error, as in Redis.
const resetRule = "reset"

func startsWithReset(u User) bool {
	return len(u.Rules) > 0 && strings.EqualFold(u.Rules[0], resetRule)
}
