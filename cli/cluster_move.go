package cli

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/urfave/cli/v2"

	"github.com/vedette-ha/vedette/internal/admin/shards"
	"github.com/vedette-ha/vedette/internal/text/plural"
	"github.com/vedette-ha/vedette/internal/text/screen"
)

func moveCommand(std Streams) *cli.Command {
	return &cli.Command{
		Name:      "move",
		Usage:     "migrate slots to another master",
		UsageText: "vedette cluster move [option ...] --to HOST:PORT SLOTS",
		Description: `Migrates slots and their keys while the cluster keeps serving clients:

    vedette cluster move --to n4:6379 0-999,2000

If the command is interrupted, the remaining slots stay with their owners; rerun it to
continue. Nodes without atomic slot migration fall back to slower key-by-key migration. An
interruption can then leave slots open; rerun the command or use vedette cluster fix.`,
		OnUsageError: badUsage,
		Flags:        append(transferFlags(), &cli.StringFlag{Name: "to", Usage: "`HOST:PORT` of the target master"}),
		Action: func(c *cli.Context) error {
			slots, err := parseSlots(c.Args().First())
			if err != nil || c.NArg() != 1 || !isHostPort(c.String("to")) {
				return usagef("expected a slot list such as 0-999,2000, and the target master in --to (see vedette cluster move --help)")
			}
			a, err := clusterAdmin(c, std)
			if err != nil {
				return err
			}
			id, err := shards.NodeID(c.Context, c.String("to"), a.ClientOptions())
			if err != nil {
				return err
			}
			return transfer(c, std, a, c.String("to"), func(masters []shards.Master) ([]shards.Transfer, error) {
				to := indexOfMaster(masters, id)
				if to < 0 {
					return nil, fmt.Errorf("%s is not a master of this cluster. Its masters are %s", c.String("to"), masterAddrs(masters))
				}
				return shards.PlanMove(masters, slots, to)
			})
		},
	}
}

func rebalanceCommand(std Streams) *cli.Command {
	return &cli.Command{
		Name:      "rebalance",
		Usage:     "distribute slots, keys, memory or load evenly across the masters",
		UsageText: "vedette cluster rebalance [option ...] HOST:PORT",
		Description: `Specify any node of the cluster. Masters without slots also receive their share. The
command is safe to interrupt and rerun.

By default, each master gets the same number of slots. --by keys, bytes or load (commands
per second) approximately equalizes that metric instead.`,
		OnUsageError: badUsage,
		Flags: append(transferFlags(), &cli.StringFlag{Name: "by", Value: "slots",
			Usage: "`METRIC` to balance: slots, keys, bytes or load"}),
		Action: func(c *cli.Context) error {
			if c.NArg() != 1 || !isHostPort(c.Args().First()) {
				return usagef("expected one cluster node as host:port (see vedette cluster rebalance --help)")
			}
			by := shards.Weight(c.String("by"))
			if !slices.Contains([]shards.Weight{"slots", shards.ByKeys, shards.ByBytes, shards.ByLoad}, by) {
				return usagef("--by must be slots, keys, bytes or load; got %q (see vedette cluster rebalance --help)", by)
			}
			a, err := clusterAdmin(c, std)
			if err != nil {
				return err
			}
			return transfer(c, std, a, c.Args().First(), func(masters []shards.Master) ([]shards.Transfer, error) {
				if by == "slots" {
					return shards.Balance(slotsOf(masters)), nil
				}
				weights, err := shards.Weigh(c.Context, masters, by)
				return shards.BalanceBy(slotsOf(masters), weights), err
			})
		},
	}
}

func slotsOf(masters []shards.Master) (slots [][]int) {
	for _, m := range masters {
		slots = append(slots, m.Slots)
	}
	return slots
}

func transferFlags() []cli.Flag {
	return append(adminFlags(), switchFlag("skip-memory-check", "proceed even if the data may exceed a target's maxmemory"))
}

// parseSlots parses a list such as "5,7-9" into sorted, unique slots.
func parseSlots(text string) (slots []int, err error) {
	for item := range strings.SplitSeq(text, ",") {
		first, last, ranged := strings.Cut(item, "-")
		if !ranged {
			last = first
		}
		a, err1 := strconv.Atoi(first)
		b, err2 := strconv.Atoi(last)
		if err1 != nil || err2 != nil || a < 0 || a > b || b >= shards.SlotCount {
			return nil, fmt.Errorf("%q is not a valid slot or slot range", item)
		}
		for ; a <= b; a++ {
			slots = append(slots, a)
		}
	}
	slices.Sort(slots)
	return slices.Compact(slots), nil
}

func indexOfMaster(masters []shards.Master, id string) int {
	return slices.IndexFunc(masters, func(m shards.Master) bool { return m.ID == id })
}

func masterAddrs(masters []shards.Master) string {
	var all []string
	for _, m := range masters {
		all = append(all, m.Addr)
	}
	return strings.Join(all, ", ")
}

