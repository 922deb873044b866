package sim

import (
	"context"
	"flag"
	"fmt"
	"strings"
	"testing"
	"time"
)

var shardSeeds = flag.Uint64("shard-seeds", seedsByDefault/4, "number of seeds that migrate slots while both shards fail over")

// Slots migrate back and forth between two shards while masters, replicas and sentinels are killed,
// frozen and partitioned. Each key's history must be linearizable, and each key must end up on exactly
// one shard.
func TestShardSeeds(t *testing.T) {
	eachSeed(t, *shardSeeds, func(t *testing.T, n uint64) {
		withShards(t, n, func(s *shards) {
			for range 5 + s.r.IntN(6) {
				s.migrate()
				s.pause()
				s.injectRandomFault()
				s.pause()
			}
			s.clearFaults()
			s.check()
		}).checkLinearizable(t)
	})
}

// A migration waits until the target's in-sync replicas have the keys, so the target master can die
// right afterwards without loss.
func TestMigrationWaitsForInSyncReplicas(t *testing.T) {
	withShards(t, 1, func(s *shards) {
		s.awaitWrites()
		for _, replica := range []*node{s.nodes[3], s.nodes[5]} {
			s.net.Cut(s.nodes[1].host.IP(), replica.host.IP())
		}
		s.migrate()
		time.Sleep(2 * time.Second) // a migration that did not wait would be finished by now
		s.kill("n2")
		s.await(settleTime, "new master", func() string {
			if n := s.master(2); n == nil || n == s.nodes[1] {
				return "n2 is dead and has not been replaced"
			}
			return ""
		})
		s.clearFaults()
		s.check()
	}).checkLinearizable(t)
}

// Only the sentinels decide who owns the slots. Clients keep writing while that takes long, and while the source or
// the target cannot learn the decision.
func TestMigrationAwaitsTheSentinels(t *testing.T) {
	for i, side := range []string{"source", "target"} {
		runParallel(t, side, func(t *testing.T) {
			withShards(t, 1, func(s *shards) {
				s.awaitWrites()
				others := []string{s.nodes[1-i].host.IP(), s.nodes[3-i].host.IP(), s.nodes[5-i].host.IP()}
				for _, x := range s.sentinels {
					s.net.Delay(s.nodes[0].host.IP(), x.host().IP(), 100*time.Millisecond, 0)
					others = append(others, x.host().IP())
				}
				s.migrate()
				s.await(settleTime, "request to commit the migration", func() string {
					v, _ := s.client.do(context.Background(), s.nodes[0].addr(), "INFO")
					_, request, _ := strings.Cut(v.Text(), "cluster_wish:")
					if request, _, _ = strings.Cut(request, "\r"); !strings.HasSuffix(request, fmt.Sprint(" 0-", movingSlots-1)) {
						return "the request is " + request
					}
					return ""
				})
				if side == "source" {
					time.Sleep(200 * time.Millisecond) // until the sentinels' poll has arrived
				}
				for _, ip := range others {
					for n := i; n < len(s.nodes); n += 2 {
						s.net.CutOneWay(ip, s.nodes[n].host.IP())
					}
				}
				time.Sleep(8 * time.Second)
				s.clearFaults()
				s.check()
			}).checkLinearizable(t)
		})
	}
}

// pause sleeps for a random time, often short enough for the next fault to hit a running migration.
func (s *shards) pause() {
	limit := []time.Duration{20 * time.Millisecond, 500 * time.Millisecond, 3 * time.Second}[s.r.IntN(3)]
	time.Sleep(time.Duration(s.r.Int64N(int64(limit))))
}

func (s *shards) note(format string, args ...any) {
	s.faultLog = append(s.faultLog, fmt.Sprintf("%8.3fs ", time.Since(s.start).Seconds())+fmt.Sprintf(format, args...))
}

// master returns the master of shard i (1-based) according to the first sentinel that replies, or nil.
func (s *shards) master(i int) *node {
	for _, at := range s.sentinels {
		if n := s.node(s.shard(at, i)["ip"] + ":6379"); n != nil {
			return n
		}
	}
	return nil
}

// migrate tries to start migrating the test slots from their current owner to the other shard.
func (s *shards) migrate() {
	for i := range 2 {
		from, to := s.master(i+1), s.master(2-i)
		if from == nil || to == nil {
			continue
		}
		id := s.ids[s.index(to)]
		if _, err := s.client.do(context.Background(), from.addr(), "CLUSTER", "MIGRATESLOTS", "SLOTSRANGE", 0, movingSlots-1, "NODE", id); err == nil {
			s.note("migrate slots from %s to %s", from.name, to.name)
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

// injectRandomFault injects a fault into a data server or sentinel, or clears all faults.
func (s *shards) injectRandomFault() {
	n := s.nodes[s.r.IntN(len(s.nodes))]
	if m := s.master(1 + s.r.IntN(2)); m != nil && s.r.IntN(3) > 0 {
		n = m
	}
	x := s.sentinels[s.r.IntN(len(s.sentinels))]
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
		s.startProcess(n.name, "")
	case 3:
		s.note("kill %s", x.name)
		s.kill(x.name)
	case 4:
		s.note("freeze %s", n.name)
		n.host.Freeze()
	case 5:
		others := append(s.nodeIPs(), x.host().IP())
		to := others[s.r.IntN(len(others))]
		s.note("cut %s from %s", n.name, to)
		s.net.Cut(n.host.IP(), to)
	case 6:
		shard := fmt.Sprint("m/", 1+s.r.IntN(2))
		_, err := s.client.do(context.Background(), x.addr(), "SENTINEL", "FAILOVER", shard)
		s.note("fail over %s: %v", shard, err)
	case 7:
		s.clearFaults()
	}
}

// nodeIPs returns the addresses of all nodes.
func (s *shards) nodeIPs() (ips []string) {
	for _, n := range s.nodes {
		ips = append(ips, n.host.IP())
	}
	return ips
}

// clearFaults ends all faults.
func (s *shards) clearFaults() {
	s.note("clear all faults")
	s.net.HealAll()
	for _, n := range s.nodes {
		n.host.Thaw()
		s.startProcess(n.name, "")
	}
	for _, x := range s.sentinels {
		s.startProcess(x.name, "")
	}
}

// check verifies the invariants that must hold after all faults have ended.
func (s *shards) check() {
	s.t.Helper()
	took := s.settle()
	s.awaitWrites()
	s.await(settleTime, "exactly one owner per key", s.checkKeyPlacement)
	s.readOnly.Store(true)
	time.Sleep(time.Second) // let the clients read the final state
	s.t.Logf("settled %v after the faults", took)
}

// awaitWrites waits until clients have written to all slots.
func (s *shards) awaitWrites() {
	s.t.Helper()
	since := time.Now()
	s.await(settleTime, "acknowledged writes to all slots", func() string {
		for _, tag := range s.tags {
			if !s.h.ackedSince(since, tag) {
				return "no acknowledged write with tag " + tag
			}
		}
		return ""
	})
}

// checkKeyPlacement describes a key that is not on exactly one master, or returns "".
func (s *shards) checkKeyPlacement() string {
	where := map[string][]string{}
	for i := range 2 {
		n := s.master(i + 1)
		v, err := s.client.do(context.Background(), n.addr(), "KEYS", "*")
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
