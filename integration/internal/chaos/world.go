//go:build linux

package main

import (
	"context"
	"fmt"
	"os"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/vedette-ha/vedette/integration/internal/chaos/judge"
	"github.com/vedette-ha/vedette/integration/internal/chaos/sandbox"
	"github.com/vedette-ha/vedette/integration/internal/chaos/schedule"
)

const (
	// warmUp precedes the faults of a round, so that the sentinels know of all earlier writes.
	warmUp = judge.KnownAfter + time.Second
	// reportLimit is how long after recovery a loss may remain unreported: more than one INFO period.
	reportLimit = 12 * time.Second
)

// Failures other than the invariants of package judge.
const (
	crashed      = "crash"
	hungShutdown = "hung-shutdown"
	harnessError = "harness-error"
)

// A world is one deployment that lives through one plan.
type world struct {
	options options
	plan    schedule.Plan
	dir     string
	network *sandbox.Network
	nodes   []*node // servers, then sentinels
	master  *node   // as of the last recovery
	setting string  // parallel-syncs, as last acknowledged
	lastKey atomic.Int64

	mu       sync.Mutex // guards the following while a round's goroutines run
	round    judge.Round
	timeline []string
	result   result
}

func (w *world) servers() []*node   { return w.nodes[:schedule.Servers] }
func (w *world) sentinels() []*node { return w.nodes[schedule.Servers:] }

func (w *world) locked(f func()) {
	w.mu.Lock()
	defer w.mu.Unlock()
	f()
}

func (w *world) logf(format string, args ...any) {
	w.locked(func() {
		w.timeline = append(w.timeline, time.Now().Format(judge.TimeFormat)+" "+fmt.Sprintf(format, args...))
	})
}

func (w *world) fail(name, detail string) {
	w.locked(func() { w.result.violations = append(w.result.violations, judge.Violation{Name: name, Detail: detail}) })
}

// check fails the world if the harness itself had an error, and reports whether err is nil.
func (w *world) check(err error) bool {
	if err != nil {
		w.fail(harnessError, err.Error())
	}
	return err == nil
}

// runWorld runs a plan up to the first round that fails.
func runWorld(ctx context.Context, o options, plan schedule.Plan) result {
	w := &world{options: o, plan: plan}
	var err error
	if w.network, err = sandbox.New(schedule.Nodes); !w.check(err) {
		return w.result
	}
	defer w.network.Close()
	if w.dir, err = os.MkdirTemp(o.dir, fmt.Sprintf("vedette-chaos-%s-%d-", plan.Mode, plan.Seed)); !w.check(err) {
		return w.result
	}
	w.deploy(ctx)
	for _, round := range plan.Rounds {
		if ctx.Err() == nil && !w.result.failed() {
			w.runRound(ctx, round)
		}
	}
	keep := ctx.Err() == nil && (o.keep || w.result.failed())
	if keep {
		w.writeReport(ctx)
	}
	for _, n := range w.nodes {
		if n.running {
			n.process.Kill()
		}
	}
	if !keep {
		w.check(os.RemoveAll(w.dir))
	}
	return w.result
}

func (w *world) deploy(ctx context.Context) {
	for i := range schedule.Nodes {
		w.nodes = append(w.nodes, w.newNode(i))
	}
	w.master = w.nodes[0]
	for _, n := range w.nodes {
		if n == w.sentinels()[0] {
			sleep(ctx, 1500*time.Millisecond) // so that the first INFO lists the replicas
		}
		w.configure(n, w.master.ip())
		w.release(n)
	}
	w.awaitRecovery(ctx, time.Now())
	w.judgeRound(ctx)
}

func (w *world) runRound(ctx context.Context, round schedule.Round) {
	w.resetEvidence()
	w.result.rounds++
	w.result.faults += len(round.Faults)
	cast := slices.Clone(w.nodes) // indexed by schedule.Target
	cast[schedule.Master], cast[w.master.index] = w.master, cast[schedule.Master]
	w.logf("ROUND %d: master, replica1, replica2 = %v", w.result.rounds, cast[:schedule.Servers])
	w.changeSetting(ctx)

	stopObservers := spawn(ctx, w.nodes, w.observe)
	// A client next to each server shares that server's side of every partition.
	stopClients := spawn(ctx, append([]*sandbox.Host{w.network.Hub}, w.network.Hosts[:schedule.Servers]...), w.writeLoop)
	for i := range schedule.Servers {
		if i < len(round.Saves) {
			n := cast[round.Saves[i]]
			w.logf("  %v: SAVE: %s", n, render(n.query(ctx, "SAVE")))
		}
		sleep(ctx, warmUp/schedule.Servers)
	}
	w.locked(func() { w.round.FirstFault = time.Now() })
	var faults sync.WaitGroup
	for _, f := range round.Faults {
		faults.Go(func() { w.inject(ctx, f, cast) })
	}
	faults.Wait()
	w.logf("healed")
	// The clients outlast the last restart, then stop so that digests can be compared.
	healed := time.Now()
	sleep(ctx, time.Second)
	stopClients()
	w.awaitRecovery(ctx, healed)
	stopObservers()
	w.judgeRound(ctx)
}

// spawn runs f concurrently for each item. stop cancels the calls and waits for them.
func spawn[T any](ctx context.Context, items []T, f func(context.Context, T)) (stop func()) {
	ctx, cancel := context.WithCancel(ctx)
	var group sync.WaitGroup
	for _, item := range items {
		group.Go(func() { f(ctx, item) })
	}
	return func() { cancel(); group.Wait() }
}

// resetEvidence begins a round with the writes that survived the previous one.
func (w *world) resetEvidence() {
	previous := w.round
	w.round = judge.Round{
		NoLoss: w.plan.Mode == schedule.NoLoss, FailoverTimeout: failoverTimeout, HistoryBefore: previous.HistoryAfter,
		Samples: map[string][]judge.Sample{}, Views: map[string][]judge.View{},
	}
	for _, write := range previous.Writes {
		if previous.Final.Has(write.Key) {
			write.Inherited = true
			w.round.Writes = append(w.round.Writes, write)
		}
	}
}

func (w *world) judgeRound(ctx context.Context) {
	lost := len(w.round.Lost())
	for began := time.Now(); ; {
		w.round.HistoryAfter = w.history(ctx)
		if lost == 0 || w.round.LossReported() || time.Since(began) > reportLimit || !sleep(ctx, time.Second) {
			break
		}
	}
	for _, n := range w.nodes {
		w.detectCrash(n)
	}
	w.logf("judged: %d of %d acknowledged writes lost", lost, len(w.round.Writes))
	w.result.lost += lost
	w.result.violations = append(w.result.violations, w.round.Check()...)
}