// transferResult is the --json output for one slot migration.
type transferResult struct {
	From    string  `json:"from"`
	To      string  `json:"to"`
	Slots   string  `json:"slots"`
	Keys    int     `json:"keys"`
	Moved   int     `json:"moved"` // number of slots migrated
	Atomic  bool    `json:"at_once"`
	Expect  float64 `json:"expected_seconds"`
	Seconds float64 `json:"seconds"`
}

type planner func([]shards.Master) ([]shards.Transfer, error)

// planTransfers connects to the masters and computes the plan. If an interrupted migration left planned
// slots open, it completes that migration first. The caller must close the masters.
func planTransfers(ctx context.Context, a *shards.Admin, addr string, plan planner) ([]shards.Master, []shards.Transfer, error) {
	for {
		masters, err := shards.Masters(ctx, addr, a.ClientOptions())
		if err != nil {
			return nil, nil, err
		}
		transfers, err := plan(masters)
		open := shards.OpenSlots(masters, transfers)
		if err == nil && len(open) > 0 {
			err = a.CloseSlots(ctx, addr, open)
		}
		if err == nil && (len(open) == 0 || a.DryRun) {
			return masters, transfers, nil
		}
		if shards.CloseMasters(masters); err != nil {
			return nil, nil, err
		}
	}
}

// transfer plans slot migrations in the cluster of the node at addr, prints the plan, checks the
// targets' memory, and runs the migrations.
func transfer(c *cli.Context, std Streams, a *shards.Admin, addr string, plan planner) error {
	masters, transfers, err := planTransfers(c.Context, a, addr, plan)
	if err != nil {
		return err
	}
	defer shards.CloseMasters(masters)
	progress := &progressBar{out: std.Out, live: screen.IsTerminal(std.Out)}
	if c.Bool("json") {
		progress = &progressBar{out: io.Discard}
	}
	estimate := time.Duration(0)
	done := make([]transferResult, len(transfers))
	keys, totals := make([][]int, len(transfers)), make([]int, len(transfers))
	for i, t := range transfers {
		from, to := masters[t.From], masters[t.To]
		if keys[i], err = shards.CountKeys(c.Context, from.Node, t.Slots); err != nil {
			return err
		}
		totals[i] = sum(keys[i])
		done[i] = transferResult{From: from.Addr, To: to.Addr, Slots: shards.FormatSlots(t.Slots), Keys: totals[i]}
		expected, err := shards.EstimateDuration(c.Context, from.Node, done[i].Keys)
		if err != nil {
			return err
		}
		estimate, done[i].Expect = estimate+expected, expected.Seconds()
		printLinef(progress.out, "%s -> %s: %s with %s: %s", from.Addr, to.Addr, plural.Count(len(t.Slots), "slot"), plural.Count(done[i].Keys, "key"), done[i].Slots)
	}
	if !c.Bool("skip-memory-check") {
		err = shards.CheckCapacity(c.Context, masters, transfers, totals)
	}
	if len(transfers) == 0 {
		printLinef(progress.out, "No slots need to be migrated.")
	} else if err == nil {
		printLinef(progress.out, "Estimated time: %v.", max(estimate, time.Second).Round(time.Second))
	}
	for i, t := range transfers {
		if c.Bool("dry-run") || err != nil {
			break
		}
		err = runTransfer(c.Context, masters, t, keys[i], &done[i], progress)
	}
	if c.Bool("json") {
		err = errors.Join(err, writeJSON(std.Out, done))
	}
	return err
}

func sum(all []int) (n int) {
	for _, x := range all {
		n += x
	}
	return n
}

// runTransfer migrates the slots of one transfer in batches, atomically if the nodes support it.
func runTransfer(ctx context.Context, masters []shards.Master, t shards.Transfer, keys []int, done *transferResult, progress *progressBar) error {
	from, to := masters[t.From].Node, masters[t.To].Node
	began := time.Now()
	defer progress.end()
	done.Atomic = true
	for _, batch := range shards.SplitBatches(t.Slots, keys, shards.MaxBatchKeys) {
		atomic, err := shards.Migrate(ctx, masters, batch, from, to)
		if done.Atomic = done.Atomic && atomic; err != nil {
			return err
		}
		done.Moved += len(batch)
		spent := time.Since(began)
		done.Seconds = spent.Seconds()
		left := spent / time.Duration(done.Moved) * time.Duration(len(t.Slots)-done.Moved)
		progress.show(done.Moved, len(t.Slots), fmt.Sprintf("slots migrated to %s; %v left", to.Addr, left.Round(time.Second/10)))
	}
	return nil
}

// progressBar prints progress. On a terminal it redraws a single line.
type progressBar struct {
	out         io.Writer
	live, shown bool
}

const barWidth = 30

func (b *progressBar) show(done, all int, what string) {
	if !b.live {
		printLinef(b.out, "%d of %d %s", done, all, what)
		return
	}
	full := done * barWidth / all
	fmt.Fprintf(b.out, "\r\x1b[K[%s%s] %d of %d %s", strings.Repeat("#", full), strings.Repeat(".", barWidth-full), done, all, what)
	b.shown = true
}

func (b *progressBar) end() {
	if b.shown {
		fmt.Fprintln(b.out)
		b.shown = false
	}
}
