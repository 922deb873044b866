package shards

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"slices"

	"github.com/vedette-ha/vedette/internal/info"
)

// This file has the operations with which a deployment changes its number of shards.

// MaxBatchKeys limits the keys per migration batch. A node sends one snapshot at a time, so a large
// batch would delay its replicas.
const MaxBatchKeys = 100_000

// Resize returns the transfers after which the first count masters have equal shares of the slots, and the
// others none. slots[i] holds the slots of master i.
func Resize(slots [][]int, count int) []Transfer {
	total, deficit := len(slices.Concat(slots...)), make([]int, len(slots))
	for i := range slots {
		if deficit[i] = -len(slots[i]); i < count {
			deficit[i] += (i+1)*total/count - i*total/count
		}
	}
	return settle(slots, deficit)
}

// ErrNoRoom wraps the error of a resize that would take a master over its maxmemory.
var ErrNoRoom = errors.New("the data would not fit")

// ResizeStep migrates one batch of the slots that [Resize] plans for the masters at addrs, and returns how many
// slots were left before it. ready must confirm that a master can take slots.
func (a *Admin) ResizeStep(ctx context.Context, addrs []string, count int, ready func(target int) error) (left int, err error) {
	var masters []Master
	var slots [][]int
	defer func() { CloseMasters(masters) }()
	for _, addr := range addrs { // each knows its own slots first
		n, err := inspect(ctx, addr, a.ClientOptions())
		if err != nil {
			return 0, err
		}
		if !n.isMaster() {
			return 0, fmt.Errorf("%s is no longer a master", addr)
		}
		m, err := connectMaster(ctx, &n.ClusterNode, a.ClientOptions())
		if err != nil {
			return 0, err
		}
		masters, slots = append(masters, m), append(slots, m.Slots)
	}
	if total := len(slices.Concat(slots...)); total != SlotCount {
		return 0, fmt.Errorf("the masters claim %d slots instead of %d", total, SlotCount)
	}
	transfers := Resize(slots, count)
	if len(transfers) == 0 {
		return 0, nil
	}
	var batch []int
	totals := make([]int, len(transfers))
	for i, t := range slices.Backward(transfers) {
		keys, err := CountKeys(ctx, masters[t.From].Node, t.Slots)
		if err != nil {
			return 0, err
		}
		for _, n := range keys {
			totals[i] += n
		}
		batches := SplitBatches(t.Slots, keys, MaxBatchKeys)
		left, batch = left+len(t.Slots), batches[len(batches)-1] // the last one keeps the ranges contiguous
	}
	next := transfers[0]
	if err := cmp.Or(CheckCapacity(ctx, masters, transfers, totals), ready(next.To)); err != nil {
		return left, err
	}
	from, to := masters[next.From], masters[next.To]
	if len(to.Slots) == 0 { // clients do not see it, so it lacks what they have defined since it joined
		warnings, err := Provision(ctx, from.Addr, to.Addr, true, a.ClientOptions())
		for _, w := range warnings {
			a.report("%s: %s", to.Addr, w)
		}
		if err != nil {
			return left, err
		}
	}
	return left, MigrateAtomically(ctx, batch, from.Node, to.Node)
}

// ForgetDead makes the cluster of the node at via forget the unreachable nodes that are gone, and those that have
// lost their address to another node. It refuses if one of them owns slots.
func (a *Admin) ForgetDead(ctx context.Context, via string, gone func(host string, port int) bool) error {
	t, err := a.survey(ctx, via)
	if err != nil {
		return err
	}
	for _, m := range t {
		host, port, _ := net.SplitHostPort(m.Addr)
		if m.up() || !m.lostAddress() && !gone(host, int(info.Int(port, 0))) {
			continue
		}
		if err := t.checkRemovable(m); err != nil {
			return err
		}
		if err := a.forget(ctx, t, m); err != nil {
			return err
		}
	}
	return nil
}

// AddReplicas makes empty nodes replicas of the master at addr, in place of any former nodes at their addresses.
func (a *Admin) AddReplicas(ctx context.Context, master string, addrs ...string) error {
	if err := a.ForgetDead(ctx, master, func(string, int) bool { return false }); err != nil {
		return err
	}
	return a.Add(ctx, master, addrs, Role{Replica: true, Master: master})
}
