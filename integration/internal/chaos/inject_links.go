//go:build linux

package main

import (
	"context"
	"time"

	"github.com/vedette-ha/vedette/integration/internal/chaos/sandbox"
	"github.com/vedette-ha/vedette/integration/internal/chaos/schedule"
)

const (
	slowLinkMegabits, lossPercent, blackHoleMTU = 10, 30, 1400
	// largeValueBytes takes longer on the slow link than any pause may last.
	largeValueBytes = 4 << 20
)

// degradeLinks degrades the links of n, and has the master replicate a value across them.
func (w *world) degradeLinks(ctx context.Context, f schedule.Fault, master, n *node, peers []*node) {
	defer w.beginOutage(n)()
	var far []int
	for _, p := range peers {
		far = append(far, p.index)
	}
	s := master.local()
	defer s.close()
	_, selectErr := s.do(ctx, "SELECT", initialDB) // connects first, so that the value follows the fault closely
	var heal func() error
	var err error
	switch links := sandbox.Between([]int{n.index}, far); f.Kind {
	case schedule.SlowLink:
		heal, err = w.network.LimitRate(n.index, slowLinkMegabits)
	case schedule.BlackHole:
		heal, err = w.network.DropLarge(links, blackHoleMTU)
	default:
		heal, err = w.network.LoseOn(links, lossPercent)
	}
	if !w.check(err) {
		return
	}
	end := time.Now().Add(f.For)
	if err = selectErr; err == nil {
		_, err = s.do(ctx, "SET", "large", make([]byte, largeValueBytes))
	}
	w.logf("  %v: sent a value of %d bytes; error: %v", master, largeValueBytes, err) // a failover may preempt the reply
	sleep(ctx, time.Until(end))
	w.check(heal())
	w.logf("  %v: its links work again", n)
}
