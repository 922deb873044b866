//go:build linux

package main

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/vedette-ha/vedette/integration/internal/chaos/judge"
	"github.com/vedette-ha/vedette/integration/internal/chaos/schedule"
	"github.com/vedette-ha/vedette/internal/info"
)

// This file measures the pause of each single fault in mode Proxy.

// An interval is a request's wait for its reply, or a stall of the machine.
type interval struct{ from, to time.Time }

func (i interval) length() time.Duration { return i.to.Sub(i.from) }

// clip returns the part of i within bounds. Its length is negative if they do not overlap.
func (i interval) clip(bounds interval) interval {
	if i.from.Before(bounds.from) {
		i.from = bounds.from
	}
	if i.to.After(bounds.to) {
		i.to = bounds.to
	}
	return i
}

// A stallMeter records how late a sleeping thread wakes up. It is safe for concurrent use.
type stallMeter struct {
	mu     sync.Mutex // guards stalls
	stalls []interval
}

func (m *stallMeter) run(ctx context.Context) {
	const period, timerSlack = 5 * time.Millisecond, 1500 * time.Microsecond
	for ctx.Err() == nil {
		due := time.Now().Add(period + timerSlack)
		time.Sleep(period)
		if now := time.Now(); now.After(due) {
			m.mu.Lock()
			m.stalls = append(m.stalls, interval{due, now})
			m.mu.Unlock()
		}
	}
}

// during returns how much of i the machine stalled.
func (m *stallMeter) during(i interval) (total time.Duration) {
	m.mu.Lock()
	defer m.mu.Unlock()
	for _, s := range m.stalls {
		total += max(0, s.clip(i).length())
	}
	return total
}

// A singleFault is a fault that found the deployment fully redundant.
type singleFault struct {
	schedule.Fault
	interval // until the deployment was fully redundant again
	backoff  time.Duration
}

// guarantee returns the row of the manual that covers f.
func guarantee(f schedule.Fault) judge.Guarantee {
	master := f.Targets[0] == schedule.Master
	switch {
	case f.Kind.BlocksServer():
		return judge.RequestBlocks
	case f.Kind.IsAccident():
		return judge.ClientExhausts
	case f.Kind == schedule.Forget, f.Kind == schedule.BreakTunnels:
		return judge.Forgotten
	case f.Kind == schedule.Stall:
		return judge.SentinelsStall
	case f.Kind == schedule.Link && master:
		return judge.LinkFails
	case f.Kind == schedule.Link:
		return judge.ProxyLinkFails
	case f.Kind.DegradesLinks() && master:
		return judge.MasterLink
	case f.Kind.DegradesLinks():
		return judge.ReplicaLink
	case f.Kind == schedule.FullDisk:
		return judge.MasterDiskFails
	case f.Kind == schedule.HungDisk && master:
		return judge.MasterDiskHangs
	case f.Kind == schedule.HungDisk, f.Kind == schedule.SlowFsync:
		return judge.ReplicaDisk
	case !master:
		return judge.OtherFails
	case f.Kind == schedule.Planned, f.Graceful:
		return judge.PlannedFailover
	case f.Kind == schedule.Kill, f.Kind == schedule.Restart:
		return judge.MasterExits
	}
	return judge.MasterSilent
}

// silentBackoff returns how much the sentinels have prolonged their wait for a silent master. They do so
// whenever one returns without having restarted, as it does after most of the freezes and partitions here.
func (w *proxiedSet) silentBackoff(ctx context.Context) (backoff time.Duration) {
	for _, s := range w.sentinels() {
		v, _ := s.query(ctx, "SENTINEL", "MASTER", masterName) // a sentinel that is down does not vote
		wait := time.Duration(info.Int(field(v, "silent-wait"), 0)) * time.Millisecond
		// Only false verdicts count. The wait is also long if fast detection does not work at all.
		doublings := min(info.Int(field(v, "false-verdicts"), 0), 8)
		backoff = max(backoff, min(wait, schedule.SilentWait<<doublings)-schedule.SilentWait)
	}
	return backoff
}

// recordWait records how long a request through a proxy waited for its reply.
func (w *proxiedSet) recordWait(proxy *node, wait interval) {
	w.locked(func() {
		w.result.longestWait = max(w.result.longestWait, wait.length())
		w.waits[proxy] = append(w.waits[proxy], wait)
	})
}

// checkPauses judges the longest wait of each single fault. The clients must have stopped.
func (w *proxiedSet) checkPauses(faults []singleFault, stalls *stallMeter) {
	if slices.ContainsFunc(w.servers(), func(n *node) bool { return w.olderNodes[n.name] }) {
		return // the limits are those of this version
	}
	for _, f := range faults {
		if f.Kind == schedule.LossyLink && f.Targets[0] == schedule.Master {
			continue // no limit applies while some packets get through
		}
		var longest interval
		for i, proxy := range w.proxies {
			// A proxy that is partitioned together with the master has nowhere to go.
			if w.olderNodes[proxy.name] || f.Kind == schedule.Partition && slices.Contains(f.Targets, schedule.Target(schedule.Servers+i)) {
				continue
			}
			for _, wait := range w.waits[proxy] {
				if wait = wait.clip(f.interval); wait.length() > longest.length() {
					longest = wait
				}
			}
		}
		p := judge.Pause{Guarantee: guarantee(f.Fault), From: longest.from, To: longest.to, Backoff: f.backoff, Stalled: stalls.during(longest)}
		p.Leased = w.plan.LeaseReads
		w.logf("  %v at %s: pause %v, backoff %v, stalled %v", f.Fault, f.from.Format(judge.TimeFormat), p.Took(), p.Backoff, p.Stalled)
		w.result.pauses = append(w.result.pauses, p)
		for _, v := range p.Check() {
			w.fail(v.Name, v.Detail)
		}
	}
}

// describePauses returns the longest pause for each guarantee, and how many the machine's stalls excused.
func describePauses(pauses []judge.Pause) string {
	if len(pauses) == 0 {
		return ""
	}
	longest, excused := map[judge.Guarantee]time.Duration{}, 0
	for _, p := range pauses {
		if p.Excused() {
			excused++
		} else if p.Extension() == 0 {
			longest[p.Guarantee] = max(longest[p.Guarantee], p.Took())
		}
	}
	var b strings.Builder
	fmt.Fprintf(&b, "  pauses of %d single faults; %d exceeded their limit while the machine stalled, and prove nothing. The longest of the others, without backoff or lease:\n", len(pauses), excused)
	for _, g := range slices.Sorted(maps.Keys(longest)) {
		fmt.Fprintf(&b, "    %5d of %4d ms  %s\n", longest[g].Milliseconds(), judge.PauseLimits()[g].Milliseconds(), g)
	}
	return b.String()
}
