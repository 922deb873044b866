package sentinel

import (
	"context"
	"slices"
	"strings"

	"github.com/vedette-ha/vedette/internal/frontend"
)

// handler runs a command: it writes the reply to the session or returns an error, never both.
type handler = func(ctx context.Context, c *session, args [][]byte) error

type (
	row     = frontend.Row[handler]
	command = frontend.Command[handler]
	table   = frontend.Table[handler]
)

// portCommands are all commands of the sentinel port.
func portCommands() *table {
	var t *table
	answers := frontend.Answers(func() *table { return t })
	t = frontend.NewTable(frontend.OfSentinel, connectionCommands(), clientCommands(), pubsubCommands(), serverCommands(),
		sentinelCommands(), aclCommands(), plain(answers))
	return t
}

// plain returns rows for commands that need no session.
func plain(answers []frontend.Answer) (rows []row) {
	for _, a := range answers {
		rows = append(rows, row{Name: a.Name, Run: func(_ context.Context, c *session, args [][]byte) error {
			return a.Run(&c.w, args)
		}})
	}
	return rows
}

// help answers HELP of a container.
func help(container, text string) handler {
	return func(_ context.Context, c *session, _ [][]byte) error {
		frontend.Help(&c.w, container, strings.Split(text, "\n")...)
		return nil
	}
}

// runsInPause reports whether a command runs while clients are paused: those that sentinels send each
// other, since a client must not keep them from deciding, and CLIENT UNPAUSE.
func runsInPause(cmd *command) bool {
	return slices.Contains([]string{"PUBLISH", "SENTINEL IS-MASTER-DOWN-BY-ADDR", "SENTINEL IS-PRIMARY-DOWN-BY-ADDR",
		"SENTINEL RAFT", "CLIENT UNPAUSE"}, cmd.Name)
}

// lowerWord returns an option in small letters, "" if it is longer than any that exists.
func lowerWord(b []byte) string {
	if len(b) > longestName {
		return ""
	}
	return strings.ToLower(string(b))
}

// longestName bounds what is lower-cased to look a word up.
const longestName = 64
