//go:build linux

package main

import (
	"context"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/vedette-ha/vedette/integration/internal/chaos/judge"
	"github.com/vedette-ha/vedette/integration/internal/chaos/schedule"
	"github.com/vedette-ha/vedette/internal/info"
	"github.com/vedette-ha/vedette/internal/slot"
)

const nodeTimeout = 2 * time.Second

// A cluster is a three-shard Redis Cluster, with or without sentinels. Servers i and i+schedule.Shards
// always form shard i, because no shard ever gives up its last slot.
type cluster struct {
	*world
	masters [schedule.Shards]*node       // each shard's master at the last recovery check
	shards  [schedule.Shards]judge.Shard // slots and keys after the last round of faults
}

func (w *cluster) members(s schedule.Shard) []*node {
	return []*node{w.nodes[s], w.nodes[s+schedule.Shards]}
}

// partner returns the other server of n's shard.
func (w *cluster) partner(n *node) *node {
	return w.nodes[(n.index+schedule.Shards)%schedule.ClusterServers]
}

func (w *cluster) deploy(ctx context.Context) {
	for _, n := range w.servers() {
		w.configure(n, "")
		w.release(n)
	}
	w.retry(ctx, func() error { _, err := w.views(ctx); return err })
	for i := range schedule.Shards {
		n := w.nodes[i]
		w.masters[i], w.partner(n).wiped = n, true
		first, last := i*slot.Count/schedule.Shards, (i+1)*slot.Count/schedule.Shards-1
		for _, args := range [][]any{{"SET-CONFIG-EPOCH", i + 1}, {"ADDSLOTSRANGE", first, last}, {"MEET", w.nodes[0].ip(), serverPort}} {
			w.check(w.administer(ctx, n, args...))
		}
	}
	w.retry(ctx, func() error { _, err := w.checkServers(ctx); return err })
	w.retry(ctx, func() error { return w.populate(ctx) })
	for _, n := range w.sentinels() {
		w.configure(n, w.masterIP(ctx))
		w.release(n)
	}
}

// retry repeats a deployment step, and fails the run if it does not succeed within judge.RecoveryLimit.
func (w *cluster) retry(ctx context.Context, step func() error) {
	err := step()
	for began := time.Now(); err != nil && time.Since(began) < judge.RecoveryLimit && sleep(ctx, probeInterval); {
		err = step()
	}
	w.check(err)
}

// administer sends a CLUSTER subcommand as an operator, and logs it.
func (w *cluster) administer(ctx context.Context, n *node, args ...any) error {
	v, err := n.query(ctx, append([]any{"CLUSTER"}, args...)...)
	w.logf("  %v: CLUSTER %v: %s", n, args, render(v, err))
	return err
}

func (w *cluster) serverDirectives() []string {
	return []string{
		"cluster-enabled yes", fmt.Sprint("cluster-node-timeout ", nodeTimeout.Milliseconds()),
		"cluster-require-full-coverage " + map[bool]string{true: "yes", false: "no"}[w.plan.FullCoverage],
	}
}

func (w *cluster) masterIP(context.Context) string { return w.masters[0].ip() }

func (w *cluster) beginRound(context.Context) []*node {
	roles := make([]*node, schedule.Nodes+schedule.ClusterServers)
	copy(roles[schedule.Servers:], w.sentinels())
	for s := range schedule.Shard(schedule.Shards) {
		roles[schedule.ShardMaster(s)], roles[schedule.ShardReplica(s)] = w.masters[s], w.partner(w.masters[s])
	}
	w.logf("ROUND %d: masters A, B, C = %v, replicas = %v", w.result.rounds, w.masters, roles[schedule.ShardReplica(0):])
	return roles
}

func (w *cluster) disconnected(f schedule.Fault) []schedule.Target { return f.Affected() }

// sample records nothing. It sends PING so that observe can detect a stalled node.
func (w *cluster) sample(ctx context.Context, _ *node, s *session) { _, _ = s.do(ctx, "PING") }

func (w *cluster) violations(context.Context) []judge.Violation {
	return w.round.CheckCluster(w.shards[:])
}

func (w *cluster) status(ctx context.Context) string {
	ctx, cancel := context.WithTimeout(ctx, 10*time.Second)
	defer cancel()
	args := []string{"status", "--cluster", w.masters[0].addr()}
	if w.secured() {
		args = append([]string{"status"}, w.toolArgs("admin")...)
	}
	out, _ := w.network.Hub.Run(ctx, "", w.options.binary, args...)
	return out
}

func (w *cluster) stateCommands(n *node) [][]any {
	if n.isServer() {
		return [][]any{{"CLUSTER", "NODES"}, {"CLUSTER", "INFO"}, {"CLUSTER", "GETSLOTMIGRATIONS"}, {"INFO", "replication"}, {"DBSIZE"}}
	}
	commands := [][]any{{"SENTINEL", "WHY", masterName}, {"SENTINEL", "MASTERS"}, {"INFO"}}
	for s := range schedule.Shard(schedule.Shards) {
		commands = append(commands, []any{"SENTINEL", "REPLICAS", shardName(s)}, []any{"SENTINEL", "HISTORY", shardName(s), "COUNT", 1000})
	}
	return commands
}

// shardName is the sentinels' name for a shard.
func shardName(s schedule.Shard) string { return fmt.Sprint(masterName, "/", int(s)+1) }

// An entry is a line of CLUSTER NODES.
type entry struct {
	id, ip, masterID string
	flags            []string
	ranges           []string // slot ranges: "5" or "5-9"
}

func (e entry) has(flag string) bool { return slices.Contains(e.flags, flag) }

// slots returns the slots of e in ascending order.
func (e entry) slots() (slots []int) {
	for _, r := range e.ranges {
		first, last, _ := strings.Cut(r, "-")
		if from, err := strconv.Atoi(first); err == nil {
			for s := from; s <= int(info.Int(last, int64(from))); s++ {
				slots = append(slots, s)
			}
		}
	}
	return slots
}

// A view is one server's CLUSTER NODES output.
type view []entry

// find returns the zero entry if none matches.
func (v view) find(match func(entry) bool) entry {
	if i := slices.IndexFunc(v, match); i >= 0 {
		return v[i]
	}
	return entry{}
}

func (v view) myself() entry        { return v.find(func(e entry) bool { return e.has("myself") }) }
func (v view) byID(id string) entry { return v.find(func(e entry) bool { return e.id == id }) }

func (n *node) view(ctx context.Context) (v view, err error) {
	reply, err := n.query(ctx, "CLUSTER", "NODES")
	if err != nil {
		return nil, fmt.Errorf("%v: %w", n, err)
	}
	for line := range strings.Lines(reply.Text()) {
		f := strings.Fields(line)
		if len(f) < 8 {
			return nil, fmt.Errorf("%v: malformed line in CLUSTER NODES: %q", n, line)
		}
		ip, _, _ := strings.Cut(f[1], ":")
		v = append(v, entry{id: f[0], ip: ip, flags: strings.Split(f[2], ","), masterID: f[3], ranges: f[8:]})
	}
	return v, nil
}

// views returns the views of all servers, by index.
func (w *cluster) views(ctx context.Context) (views []view, err error) {
	for _, n := range w.servers() {
		v, err := n.view(ctx)
		if err != nil {
			return nil, err
		}
		views = append(views, v)
	}
	return views, nil
}
