package sim

import (
	"context"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/vedette-ha/vedette/integration/internal/invariant"
	"github.com/vedette-ha/vedette/internal/info"
	"github.com/vedette-ha/vedette/internal/resp"
	"github.com/vedette-ha/vedette/internal/slot"
)

// sharded is a Redis Cluster of three shards. Node i starts in shard i%3; the first three are the masters.
type sharded struct {
	*cluster
	r    *rand.Rand
	keys []string // acknowledged keys; each value equals its key
}

// supervision selects whether sentinels or the nodes themselves decide failovers.
type supervision string

const (
	unsupervised     supervision = "unsupervised"
	supervised       supervision = "supervised"
	supervisedNoLoss supervision = "no-loss"
)

func nodeID(i int) string { return fmt.Sprintf("%040x", i+1) }

func firstSlot(shard int) int { return shard * slot.Count / 3 }

// tagOf returns a hash tag that maps to the given slot.
func tagOf(number int) string {
	for i := 0; ; i++ {
		if tag := fmt.Sprint("{", i, "}"); slot.Of([]byte(tag)) == number {
			return tag
		}
	}
}

// withSharded runs f against a healthy cluster with the given number of replicas per shard.
func withSharded(t *testing.T, seed uint64, mode supervision, replicas int, f func(s *sharded)) {
	simulate(t, seed, func(t *testing.T, c *cluster) {
		s := &sharded{cluster: c, r: rand.New(rand.NewPCG(seed, 2))}
		c.checkShape = s.checkHealthy
		dir := t.TempDir()
		defer func() {
			if t.Failed() {
				t.Log(s.explain(), s.report())
			}
			s.stop()
		}()
		s.startNodes(dir, 3*(1+replicas))
		s.settle()
		if mode != unsupervised {
			s.startSentinels(dir)
			s.awaitInfo("cluster_sentinels")
			s.settle()
		}
		if mode == supervisedNoLoss {
			s.command(s.sentinels[0].addr(), "SENTINEL", "SET", "m", "no-loss", "yes")
			s.settle()
		}
		f(s)
	})
}

func (s *sharded) startNodes(dir string, count int) {
	var lines []string
	for i := range count {
		role := fmt.Sprintf("master - 0 0 %d connected %d-%d", i+1, firstSlot(i), firstSlot(i+1)-1)
		if i >= 3 {
			role = fmt.Sprintf("slave %s 0 0 %d connected", nodeID(i%3), i%3+1)
		}
		lines = append(lines, fmt.Sprintf("%s 10.0.1.%d:6379@16379 %s\n", nodeID(i), i+1, role))
	}
	for i := range count {
		x := &node{c: s.cluster, name: fmt.Sprint("n", i+1), host: s.net.Host(fmt.Sprintf("10.0.1.%d", i+1))}
		x.dir, x.log.start = filepath.Join(dir, x.name), s.start
		own := slices.Clone(lines)
		own[i] = strings.Replace(own[i], "@16379 ", "@16379 myself,", 1)
		x.nodesConf = strings.Join(own, "") + "vars currentEpoch 3 lastVoteEpoch 0\n"
		s.must(os.Mkdir(x.dir, 0o755))
		s.nodes = append(s.nodes, x)
		x.configure()
		x.start("")
	}
}

func (s *sharded) send(n *node, args ...any) (resp.Value, error) {
	return s.client.do(context.Background(), n.addr(), args...)
}

func (s *sharded) info(n *node, field string) string {
	v, _ := s.send(n, "INFO")
	return info.Map(v.Text())[field]
}

// awaitInfo waits until all nodes have a field in INFO.
func (s *sharded) awaitInfo(field string) {
	s.t.Helper()
	for _, n := range s.nodes {
		s.until(field+" at "+n.name, func() bool { return s.info(n, field) != "" })
	}
}

func (s *sharded) until(what string, ok func() bool) time.Duration {
	s.t.Helper()
	return s.await(settleTime, what, func() string {
		if ok() {
			return ""
		}
		return "timed out"
	})
}

// checkHealthy describes a running node that reports the cluster as down or is not in sync, or returns
// "".
func (s *sharded) checkHealthy() string {
	for _, n := range s.nodes {
		if n.proc == nil {
			continue
		}
		if v, _ := s.send(n, "CLUSTER", "INFO"); !strings.Contains(v.Text(), "cluster_state:ok") {
			return "the cluster is down for " + n.name
		}
		if role := s.role(n); role != "master" && !strings.HasSuffix(role, " connected") {
			return n.name + " has role " + role
		}
	}
	return ""
}

// route sends a command on one key to n3, and follows redirections.
func (s *sharded) route(args ...any) (v resp.Value, err error) {
	ctx, addr := context.Background(), s.nodes[2].addr()
	for range 4 {
		sent := s.invariants.Send(time.Now(), addr, fmt.Sprint(args[1]))
		if v, err = s.client.do(ctx, addr, args...); err == nil {
			sent.Succeeded(args[0] == "SET", invariant.NoSize)
		}
		args := strings.Fields(v.Text())
		if v.Err() == nil || args[0] != "MOVED" && args[0] != "ASK" {
			break
		}
		if addr = args[2]; args[0] == "ASK" {
			_, _ = s.client.do(ctx, addr, "ASKING")
		}
	}
	return v, err
}

// write tries to add a key with that prefix.
func (s *sharded) write(prefix string) bool {
	key := fmt.Sprint(prefix, len(s.keys))
	_, err := s.route("SET", key, key)
	if err == nil {
		s.keys = append(s.keys, key)
	}
	return err == nil
}

// fill adds keys, and lets the replicas receive them.
func (s *sharded) fill(prefix string, count int) {
	s.t.Helper()
	for range count {
		s.until("acknowledged write", func() bool { return s.write(prefix) })
	}
	time.Sleep(100 * time.Millisecond)
}

// checkKeys describes an acknowledged key that cannot be read, or returns "".
func (s *sharded) checkKeys() string {
	for _, key := range s.keys {
		if v, err := s.route("GET", key); v.Text() != key {
			return fmt.Sprintf("GET %s: %q, %v", key, v.Text(), err)
		}
	}
	return ""
}

// lastExport returns the state and the message of a node's latest outgoing migration.
func (s *sharded) lastExport(n *node) (state, message string) {
	v, _ := s.send(n, "CLUSTER", "GETSLOTMIGRATIONS")
	for _, m := range v.Array {
		if m.Array[3].Text() == "EXPORT" {
			return m.Array[11].Text(), m.Array[13].Text()
		}
	}
	return "", ""
}

// explain returns SENTINEL WHY, if there are sentinels.
func (s *sharded) explain() (text string) {
	if len(s.sentinels) == 0 {
		return ""
	}
	v, _ := s.client.do(context.Background(), s.sentinels[0].addr(), "SENTINEL", "WHY", "m")
	for _, line := range append(v.Array, v) {
		text += line.Text() + "\n"
	}
	return text
}
