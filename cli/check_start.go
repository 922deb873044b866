package cli

import (
	"github.com/urfave/cli/v2"

	"github.com/vedette-ha/vedette/cli/internal/daemon"
	"github.com/vedette-ha/vedette/cli/internal/startcheck"
)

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
			if inv.Role = daemon.DataServer; args[0] == "sentinel" {
				inv.Role = daemon.Sentinel
			}
			if err := daemon.CheckStart(inv, std.In); err != nil {
				printLinef(std.Out, "%s%s", startcheck.CannotStart, startcheck.Reason(err))
				return statusError(1)
			}
			printLinef(std.Out, "It would start.")
			return nil
		},
	}
}
