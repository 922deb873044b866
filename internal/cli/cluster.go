package cli

import (
	"context"
	"fmt"
	"net"
	"time"

	"github.com/urfave/cli/v2"

	"github.com/vedette-ha/vedette/internal/tools/shards"
)

func clusterCommand(std Streams) *cli.Command {
	return &cli.Command{
		Name:      "cluster",
		Usage:     "make a Redis Cluster of servers that run, change its nodes, and move its slots",
		UsageText: "vedette cluster create|status|add|remove|move|rebalance [option ...] ...",
		Description: `The servers need cluster-enabled yes. The first ones become masters and share the
16384 slots, the others their replicas:

    vedette cluster create --replicas 1 n1:6379 n2:6379 n3:6379 n4:6379 n5:6379 n6:6379

It waits for servers that do not answer yet, and returns when all slots are served. Called
again it changes nothing, so it may stand in a Compose file or a Job of Kubernetes. What
redis-cli --cluster does works, too. vedette status --cluster shows how the cluster is.`,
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
		}, clusterStatusCommand(std), addCommand(std), removeCommand(std), moveCommand(std), rebalanceCommand(std)},
	}
}

func createCluster(c *cli.Context, std Streams) (err error) {
	p := shards.Plan{Nodes: c.Args().Slice(), Replicas: c.Int("replicas")}
	if len(p.Nodes) == 0 || p.Replicas < 0 || len(p.Nodes)%(1+p.Replicas) != 0 {
		return usagef("name the nodes as host:port, %d for each master with its replicas (see vedette cluster --help)", 1+max(0, p.Replicas))
	}
	for _, addr := range p.Nodes {
		if _, _, err := net.SplitHostPort(addr); err != nil {
			return usagef("a node is host:port, such as 127.0.0.1:7001; %q is none (see vedette cluster --help)", addr)
		}
	}
	if p.Options, err = credentials(c); err != nil {
		return err
	}
	ctx, cancel := context.WithTimeoutCause(c.Context, c.Duration("timeout"), fmt.Errorf("not within %v", c.Duration("timeout")))
	defer cancel()
	if err := shards.Create(ctx, p); err != nil {
		return err
	}
	say(std.Out, "The cluster serves all slots. It has %s, with %s each.", count(p.Masters(), "master"), count(p.Replicas, "replica"))
	return nil
}

func count(n int, noun string) string {
	if n != 1 {
		noun += "s"
	}
	return fmt.Sprint(n, " ", noun)
}
