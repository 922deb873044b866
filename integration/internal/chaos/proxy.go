//go:build linux

package main

import (
	"context"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync/atomic"
	"time"

	"github.com/vedette-ha/vedette/integration/internal/chaos/judge"
	"github.com/vedette-ha/vedette/integration/internal/chaos/sandbox"
	"github.com/vedette-ha/vedette/integration/internal/chaos/schedule"
	"github.com/vedette-ha/vedette/internal/platform/child"
	"github.com/vedette-ha/vedette/internal/reference"
)

const (
	proxyPort     = 6379 // of a local proxy
	proxyHTTPPort = "9380"
	pollInterval  = 200 * time.Millisecond
)

// A proxiedSet is the topology of a replica set whose clients connect through proxies.
type proxiedSet struct {
	replicaSet
	observed    judge.History        // guarded by world.mu
	messages    judge.Messages       // its Subscriptions are guarded by world.mu
	waits       map[*node][]interval // by proxy; guarded by world.mu
	burst       atomic.Pointer[burst]
	lastElement atomic.Int64
}

// deploy adds local proxies like those of the application bundle. Their clients run on the same hosts.
func (w *proxiedSet) deploy(ctx context.Context) {
	w.replicaSet.deploy(ctx)
	for _, s := range w.sentinels()[:schedule.Proxies] {
		w.startProxy(s.host, proxyPort)
	}
}

func (w *world) startProxy(host *sandbox.Host, port int, args ...string) {
	n := &node{name: fmt.Sprint("proxy", len(w.proxies)), port: port, host: host, holds: 1, endOutage: func() {}}
	n.address.Store(child.Host)
	if w.secured() {
		args = append([]string{"--lend-certificate"}, args...)
	}
	n.process = child.Process{Program: w.program(n.name), Dir: filepath.Join(w.dir, n.name), Args: slices.Concat([]string{
		"proxy", "--port", strconv.Itoa(port), "--http-port", proxyHTTPPort,
	}, args, w.toolArgs(reference.LocalProxyUser))}
	n.process.Env = w.plan.HostSize().ProxyEnv()
	w.check(os.MkdirAll(n.process.Dir, 0o700))
	w.proxies = append(w.proxies, n)
	w.release(n)
}

// runRound injects the faults one after another.
func (w *proxiedSet) runRound(ctx context.Context, round schedule.Round) {
	w.resetEvidence()
	w.result.rounds++
	stopClients := w.startClients(ctx)
	w.checkTunnels(ctx)
	var stalls stallMeter
	stopMeter := spawn(ctx, []*stallMeter{&stalls}, func(ctx context.Context, m *stallMeter) { m.run(ctx) })
	var singles []singleFault
	var overlapping []schedule.Fault
	for i, f := range round.Faults {
		w.result.faults++
		single := singleFault{Fault: f, backoff: w.silentBackoff(ctx)}
		if g := guarantee(f); g == judge.MasterSilent || g == judge.MasterLink {
			f.For += single.backoff
		}
		w.setDNS(ctx, f.DNS)
		single.from = time.Now()
		master := w.master
		w.beginBurst(f.At + burstTail)
		w.injectWithBreak(ctx, f)
		early := i+1 < len(round.Faults) && round.Faults[i+1].Early
		if !w.poll(ctx, func() error { return w.trackMaster(ctx, !early) }) {
			break
		}
		if f.Kind == schedule.Partition { // a proxy on the master's side uses it until its sentinel has caught up
			w.locked(func() { w.observed.MasterOutages[len(w.observed.MasterOutages)-1].To = time.Now() })
		}
		if single.to = time.Now(); !f.Early && !early {
			singles = append(singles, single)
			w.expectMessages(single, w.master != master)
		}
		if overlapping = append(overlapping, f); !early {
			w.checkFullSyncs(overlapping)
			overlapping = nil
		}
	}
	w.setDNS(ctx, "")
	stopClients()
	stopMeter()
	w.checkPauses(singles, &stalls)
	w.awaitRecovery(ctx, time.Now())
	w.readFinalState(ctx)
	for _, n := range w.proxies {
		w.detectCrash(n)
		w.check(w.readMetrics(n))
	}
	w.result.operations = len(w.observed.Operations) + len(w.observed.Pushed) + len(w.observed.Popped)
	for _, v := range w.observed.Check() {
		w.fail(v.Name, v.Detail)
	}
	w.checkMessages()
	w.checkRound(ctx)
}

