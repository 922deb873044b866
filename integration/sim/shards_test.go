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
	"testing/synctest"
	"time"

	"github.com/vedette-ha/vedette/internal/slot"
)

// shards is a Redis Cluster that sentinels lead, with no-loss operation on: n1 and n2 are masters in the
// beginning, n3 and n5 replicas of n1, n4 and n6 of n2. Clients use keys in slots that move to and fro.
type shards struct {
	*cluster
	h   *history
	r   *rand.Rand
	ids []string // of the nodes, in the cluster

	tags []string // of the keys, each in a slot of its own

	readOnly atomic.Bool // clients write no more
}

// movingSlots is how many slots change hands, from 0 on.
const movingSlots = 1000

// inShards runs f with a deployment in which clients work, and returns what they saw.
func inShards(t *testing.T, seed uint64, f func(s *shards)) *history {
	t.Helper()
	h := &history{}
	synctest.Test(t, func(t *testing.T) {
		s := newShards(t, seed, h)
		ctx, stop := context.WithCancel(context.Background())
		var clients sync.WaitGroup
		defer func() {
			if t.Failed() {
				t.Log(s.report())
			}
			stop()
			clients.Wait()
			s.stop()
			for i := range rovers {
				s.net.Host(roverIP(i)).Kill()
			}
		}()
		s.await(settleTime, "cluster that the sentinels lead", s.unled)
		for i := range 2 {
			_, err := s.ask.doWithin(context.Background(), 5*time.Second, s.sens[0].addr(), "SENTINEL", "SET", fmt.Sprint("m/", i+1), "no-loss", "yes")
			s.must(err)
		}
		s.await(settleTime, "no-loss operation", s.unsafe)
		h.begun = time.Now()
		for i := range rovers {
			v := &rover{s: s, ask: &asker{host: s.net.Host(roverIP(i))}, id: i, r: rand.New(rand.NewPCG(seed, uint64(i))), owners: map[string]string{}}
			clients.Go(func() { v.run(ctx) })
		}
		f(s)
		h.report = s.report()
	})
	return h
}

func newShards(t *testing.T, seed uint64, h *history) *shards {
	s := &shards{cluster: emptyCluster(t, seed), h: h, r: rand.New(rand.NewPCG(seed, 1))}
	dir := t.TempDir()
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
	for i := 0; len(s.tags) < 3; i++ { // two that move, and one that stays with n2's shard
		tag := fmt.Sprint("{", i, "}")
		if at := slot.Of([]byte(tag)); at < movingSlots && len(s.tags) < 2 || at >= 8192 && len(s.tags) == 2 {
			s.tags = append(s.tags, tag)
		}
	}
	return s
}

// shard is what a sentinel says of a shard, from 1.
func (s *shards) shard(at *sentry, i int) map[string]string {
	m := map[string]string{}
	if v, err := s.ask.do(context.Background(), at.addr(), "SENTINEL", "MASTER", fmt.Sprint("m/", i)); err == nil {
		for i := 0; i+1 < len(v.Array); i += 2 {
			m[v.Array[i].Text()] = v.Array[i+1].Text()
		}
	}
	return m
}

// unled says why the sentinels do not lead two shards with two replicas each.
func (s *shards) unled() string {
	for _, at := range s.sens {
		for i := range 2 {
			m := s.shard(at, i+1)
			if m["flags"] != "master" || m["num-slaves"] != "2" || m["num-other-sentinels"] != "2" {
				return fmt.Sprintf("%s says of shard %d: %v", at.name, i+1, m)
			}
			if role := s.role(s.node(m["ip"] + ":6379")); role != "master" {
				return fmt.Sprintf("the master of shard %d says %s", i+1, role)
			}
		}
	}
	for _, n := range s.nodes {
		if role := s.role(n); role != "master" && !strings.HasSuffix(role, " connected") {
			return n.name + " says " + role
		}
	}
	return ""
}

// unsafe says what keeps a shard from having three copies.
func (s *shards) unsafe() string {
	for _, at := range s.sens {
		for i := range 2 {
			if m := s.shard(at, i+1); m["no-loss-state"] != "safe" {
				return fmt.Sprintf("%s says of shard %d: %q", at.name, i+1, m["no-loss-state"])
			}
		}
	}
	return ""
}

const rovers = 3

func roverIP(i int) string { return fmt.Sprintf("10.0.3.%d", i+1) }

// rover is a client of a cluster.
type rover struct {
	s      *shards
	ask    *asker
	id     int
	r      *rand.Rand
	made   int
	owners map[string]string // where it last found the keys of a tag
}

func (v *rover) run(ctx context.Context) {
	for ctx.Err() == nil {
		v.play(ctx)
		select {
		case <-time.After(time.Duration(v.r.Int64N(int64(40 * time.Millisecond)))):
		case <-ctx.Done():
		}
	}
}

// play does one request, with the node to which redirections lead.
func (v *rover) play(ctx context.Context) {
	tag := v.s.tags[v.r.IntN(len(v.s.tags))]
	v.made++
	value := fmt.Sprintf("%d.%d", v.id, v.made)
	r := drawRequest(v.r, value)
	for r.key == "counter" || r.writes() && v.s.readOnly.Load() { // with many unanswered INCR porcupine would not come to an end
		r = drawRequest(v.r, value)
	}
	r.key += tag
	for range 5 {
		if r.at = v.owners[tag]; r.at == "" {
			r.at = v.s.nodes[v.r.IntN(len(v.s.nodes))].addr()
		}
		began := time.Now()
		answer, err := v.ask.do(ctx, r.at, r.words()...)
		if refused := answer.Err(); refused != nil {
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
				v.s.h.note(v.id, r, began, time.Now(), "", false)
			}
			time.Sleep(patience)
			return
		}
		v.owners[tag] = r.at
		v.s.h.note(v.id, r, began, time.Now(), r.read(answer), true)
		return
	}
}
