package cli

import (
	"context"

	"github.com/urfave/cli/v2"

	"github.com/vedette-ha/vedette/cli/internal/daemon"
)

func serverCommand(args []string, std Streams) *cli.Command {
	return &cli.Command{
		Name:            "server",
		Usage:           "run a data server",
		UsageText:       "vedette server [FILE] [--directive value ...] [-]",
		Description:     serverDescription,
		HideHelpCommand: true,
		SkipFlagParsing: true, // --port is a directive
		Action:          func(c *cli.Context) error { return runNode(c, daemon.DataServer, args, std) },
	}
}

const serverDescription = `FILE is a redis.conf. All Redis 7.4 directives are accepted; docs/reference/directives.md lists the
additional ones. Directives can also be passed as --name value, which overrides the file.
A trailing "-" reads more directives from standard input.

    vedette server                                  # port 6379, data in the working directory
    vedette server --port 7000 --save ""            # no snapshots
    vedette server --port 7001 --replicaof 127.0.0.1 7000
    vedette server --port 7002 --cluster-enabled yes
    vedette server /etc/redis/redis.conf --loglevel verbose
    vedette server --requirepass secret --masterauth secret
    echo "maxmemory 100mb" | vedette server -

With "maxmemory auto:N", the sentinels set a limit that fits all N servers of the replica set.

The server logs to standard output or "logfile", as text on a terminal and as JSON otherwise.
SIGTERM and SIGINT shut it down gracefully, saving first if save points are configured.`

// runNode is the action of `vedette server` and `vedette sentinel`.
func runNode(c *cli.Context, r daemon.Role, all []string, std Streams) error {
	args := c.Args().Slice()
	if len(args) > 0 && isHelp(args[0]) {
		return cli.ShowSubcommandHelp(c)
	}
	if len(args) > 0 && isVersion(args[0]) {
		return statusError(redisInfo([]string{"", args[0]}, std))
	}
	inv := parseInvocation(args)
	inv.Role = r
	return statusError(daemon.Run(c.Context, inv, daemonEnv(all, std)))
}

// runRedisStyle is the entry point for redis-server and redis-sentinel command lines.
func runRedisStyle(ctx context.Context, inv daemon.Invocation, args []string, std Streams) int {
	if len(args) > 1 && (isVersion(args[1]) || isHelp(args[1])) {
		return redisInfo(args, std)
	}
	return daemon.Run(ctx, inv, daemonEnv(args, std))
}

func daemonEnv(args []string, std Streams) daemon.Env {
	return daemon.Env{Args: args, In: std.In, Out: std.Out, Err: std.Err, Title: std.Title, Version: buildVersion(), Revision: shortRevision()}
}