// injectWithBreak injects a fault, and concurrently breaks the tunnels if it says so.
func (w *proxiedSet) injectWithBreak(ctx context.Context, f schedule.Fault) {
	defer w.startBreak(ctx, f)()
	switch {
	case f.Kind.IsAccident():
		w.haveAccident(ctx, f)
	case f.Kind == schedule.Planned:
		w.failOver(ctx, f)
	case f.Kind == schedule.BreakTunnels:
		w.logf("%v", f)
		sleep(ctx, f.At+pollInterval)
	default:
		w.injectAndRecord(ctx, f)
	}
}

// injectAndRecord injects a fault, and records it if the master crashes or hangs.
func (w *proxiedSet) injectAndRecord(ctx context.Context, f schedule.Fault) {
	outage := judge.Outage{Node: w.master.name, From: time.Now().Add(f.At)}
	w.inject(ctx, f, w.roles())
	if outage.To = time.Now(); f.Targets[0] == schedule.Master && !f.Graceful {
		w.locked(func() { w.observed.MasterOutages = append(w.observed.MasterOutages, outage) })
	}
}

// poll repeats try until it succeeds or judge.RecoveryLimit has passed. It reports whether the round
// should continue.
func (w *proxiedSet) poll(ctx context.Context, try func() error) (ok bool) {
	for began, previous := time.Now(), ""; ctx.Err() == nil; sleep(ctx, pollInterval) {
		switch err := try(); {
		case err == nil:
			w.locked(func() {
				w.result.slowest = max(w.result.slowest, time.Since(began))
				ok = len(w.observed.Errors) == 0 && !w.result.failed()
			})
			return ok
		case time.Since(began) > judge.RecoveryLimit:
			w.fail(judge.NoRecovery, err.Error())
			return false
		case err.Error() != previous:
			previous = err.Error()
			w.logf("  waiting: %v", err)
		}
	}
	return false
}

// trackMaster returns nil if a master acknowledges a write, and counts a change of master. If redundant
// is set, all other nodes must have recovered too.
func (w *proxiedSet) trackMaster(ctx context.Context, redundant bool) error {
	c := writer{session: session{from: w.network.Hub}}
	defer c.close()
	if err := w.write(ctx, &c); err != nil {
		return err
	}
	if c.server != w.master {
		w.logf("the master is now %v", c.server)
		w.master = c.server
		w.result.failovers++
	}
	if !redundant {
		return nil
	}
	return w.checkTopology(ctx)
}

func (w *proxiedSet) failOver(ctx context.Context, f schedule.Fault) {
	sleep(ctx, f.At)
	w.logf("%v", f)
	w.poll(ctx, func() error {
		_, err := w.sentinels()[w.result.faults%schedule.Sentinels].query(ctx, "SENTINEL", "FAILOVER", masterName)
		return err
	})
	sleep(ctx, pollInterval)
}

// readMetrics saves a proxy's metrics, and counts the replies that it recovered from receipts (replies
// that the servers store for proxy sessions) and the subscribers that it closed for a gap.
func (w *proxiedSet) readMetrics(n *node) error {
	c := http.Client{Timeout: judge.RecoveryLimit, Transport: &http.Transport{DialContext: n.host.Dial, DisableKeepAlives: true}}
	r, err := c.Get("http://" + net.JoinHostPort(n.ip(), proxyHTTPPort) + "/metrics")
	if err != nil {
		return err
	}
	defer r.Body.Close()
	text, err := io.ReadAll(r.Body)
	if err != nil {
		return err
	}
	for line := range strings.Lines(string(text)) {
		for part, total := range map[string]*int{"vedette_proxy_recovered_replies_total{": &w.result.recovered, `reason="message_gap"`: &w.messages.CountedGaps} {
			if strings.Contains(line, part) {
				count, err := strconv.ParseFloat(strings.Fields(line)[1], 64)
				w.check(err)
				*total += int(count)
			}
		}
	}
	return os.WriteFile(filepath.Join(n.process.Dir, "metrics.txt"), text, 0o600)
}
