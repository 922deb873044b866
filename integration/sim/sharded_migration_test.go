package sim

import (
	"fmt"
	"strings"
	"testing"
	"time"
)

// All masters migrate a slot at about the same time, to random targets. A migration may fail, but it loses no
// write, and its state says where the slot is.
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
				inSharded(t, seed, mode, 0, func(s *sharded) {
					for round := range tags {
						s.migrateConcurrently(round, tags[round])
					}
					s.await(settleTime, "complete dataset", s.missing)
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
			state, _ := s.lastExport(n)
			_, err := s.send(n, "GET", tags[i])
			if state == "success" && err != nil || state == "failed" && err == nil {
				return ""
			}
			return fmt.Sprintf("%s reports %s, and GET returns %v", n.name, state, err)
		})
	}
}

// The target of a key-by-key migration claims the slot early, as redis-cli --cluster fix makes it. The source's
// shard keeps the remaining keys, whatever has happened to it.
func TestHalfMigratedSlotKeepsItsKeys(t *testing.T) {
	for _, events := range []string{"", "restart", "failover", "resync failover", "failover failover", "failover restart"} {
		t.Run(events, func(t *testing.T) {
			inSharded(t, 1, unsupervised, 1, func(s *sharded) {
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
					s.await(settleTime, "complete dataset", s.missing)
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
