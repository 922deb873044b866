package cli

import (
	"fmt"
	"slices"
	"time"

	"github.com/urfave/cli/v2"

	"github.com/vedette-ha/vedette/internal/text/plural"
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

func syncTimeoutFlag() cli.Flag {
	return &cli.DurationFlag{Name: "sync-timeout", Value: shards.DefaultSyncTimeout, Usage: "`TIME` that a full synchronization may take"}
}

func viaFlag() cli.Flag {
	return &cli.StringFlag{Name: "via", Usage: "`HOST:PORT` of any live node; needed for a dead node, or a node ID"}
}

// isLocatable reports whether node and --via suffice to find a node.
func isLocatable(c *cli.Context, node string) bool {
	if via := c.String("via"); via != "" {
		return isHostPort(via) && isNodeName(node)
	}
	return isHostPort(node)
}

func addCommand(std Streams) *cli.Command {
	return &cli.Command{
		Name:      "add",
		Usage:     "add nodes to a cluster",
		UsageText: "vedette cluster add [option ...] HOST:PORT NEW-HOST:PORT ...",
		Description: `The first address is that of any node of the cluster, the others are empty servers with
cluster-enabled yes. They become masters, and get their part of the slots; or, with --replica,
replicas of --master or of the masters that have fewest. It may be interrupted and called again.`,
		OnUsageError: badUsage,
		Flags: append(transferFlags(), syncTimeoutFlag(), switchFlag("replica", "the new nodes become replicas"),
			&cli.StringFlag{Name: "master", Usage: "with --replica: `HOST:PORT|ID` of their master"}),
		Action: func(c *cli.Context) error { return addNodes(c, std) },
	}
}

func addNodes(c *cli.Context, std Streams) error {
	nodes, role := c.Args().Slice(), shards.Role{Replica: c.Bool("replica"), Master: c.String("master")}
	if len(nodes) < 2 || slices.ContainsFunc(nodes, func(addr string) bool { return !isHostPort(addr) }) {
		return usagef("name a node of the cluster, and the new ones, as host:port (see vedette cluster add --help)")
	}
	if c.IsSet("master") && (!role.Replica || !isNodeName(role.Master)) {
		return usagef("--master takes host:port or a node ID, and needs --replica (see vedette cluster add --help)")
	}
	a, err := clusterAdmin(c, std)
	if err != nil {
		return err
	}
	if err := a.Add(c.Context, nodes[0], nodes[1:], role); err != nil {
		return err
	}
	if a.DryRun {
		say(std.Out, "%d nodes would join. Then vedette cluster rebalance says what moves to new masters.", len(nodes)-1)
		return nil
	}
	if !c.Bool("json") {
		say(std.Out, "The cluster has %s more.", plural.Count(len(nodes)-1, "node"))
	}
	if role.Replica {
		return nil
	}
	return transfer(c, std, a, nodes[0], func(masters []shards.Master) ([]shards.Transfer, error) {
		return shards.Balance(slotsOf(masters)), nil
	})
}

func removeCommand(std Streams) *cli.Command {
	return &cli.Command{
		Name:      "remove",
		Usage:     "take a node out of its cluster",
		UsageText: "vedette cluster remove [option ...] HOST:PORT\nvedette cluster remove [option ...] --via HOST:PORT HOST:PORT|ID",
		Description: `A master gives its slots to the others first. In the end the node is empty, and all others have
forgotten it: stop it then. Its replicas follow other masters. It may be interrupted and called
again.

For a dead node, name a live one with --via. A dead master that still owns slots is refused.`,
		OnUsageError: badUsage,
		Flags:        append(transferFlags(), syncTimeoutFlag(), viaFlag()),
		Action:       func(c *cli.Context) error { return removeNode(c, std) },
	}
}

func removeNode(c *cli.Context, std Streams) error {
	node := c.Args().First()
	if c.NArg() != 1 || !isLocatable(c, node) {
		return usagef("name the node that leaves as host:port or, with --via, by its node ID (see vedette cluster remove --help)")
	}
	a, err := clusterAdmin(c, std)
	if err != nil {
		return err
	}
	drained := false
	removed, err := a.Remove(c.Context, c.String("via"), node, func(addr, id string) error {
		drained = true
		return transfer(c, std, a, addr, func(masters []shards.Master) ([]shards.Transfer, error) {
			switch from := indexOfMaster(masters, id); {
			case from < 0 || len(masters[from].Slots) == 0:
				return nil, nil
			case len(masters) == 1:
				return nil, fmt.Errorf("%s is the only master of its cluster", node)
			default:
				return shards.PlanDrain(slotsOf(masters), from), nil
			}
		})
	})
	switch {
	case err != nil, c.Bool("json") && drained:
	case c.Bool("json"):
		err = writeJSON(std.Out, []transferred{})
	case !removed:
		say(std.Out, "%s is not a member of the cluster: nothing to do.", node)
	case a.DryRun:
		say(std.Out, "%s would leave the cluster.", node)
	default:
		say(std.Out, "%s has left the cluster.", node)
	}
	return err
}

func replaceCommand(std Streams) *cli.Command {
	return &cli.Command{
		Name:      "replace",
		Usage:     "put an empty server in the place of a node",
		UsageText: "vedette cluster replace [option ...] OLD-HOST:PORT|ID NEW-HOST:PORT",
		Description: `The new node replicates the old node's shard. If the old node is the master, a coordinated
failover follows, which loses no acknowledged write. Then the old node is removed. It may be
interrupted and called again.

For a dead node, name a live one with --via. A dead master is failed over first; the new node
then replicates --master, or else the master with the fewest replicas.

In a supervised cluster the sentinels do the failover. If they need a password, name them
with --sentinel.`,
		OnUsageError: badUsage,
		Flags: append(transferFlags(), syncTimeoutFlag(), viaFlag(),
			&cli.StringFlag{Name: "master", Usage: "`HOST:PORT|ID` of the master that has succeeded a dead one"},
			&cli.StringSliceFlag{Name: "sentinel", Usage: "`HOST:PORT,...` of sentinels (default: those that the nodes have heard)"},
			&cli.StringFlag{Name: "sentinel-user", Usage: "`USER` for --sentinel, if it is another one"},
			&cli.StringFlag{Name: "sentinel-password-file", Usage: "`FILE` with the password for --sentinel, if it is another one"}),
		Action: func(c *cli.Context) error { return replaceNode(c, std) },
	}
}

func replaceNode(c *cli.Context, std Streams) error {
	r := shards.Replacement{Old: c.Args().Get(0), New: c.Args().Get(1), Via: c.String("via"), Master: c.String("master"),
		Sentinels: c.StringSlice("sentinel"), SkipMemoryCheck: c.Bool("skip-memory-check")}
	if c.NArg() != 2 || !isLocatable(c, r.Old) || !isHostPort(r.New) || r.Master != "" && !isNodeName(r.Master) {
		return usagef("name the old and the new node as host:port; a node ID needs --via (see vedette cluster replace --help)")
	}
	a, err := clusterAdmin(c, std)
	if err != nil {
		return err
	}
	r.SentinelOptions = a.Options
	if c.IsSet("sentinel-user") {
		r.SentinelOptions.Username = c.String("sentinel-user")
	}
	if file := c.String("sentinel-password-file"); file != "" {
		if r.SentinelOptions.Password, err = password(file); err != nil {
			return err
		}
	}
	changed, err := a.Replace(c.Context, r)
	switch {
	case err != nil:
	case c.Bool("json"):
		err = writeJSON(std.Out, map[string]any{"old": r.Old, "new": r.New, "replaced": changed && !a.DryRun})
	case !changed:
		say(std.Out, "%s is a member of the cluster, and %s is not: nothing to do.", r.New, r.Old)
	case a.DryRun:
		say(std.Out, "%s would replace %s.", r.New, r.Old)
	default:
		say(std.Out, "%s has replaced %s.", r.New, r.Old)
	}
	return err
}
