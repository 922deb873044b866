package cli

import (
	"errors"
	"io/fs"
	"strings"

	"github.com/urfave/cli/v2"

	"github.com/vedette-ha/vedette/internal/signals"
)

// cannotStart precedes the reason in the output of `vedette check-start`. Running processes of other versions
// look for it.
const cannotStart = "It would not start: "

func checkStartCommand(std Streams) *cli.Command {
	return &cli.Command{
		Name:      "check-start",
		Usage:     "check that a server or sentinel would start, without starting it",
		UsageText: "vedette check-start server|sentinel [FILE] [--directive value ...] [-]",
		Description: `Takes the arguments of vedette server or vedette sentinel. It loads the configuration, users,
certificates and keys, and checks that the data files can be opened. It opens no port and
changes no file, so it is safe while the process runs. The exit status is 1 if a check fails.

Running processes do the same every few seconds, and vedette status reports the result.

    vedette check-start server /var/lib/vedette/server.conf`,
		HideHelpCommand: true,
		SkipFlagParsing: true,
		Action: func(c *cli.Context) error {
			args := c.Args().Slice()
			if len(args) > 0 && isHelp(args[0]) {
				return cli.ShowSubcommandHelp(c)
			}
			if len(args) == 0 || args[0] != "server" && args[0] != "sentinel" {
				return usagef("expected server or sentinel (see vedette check-start --help)")
			}
			inv := parseInvocation(args[1:])
			if inv.role = dataServer; args[0] == "sentinel" {
				inv.role = sentinelNode
			}
			if err := checkStart(inv, std.In); err != nil {
				printLinef(std.Out, "%s%s", cannotStart, startReason(err))
				return statusError(1)
			}
			printLinef(std.Out, "It would start.")
			return nil
		},
	}
}

// startReason describes a fatal error without quoting a configuration file, which may have passwords.
func startReason(err error) string {
	var path *fs.PathError
	// If the arguments of auth-pass are swapped, the name of the unknown master is the password.
	reason, _, _ := strings.Cut(signals.Redact(err.Error()), " with specified name: ")
	reason = strings.Replace(reason, " (did you mean (redacted)?)", "", 1)
	if errors.As(err, &path) && !strings.Contains(reason, path.Path) {
		reason += " (" + path.Path + ")"
	}
	return reason
}
