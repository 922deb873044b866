package sentinel

import (
	"context"
	"slices"

	"github.com/vedette-ha/vedette/internal/resp"
)

// serverCommands: https://redis.io/docs/latest/commands/?group=server
func serverCommands() []commandEntry {
	return []commandEntry{
		{Name: "INFO", Run: cmdInfo},
		{Name: "ROLE", Run: cmdRole},
		{Name: "SHUTDOWN", Run: cmdShutdown},
	}
}

// SHUTDOWN [NOSAVE | SAVE] [NOW] [FORCE] [ABORT]. A sentinel has no unsaved state, so only ABORT
// changes the behavior.
func cmdShutdown(_ context.Context, c *session, args [][]byte) error {
	options := make(map[string]bool)
	for _, a := range args[1:] {
		options[lowerOption(a)] = true
	}
	abort := options["abort"]
	for word := range options {
		if !slices.Contains([]string{"nosave", "save", "now", "force", "abort"}, word) || abort && word != "abort" {
			return resp.ErrSyntax
		}
	}
	if options["nosave"] && options["save"] {
		return resp.ErrSyntax
	}
	if abort {
		return resp.Errorf("ERR No shutdown in progress.")
	}
	c.s.stop(errShutdown)
	return errSessionDone
}
