package config

import (
	"strings"

	"github.com/vedette-ha/vedette/internal/acl"
	"github.com/vedette-ha/vedette/internal/frontend"
)

// checkUser refuses rules that Redis would not start with.
func (c *Config) checkUser(u User) error {
	if c.users == nil {
		c.users = acl.New(frontend.OfServer.ACL())
	}
	return c.users.SetLine(u)
}

// overrides is the first rule of a line that defines a user anew who is defined in an included
// file: CONFIG REWRITE changes no included file. Without it a second line for a user is the
// mistake that Redis refuses.
const overrides = "reset"

func startsOver(u User) bool { return len(u.Rules) > 0 && strings.EqualFold(u.Rules[0], overrides) }
