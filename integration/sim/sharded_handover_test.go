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

// One end of a migration is frozen or partitioned at a random step of the handover, and another
// migration starts as it returns. Writes acknowledged by other nodes meanwhile must survive, and each
// shard must end with one master.
func TestHandoverSeeds(t *testing.T) {
	eachSeed(t, max(*shardSeeds/2, 4), func(t *testing.T, seed uint64) {
		withSharded(t, seed, unsupervised, 1, func(s *sharded) {
			s.interruptHandover(s.nodes[seed%2])
			s.await(settleTime, "end of the migrations", s.checkMigrationsDone)
			s.await(settleTime, "three consistent shards", s.checkShards)
			s.await(settleTime, "complete dataset", s.checkKeys)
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

	var peers []*node // nodes from which the victim is partitioned
	if s.r.IntN(2) == 0 {
		victim.proc.pause()
	} else {
		peers = slices.DeleteFunc(slices.Clone(s.nodes), func(n *node) bool { return n == victim })
	}
	for _, n := range peers {
		s.net.Cut(victim.host.IP(), n.host.IP())
	}
	stop := s.writeToAllExcept(victim, tags)
	time.Sleep(time.Duration(2500+s.r.IntN(6000)) * time.Millisecond)
	s.migrateSlot(2, slices.Index(s.nodes, victim), firstSlot(2))
	victim.proc.resume()
	for _, i := range s.r.Perm(len(peers)) {
		s.net.Heal(victim.host.IP(), peers[i].host.IP())
		time.Sleep(time.Duration(s.r.IntN(300)) * time.Millisecond)
	}
	time.Sleep(2 * time.Second)
	stop()
}

// writeToAllExcept writes to all nodes but one until stop is called.
func (s *sharded) writeToAllExcept(avoided *node, tags []string) (stop func()) {
	ctx, cancel := context.WithCancel(context.Background())
	var mu sync.Mutex
	var writers sync.WaitGroup
	for _, n := range s.nodes {
		if n == avoided {
			continue
		}
		ask := &testClient{host: s.client.host}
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

// checkMigrationsDone describes a node whose latest migration is still running, or returns "".
func (s *sharded) checkMigrationsDone() string {
	for _, n := range s.nodes {
		if state, message := s.lastExport(n); !slices.Contains([]string{"", "success", "failed"}, state) {
			return fmt.Sprint(n.name, ": ", state, " ", message)
		}
	}
	return ""
}

// checkShards describes a shard without exactly one master, an open slot or an unhealthy node, or
// returns "".
func (s *sharded) checkShards() string {
	for i, n := range s.nodes {
		if other := s.nodes[(i+3)%6]; (s.role(n) == "master") == (s.role(other) == "master") {
			return fmt.Sprintf("%s is %s, and %s is %s", n.name, s.role(n), other.name, s.role(other))
		}
		if view := s.command(n.addr(), "CLUSTER", "NODES"); strings.Contains(view, "[") {
			return n.name + " has open slots"
		}
	}
	return s.checkHealthy()
}

// A migration fails if a replica of the source is unreachable, because that replica could later be
// promoted with stale keys.
func TestMigrationNeedsAllReplicasOfTheSource(t *testing.T) {
	withSharded(t, 1, unsupervised, 1, func(s *sharded) {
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
		s.await(settleTime, "complete dataset", s.checkKeys)
	})
}

// Keys that were persisted before a migration remain persisted after it, and only on their new shard.
func TestMigrationIsSaved(t *testing.T) {
	for _, mode := range []supervision{unsupervised, supervised} {
		withSharded(t, 1, mode, 1, func(s *sharded) {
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
			s.await(settleTime, "complete dataset", s.checkKeys)
			s.await(settleTime, "three consistent shards", s.checkShards)
		})
	}
}

// vedette cluster fix restores a migrated slot after both nodes crash. Without save points, the source
// may restart with keys that the target has lost.
func TestToolFixesOpenSlotUnderSupervision(t *testing.T) {
	withSharded(t, 1, supervised, 0, func(s *sharded) {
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
		s.await(settleTime, "complete dataset", s.checkKeys)
	})
}

func TestStatusReportsHeldSlots(t *testing.T) {
	withSharded(t, 1, supervised, 0, func(s *sharded) {
		s.net.Delay(s.nodes[0].host.IP(), s.nodes[1].host.IP(), 20*time.Millisecond, 0)
		s.migrateSlot(0, 1, 0)
		s.awaitHandover(s.nodes[0])
		for _, sentinel := range s.sentinels {
			s.net.Isolate(sentinel.host().IP())
		}
		time.Sleep(10 * time.Second)
		if kinds := s.findings(); !slices.Contains(kinds, "slots-held") {
			s.t.Errorf("findings: %v", kinds)
		}
	})
}

// The target's shard is partitioned while importing a slot, so the source keeps the slot. When
// promoted, the target's replica must delete the imported keys.
func TestPromotedReplicaDeletesOverriddenImport(t *testing.T) {
	withSharded(t, 1, unsupervised, 1, func(s *sharded) {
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
		s.await(settleTime, "complete dataset", s.checkKeys)
		if keys := s.command(replica.addr(), "DBSIZE"); keys != "0" {
			s.t.Errorf("the replica has kept %s keys", keys)
		}
	})
}

// A replica has changed address, and its master still holds the half-open old connection. That must not
// block a migration.
func TestMigrationIgnoresDeadConnectionOfReplica(t *testing.T) {
	withSharded(t, 1, unsupervised, 1, func(s *sharded) {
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
