//go:build linux

package main

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/vedette-ha/vedette/integration/internal/chaos/judge"
	"github.com/vedette-ha/vedette/integration/internal/chaos/schedule"
)

// This file has what modes Cache and Standby add to a replica set.

// A cache is a replica set from which keys are also deleted.
type cache struct {
	replicaSet
	deleted []int // from all servers
}

// beginRound deletes every second key that has survived the earlier rounds.
func (w *cache) beginRound(ctx context.Context) []*node {
	roles := w.replicaSet.beginRound(ctx)
	var kept []judge.Write
	command := []any{"DEL"}
	for i, write := range w.round.Writes {
		if i%2 == 0 {
			command, w.deleted = append(command, write.Key), append(w.deleted, write.Key)
		} else {
			kept = append(kept, write)
		}
	}
	w.round.Writes, w.round.Deleted = kept, w.deleted
	if len(command) > 1 {
		_, err := w.master.query(ctx, command...)
		w.check(err)
		w.retry(ctx, func() error { return compareDigests(ctx, w.servers()) })
	}
	return roles
}

// retry repeats try until it succeeds. The world fails if that takes longer than a recovery may.
func (w *world) retry(ctx context.Context, try func() error) {
	for began := time.Now(); ctx.Err() == nil; sleep(ctx, probeInterval) {
		err := try()
		if err == nil {
			return
		}
		if time.Since(began) > judge.RecoveryLimit {
			w.fail(judge.NoRecovery, err.Error())
			return
		}
	}
}

// askForFailover sends SENTINEL FAILOVER to one sentinel, which may refuse it.
func (w *world) askForFailover(ctx context.Context, sentinel *node) {
	w.logf("  %v: SENTINEL FAILOVER: %s", sentinel, render(sentinel.query(ctx, "SENTINEL", "FAILOVER", masterName)))
}

// zone returns the availability zone of n, which is empty without a standby site.
func (w *world) zone(n *node) string {
	switch {
	case w.plan.Mode != schedule.Standby:
		return ""
	case slices.Contains(w.servers()[schedule.Servers:], n), n == w.sentinels()[schedule.Sentinels-1]:
		return schedule.StandbyZone
	}
	return schedule.ActiveZone
}

// bestNoLossState returns the no-loss-state of a set that has recovered. The standby site has no server to spare.
func (w *replicaSet) bestNoLossState() string {
	if w.zone(w.master) == schedule.StandbyZone {
		return "degraded"
	}
	return "safe"
}

// loseSite injects schedule.LoseSite.
func (w *world) loseSite(ctx context.Context, f schedule.Fault, active, standby []*node) {
	separated := time.Now()
	heal, err := w.network.Drop(linksBetween(f, active, standby))
	if !w.check(err) {
		return
	}
	sleep(ctx, f.Lead)
	outage := f
	outage.For = 0
	w.restart(ctx, outage, active, func() {
		w.locked(func() { w.round.Forfeit = judge.Forfeit{Separated: separated, Stopped: time.Now()} })
		w.retry(ctx, func() error { return w.promoteStandby(ctx, standby[len(standby)-1]) })
	})
	sleep(ctx, f.For)
	w.check(heal())
	w.logf("  the sites are reconnected")
}

// promoteStandby runs the manual's command on the host of a sentinel.
func (w *world) promoteStandby(ctx context.Context, sentinel *node) error {
	ctx, cancel := context.WithTimeout(ctx, judge.RecoveryLimit)
	defer cancel()
	out, err := sentinel.host.Run(ctx, "", w.options.binary, "failover", masterName, "--sentinel", sentinel.addr(),
		"--zone", schedule.StandbyZone, "--accept-data-loss", "--old-site-stopped", "--yes")
	w.logf("  vedette failover: %q", out)
	if err != nil {
		return fmt.Errorf("promote the standby: %w", err)
	}
	return nil
}
