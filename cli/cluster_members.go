package cli

import (
	"fmt"
	"os"
	"slices"
	"time"

	"github.com/urfave/cli/v2"

	"github.com/vedette-ha/vedette/internal/admin"
	"github.com/vedette-ha/vedette/internal/admin/profile"
	"github.com/vedette-ha/vedette/internal/admin/shards"
	"github.com/vedette-ha/vedette/internal/client"
	"github.com/vedette-ha/vedette/internal/text/plural"
)

func clusterStatusCommand(std Streams) *cli.Command {
	return &cli.Command{
		Name:         "status",
		Usage:        "show the health, shards and slots of a cluster",
		UsageText:    "vedette cluster status [option ...] [HOST:PORT ...]",
		Description:  "One node is enough to discover the rest. Equivalent to vedette status --cluster.",
		OnUsageError: badUsage,
		Flags: append(deploymentFlags(),
			&cli.BoolFlag{Name: "json", DisableDefaultText: true, Usage: "print the result as JSON"},
			&cli.BoolFlag{Name: "watch", Aliases: []string{"w"}, DisableDefaultText: true, Usage: "refresh until interrupted"},
			&cli.DurationFlag{Name: "every", Value: 2 * time.Second, Usage: "with --watch, `TIME` between updates"}),
		Action: func(c *cli.Context) error {
			nodes := c.Args().Slice()
			a, err := parseAccess(c, nodes...)
			if err != nil {
				return err
			}
			if len(nodes) == 0 {
				nodes = shardMasters(c.Context, a)
			}
			if len(nodes) == 0 || c.Duration("every") <= 0 {
				return usagef("expected a cluster node as host:port, and a positive --every (see vedette cluster status --help)")
			}
			d := admin.Open(a)
			defer d.Close()
			return clusterStatus(c, std, d, nodes)
		},
	}
}

func syncTimeoutFlag() cli.Flag {
	return &cli.DurationFlag{Name: "sync-timeout", Value: shards.DefaultSyncTimeout, Usage: "`TIME` limit for a full sync, counted from the last progress"}
}

func viaFlag() cli.Flag {
	return &cli.StringFlag{Name: "via", Usage: "`HOST:PORT` of any live node; required if the target is down or given by node ID"}
}

// isLocatable reports whether the arguments identify a cluster node. Without --via, node must be a
// host:port. If --via gives the address of a node to query, node may also be a node ID.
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
		Description: `The first address is any existing node. The others must be empty servers with
cluster-enabled yes. They join as masters, and the slots are rebalanced. With --replica,
they become replicas of --replica-of, or of the masters with the fewest replicas.

The command is safe to interrupt and rerun.`,
		OnUsageError: badUsage,
		Flags: append(transferFlags(), syncTimeoutFlag(), switchFlag("replica", "add the nodes as replicas"),
			&cli.StringFlag{Name: "replica-of", Aliases: []string{"master"}, Usage: "with --replica, `HOST:PORT|ID` of the master to replicate"}),
		Action: func(c *cli.Context) error { return addNodes(c, std) },
	}
}

func addNodes(c *cli.Context, std Streams) error {
	nodes, role := c.Args().Slice(), shards.Role{Replica: c.Bool("replica"), Master: c.String("replica-of")}
	if len(nodes) < 2 || slices.ContainsFunc(nodes, func(addr string) bool { return !isHostPort(addr) }) {
		return usagef("expected an existing node followed by the new nodes, as host:port (see vedette cluster add --help)")
	}
	if c.IsSet("replica-of") && (!role.Replica || !isNodeName(role.Master)) {
		return usagef("--replica-of requires --replica, and must be host:port or a node ID (see vedette cluster add --help)")
	}
	a, err := clusterAdmin(c, std)
	if err != nil {
		return err
	}
	if err := a.Add(c.Context, nodes[0], nodes[1:], role); err != nil {
		return err
	}
	if c.Bool("json") && (a.DryRun || role.Replica) {
		return writeJSON(std.Out, []transferResult{})
	}
	if a.DryRun {
		printLinef(std.Out, "%d nodes would join. Slots would then be rebalanced across any new masters.", len(nodes)-1)
		return nil
	}
	if !c.Bool("json") {
		printLinef(std.Out, "Added %s to the cluster.", plural.Count(len(nodes)-1, "node"))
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
		Usage:     "remove a node from a cluster",
		UsageText: "vedette cluster remove [option ...] HOST:PORT\nvedette cluster remove [option ...] --via HOST:PORT HOST:PORT|ID",
		Description: `A master's slots are first migrated to the other masters, and its replicas are reassigned.
The node ends up empty and unknown to the cluster, and can then be stopped. The command is
safe to interrupt and rerun.

To remove a failed node, specify a live one with --via. A failed master that still owns
slots cannot be removed.`,
		OnUsageError: badUsage,
		Flags: append(transferFlags(), syncTimeoutFlag(), viaFlag(),
			&cli.DurationFlag{Name: "hold-timeout", Value: shards.DefaultHoldTimeout, Usage: "`TIME` for which an emptied shard is kept if proxies have used it; at least their --hold-timeout"}),
		Action: func(c *cli.Context) error { return removeNode(c, std) },
	}
}

