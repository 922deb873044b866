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
	"github.com/vedette-ha/vedette/internal/reference"
)

const (
	// setWarmUp precedes the faults of a round, so that the sentinels know of all earlier writes.
	setWarmUp = judge.KnownAfter + time.Second
	// clusterWarmUp lets all servers persist the keys of earlier rounds.
	clusterWarmUp = 2 * time.Second
)

// Failures other than the invariants of package judge.
const (
	crashed      = "crash"
	hungShutdown = "hung-shutdown"
	notRewritten = "not-rewritten"
	harnessError = "harness-error"
)

// A topology implements the behavior that differs between a replica set and a Redis Cluster.
type topology interface {
	// deploy starts the nodes and connects them.
	deploy(ctx context.Context)
	// runRound injects the faults of a round under load, and checks the outcome.
	runRound(ctx context.Context, round schedule.Round)
	// beginRound returns the nodes by their current roles, indexed by schedule.Target.
	beginRound(ctx context.Context) (roles []*node)
	// writeLoop is a client that writes unique keys until ctx ends.
	writeLoop(ctx context.Context, from *sandbox.Host)
	// operate performs the operator actions, such as slot migrations, that overlap a round's faults.
	operate(ctx context.Context, round schedule.Round)
	// sample records the state of n, which s is connected to.
	sample(ctx context.Context, n *node, s *session)
	// probe inspects the deployment once after healing. If it has recovered, keys holds the masters'
	// keys.
	probe(ctx context.Context, withStatus bool) (p judge.Probe, keys judge.Set)
	// violations checks the round's observations against the invariants.
	violations(ctx context.Context) []judge.Violation

	// serverDirectives returns the topology's own lines for a server's configuration.
	serverDirectives() []string
	// masterIP returns the master address to put in a new configuration file.
	masterIP(ctx context.Context) string
	// disconnected returns the nodes for which a partition is an outage.
	disconnected(f schedule.Fault) []schedule.Target
	// status returns the output of vedette status.
	status(ctx context.Context) string
	// stateCommands returns the commands whose replies describe n in a report.
	stateCommands(n *node) [][]any
}

// A world is an isolated deployment that executes one fault plan.
type world struct {
	topology   topology
	options    options
	plan       schedule.Plan
	deployment reference.Deployment
	logins     logins
	dir        string
	network    *sandbox.Network
	dns        *sandbox.DNS // nil unless the hosts have names
	nodes      []*node      // servers, then sentinels
	proxies    []*node
	olderNodes map[string]bool // by name
	numServers int
	warmUp     time.Duration
	lastKey    atomic.Int64

	mu       sync.Mutex // guards the following while a round's goroutines run
	round    judge.Round
	clients  judge.Timeline
	timeline []string
	result   result
}

func (w *world) servers() []*node   { return w.nodes[:w.numServers] }
func (w *world) sentinels() []*node { return w.nodes[w.numServers:] }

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

func (w *world) failed() (failed bool) {
	w.locked(func() { failed = w.result.failed() })
	return failed
}

// check records a non-nil err as a harness error, and reports whether err is nil.
func (w *world) check(err error) bool {
	if err != nil {
		w.fail(harnessError, err.Error())
	}
	return err == nil
}

