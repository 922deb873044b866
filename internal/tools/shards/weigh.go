package shards

import (
	"context"
	"fmt"
	"slices"
	"strconv"
	"time"

	"github.com/vedette-ha/vedette/internal/info"
)

// Weight is what masters are to have the same share of.
type Weight string

// The weights. Nobody counts bytes and commands for each slot: a slot has its part of its master's,
// by the number of keys.
const (
	ByKeys  Weight = "keys"
	ByBytes Weight = "bytes"
	ByLoad  Weight = "load" // commands a second
)

// loadTime is how long commands are counted.
const loadTime = time.Second

// Weigh returns the weight of each slot of the masters.
func Weigh(ctx context.Context, masters []Master, by Weight) (weights [][]float64, err error) {
	for _, m := range masters {
		keys, err := KeysOf(ctx, m.Node, m.Slots)
		if err != nil {
			return nil, err
		}
		w, total := make([]float64, len(keys)), 0.0
		for i, n := range keys {
			w[i] = float64(n)
			total += w[i]
		}
		if by != ByKeys && total > 0 {
			all, err := measure(ctx, m.Node, by)
			if err != nil {
				return nil, err
			}
			for i := range w {
				w[i] *= all / total
			}
		}
		weights = append(weights, w)
	}
	return weights, nil
}

func measure(ctx context.Context, n Node, by Weight) (float64, error) {
	if by == ByBytes {
		return number(ctx, n, "memory", "used_memory_dataset")
	}
	before, err := number(ctx, n, "stats", "total_commands_processed")
	if err != nil {
		return 0, err
	}
	if err := pause(ctx, loadTime); err != nil {
		return 0, err
	}
	after, err := number(ctx, n, "stats", "total_commands_processed")
	return after - before, err
}

// number is a field of INFO.
func number(ctx context.Context, n Node, section, name string) (float64, error) {
	v, err := n.Conn.Do(ctx, "INFO", section)
	if err != nil {
		return 0, fmt.Errorf("%s: %w", n.Addr, err)
	}
	for _, f := range info.Parse(v.Text()) {
		if f.Name == name {
			return strconv.ParseFloat(f.Value, 64)
		}
	}
	return 0, fmt.Errorf("%s does not tell %s", n.Addr, name)
}

// almost is for sums that rounding makes a little too large.
const almost = 0.999

// tolerance is by how much a master may be above its share and keep its slots.
const tolerance = 0.02

// BalanceBy says what must move for all masters to have about the same weight. slots are those of each
// master, weights those of the slots. A slot stays if moving it would make the difference no smaller.
func BalanceBy(slots [][]int, weights [][]float64) (transfers []Transfer) {
	share, over := 0.0, make([]float64, len(slots)) // above zero: too much
	for i := range weights {
		for _, w := range weights[i] {
			over[i] += w
			share += w / float64(len(slots))
		}
	}
	for i := range over {
		over[i] -= share
	}
	for from := range slots {
		if over[from] > share*tolerance {
			transfers = append(transfers, shed(from, slots[from], weights[from], over)...)
		}
	}
	return transfers
}

// shed gives away the last slots of a master until it has its share. It fills one other master after the
// other, so that slots stay together: every client loads the list of their ranges.
func shed(from int, slots []int, weights, over []float64) (transfers []Transfer) {
	moves := make([][]int, len(over))
	to, end := from, len(slots) // the slots before end are undecided
	for i := len(slots) - 1; i >= 0 && over[from] > 0; i-- {
		w := weights[i]
		if w == 0 {
			continue // it goes where its neighbour goes
		}
		if over[to]+w/2 > 0 {
			to = slices.Index(over, slices.Min(over))
		}
		if w/2 <= over[from] && w < (over[from]-over[to])*almost { // else it would only change who has too much
			moves[to] = append(moves[to], slots[i:end]...)
			over[from], over[to] = over[from]-w, over[to]+w
		}
		end = i
	}
	for to, some := range moves {
		if len(some) > 0 {
			slices.Sort(some)
			transfers = append(transfers, Transfer{from, to, some})
		}
	}
	return transfers
}

// Leave says where the slots of a master go that leaves: an equal number to each other one.
func Leave(slots [][]int, from int) (transfers []Transfer) {
	others, left := len(slots)-1, slots[from]
	for to := range slots {
		if to == from {
			continue
		}
		n := len(left) / others
		if others--; n > 0 {
			transfers = append(transfers, Transfer{from, to, left[:n]})
		}
		left = left[n:]
	}
	return transfers
}

// What moves at once: measured with small keys and with large ones.
const (
	keysPerSecond  = 100_000
	bytesPerSecond = 50 << 20
)

// Expect is about how long some of a master's keys take to move at once.
func Expect(ctx context.Context, n Node, keys int) (time.Duration, error) {
	if keys == 0 {
		return 0, nil
	}
	bytes, err := number(ctx, n, "memory", "used_memory_dataset")
	if err != nil {
		return 0, err
	}
	all, err := n.Conn.Do(ctx, "DBSIZE")
	if err != nil {
		return 0, fmt.Errorf("%s: %w", n.Addr, err)
	}
	part := bytes * float64(keys) / float64(max(all.Int, int64(keys)))
	return time.Duration(max(float64(keys)/keysPerSecond, part/bytesPerSecond) * float64(time.Second)), nil
}