func removeNode(c *cli.Context, std Streams) error {
	node := c.Args().First()
	if c.NArg() != 1 || !isLocatable(c, node) {
		return usagef("expected the node to remove, as host:port or, with --via, as a node ID (see vedette cluster remove --help)")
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
		err = writeJSON(std.Out, []transferResult{})
	case !removed:
		printLinef(std.Out, "%s is not a member of the cluster: nothing to do.", node)
	case a.DryRun:
		printLinef(std.Out, "%s would leave the cluster.", node)
	default:
		printLinef(std.Out, "%s has left the cluster.", node)
	}
	return err
}

func replaceCommand(std Streams) *cli.Command {
	return &cli.Command{
		Name:      "replace",
		Usage:     "replace a node with an empty server",
		UsageText: "vedette cluster replace [option ...] OLD-HOST:PORT|ID NEW-HOST:PORT",
		Description: `The new node joins the old node's shard as a replica. If the old node is the master, a
coordinated failover follows, which loses no acknowledged writes. The old node is then
removed. The command is safe to interrupt and rerun.

To replace a failed node, specify a live one with --via. A failed master is failed over
first; the new node then replicates --replica-of, or else the master with the fewest replicas.

In a supervised cluster, the sentinels perform the failover. If they require a password,
specify their addresses with --sentinel.`,
		OnUsageError: badUsage,
		Flags: append(transferFlags(), syncTimeoutFlag(), viaFlag(),
			&cli.StringFlag{Name: "replica-of", Aliases: []string{"master"}, Usage: "`HOST:PORT|ID` of the master that took over from the failed node"},
			&cli.StringSliceFlag{Name: "sentinel", Usage: "sentinel addresses, as `HOST:PORT,...` (default: discovered from the nodes)"},
			&cli.StringFlag{Name: "sentinel-user", Usage: "ACL `USER` for --sentinel, if different from --user"},
			&cli.StringFlag{Name: "sentinel-password-file", Usage: "`FILE` containing the password for --sentinel, if different"}),
		Action: func(c *cli.Context) error { return replaceNode(c, std) },
	}
}

func replaceNode(c *cli.Context, std Streams) error {
	r := shards.Replacement{Old: c.Args().Get(0), New: c.Args().Get(1), Via: c.String("via"), Master: c.String("replica-of"),
		Sentinels: c.StringSlice("sentinel"), SkipMemoryCheck: c.Bool("skip-memory-check")}
	if c.NArg() != 2 || !isLocatable(c, r.Old) || !isHostPort(r.New) || r.Master != "" && !isNodeName(r.Master) {
		return usagef("expected the old and new nodes as host:port; a node ID requires --via (see vedette cluster replace --help)")
	}
	a, err := clusterAdmin(c, std)
	if err != nil {
		return err
	}
	if r.SentinelOptions, err = supervisorOptions(c, a.Options); err != nil {
		return err
	}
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
		printLinef(std.Out, "%s is a member of the cluster, and %s is not: nothing to do.", r.New, r.Old)
	case a.DryRun:
		printLinef(std.Out, "%s would replace %s.", r.New, r.Old)
	default:
		printLinef(std.Out, "%s has replaced %s.", r.New, r.Old)
	}
	return err
}

// supervisorOptions returns the options for the sentinels of a cluster whose nodes accept nodeOptions.
func supervisorOptions(c *cli.Context, nodeOptions client.Options) (client.Options, error) {
	s, err := deploymentSettings(c)
	if err != nil || s.value("data-user")+s.value("data-password-file")+os.Getenv("VEDETTE_DATA_PASSWORD") == "" {
		return nodeOptions, err
	}
	s.restrictTo(givenSentinels(c))
	return s.options(profile.Sentinel)
}
