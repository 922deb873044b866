package cli

import (
	"fmt"
	"net"
	"slices"
	"time"

	"github.com/urfave/cli/v2"

	"github.com/vedette-ha/vedette/internal/tools/admin"
	"github.com/vedette-ha/vedette/internal/tools/shards"
)

func clusterStatusCommand(std Streams) *cli.Command {
	return &cli.Command{
		Name:         "status",
		Usage:        "show masters with their slots and replicas, and what is wrong",
		UsageText:    "vedette cluster status [option ...] HOST:PORT ...",
		Description:  "One node is enough to find all. vedette status --cluster is the same.",
		OnUsageError: badUsage,
		Flags: append(deploymentFlags(),
			&cli.BoolFlag{Name: "json", DisableDefaultText: true, Usage: "for programs"},
			&cli.BoolFlag{Name: "watch", Aliases: []string{"w"}, DisableDefaultText: true, Usage: "go on until Ctrl-C"},
			&cli.DurationFlag{Name: "every", Value: 2 * time.Second, Usage: "with --watch: the `TIME` between two updates"}),
		Action: func(c *cli.Context) error {
			if c.NArg() == 0 || c.Duration("every") <= 0 {
				return usagef("name a node of the cluster as host:port; --every takes a time above 0 (see vedette cluster status --help)")
			}
			a, err := access(c)
			if err != nil {
				return err
			}
			d := admin.Open(a)
			defer d.Close()
			return clusterStatus(c, std, d, c.Args().Slice())
		},
	}
}

func addCommand(std Streams) *cli.Command {
	return &cli.Command{
		Name:      "add",
		Usage:     "add nodes to a cluster",
		UsageText: "vedette cluster add [option ...] HOST:PORT NEW-HOST:PORT ...",
		Description: `The first address is that of any node of the cluster, the others are empty servers with
cluster-enabled yes. They become masters, and get their part of the slots; or, with --replica,
replicas of the masters that have fewest. It may be interrupted and called again.`,
		OnUsageError: badUsage,
		Flags:        append(transferFlags(), &cli.BoolFlag{Name: "replica", DisableDefaultText: true, Usage: "the new nodes become replicas"}),
		Action: func(c *cli.Context) error {
			nodes := c.Args().Slice()
			if len(nodes) < 2 || slices.ContainsFunc(nodes, func(a string) bool { _, _, err := net.SplitHostPort(a); return err != nil }) {
				return usagef("name a node of the cluster, and the new ones, as host:port (see vedette cluster add --help)")
			}
			o, err := credentials(c)
			if err != nil {
				return err
			}
			if c.Bool("dry-run") {
				say(std.Out, "%d nodes would join. Then vedette cluster rebalance says what moves to new masters.", len(nodes)-1)
				return nil
			}
			if err := shards.Add(c.Context, nodes[0], nodes[1:], c.Bool("replica"), o); err != nil {
				return err
			}
			for _, node := range nodes[1:] {
				warnings, err := shards.Provision(c.Context, nodes[0], node, !c.Bool("replica"), o)
				for _, w := range warnings {
					say(std.Err, "%s: %s", node, w)
				}
				if err != nil {
					return err
				}
			}
			if !c.Bool("json") {
				say(std.Out, "The cluster has %s more.", count(len(nodes)-1, "node"))
			}
			if c.Bool("replica") {
				return nil
			}
			return transferIn(c, std, nodes[0], o, func(masters []shards.Master) ([]shards.Transfer, error) {
				return shards.Balance(slotsOf(masters)), nil
			})
		},
	}
}

func removeCommand(std Streams) *cli.Command {
	return &cli.Command{
		Name:      "remove",
		Usage:     "take a node out of its cluster",
		UsageText: "vedette cluster remove [option ...] HOST:PORT",
		Description: `A master gives its slots to the others first. In the end the node is empty, and all others have
forgotten it: stop it then. Its replicas follow other masters. It may be interrupted and called
again.`,
		OnUsageError: badUsage,
		Flags:        transferFlags(),
		Action: func(c *cli.Context) error {
			addr := c.Args().First()
			if _, _, err := net.SplitHostPort(addr); err != nil || c.NArg() != 1 {
				return usagef("name the node that leaves as host:port (see vedette cluster remove --help)")
			}
			o, err := credentials(c)
			if err != nil {
				return err
			}
			if err := transferIn(c, std, addr, o, func(masters []shards.Master) ([]shards.Transfer, error) {
				from := slices.IndexFunc(masters, func(m shards.Master) bool { return m.Addr == addr })
				switch {
				case from < 0 || len(masters[from].Slots) == 0:
					return nil, nil // a replica, or an earlier call came further
				case len(masters) == 1:
					return nil, fmt.Errorf("%s is the only master of its cluster", addr)
				}
				return shards.Leave(slotsOf(masters), from), nil
			}); err != nil || c.Bool("dry-run") {
				return err
			}
			if err := shards.Remove(c.Context, addr, o); err != nil {
				return err
			}
			if !c.Bool("json") {
				say(std.Out, "%s has left the cluster.", addr)
			}
			return nil
		},
	}
}
