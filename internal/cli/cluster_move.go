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

	"github.com/vedette-ha/vedette/internal/text/plural"
	"github.com/vedette-ha/vedette/internal/tools/shards"
)

func moveCommand(std Streams) *cli.Command {
	return &cli.Command{
		Name:      "move",
		Usage:     "move slots to another master",
		UsageText: "vedette cluster move [option ...] --to HOST:PORT SLOTS",
		Description: `Moves slots with their keys while clients use them:

    vedette cluster move --to n4:6379 0-999,2000

If it is interrupted, slots that have not moved stay where they are: call it again. Nodes of
Redis give and take slots key by key, which is slower; a slot may then stay open after an
interruption, and the next call, or vedette cluster fix, closes it.`,
		OnUsageError: badUsage,
		Flags:        append(transferFlags(), &cli.StringFlag{Name: "to", Usage: "`HOST:PORT` of the master that gets the slots"}),
		Action: func(c *cli.Context) error {
			slots, err := parseSlots(c.Args().First())
			if err != nil || c.NArg() != 1 || !isHostPort(c.String("to")) {
				return usagef("name the slots, such as 0-999,2000, and the master that gets them with --to (see vedette cluster move --help)")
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
					return nil, fmt.Errorf("%s is no master of this cluster. Its masters are %s", c.String("to"), names(masters))
				}
				return shards.PlanMove(masters, slots, to)
			})
		},
	}
}

