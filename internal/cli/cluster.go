package cli

import (
	"context"
	"fmt"
	"net"
	"time"

	"github.com/urfave/cli/v2"

	"github.com/vedette-ha/vedette/internal/resp"
	"github.com/vedette-ha/vedette/internal/text/plural"
	"github.com/vedette-ha/vedette/internal/tools/shards"
)

func clusterCommand(std Streams) *cli.Command {
	return &cli.Command{
		Name:      "cluster",
		Usage:     "make a Redis Cluster of servers that run, change its nodes, move its slots, and repair it",
		UsageText: "vedette cluster create|status|add|remove|replace|move|rebalance|fix|free [option ...] ...",
		Description: `The servers need cluster-enabled yes. The first ones become masters and share the
16384 slots, the others their replicas:

    vedette cluster create --replicas 1 n1:6379 n2:6379 n3:6379 n4:6379 n5:6379 n6:6379

It waits up to --timeout for servers that are starting, and returns when all slots are
served. Called again it changes nothing, so it may stand in a Compose file or a Job of
Kubernetes. What redis-cli --cluster does works, too. All subcommands accept host names.`,
		OnUsageError: badUsage,
		Subcommands: []*cli.Command{{
			Name:         "create",
			Usage:        "make a cluster, or wait until it is there",
			UsageText:    "vedette cluster create [option ...] HOST:PORT ...",
			OnUsageError: badUsage,
			Flags: append(credentialFlags(), passFlag(),
				&cli.IntFlag{Name: "replicas", Value: 0, Usage: "the `NUMBER` of replicas that each master gets"},
				&cli.DurationFlag{Name: "timeout", Value: 2 * time.Minute, Usage: "`TIME` that all of it may take"}),
			Action: func(c *cli.Context) error { return createCluster(c, std) },
		}, clusterStatusCommand(std), addCommand(std), removeCommand(std), replaceCommand(std), moveCommand(std), rebalanceCommand(std),
			fixCommand(std), freeCommand(std)},
	}
}

func createCluster(c *cli.Context, std Streams) error {
	p := shards.Plan{Nodes: c.Args().Slice(), Replicas: c.Int("replicas")}
	if len(p.Nodes) == 0 || p.Replicas < 0 || len(p.Nodes)%(1+p.Replicas) != 0 {
		return usagef("name the nodes as host:port, %d for each master with its replicas (see vedette cluster --help)", 1+max(0, p.Replicas))
	}
	for _, addr := range p.Nodes {
		if !isHostPort(addr) {
			return usagef("a node is host:port, such as 127.0.0.1:7001; %q is none (see vedette cluster --help)", addr)
		}
	}
	o, err := credentials(c)
	if err != nil {
		return err
	}
	p.Options, p.Progress = shards.WithTimeout(o, shards.DefaultTimeout), progressTo(std)
	ctx, cancel := context.WithTimeoutCause(c.Context, c.Duration("timeout"), fmt.Errorf("not within %v", c.Duration("timeout")))
	defer cancel()
	if err := shards.Create(ctx, p); err != nil {
		return err
	}
	say(std.Out, "The cluster serves all slots. It has %s, with %s each.", plural.Count(p.Masters(), "master"), plural.Count(p.Replicas, "replica"))
	return nil
}

// adminFlags are the options of the subcommands that change a cluster.
func adminFlags() []cli.Flag {
	return append(credentialFlags(), passFlag(),
		&cli.DurationFlag{Name: "timeout", Value: shards.DefaultTimeout, Usage: "`TIME` that a node may take to accept a connection, or to reply"},
		switchFlag("dry-run", "only check, and say what would change"), switchFlag("json", "for programs"))
}

func switchFlag(name, usage string) cli.Flag {
	return &cli.BoolFlag{Name: name, DisableDefaultText: true, Usage: usage}
}

// clusterAdmin reads adminFlags, and syncTimeoutFlag if the command has it.
func clusterAdmin(c *cli.Context, std Streams) (*shards.Admin, error) {
	if c.Duration("timeout") <= 0 || c.IsSet("sync-timeout") && c.Duration("sync-timeout") <= 0 {
		return nil, usagef("a timeout must be above 0 (see vedette cluster %s --help)", c.Command.Name)
	}
	o, err := credentials(c)
	return &shards.Admin{Options: o, Timeout: c.Duration("timeout"), SyncTimeout: c.Duration("sync-timeout"),
		DryRun: c.Bool("dry-run"), Progress: progressTo(std)}, err
}

func progressTo(std Streams) func(string) {
	return func(line string) { say(std.Err, "%s", resp.PrintableLines(line)) }
}

func isHostPort(addr string) bool {
	_, _, err := net.SplitHostPort(addr)
	return err == nil
}

// isNodeName reports whether name is an address or a node ID.
func isNodeName(name string) bool { return isHostPort(name) || shards.IsNodeID(name) }
