package sim

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"
)

// One end of a migration freezes or is partitioned at a random step of the handover, and more migrations begin as it
// returns. No write is lost that another node has acknowledged meanwhile, and the shards stay whole.
func TestHandoverSeeds(t *testing.T) {
	eachSeed(t, max(*shardSeeds/2, 4), func(t *testing.T, seed uint64) {
		inSharded(t, seed, unsupervised, 1, func(s *sharded) {
			s.interruptHandover(s.nodes[seed%2])
			s.await(settleTime, "end of the migrations", s.migrating)
			s.await(settleTime, "three whole shards", s.split)
			s.await(settleTime, "complete dataset", s.missing)
		})
	})
}

func (s *sharded) migrateSlot(source, target, number int) {
	conn := s.connect(s.nodes[source], "CLUSTER", "MIGRATESLOTS", "SLOTSRANGE", number, number, "NODE", nodeID(target))
	time.AfterFunc(20*time.Second, func() { conn.Close() })
}

func (s *sharded) interruptHandover(victim *node) {
	tags := []string{tagOf(0), tagOf(1), tagOf(firstSlot(1)), tagOf(firstSlot(2))}
	for _, tag := range tags {
		s.fill(tag, 2)
	}
	s.net.Delay(s.nodes[0].host.IP(), s.nodes[1].host.IP(), 10*time.Millisecond, 0)
	s.migrateSlot(0, 1, 0)
	s.awaitHandover(s.nodes[0])
	time.Sleep(time.Duration(30+s.r.IntN(30)) * time.Millisecond)

	var peers []*node // from which the victim is partitioned
	if s.r.IntN(2) == 0 {
		victim.life.pause()
	} else {
		peers = slices.DeleteFunc(slices.Clone(s.nodes), func(n *node) bool { return n == victim })
	}
	for _, n := range peers {
		s.net.Cut(victim.host.IP(), n.host.IP())
	}
	stop := s.writeAround(victim, tags)
	time.Sleep(time.Duration(2500+s.r.IntN(6000)) * time.Millisecond)
	s.migrateSlot(2, slices.Index(s.nodes, victim), firstSlot(2))
	victim.life.resume()
	for _, i := range s.r.Perm(len(peers)) {
		s.net.Heal(victim.host.IP(), peers[i].host.IP())
		time.Sleep(time.Duration(s.r.IntN(300)) * time.Millisecond)
	}
	time.Sleep(2 * time.Second)
	stop()
}

// writeAround writes to all nodes but one until stop is called.
func (s *sharded) writeAround(avoided *node, tags []string) (stop func()) {
	ctx, cancel := context.WithCancel(context.Background())
	var mu sync.Mutex
	var writers sync.WaitGroup
	for _, n := range s.nodes {
		if n == avoided {
			continue
		}
		ask := &asker{host: s.ask.host}
		writers.Go(func() {
			for i := 0; ctx.Err() == nil; i++ {
				key := fmt.Sprint(tags[i%len(tags)], n.name, "-", i)
				if _, err := ask.do(ctx, n.addr(), "SET", key, key); err == nil {
					mu.Lock()
					s.keys = append(s.keys, key)
					mu.Unlock()
				}
				time.Sleep(100 * time.Millisecond)
			}
		})
	}
	return func() { cancel(); writers.Wait() }
}

// migrating names a node whose latest migration has not ended.
func (s *sharded) migrating() string {
	for _, n := range s.nodes {
		if state, message := s.lastExport(n); !slices.Contains([]string{"", "success", "failed"}, state) {
			return fmt.Sprint(n.name, ": ", state, " ", message)
		}
	}
	return ""
}

// split describes a shard that has not exactly one master, or an open slot.
func (s *sharded) split() string {
	for i, n := range s.nodes {
		if other := s.nodes[(i+3)%6]; (s.role(n) == "master") == (s.role(other) == "master") {
			return fmt.Sprintf("%s is %s, and %s is %s", n.name, s.role(n), other.name, s.role(other))
		}
		if view := s.command(n.addr(), "CLUSTER", "NODES"); strings.Contains(view, "[") {
			return n.name + " has open slots"
		}
	}
	return s.unhealthy()
}

// A replica that has missed a migration could be promoted with keys that are stale, and would not know.
func TestMigrationNeedsAllReplicasOfTheSource(t *testing.T) {
	inSharded(t, 1, unsupervised, 1, func(s *sharded) {
		source, replica := s.nodes[0], s.nodes[3]
		s.fill(tagOf(0), 5)
		s.net.Cut(source.host.IP(), replica.host.IP())
		if state, message := s.migrateFirstSlot(); state != "failed" || !strings.Contains(message, "replica") {
			s.t.Errorf("migration: %s, %s", state, message)
		}
		source.kill()
		s.until("promotion", func() bool { return s.role(replica) == "master" })
		if view := s.command(replica.addr(), "CLUSTER", "NODES"); strings.Contains(view, "[") {
			s.t.Errorf("open slots:\n%s", view)
		}
		s.await(settleTime, "complete dataset", s.missing)
	})
}

