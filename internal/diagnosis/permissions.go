package diagnosis

import (
	"fmt"
	"slices"
	"strings"

	"github.com/vedette-ha/vedette/internal/text/shellquote"
	"github.com/vedette-ha/vedette/internal/topology"
)

// checkSentinelUsers reports each user with excess permissions once, for all sentinels that have it.
func (ck *checker) checkSentinelUsers() {
	var users []topology.ExcessPermissions
	commands := map[string][]string{} // the fix on each sentinel, by user
	for i := range ck.f.Sentinels {
		s := &ck.f.Sentinels[i]
		for _, e := range s.Excess {
			if commands[e.User] == nil {
				users = append(users, e)
			}
			commands[e.User] = append(commands[e.User], cliCommand(s.Addr, "ACL SETUSER "+shellquote.Quote(e.User)+restrictingRules(e)))
		}
	}
	for _, e := range users {
		text := fmt.Sprintf("The sentinels' ACL user %q has more permissions than tools and applications need: +%s.", e.User, strings.Join(e.Commands, " +"))
		ck.report(KindExcessPermissions, e.User, text).impact("It can pose as a sentinel, and so may learn the data servers' password.").
			instruct("Unless other sentinels log in as this user, restrict it, and save that with SENTINEL FLUSHCONFIG or ACL SAVE", commands[e.User]...)
	}
}

// restrictingRules returns the ACL rules that remove the permissions, quoted for a shell.
func restrictingRules(e topology.ExcessPermissions) (rules string) {
	for _, command := range e.Commands {
		rules += " " + shellquote.Quote("-"+command)
	}
	if slices.Contains(e.Commands, "sentinel|raft") {
		rules += " " + shellquote.Quote("+sentinel|raft-status")
	}
	return rules
}
