//go:build linux

package main

import (
	"context"
	"slices"
	"time"

	"github.com/vedette-ha/vedette/integration/internal/chaos/judge"
	"github.com/vedette-ha/vedette/integration/internal/chaos/schedule"
)

// reportLimit is how long after recovery a loss may remain unreported: more than one INFO period.
const reportLimit = 12 * time.Second

// A replicaSet is the topology of one master, one or two replicas and three sentinels.
type replicaSet struct {
	*world
	master  *node  // the master after the last round of faults
	setting string // parallel-syncs, as last acknowledged
}

func (w *replicaSet) deploy(ctx context.Context) {
	w.master = w.nodes[0]
	for _, n := range w.nodes {
		if n == w.sentinels()[0] {
			// Let the replicas connect, so that the sentinels' first INFO of the master lists them.
			sleep(ctx, 1500*time.Millisecond)
		}
		w.configure(n, w.master.ip())
		w.release(n)
	}
	w.fill(ctx)
}

func (w *replicaSet) serverDirectives() []string { return nil }

func (w *replicaSet) masterIP(ctx context.Context) string {
	if ip, err := w.discover(ctx, w.network.Hub, 0); err == nil {
		return ip
	}
	return w.master.ip()
}

// roles returns the nodes indexed by schedule.Target.
func (w *replicaSet) roles() []*node {
	roles := make([]*node, schedule.StandbyServer(schedule.StandbyServers))
	for i, t := range w.plan.Mode.SetServers() {
		roles[t] = w.servers()[i]
	}
	copy(roles[schedule.Servers:], w.sentinels())
	roles[schedule.Master], roles[w.master.index] = w.master, roles[schedule.Master]
	return roles
}

func (w *replicaSet) beginRound(ctx context.Context) []*node {
	roles := w.roles()
	w.logf("ROUND %d: master and replicas = %v", w.result.rounds, roles[:min(w.numServers, schedule.Servers)])
	w.changeSetting(ctx)
	return roles
}

func (w *replicaSet) operate(context.Context, schedule.Round) {}

// disconnected returns the nodes that partition f separates from at least one sentinel.
func (w *replicaSet) disconnected(f schedule.Fault) (nodes []schedule.Target) {
	isSentinel := func(t schedule.Target) bool { return !t.IsServer() }
	if slices.ContainsFunc(f.Peers, isSentinel) {
		nodes = append(nodes, f.Targets...)
	}
	if slices.ContainsFunc(f.Targets, isSentinel) {
		nodes = append(nodes, f.Peers...)
	}
	return nodes
}

// reconcile restarts a readdressed server that the sentinels cannot discover because it does not
// replicate from their master. Servers that the sentinels already know are left for them to fix.
func (w *replicaSet) reconcile(ctx context.Context, master *node) {
	for _, n := range w.servers() {
		if !n.undiscovered {
			continue
		}
		if n == master || slices.ContainsFunc(w.sentinels(), func(s *node) bool { return s.replicaFlags(ctx, masterName, n) != "" }) {
			n.undiscovered = false
		} else if fields, err := n.replication(ctx); err == nil && fields["master_host"] != master.ip() {
			w.logf("orchestrator: restarting %v as a replica of %v", n, master)
			w.hold(ctx, n, false)
			w.configure(n, master.ip())
			w.release(n)
		}
	}
}

func (w *replicaSet) violations(ctx context.Context) []judge.Violation {
	lost := len(w.round.Lost())
	for began := time.Now(); ; {
		w.round.HistoryAfter = w.history(ctx)
		if lost == 0 || w.round.LossReported() || time.Since(began) > reportLimit || !sleep(ctx, time.Second) {
			return w.round.Check()
		}
	}
}

func (w *replicaSet) stateCommands(n *node) [][]any {
	if n.isServer() {
		return [][]any{{"INFO", "replication"}, {"INFO", "persistence"}, {"DBSIZE"}}
	}
	return [][]any{
		{"SENTINEL", "WHY", masterName}, {"SENTINEL", "HISTORY", masterName, "COUNT", 1000},
		{"SENTINEL", "MASTER", masterName}, {"SENTINEL", "REPLICAS", masterName}, {"INFO"},
	}
}