func rebalanceCommand(std Streams) *cli.Command {
	return &cli.Command{
		Name:      "rebalance",
		Usage:     "give all masters the same number of slots, or the same work",
		UsageText: "vedette cluster rebalance [option ...] HOST:PORT",
		Description: `Any node of the cluster will do. A master without slots gets its share, so this is also
how a new one begins to work. It may be interrupted and called again.

Without --by each master gets as many slots. --by keys, bytes or load (commands a second)
gives them about as much of that.`,
		OnUsageError: badUsage,
		Flags: append(transferFlags(), &cli.StringFlag{Name: "by", Value: "slots",
			Usage: "what the masters have the same `SHARE` of: slots, keys, bytes or load"}),
		Action: func(c *cli.Context) error {
			if c.NArg() != 1 || !isHostPort(c.Args().First()) {
				return usagef("name one node of the cluster as host:port (see vedette cluster rebalance --help)")
			}
			by := shards.Weight(c.String("by"))
			if !slices.Contains([]shards.Weight{"slots", shards.ByKeys, shards.ByBytes, shards.ByLoad}, by) {
				return usagef("--by takes slots, keys, bytes or load; %q is none of them (see vedette cluster rebalance --help)", by)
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
	return append(adminFlags(), switchFlag("skip-memory-check", "proceed although the data may not fit under a target's maxmemory"))
}

// parseSlots reads 5,7-9.
func parseSlots(text string) (slots []int, err error) {
	for run := range strings.SplitSeq(text, ",") {
		first, last, ranged := strings.Cut(run, "-")
		if !ranged {
			last = first
		}
		a, err1 := strconv.Atoi(first)
		b, err2 := strconv.Atoi(last)
		if err1 != nil || err2 != nil || a < 0 || a > b || b >= shards.SlotCount {
			return nil, fmt.Errorf("%q is no slot and no range of slots", run)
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

func names(masters []shards.Master) string {
	var all []string
	for _, m := range masters {
		all = append(all, m.Addr)
	}
	return strings.Join(all, ", ")
}

// transferred is what --json says of slots that move.
type transferred struct {
	From    string  `json:"from"`
	To      string  `json:"to"`
	Slots   string  `json:"slots"`
	Keys    int     `json:"keys"`
	Moved   int     `json:"moved"` // slots
	AtOnce  bool    `json:"at_once"`
	Expect  float64 `json:"expected_seconds"`
	Seconds float64 `json:"seconds"`
}

type planner func([]shards.Master) ([]shards.Transfer, error)

// planTransfers connects to the masters, which the caller closes, and makes the plan. If an interrupted migration has
// left slots of the plan open, it finishes that first.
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

// transfer makes a plan for the cluster of the node at addr, says what it is, checks that the data fit, and carries it out.
func transfer(c *cli.Context, std Streams, a *shards.Admin, addr string, plan planner) error {
	masters, transfers, err := planTransfers(c.Context, a, addr, plan)
	if err != nil {
		return err
	}
	defer shards.CloseMasters(masters)
	progress := &moveBar{out: std.Out, live: isTerminal(std.Out)}
	if c.Bool("json") {
		progress = &moveBar{out: io.Discard}
	}
	whole := time.Duration(0)
	done := make([]transferred, len(transfers))
	keys, totals := make([][]int, len(transfers)), make([]int, len(transfers))
	for i, t := range transfers {
		from, to := masters[t.From], masters[t.To]
		if keys[i], err = shards.CountKeys(c.Context, from.Node, t.Slots); err != nil {
			return err
		}
		totals[i] = sum(keys[i])
		done[i] = transferred{From: from.Addr, To: to.Addr, Slots: shards.FormatSlots(t.Slots), Keys: totals[i]}
		expected, err := shards.EstimateDuration(c.Context, from.Node, done[i].Keys)
		if err != nil {
			return err
		}
		whole, done[i].Expect = whole+expected, expected.Seconds()
		say(progress.out, "%s gives %s %s with %s: %s", from.Addr, to.Addr, plural.Count(len(t.Slots), "slot"), plural.Count(done[i].Keys, "key"), done[i].Slots)
	}
	if !c.Bool("skip-memory-check") {
		err = shards.CheckCapacity(c.Context, masters, transfers, totals)
	}
	if len(transfers) == 0 {
		say(progress.out, "Nothing has to move.")
	} else if err == nil {
		say(progress.out, "This takes about %v.", max(whole, time.Second).Round(time.Second))
	}
	for i, t := range transfers {
		if c.Bool("dry-run") || err != nil {
			break
		}
		err = carry(c.Context, masters, t, keys[i], &done[i], progress)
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

const (
	// keysTogether is how many keys move in one part at most: a node sends one thing at a time, and
	// other replicas must not wait long.
	keysTogether = 100_000
	// openTogether is how many slots are open at the same time where keys move one by one.
	openTogether = 30
)

// carry moves the slots of one transfer, part by part.
func carry(ctx context.Context, masters []shards.Master, t shards.Transfer, keys []int, done *transferred, progress *moveBar) error {
	from, to := masters[t.From].Node, masters[t.To].Node
	began := time.Now()
	defer progress.end()
	done.AtOnce = true
	for _, part := range shards.SplitBatches(t.Slots, keys, keysTogether) {
		err := shards.MigrateAtomically(ctx, part, from, to)
		if errors.Is(err, shards.ErrAtomicUnsupported) {
			done.AtOnce = false
			err = keyByKey(ctx, masters, part, from, to)
		}
		if err != nil {
			return err
		}
		done.Moved += len(part)
		spent := time.Since(began)
		done.Seconds = spent.Seconds()
		left := spent / time.Duration(done.Moved) * time.Duration(len(t.Slots)-done.Moved)
		progress.show(done.Moved, len(t.Slots), fmt.Sprintf("slots have moved to %s; %v left", to.Addr, left.Round(time.Second/10)))
	}
	return nil
}

// moveBar shows how far a move is: on a terminal in one line that changes.
type moveBar struct {
	out         io.Writer
	live, shown bool
}

const barWidth = 30

func (b *moveBar) show(done, all int, what string) {
	if !b.live {
		say(b.out, "%d of %d %s", done, all, what)
		return
	}
	full := done * barWidth / all
	fmt.Fprintf(b.out, "\r\x1b[K[%s%s] %d of %d %s", strings.Repeat("#", full), strings.Repeat(".", barWidth-full), done, all, what)
	b.shown = true
}

func (b *moveBar) end() {
	if b.shown {
		fmt.Fprintln(b.out)
		b.shown = false
	}
}

func keyByKey(ctx context.Context, masters []shards.Master, slots []int, from, to shards.Node) error {
	var others []shards.Node
	for _, m := range masters {
		if m.ID != from.ID && m.ID != to.ID {
			others = append(others, m.Node)
		}
	}
	for some := range slices.Chunk(slots, openTogether) {
		if _, err := shards.Move(ctx, some, from, to, others); err != nil {
			return err
		}
	}
	return nil
}