// Keys that were saved before a migration are saved after it, and only by their new shard.
func TestMigrationIsSaved(t *testing.T) {
	for _, mode := range []supervision{unsupervised, supervised} {
		inSharded(t, 1, mode, 1, func(s *sharded) {
			s.fill(tagOf(0), 5)
			for _, n := range s.nodes {
				s.command(n.addr(), "CONFIG", "SET", "save", "3600 1")
				s.command(n.addr(), "SAVE")
			}
			s.migrateFirstSlot()
			time.Sleep(3 * time.Second)
			for _, n := range s.nodes {
				n.crash()
			}
			for _, n := range s.nodes {
				n.start("")
			}
			s.await(settleTime, "complete dataset", s.missing)
			s.await(settleTime, "three whole shards", s.split)
		})
	}
}

// Without save points, the source may restart with keys that the target has lost.
func TestToolFixesOpenSlotUnderSupervision(t *testing.T) {
	inSharded(t, 1, supervised, 0, func(s *sharded) {
		s.fill(tagOf(0), 5)
		s.command(s.nodes[0].addr(), "SAVE")
		s.migrateFirstSlot()
		time.Sleep(time.Second)
		for _, n := range s.nodes[:2] {
			n.crash()
			n.start("")
		}
		time.Sleep(15 * time.Second)
		if blocked := s.fix(false); blocked != "" {
			s.t.Error(blocked)
		}
		s.await(settleTime, "complete dataset", s.missing)
	})
}

func TestStatusReportsHeldSlots(t *testing.T) {
	inSharded(t, 1, supervised, 0, func(s *sharded) {
		s.net.Delay(s.nodes[0].host.IP(), s.nodes[1].host.IP(), 20*time.Millisecond, 0)
		s.migrateSlot(0, 1, 0)
		s.awaitHandover(s.nodes[0])
		for _, sentinel := range s.sens {
			s.net.Isolate(sentinel.host().IP())
		}
		time.Sleep(10 * time.Second)
		if kinds := s.findings(); !slices.Contains(kinds, "slots-held") {
			s.t.Errorf("findings: %v", kinds)
		}
	})
}

// The target's shard has taken a slot in isolation, and the source has kept it.
func TestPromotedReplicaDeletesOverriddenImport(t *testing.T) {
	inSharded(t, 1, unsupervised, 1, func(s *sharded) {
		source, target, replica := s.nodes[0], s.nodes[1], s.nodes[4]
		s.fill(tagOf(0), 5)
		for _, n := range []*node{source, s.nodes[2], s.nodes[3], s.nodes[5]} {
			s.net.Delay(target.host.IP(), n.host.IP(), 20*time.Millisecond, 0)
		}
		s.migrateSlot(0, 1, 0)
		for i := 0; i < 1000 && s.command(replica.addr(), "DBSIZE") != "5"; i++ {
			time.Sleep(time.Millisecond)
		}
		s.net.Isolate(target.host.IP())
		s.net.Isolate(replica.host.IP())
		s.await(settleTime, "end of the migration", func() string {
			if state, _ := s.lastExport(source); state != "failed" {
				return state
			}
			return ""
		})
		target.kill()
		s.net.HealAll()
		s.until("promotion", func() bool { return s.role(replica) == "master" })
		time.Sleep(time.Second)
		s.await(settleTime, "complete dataset", s.missing)
		if keys := s.command(replica.addr(), "DBSIZE"); keys != "0" {
			s.t.Errorf("the replica has kept %s keys", keys)
		}
	})
}

// A replica has moved, and its master has not noticed the end of the former connection.
func TestMigrationIgnoresDeadConnectionOfReplica(t *testing.T) {
	inSharded(t, 1, unsupervised, 1, func(s *sharded) {
		replica := s.nodes[3]
		s.fill(tagOf(0), 5)
		s.command(s.nodes[0].addr(), "CONFIG", "SET", "repl-timeout", 600)
		s.net.Isolate(replica.host.IP())
		replica.kill()
		replica.host = s.net.Host("10.0.4.1")
		replica.start("")
		time.Sleep(5 * time.Second)
		if state, message := s.migrateFirstSlot(); state != "success" {
			s.t.Errorf("migration: %s, %s", state, message)
		}
	})
}