// runWorld runs a plan up to the first round that fails. restores is its share of options.restores.
func runWorld(ctx context.Context, o options, plan schedule.Plan, restores int) result {
	w := &world{options: o, plan: plan, olderNodes: o.olderNodes(plan.Mode, plan.Seed)}
	w.deployment, _ = plan.Deployment()
	w.clients = judge.Timeline{NoLoss: plan.NoLoss, Sharded: plan.Mode.Sharded(), Attempts: map[int]judge.Attempt{}}
	w.topology, w.numServers, w.warmUp = &replicaSet{world: w}, len(plan.Mode.SetServers()), setWarmUp
	if plan.Mode.Sharded() {
		w.topology, w.numServers, w.warmUp = &cluster{world: w}, schedule.ClusterServers, clusterWarmUp
	}
	if plan.Mode == schedule.ProxiedShards {
		w.topology = &proxiedCluster{cluster{world: w}}
	}
	if plan.Mode == schedule.Proxy || plan.Mode == schedule.Accidents {
		w.topology = &proxiedSet{replicaSet: replicaSet{world: w}, waits: map[*node][]interval{}}
	}
	if plan.Mode == schedule.Cache {
		w.topology = &cache{replicaSet: replicaSet{world: w}}
	}
	if plan.Mode == schedule.Redis {
		w.topology = &redisSet{replicaSet: replicaSet{world: w}}
	}
	hosts := w.numServers
	if plan.Mode != schedule.Cluster {
		hosts += schedule.Sentinels
	}
	var err error
	if w.network, err = sandbox.New(hosts); !w.check(err) {
		return w.result
	}
	defer w.network.Close()
	if w.dir, err = os.MkdirTemp(o.dir, fmt.Sprintf("vedette-chaos-%s-%d-", plan.Mode, plan.Seed)); !w.check(err) {
		return w.result
	}
	for i := range hosts {
		w.nodes = append(w.nodes, w.newNode(i))
	}
	defer w.nameHosts()()
	if w.failed() || w.secured() && !w.check(w.secure()) {
		w.stopNodes(false)
		return w.result
	}
	w.topology.deploy(ctx)
	w.awaitRecovery(ctx, time.Now())
	w.checkFullSyncs(nil)
	w.checkRound(ctx)
	// A restore is judged without deletions or accepted losses.
	if o.restores > 0 && !plan.Mode.IsLayout() && plan.Mode != schedule.Redis && !w.failed() {
		w.runWithBackup(ctx, restores, func() { w.runRounds(ctx) })
	} else {
		w.runRounds(ctx)
	}
	keep := ctx.Err() == nil && (o.keep || w.result.failed())
	if keep {
		w.writeReport(ctx)
	}
	if w.stopNodes(keep); !keep {
		w.check(os.RemoveAll(w.dir))
	}
	return w.result
}

// stopNodes ends all processes and destroys their disks. If keep is set, the files remain.
func (w *world) stopNodes(keep bool) {
	for _, n := range slices.Concat(w.nodes, w.proxies) {
		if n.running {
			n.process.Kill()
		}
		if n.disk != nil {
			w.check(n.disk.Close(keep))
		}
	}
}

func (w *world) runRounds(ctx context.Context) {
	defer spawn(ctx, w.servers(), requestAcks)()
	for _, round := range w.plan.Rounds {
		if ctx.Err() == nil && !w.failed() {
			w.topology.runRound(ctx, round)
		}
	}
}

func (w *world) runRound(ctx context.Context, round schedule.Round) {
	w.resetEvidence()
	w.round.NoLoss = w.round.NoLoss || round.Lossless
	w.result.rounds++
	w.result.faults += len(round.Faults)
	roles := w.topology.beginRound(ctx)

	stopObservers := spawn(ctx, w.nodes, w.observe)
	// A client next to each server shares that server's side of every partition.
	stopClients := spawn(ctx, append([]*sandbox.Host{w.network.Hub}, w.network.Hosts[:w.numServers]...), w.topology.writeLoop)
	for i := range w.numServers {
		if i < len(round.Saves) {
			n := roles[round.Saves[i]]
			w.logf("  %v: SAVE: %s", n, render(n.query(ctx, "SAVE")))
		}
		sleep(ctx, w.warmUp/time.Duration(w.numServers))
	}
	w.locked(func() { w.round.FirstFault = time.Now() })
	stopOperator := spawn(ctx, []schedule.Round{round}, w.topology.operate)
	var faults sync.WaitGroup
	for _, f := range round.Faults {
		if f.Later {
			faults.Wait()
		}
		faults.Go(func() { w.inject(ctx, f, roles) })
	}
	faults.Wait()
	w.logf("healed")
	// The clients outlast the last restart, then stop so that digests can be compared.
	healed := time.Now()
	sleep(ctx, time.Second)
	stopClients()
	w.awaitRecovery(ctx, healed)
	stopOperator()
	stopObservers()
	w.checkFullSyncs(round.Faults)
	w.checkRound(ctx)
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

// resetEvidence clears the observations for a new round of faults, keeping the writes that survived the
// previous round.
func (w *world) resetEvidence() {
	previous := w.round
	w.round = judge.Round{
		NoLoss: w.plan.NoLoss, FailoverTimeout: w.plan.FailoverTimeout(), HistoryBefore: previous.HistoryAfter,
		Samples: map[string][]judge.Sample{}, Views: map[string][]judge.View{},
	}
	for _, write := range previous.Writes {
		if previous.Final.Has(write.Key) {
			write.Inherited = true
			w.round.Writes = append(w.round.Writes, write)
		}
	}
}

func (w *world) checkRound(ctx context.Context) {
	violations := w.topology.violations(ctx)
	for _, n := range w.nodes {
		w.detectCrash(n)
	}
	lost := len(w.round.Lost())
	w.logf("checked: %d of %d acknowledged writes lost", lost, len(w.round.Writes))
	w.result.lost += lost
	w.locked(func() { w.result.violations = append(w.result.violations, violations...) })
}
