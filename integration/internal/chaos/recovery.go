//go:build linux

package main

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/vedette-ha/vedette/integration/internal/chaos/judge"
)

const (
	probeInterval = 400 * time.Millisecond
	// probesPerStatus limits how often a probe runs vedette status, which spawns a process.
	probesPerStatus = 3
	// stableProbes is how many consecutive recovery checks must succeed for a round of faults to end.
	stableProbes = 2
)

// awaitRecovery probes the deployment until it has recovered or the round's limit has passed.
func (w *world) awaitRecovery(ctx context.Context, healed time.Time) {
	w.locked(func() { w.round.Healed = healed })
	var previous judge.Probe
	for i, streak := 0, 0; ctx.Err() == nil; i++ {
		p, keys := w.topology.probe(ctx, i%probesPerStatus == 0)
		p.Tilt = p.Pending != "" && w.inTilt(ctx)
		var limit time.Duration
		w.locked(func() {
			w.round.Probes = append(w.round.Probes, p)
			limit = w.round.RecoveryLimit()
		})
		if p.Pending != "" {
			streak = 0
			if p.Pending != previous.Pending {
				w.logf("  waiting: %s", p.Pending)
			}
			if p.At.Sub(healed) > limit {
				return
			}
		} else if streak++; streak == stableProbes {
			w.locked(func() {
				w.round.Final = &keys
				w.clients.Checkpoints = append(w.clients.Checkpoints, judge.Checkpoint{FirstFault: w.round.FirstFault, At: time.Now(), Keys: keys})
				w.result.slowest = max(w.result.slowest, previous.At.Sub(healed))
			})
			return
		}
		previous = p
	}
}

// inTilt reports whether a sentinel is in TILT mode.
func (w *world) inTilt(ctx context.Context) bool {
	return slices.ContainsFunc(w.sentinels(), func(n *node) bool {
		v, _ := n.query(ctx, "INFO", "sentinel") // the probe reports an unresponsive sentinel
		return strings.Contains(v.Text(), "sentinel_tilt:1")
	})
}

// probe inspects the replica set once. If it has recovered, keys holds the master's keys.
func (w *replicaSet) probe(ctx context.Context, withStatus bool) (p judge.Probe, keys judge.Set) {
	if withStatus && strings.Contains(w.status(ctx), "HEALTHY") {
		p.Healthy = true
		w.locked(func() { w.result.healthy++ })
	}
	p.At = time.Now()
	c := writer{session: session{from: w.network.Hub}}
	defer c.close()
	writeErr := w.write(ctx, &c)
	if writeErr != nil {
		writeErr = fmt.Errorf("a new client cannot write: %w", writeErr)
	}
	if c.server != nil {
		w.master = c.server
		w.reconcile(ctx, c.server)
	}
	sleep(ctx, probeInterval)
	digestErr := compareDigests(ctx, w.servers())
	p.Writable, p.Converged = writeErr == nil, digestErr == nil
	err := cmp.Or(writeErr, digestErr)
	if err == nil {
		err = w.checkTopology(ctx)
	}
	if err == nil {
		keys, err = readKeys(ctx, &c.session)
	}
	if err != nil {
		p.Pending = err.Error()
	}
	return p, keys
}

func (w *replicaSet) status(ctx context.Context) string {
	ctx, cancel := context.WithTimeout(ctx, 10*time.Second)
	defer cancel()
	// Ignore the exit status, which only repeats the health status in the output.
	out, _ := w.network.Hub.Run(ctx, "", w.options.binary, append([]string{"status"}, w.toolArgs("admin")...)...)
	return out
}

func compareDigests(ctx context.Context, servers []*node) error {
	holders := map[string][]string{}
	for _, n := range servers {
		v, err := n.query(ctx, "DEBUG", "DIGEST")
		if err != nil {
			return fmt.Errorf("digest of %v: %w", n, err)
		}
		holders[v.Text()] = append(holders[v.Text()], n.name)
	}
	if len(holders) > 1 {
		return fmt.Errorf("digests differ: %v", slices.SortedFunc(maps.Values(holders), slices.Compare))
	}
	return nil
}

// checkTopology checks that full redundancy is restored. The next round's faults are only survivable
// from that state.
func (w *replicaSet) checkTopology(ctx context.Context) error {
	for _, s := range w.sentinels() {
		v, err := s.query(ctx, "SENTINEL", "MASTER", masterName)
		if err == nil {
			_, err = s.query(ctx, "SENTINEL", "CKQUORUM", masterName)
		}
		switch {
		case err != nil:
			return fmt.Errorf("%v: %w", s, err)
		case field(v, "ip") != w.master.ip() || field(v, "flags") != "master":
			return fmt.Errorf("%v reports %s (%s); the writable master is %s", s, field(v, "ip"), field(v, "flags"), w.master.ip())
		case w.setting != "" && field(v, "parallel-syncs") != w.setting:
			return fmt.Errorf("%v has lost the setting parallel-syncs %s", s, w.setting)
		case w.plan.NoLoss && field(v, "no-loss-state") != w.bestNoLossState():
			return fmt.Errorf("%v: no-loss-state is %q", s, field(v, "no-loss-state"))
		}
	}
	for _, n := range w.servers() {
		if n == w.master {
			continue
		}
		if fields, _ := n.replication(ctx); fields["master_host"] != w.master.ip() || fields["master_link_status"] != "up" {
			return fmt.Errorf("%v does not replicate directly from %v", n, w.master)
		}
		for _, s := range w.sentinels() {
			if flags := s.replicaFlags(ctx, masterName, n); flags != "slave" {
				return fmt.Errorf("%v does not list %v as a working replica (flags %q)", s, n, flags)
			}
		}
	}
	return nil
}
