package cli

import (
	"errors"
	"fmt"
	"strings"

	"github.com/urfave/cli/v2"

	"github.com/vedette-ha/vedette/internal/resp"
	"github.com/vedette-ha/vedette/internal/text/plural"
	"github.com/vedette-ha/vedette/internal/tools/shards"
)

func fixCommand(std Streams) *cli.Command {
	return &cli.Command{
		Name:      "fix",
		Usage:     "repair open and uncovered slots, and shards that lack definitions",
		UsageText: "vedette cluster fix [option ...] HOST:PORT",
		Description: `Finishes interrupted slot migrations, assigns slots that no master serves, and copies
functions, modules, search indexes and ACL users to the nodes that lack them.

A repair that could lose or hide data is not made: fix explains it, and exits with status 1.
--accept-data-loss gives up the keys of dead masters that have no live replica. Where two
nodes have different values for a key, it keeps the one that clients see.`,
		OnUsageError: badUsage,
		Flags:        append(adminFlags(), switchFlag("accept-data-loss", "also make the repairs that lose data")),
		Action: func(c *cli.Context) error {
			if c.NArg() != 1 || !isHostPort(c.Args().First()) {
				return usagef("name one node of the cluster as host:port (see vedette cluster fix --help)")
			}
			a, err := clusterAdmin(c, std)
			if err != nil {
				return err
			}
			repairs, err := a.Fix(c.Context, c.Args().First(), c.Bool("accept-data-loss"))
			return errors.Join(err, showRepairs(c, std, repairs, err == nil))
		},
	}
}

// showRepairs returns an error if a repair is blocked.
func showRepairs(c *cli.Context, std Streams, repairs []shards.Repair, complete bool) error {
	blocked := 0
	for _, r := range repairs {
		state := "Planned"
		switch {
		case r.Blocked:
			state = "Not fixed"
			blocked++
		case r.Done:
			state = "Fixed"
		case !c.Bool("dry-run"):
			state = "Failed"
		}
		if !c.Bool("json") {
			say(std.Out, "%s: %s", state, resp.PrintableLines(r.Problem+" "+r.Action))
		}
	}
	switch {
	case c.Bool("json"):
		if err := writeJSON(std.Out, append([]shards.Repair{}, repairs...)); err != nil {
			return err
		}
	case len(repairs) == 0 && complete:
		say(std.Out, "Nothing to fix.")
	}
	if blocked > 0 {
		return fmt.Errorf("%s cannot be fixed automatically", plural.Count(blocked, "problem"))
	}
	return nil
}

func freeCommand(std Streams) *cli.Command {
	return &cli.Command{
		Name:      "free",
		Usage:     "recover a supervised cluster whose sentinels are permanently lost",
		UsageText: "vedette cluster free [option ...] HOST:PORT",
		Description: `Ends the supervision and no-loss mode on all nodes, and waits until all slots are served.
The masters then elect replicas again. New sentinels that monitor a master take the cluster
over by themselves.

It refuses while the supervising sentinels are alive: use SENTINEL REMOVE then. Run it again
when a node returns that was down.`,
		OnUsageError: badUsage,
		Flags:        append(adminFlags(), switchFlag("force", "proceed although sentinels are alive, or nodes that matter are unreachable")),
		Action: func(c *cli.Context) error {
			if c.NArg() != 1 || !isHostPort(c.Args().First()) {
				return usagef("name one node of the cluster as host:port (see vedette cluster free --help)")
			}
			a, err := clusterAdmin(c, std)
			if err != nil {
				return err
			}
			freed, err := a.Free(c.Context, c.Args().First(), c.Bool("force"))
			switch {
			case c.Bool("json"):
				err = errors.Join(err, writeJSON(std.Out, map[string][]string{"released": append([]string{}, freed...)}))
			case len(freed) == 0 && err == nil:
				say(std.Out, "No live node is under sentinels: nothing to do.")
			case len(freed) > 0 && a.DryRun:
				say(std.Out, "Would release %s.", strings.Join(freed, ", "))
			case len(freed) > 0:
				say(std.Out, "Released %s.", strings.Join(freed, ", "))
			}
			return err
		},
	}
}
