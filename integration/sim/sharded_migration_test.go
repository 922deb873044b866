package sim

import (
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/vedette-ha/vedette/internal/client"
	"github.com/vedette-ha/vedette/internal/info"
	"github.com/vedette-ha/vedette/internal/resp"
)

// All masters migrate a slot at about the same time, to random targets. Each migration succeeds, and loses no
// write.
func TestConcurrentMigrations(t *testing.T) {
	const rounds = 10
	var tags [rounds][3]string
	for round := range tags {
		for i := range 3 {
			tags[round][i] = tagOf(firstSlot(i) + round)
		}
	}
	for _, mode := range []supervision{unsupervised, supervised} {
		t.Run(string(mode), func(t *testing.T) {
			eachSeed(t, max(*shardSeeds/4, 2), func(t *testing.T, seed uint64) {
				withSharded(t, seed, mode, 0, func(s *sharded) {
					for round := range tags {
						s.migrateConcurrently(round, tags[round])
					}
					s.await(settleTime, "complete dataset", s.checkKeys)
				})
			})
		})
	}
}

func (s *sharded) migrateConcurrently(round int, tags [3]string) {
	for i, n := range s.nodes {
		s.fill(tags[i], 1)
		s.net.Delay(n.host.IP(), s.nodes[(i+1)%3].host.IP(), 2*time.Millisecond, time.Millisecond)
	}
	for i, n := range s.nodes {
		number := firstSlot(i) + round
		s.command(n.addr(), "CLUSTER", "MIGRATESLOTS", "SLOTSRANGE", number, number, "NODE", nodeID((i+1+s.r.IntN(2))%3))
		time.Sleep(time.Duration(s.r.IntN(3000)) * time.Microsecond)
	}
	for range 40 {
		s.write(tags[s.r.IntN(3)])
		time.Sleep(time.Millisecond)
	}
	time.Sleep(time.Second)
	for i, n := range s.nodes {
		s.await(settleTime, "end of the migration", func() string {
			state, message := s.lastExport(n)
			_, err := s.send(n, "GET", tags[i])
			if state == "success" && err != nil {
				return ""
			}
			return fmt.Sprintf("%s reports %s %q, and GET returns %v", n.name, state, message, err)
		})
	}
}

// The target of a key-by-key migration claims the slot early, as happens with redis-cli --cluster fix.
// The source's shard keeps the remaining keys across restarts and failovers.
func TestHalfMigratedSlotKeepsItsKeys(t *testing.T) {
	for _, events := range []string{"", "restart", "failover", "resync failover", "failover failover", "failover restart"} {
		t.Run(events, func(t *testing.T) {
			withSharded(t, 1, unsupervised, 1, func(s *sharded) {
				source, replica, target := s.nodes[0], s.nodes[3], s.nodes[1]
				s.fill(tagOf(0), 4)
				s.command(target.addr(), "CLUSTER", "SETSLOT", 0, "IMPORTING", nodeID(0))
				s.command(source.addr(), "CLUSTER", "SETSLOT", 0, "MIGRATING", nodeID(1))
				s.fill(tagOf(0), 6) // ASK sends these to the target
				for event := range strings.FieldsSeq(events) {
					switch event {
					case "restart":
						source.kill()
						source.start("")
					case "resync":
						replica.crash()
						replica.start("")
					case "failover":
						s.command(replica.addr(), "CLUSTER", "FAILOVER")
						source, replica = replica, source
					}
					time.Sleep(3 * time.Second)
					s.await(settleTime, "complete dataset", s.checkKeys)
				}
				s.command(target.addr(), "CLUSTER", "SETSLOT", 0, "NODE", nodeID(1))
				time.Sleep(time.Second)
				if left := s.command(source.addr(), "CLUSTER", "COUNTKEYSINSLOT", 0); left != "4" {
					s.t.Errorf("the source has %s of 4 keys", left)
				}
			})
		})
	}
}

// migrateFirstSlot migrates slot 0 from n1 to n2 and returns the final state and message.
func (s *sharded) migrateFirstSlot() (state, message string) {
	s.command(s.nodes[0].addr(), "CLUSTER", "MIGRATESLOTS", "SLOTSRANGE", 0, 0, "NODE", nodeID(1))
	s.until("end of the migration", func() bool {
		state, message = s.lastExport(s.nodes[0])
		return state == "success" || state == "failed"
	})
	return state, message
}

// connect opens a dedicated connection and sends a command without waiting for the reply.
func (s *sharded) connect(n *node, args ...any) *client.Conn {
	conn, err := client.Dial(s.t.Context(), "tcp", n.addr(), client.Options{Dial: s.client.host.Dial})
	s.must(err)
	s.must(errors.Join(conn.Send(args...), conn.Flush(s.t.Context())))
	return conn
}

