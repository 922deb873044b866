package cli

import (
	"github.com/urfave/cli/v2"

	"github.com/vedette-ha/vedette/cli/internal/daemon"
)

func sentinelCommand(args []string, std Streams) *cli.Command {
	return &cli.Command{
		Name:            "sentinel",
		Usage:           "run a sentinel, which monitors data servers and performs failovers",
		UsageText:       "vedette sentinel FILE [--directive value ...]",
		Description:     sentinelDescription,
		HideHelpCommand: true,
		SkipFlagParsing: true,
		Action:          func(c *cli.Context) error { return runNode(c, daemon.Sentinel, args, std) },
	}
}

const sentinelDescription = `FILE is a sentinel.conf, which the sentinel rewrites as its state changes. It specifies the
master to monitor and the quorum: how many sentinels must agree that the master is down.

    port 26379
    sentinel monitor mymaster 127.0.0.1 6379 2
    sentinel down-after-milliseconds mymaster 5000

Run three sentinels with the same configuration on separate hosts. They discover each other
and the replicas through the master, and form a Raft cluster. Each keeps its state in "dir".

    vedette sentinel /etc/redis/sentinel.conf
    vedette sentinel ./sentinel.conf --port 26380 --dir /var/lib/vedette`
