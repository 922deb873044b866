package sim

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/vedette-ha/vedette/internal/slot"
)

// shards is a supervised two-shard Redis Cluster in no-loss mode. Initially n1 is the master of n3 and
// n5, and n2 of n4 and n6. Clients use keys in slots that migrate back and forth.
type shards struct {
	*cluster
	h   *history
	r   *rand.Rand
	ids []string // cluster node IDs

	tags []string // hash tags of the keys, each in a different slot

	readOnly atomic.Bool // makes the clients stop writing
}

// movingSlots is the number of slots that migrate, starting at slot 0.
const movingSlots = 1000

// withShards runs f against a cluster under client load and returns the client history.
func withShards(t *testing.T, seed uint64, f func(s *shards)) *history {
	t.Helper()
	h := &history{}
	simulate(t, seed, func(t *testing.T, c *cluster) {
		s := newShards(c, seed, h)
		ctx, stop := context.WithCancel(context.Background())
		var clients sync.WaitGroup
		defer func() {
			if t.Failed() {
				t.Log(s.report())
			}
			stop()
			clients.Wait()
			s.stop()
			for i := range numClusterClients {
				s.net.Host(clusterClientIP(i)).Kill()
			}
		}()
		s.settle()
		for i := range 2 {
			_, err := s.client.doWithin(context.Background(), 5*time.Second, s.sentinels[0].addr(), "SENTINEL", "SET", fmt.Sprint("m/", i+1), "no-loss", "yes")
			s.must(err)
		}
		s.settle()
		h.begun = time.Now()
		for i := range numClusterClients {
			v := &clusterClient{s: s, client: &testClient{host: s.net.Host(clusterClientIP(i))}, id: i, r: rand.New(rand.NewPCG(seed, uint64(i))), owners: map[string]string{}}
			clients.Go(func() { v.run(ctx) })
		}
		f(s)
		h.report = s.report()
	})
	return h
}

func newShards(c *cluster, seed uint64, h *history) *shards {
	s := &shards{cluster: c, h: h, r: rand.New(rand.NewPCG(seed, 1))}
	c.checkShape = s.checkSupervised
	dir := c.t.TempDir()
	var lines []string
	for i := range 6 {
		s.ids = append(s.ids, fmt.Sprintf("%040x", i+1))
		role := fmt.Sprintf("master - 0 0 %d connected %d-%d", i+1, i*8192, i*8192+8191)
		if i > 1 {
			role = fmt.Sprintf("slave %s 0 0 %d connected", s.ids[i%2], i%2+1)
		}
		lines = append(lines, fmt.Sprintf("%s 10.0.1.%d:6379@16379 %s\n", s.ids[i], i+1, role))
	}
	for i := range 6 {
		x := &node{c: s.cluster, name: fmt.Sprint("n", i+1), host: s.net.Host(fmt.Sprintf("10.0.1.%d", i+1))}
		x.dir, x.log.start = filepath.Join(dir, x.name), s.start
		own := slices.Clone(lines)
		own[i] = strings.NewReplacer(" master ", " myself,master ", " slave ", " myself,slave ").Replace(own[i])
		x.nodesConf = strings.Join(own, "") + "vars currentEpoch 2 lastVoteEpoch 0\n"
		s.must(os.Mkdir(x.dir, 0o755))
		s.nodes = append(s.nodes, x)
		x.configure()
		x.start("")
	}
	s.startSentinels(dir)
	for i := 0; len(s.tags) < 3; i++ { // two tags that migrate, and one that stays on n2's shard
		tag := fmt.Sprint("{", i, "}")
		if at := slot.Of([]byte(tag)); at < movingSlots && len(s.tags) < 2 || at >= 8192 && len(s.tags) == 2 {
			s.tags = append(s.tags, tag)
		}
	}
	return s
}

// shard returns a sentinel's SENTINEL MASTER fields for shard i (1-based).
func (s *shards) shard(at *sentinelNode, i int) map[string]string {
	m := map[string]string{}
	if v, err := s.client.do(context.Background(), at.addr(), "SENTINEL", "MASTER", fmt.Sprint("m/", i)); err == nil {
		for i := 0; i+1 < len(v.Array); i += 2 {
			m[v.Array[i].Text()] = v.Array[i+1].Text()
		}
	}
	return m
}

// checkSupervised returns "" if the sentinels supervise two healthy shards with two replicas each, or
// else the problem.
func (s *shards) checkSupervised() string {
	for _, at := range s.sentinels {
		for i := range 2 {
			m := s.shard(at, i+1)
			if m["flags"] != "master" || m["num-slaves"] != "2" || m["num-other-sentinels"] != "2" {
				return fmt.Sprintf("%s reports for shard %d: %v", at.name, i+1, m)
			}
			if role := s.role(s.node(m["ip"] + ":6379")); role != "master" {
				return fmt.Sprintf("the master of shard %d has role %s", i+1, role)
			}
		}
	}
	for _, n := range s.nodes {
		if role := s.role(n); role != "master" && !strings.HasSuffix(role, " connected") {
			return n.name + " has role " + role
		}
	}
	return ""
}

const numClusterClients = 3

func clusterClientIP(i int) string { return fmt.Sprintf("10.0.3.%d", i+1) }

// clusterClient sends random requests to a Redis Cluster and records them in the history.
type clusterClient struct {
	s      *shards
	client *testClient
	id     int
	r      *rand.Rand
	seq    int
	owners map[string]string // last known node address, by hash tag
}

func (v *clusterClient) run(ctx context.Context) {
	for ctx.Err() == nil {
		v.step(ctx)
		select {
		case <-time.After(time.Duration(v.r.Int64N(int64(40 * time.Millisecond)))):
		case <-ctx.Done():
		}
	}
}

// step sends one random request, following MOVED redirections.
func (v *clusterClient) step(ctx context.Context) {
	tag := v.s.tags[v.r.IntN(len(v.s.tags))]
	v.seq++
	value := fmt.Sprintf("%d.%d", v.id, v.seq)
	r := randomRequest(v.r, value)
	for r.key == "counter" || r.writes() && v.s.readOnly.Load() { // many unacknowledged INCRs would make Porcupine time out
		r = randomRequest(v.r, value)
	}
	r.key += tag
	for range 5 {
		if r.addr = v.owners[tag]; r.addr == "" {
			r.addr = v.s.nodes[v.r.IntN(len(v.s.nodes))].addr()
		}
		began, sent := time.Now(), v.s.invariants.Send(time.Now(), r.addr, r.key)
		reply, err := v.client.do(ctx, r.addr, r.args()...)
		if refused := reply.Err(); refused != nil {
			v.owners[tag] = ""
			if f := strings.Fields(refused.Error()); f[0] == "MOVED" {
				v.owners[tag] = f[2]
				continue
			}
			return
		}
		if err != nil {
			v.owners[tag] = ""
			if !errors.Is(err, errUnsent) {
				v.s.h.record(v.id, r, began, time.Now(), "", false)
			}
			time.Sleep(replyTimeout)
			return
		}
		v.owners[tag] = r.addr
		sent.Succeeded(r.writes(), r.size(reply))
		v.s.h.record(v.id, r, began, time.Now(), r.output(reply), true)
		return
	}
}