func TestMigrationEvictsNothing(t *testing.T) {
	withSharded(t, 1, unsupervised, 0, func(s *sharded) {
		target, tag := s.nodes[1], tagOf(0)
		s.fill("key", 100)
		for i := range 80 {
			s.command(s.nodes[0].addr(), "SETRANGE", fmt.Sprint(tag, i), 100_000, "x")
		}
		limit := info.Int(s.info(target, "used_memory"), 0) + 4<<20
		s.command(target.addr(), "CONFIG", "SET", "maxmemory", limit, "maxmemory-policy", "allkeys-lru")
		if state, message := s.migrateFirstSlot(); state != "failed" || !strings.Contains(message, "maxmemory") {
			s.t.Errorf("migration: %s, %s", state, message)
		}
		time.Sleep(time.Second)
		s.await(0, "complete dataset", s.checkKeys)
		s.command(target.addr(), "CONFIG", "SET", "maxmemory", 10*limit)
		if state, message := s.migrateFirstSlot(); state != "success" {
			s.t.Errorf("with more memory: %s, %s", state, message)
		}
	})
}

func TestMigrationPreservesStreams(t *testing.T) {
	withSharded(t, *firstSeed, unsupervised, 1, func(s *sharded) {
		source, tag, want := s.nodes[0].addr(), tagOf(0), map[string]string{}
		describe := func(key string) string {
			v, err := s.route("XINFO", "STREAM", key, "FULL")
			s.must(err)
			return flatten(v)
		}
		for i := range 40 {
			key := fmt.Sprint(tag, i)
			for id := range 6 {
				s.command(source, "XADD", key, id+1, "field", id)
			}
			for _, group := range []string{"g", "h"} {
				s.command(source, "XGROUP", "CREATE", key, group, 0)
				s.command(source, "XREADGROUP", "GROUP", group, "c", "COUNT", 1+s.r.IntN(6), "STREAMS", key, ">")
			}
			s.command(source, "XDEL", key, 1+s.r.IntN(12), 1+s.r.IntN(12))
			s.command(source, "XTRIM", key, "MAXLEN", s.r.IntN(7))
			want[key] = describe(key)
		}
		s.migrateFirstSlot()
		for key := range want {
			if got := describe(key); got != want[key] {
				s.t.Fatalf("got  %s\nwant %s", got, want[key])
			}
		}
	})
}

// flatten formats XINFO STREAM FULL without the fields that a migration may change.
func flatten(v resp.Value) string {
	text := v.Text()
	for i := 0; i < len(v.Array); i++ {
		if name := v.Array[i].Text(); strings.HasPrefix(name, "radix-") || strings.HasSuffix(name, "-time") {
			i++
		} else {
			text += " " + flatten(v.Array[i])
		}
	}
	return text
}

func TestMigrationOnlyRedirectsClients(t *testing.T) {
	for _, mode := range []supervision{unsupervised, supervised} {
		withSharded(t, 1, mode, 1, func(s *sharded) {
			ctx, key := s.t.Context(), tagOf(0)
			s.command(s.nodes[0].addr(), "XGROUP", "CREATE", key, "g", 0, "MKSTREAM")
			blocked := s.connect(s.nodes[0], "XREADGROUP", "GROUP", "g", "c", "BLOCK", 0, "STREAMS", key, ">")
			var subscribers []*client.Conn
			for _, n := range []*node{s.nodes[1], s.nodes[4]} {
				s.command(n.addr(), "CONFIG", "SET", "notify-keyspace-events", "KA")
				subscribers = append(subscribers, s.connect(n, "SUBSCRIBE", "__keyspace@0__:"+key))
			}
			time.Sleep(10 * time.Millisecond)
			s.migrateFirstSlot()
			if v, _ := blocked.Receive(ctx); !strings.HasPrefix(v.Text(), "MOVED") {
				s.t.Errorf("blocked XREADGROUP: %s", v.Text())
			}
			s.command(s.nodes[1].addr(), "DEL", key)
			for _, conn := range subscribers {
				_, _ = conn.Receive(ctx) // the reply to SUBSCRIBE
				if v, err := conn.Receive(ctx); err != nil || v.Array[2].Text() != "del" {
					s.t.Errorf("first event: %s, %v", flatten(v), err)
				}
			}
		})
	}
}

func TestStaleMasterMigratesNothing(t *testing.T) {
	withSharded(t, 1, unsupervised, 1, func(s *sharded) {
		source, replica := s.nodes[0], s.nodes[3]
		s.fill(tagOf(0), 5)
		source.crash()
		s.net.Isolate(replica.host.IP())
		source.start("")
		time.Sleep(200 * time.Millisecond)
		s.migrateFirstSlot()
		s.net.HealAll()
		s.await(settleTime, "complete dataset", s.checkKeys)
	})
}

