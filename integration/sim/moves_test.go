package sim

import (
	"context"
	"flag"
	"fmt"
	"strings"
	"testing"
	"time"
)

var shardSeeds = flag.Uint64("shard-seeds", seedsByDefault/4, "how many seeds of slots that move while both ends fail over")

// Slots move to and fro between two shards, while masters, replicas and sentinels die, stop and are cut off.
// What clients see of each key is linearizable, and afterwards every key is in one place.
func TestShardSeeds(t *testing.T) {
	eachSeed(t, *shardSeeds, func(t *testing.T, n uint64) {
		inShards(t, n, func(s *shards) {
			for range 5 + s.r.IntN(6) {
				s.move()
				s.pause()
				s.strike()
				s.pause()
			}
			s.calm()
			s.check()
		}).judge(t)
	})
}

// A master that gets slots may die at once: its replicas have the keys before.
func TestMoveWaitsForCopies(t *testing.T) {
	inShards(t, 1, func(s *shards) {
		s.awaitWrites()
		for _, replica := range []*node{s.nodes[3], s.nodes[5]} {
			s.net.Cut(s.nodes[1].host.IP(), replica.host.IP())
		}
		s.move()
		time.Sleep(2 * time.Second) // one that does not wait is over by then
		s.kill("n2")
		s.await(settleTime, "other master", func() string {
			if n := s.master(2); n == nil || n == s.nodes[1] {
				return "n2 is dead, and nobody leads in its place"
			}
			return ""
		})
		s.calm()
		s.check()
	}).judge(t)
}

// pause lets time pass: mostly so little that a fault hits a move.
func (s *shards) pause() {
	most := []time.Duration{20 * time.Millisecond, 500 * time.Millisecond, 3 * time.Second}[s.r.IntN(3)]
	time.Sleep(time.Duration(s.r.Int64N(int64(most))))
}

func (s *shards) note(format string, args ...any) {
	s.done = append(s.done, fmt.Sprintf("%8.3fs ", time.Since(s.start).Seconds())+fmt.Sprintf(format, args...))
}

// master is who leads a shard, from 1, as some sentinel says; nil if none answers.
func (s *shards) master(i int) *node {
	for _, at := range s.sens {
		if n := s.node(s.shard(at, i)["ip"] + ":6379"); n != nil {
			return n
		}
	}
	return nil
}

// move has the slots change hands, if nothing speaks against it.
func (s *shards) move() {
	for i := range 2 {
		from, to := s.master(i+1), s.master(2-i)
		if from == nil || to == nil {
			continue
		}
		id := s.ids[s.index(to)]
		if _, err := s.ask.do(context.Background(), from.addr(), "CLUSTER", "MIGRATESLOTS", "SLOTSRANGE", 0, movingSlots-1, "NODE", id); err == nil {
			s.note("slots move from %s to %s", from.name, to.name)
			return
		}
	}
}

func (s *shards) index(n *node) int {
	for i := range s.nodes {
		if s.nodes[i] == n {
			return i
		}
	}
	return -1
}

// strike does something to one end of the move, or to whoever decides about it, or mends what is broken.
func (s *shards) strike() {
	n := s.nodes[s.r.IntN(len(s.nodes))]
	if m := s.master(1 + s.r.IntN(2)); m != nil && s.r.IntN(3) > 0 {
		n = m
	}
	x := s.sens[s.r.IntN(len(s.sens))]
	if s.r.IntN(2) == 0 {
		x = s.leader()
	}
	switch s.r.IntN(8) {
	case 0, 1:
		s.note("kill %s", n.name)
		s.kill(n.name)
	case 2:
		s.note("restart %s", n.name)
		s.kill(n.name)
		s.begin(n.name, "")
	case 3:
		s.note("kill %s", x.name)
		s.kill(x.name)
	case 4:
		s.note("freeze %s", n.name)
		n.host.Freeze()
	case 5:
		others := append(s.ends(), x.host().IP())
		to := others[s.r.IntN(len(others))]
		s.note("cut %s from %s", n.name, to)
		s.net.Cut(n.host.IP(), to)
	case 6:
		shard := fmt.Sprint("m/", 1+s.r.IntN(2))
		_, err := s.ask.do(context.Background(), x.addr(), "SENTINEL", "FAILOVER", shard)
		s.note("fail over %s: %v", shard, err)
	case 7:
		s.calm()
	}
}

// ends are the addresses of all nodes.
func (s *shards) ends() (ips []string) {
	for _, n := range s.nodes {
		ips = append(ips, n.host.IP())
	}
	return ips
}

// calm ends all faults.
func (s *shards) calm() {
	s.note("all is mended")
	s.net.HealAll()
	for _, n := range s.nodes {
		n.host.Thaw()
		s.begin(n.name, "")
	}
	for _, x := range s.sens {
		s.begin(x.name, "")
	}
}

// check is what must hold when the faults are over.
func (s *shards) check() {
	s.t.Helper()
	took := s.await(settleTime, "two shards with all their replicas", s.unled)
	s.awaitWrites()
	s.await(settleTime, "one place for each key", s.misplaced)
	s.readOnly.Store(true)
	time.Sleep(time.Second) // clients see what is left
	s.t.Logf("settled %v after the faults", took)
}

// awaitWrites waits until clients have written to all slots.
func (s *shards) awaitWrites() {
	s.t.Helper()
	since := time.Now()
	s.await(settleTime, "answered writes to all slots", func() string {
		for _, tag := range s.tags {
			if !s.h.answeredSince(since, tag) {
				return "none with " + tag
			}
		}
		return ""
	})
}

// misplaced names a key that no master has, or more than one.
func (s *shards) misplaced() string {
	where := map[string][]string{}
	for i := range 2 {
		n := s.master(i + 1)
		v, err := s.ask.do(context.Background(), n.addr(), "KEYS", "*")
		if err != nil {
			return n.name + ": " + err.Error()
		}
		for _, key := range v.Array {
			where[key.Text()] = append(where[key.Text()], n.name)
		}
	}
	for _, key := range s.h.written() {
		if len(where[key]) != 1 {
			return fmt.Sprintf("%s is at %q", key, strings.Join(where[key], " "))
		}
	}
	return ""
}
