package cli

import (
	"context"
	"fmt"
	"net"
	"slices"
	"time"

	"github.com/urfave/cli/v2"

	"github.com/vedette-ha/vedette/internal/admin/shards"
	"github.com/vedette-ha/vedette/internal/resp"
	"github.com/vedette-ha/vedette/internal/text/plural"
)

func clusterCommand(std Streams) *cli.Command {
	return &cli.Command{
		Name:      "cluster",
		Usage:     "create, inspect, reshard and repair a Redis Cluster",
		UsageText: "vedette cluster create|status|add|remove|replace|move|rebalance|fix|free [option ...] ...",
		Description: `Manages a cluster of running servers, which must have cluster-enabled yes. Any node is enough
to find the others. Every change is safe to interrupt and rerun.

    vedette cluster create --replicas 1 n1:6379 n2:6379 n3:6379 n4:6379 n5:6379 n6:6379
    vedette cluster status n1:6379
    vedette cluster add n1:6379 n7:6379
    vedette cluster remove n7:6379
    vedette cluster replace n2:6379 n8:6379
    vedette cluster move --to n3:6379 0-999
    vedette cluster rebalance --by bytes n1:6379
    vedette cluster fix n1:6379
    vedette cluster free n1:6379

All subcommands accept host names. redis-cli --cluster also works with Vedette nodes.`,
		OnUsageError: badUsage,
		Subcommands: []*cli.Command{{
			Name:      "create",
			Usage:     "create a cluster and wait until it is ready",
			UsageText: "vedette cluster create [option ...] HOST:PORT ...",
			Description: `The first nodes become masters and share the 16384 hash slots, and the rest become their
replicas. The command waits up to --time-limit for the servers to start, and returns once all
slots are served. It is idempotent, so it can run from a Compose file or a Kubernetes Job.

    vedette cluster create --replicas 1 n1:6379 n2:6379 n3:6379 n4:6379 n5:6379 n6:6379`,
			OnUsageError: badUsage,
			Flags: append(credentialFlags(), passFlag(),
				&cli.IntFlag{Name: "replicas", Value: 0, Usage: "`NUMBER` of replicas per master"},
				&cli.DurationFlag{Name: "time-limit", Aliases: []string{"timeout"}, Value: 2 * time.Minute, Usage: "`TIME` limit for the whole operation"}),
			Action: func(c *cli.Context) error { return createCluster(c, std) },
		}, clusterStatusCommand(std), addCommand(std), removeCommand(std), replaceCommand(std), moveCommand(std), rebalanceCommand(std),
			fixCommand(std), freeCommand(std)},
	}
}

func createCluster(c *cli.Context, std Streams) error {
	p := shards.Plan{Nodes: c.Args().Slice(), Replicas: c.Int("replicas")}
	if len(p.Nodes) == 0 || p.Replicas < 0 || len(p.Nodes)%(1+p.Replicas) != 0 {
		return usagef("expected host:port addresses, %d per shard including replicas (see vedette cluster --help)", 1+max(0, p.Replicas))
	}
	for _, addr := range p.Nodes {
		if !isHostPort(addr) {
			return usagef("node addresses must be host:port, such as 127.0.0.1:7001; got %q (see vedette cluster --help)", addr)
		}
	}
	o, err := credentials(c, p.Nodes...)
	if err != nil {
		return err
	}
	p.Options, p.Progress = shards.WithTimeout(o, shards.DefaultTimeout), progressTo(std)
	ctx, cancel := context.WithTimeoutCause(c.Context, c.Duration("time-limit"), fmt.Errorf("timed out after %v", c.Duration("time-limit")))
	defer cancel()
	if err := shards.Create(ctx, p); err != nil {
		return err
	}
	printLinef(std.Out, "The cluster serves all slots. It has %s, with %s each.", plural.Count(p.Masters(), "master"), plural.Count(p.Replicas, "replica"))
	return nil
}

// adminFlags returns the flags shared by the subcommands that modify a cluster.
func adminFlags() []cli.Flag {
	return append(credentialFlags(), passFlag(),
		&cli.DurationFlag{Name: "timeout", Value: shards.DefaultTimeout, Usage: "`TIME` to wait for a connection or a reply"},
		switchFlag("dry-run", "show what would change, without changing it"), switchFlag("json", "print the result as JSON"))
}

func switchFlag(name, usage string) cli.Flag {
	return &cli.BoolFlag{Name: name, DisableDefaultText: true, Usage: usage}
}

// clusterAdmin reads adminFlags, and syncTimeoutFlag if the command has it.
func clusterAdmin(c *cli.Context, std Streams) (*shards.Admin, error) {
	if c.Duration("timeout") <= 0 || c.IsSet("sync-timeout") && c.Duration("sync-timeout") <= 0 {
		return nil, usagef("timeouts must be positive (see vedette cluster %s --help)", c.Command.Name)
	}
	// The first address identifies the cluster. Later ones may be nodes that are about to join it.
	addrs := slices.DeleteFunc(append([]string{c.String("via")}, c.Args().Slice()...), func(s string) bool { return !isHostPort(s) })
	o, err := credentials(c, addrs[:min(1, len(addrs))]...)
	return &shards.Admin{Options: o, Timeout: c.Duration("timeout"), SyncTimeout: c.Duration("sync-timeout"), HoldTimeout: c.Duration("hold-timeout"),
		DryRun: c.Bool("dry-run"), Progress: progressTo(std)}, err
}

func progressTo(std Streams) func(string) {
	return func(line string) { printLinef(std.Err, "%s", resp.PrintableLines(line)) }
}

func isHostPort(addr string) bool {
	_, _, err := net.SplitHostPort(addr)
	return err == nil
}

// isNodeName reports whether name is an address or a node ID.
func isNodeName(name string) bool { return isHostPort(name) || shards.IsNodeID(name) }