// A slot migration requires all replicas of the target. Otherwise one that lacks the migrated keys
// could be promoted after the source has deleted them.
func TestMigrationNeedsAllReplicasOfTheTarget(t *testing.T) {
	for _, mode := range []supervision{unsupervised, supervised} {
		withSharded(t, 1, mode, 1, func(s *sharded) {
			target, replica := s.nodes[1], s.nodes[4]
			s.fill(tagOf(0), 5)
			s.net.Isolate(replica.host.IP())
			s.command(target.addr(), "CLIENT", "KILL", "TYPE", "replica")
			if state, message := s.migrateFirstSlot(); state != "failed" || !strings.Contains(message, "replica") {
				s.t.Errorf("%s: migration: %s, %s", mode, state, message)
			}
			target.kill()
			s.net.HealAll()
			s.await(settleTime, "complete dataset", s.checkKeys)
		})
	}
}

// The migration source's replica has deleted the migrated keys, but is promoted before it learns that
// the target owns the slot. It must not claim that slot.
func TestPromotedReplicaClaimsNoMigratedSlot(t *testing.T) {
	withSharded(t, 1, unsupervised, 1, func(s *sharded) {
		source, replica := s.nodes[0], s.nodes[3]
		s.fill(tagOf(0), 5)
		s.net.Delay(replica.host.IP(), source.host.IP(), 50*time.Millisecond, 0) // delays the source's UPDATE
		for _, n := range s.nodes {
			if n != source && n != replica {
				s.net.Cut(replica.host.IP(), n.host.IP())
			}
		}
		s.command(source.addr(), "CLUSTER", "MIGRATESLOTS", "SLOTSRANGE", 0, 0, "NODE", nodeID(1))
		for i := 0; i < 1000 && s.command(replica.addr(), "DBSIZE") != "0"; i++ {
			time.Sleep(time.Millisecond)
		}
		source.kill()
		s.command(replica.addr(), "CLUSTER", "BUMPEPOCH")
		s.command(replica.addr(), "CLUSTER", "FAILOVER", "TAKEOVER")
		s.net.HealAll()
		time.Sleep(5 * time.Second)
		s.await(settleTime, "complete dataset", s.checkKeys)
	})
}

// The migration source's replica learns the slot's new owner, but misses the deletion of the keys. It
// must delete them when it is promoted.
func TestPromotedReplicaDeletesMigratedKeys(t *testing.T) {
	withSharded(t, 1, unsupervised, 1, func(s *sharded) {
		source, target, replica := s.nodes[0], s.nodes[1], s.nodes[3]
		s.fill(tagOf(0), 5)
		s.net.Delay(source.host.IP(), target.host.IP(), 20*time.Millisecond, 0)
		s.command(source.addr(), "CLUSTER", "MIGRATESLOTS", "SLOTSRANGE", 0, 0, "NODE", nodeID(1))
		s.awaitHandover(source)
		time.Sleep(5 * time.Millisecond)
		s.net.Cut(source.host.IP(), replica.host.IP())
		time.Sleep(time.Second)
		source.kill()
		s.until("promotion", func() bool { return s.role(replica) == "master" })
		s.await(settleTime, "complete dataset", s.checkKeys)
		if nodes := s.command(replica.addr(), "CLUSTER", "NODES"); strings.Contains(nodes, "[") || s.command(replica.addr(), "DBSIZE") != "0" {
			s.t.Errorf("the replica has kept the keys:\n%s", nodes)
		}
	})
}

// The migration target becomes unresponsive at each step of the slot handover, without closing the
// connection. The source must fail the migration and serve the keys again.
func TestUnresponsiveTargetReleasesHeldSlots(t *testing.T) {
	for step := range 4 {
		withSharded(t, 1, unsupervised, 1, func(s *sharded) {
			source, target := s.nodes[0], s.nodes[1]
			s.fill(tagOf(0), 5)
			s.net.Delay(source.host.IP(), target.host.IP(), 20*time.Millisecond, 0)
			s.command(source.addr(), "CLUSTER", "MIGRATESLOTS", "SLOTSRANGE", 0, 0, "NODE", nodeID(1))
			s.awaitHandover(source)
			time.Sleep(time.Duration(step) * 20 * time.Millisecond)
			s.net.Cut(source.host.IP(), target.host.IP())
			time.Sleep(6 * time.Second)
			if state, _ := s.lastExport(source); state != "failed" {
				s.t.Errorf("step %d: the migration is in the state %s", step, state)
			}
			s.await(0, "complete dataset", s.checkKeys)
		})
	}
}

// awaitHandover returns within a millisecond after the source enters the handover state.
func (s *sharded) awaitHandover(source *node) {
	for range 1000 {
		if state, _ := s.lastExport(source); state == "handover" {
			return
		}
		time.Sleep(time.Millisecond)
	}
	s.t.Fatal("no handover")
}
