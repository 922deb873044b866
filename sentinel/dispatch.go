package sentinel

import (
	"context"
	"slices"
	"strings"

	"github.com/vedette-ha/vedette/internal/frontend"
	"github.com/vedette-ha/vedette/internal/replyversion"
)

// handler runs a command: it writes the reply to the session or returns an error, never both.
type handler = func(ctx context.Context, c *session, args [][]byte) error

type (
	commandEntry = frontend.Row[handler]
	command      = frontend.Command[handler]
	table        = frontend.Table[handler]
)

// portCommands builds the sentinel's command table.
func portCommands() *table {
	var t *table
	cmds := frontend.IntrospectionCommands(func() *table { return t }, new(replyversion.Latest))
	t = frontend.NewTable(frontend.RoleSentinel, connectionCommands(), clientCommands(), pubsubCommands(), serverCommands(),
		sentinelCommands(), aclCommands(), statelessCommands(cmds))
	return t
}

// statelessCommands returns table entries for commands that need no session state.
func statelessCommands(cmds []frontend.IntrospectionCommand) (rows []commandEntry) {
	for _, a := range cmds {
		rows = append(rows, commandEntry{Name: a.Name, Run: func(_ context.Context, c *session, args [][]byte) error {
			return a.Run(&c.w, args)
		}})
	}
	return rows
}

// help returns the handler for a container command's HELP subcommand.
func help(container, text string) handler {
	return func(_ context.Context, c *session, _ [][]byte) error {
		frontend.Help(&c.w, container, strings.Split(text, "\n")...)
		return nil
	}
}

// runsInPause reports whether cmd is exempt from CLIENT PAUSE. The exemptions are CLIENT UNPAUSE and
// peer traffic, since a client must not be able to block consensus.
func runsInPause(cmd *command) bool {
	return slices.Contains([]string{"PUBLISH", "SENTINEL IS-MASTER-DOWN-BY-ADDR", "SENTINEL IS-PRIMARY-DOWN-BY-ADDR",
		"SENTINEL RAFT", "SENTINEL RAFT-STATUS", "CLIENT UNPAUSE"}, cmd.Name)
}

// lowerOption returns b in lower case, or "" if it is too long to be a valid option.
func lowerOption(b []byte) string {
	if len(b) > maxOptionLen {
		return ""
	}
	return strings.ToLower(string(b))
}

const maxOptionLen = 64
