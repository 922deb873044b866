package diagnosis

import (
	"encoding/json"
	"fmt"
	"slices"
	"strings"

	"github.com/vedette-ha/vedette/internal/text/shellquote"
)

// ExcessPermissions names the commands with which a sentinel's user could join the sentinel cluster,
// although it is neither an administrator nor the user of the peers.
type ExcessPermissions struct {
	User     string   `json:"user"`
	Commands []string `json:"commands"` // ACL names
}

// EncodeExcess encodes list as JSON, for [DecodeExcess].
func EncodeExcess(list []ExcessPermissions) string {
	text, _ := json.Marshal(list) // marshaling strings cannot fail
	return string(text)
}

// DecodeExcess is the inverse of [EncodeExcess]. It returns nil for invalid input.
func DecodeExcess(text string) (list []ExcessPermissions) {
	if json.Unmarshal([]byte(text), &list) != nil {
		return nil
	}
	return list
}

// checkSentinelUsers reports each user with excess permissions once, for all sentinels that have it.
func (ck *checker) checkSentinelUsers() {
	var users []ExcessPermissions
	commands := map[string][]string{} // the fix on each sentinel, by user
	for i := range ck.f.Sentinels {
		s := &ck.f.Sentinels[i]
		for _, e := range s.Excess {
			if commands[e.User] == nil {
				users = append(users, e)
			}
			commands[e.User] = append(commands[e.User], cliCommand(s.Addr, "ACL SETUSER "+shellquote.Quote(e.User)+e.fix()))
		}
	}
	for _, e := range users {
		text := fmt.Sprintf("The sentinels' ACL user %q has more permissions than tools and applications need: +%s.", e.User, strings.Join(e.Commands, " +"))
		ck.report(KindExcessPermissions, e.User, text).impact("It can pose as a sentinel, and so may learn the data servers' password.").
			advise("Unless other sentinels log in as this user, restrict it, and save that with SENTINEL FLUSHCONFIG or ACL SAVE", commands[e.User]...)
	}
}

// fix returns the ACL rules that remove the permissions, quoted for a shell.
func (e ExcessPermissions) fix() (rules string) {
	for _, command := range e.Commands {
		rules += " " + shellquote.Quote("-"+command)
	}
	if slices.Contains(e.Commands, "sentinel|raft") {
		rules += " " + shellquote.Quote("+sentinel|raft-status")
	}
	return rules
}
