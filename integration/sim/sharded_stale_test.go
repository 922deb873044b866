package sim

import (
	"fmt"
	"os"
	"strings"
	"testing"
	"time"
)

// A master restarts with old data while failovers are paused. Its slots stay with its shard, whose replica
// has every write.
func TestStaleMasterKeepsItsSlots(t *testing.T) {
	for _, mode := range []supervision{supervised, supervisedNoLoss} {
		for _, wait := range []time.Duration{0, 40 * time.Second} { // before and after startup-gate-timeout
			t.Run(fmt.Sprint(mode, wait), func(t *testing.T) {
				withSharded(t, 1, mode, 1, func(s *sharded) {
					master, sentinel := s.nodes[0], s.sentinels[0].addr()
					s.fill(tagOf(0), 1)
					s.command(master.addr(), "SAVE")
					s.fill(tagOf(0), 100)
					time.Sleep(2 * time.Second)
					s.command(sentinel, "SENTINEL", "PAUSE", "m")
					master.crash()
					master.start("")
					time.Sleep(wait)
					s.until("reply", func() bool { return s.info(master, "loading") == "0" })
					_, err := s.send(master, "CLUSTER", "MIGRATESLOTS", "SLOTSRANGE", 0, 0, "NODE", nodeID(1))
					time.Sleep(5 * time.Second)
					if state, _ := s.lastExport(master); err == nil && state != "failed" {
						t.Errorf("the stale master's migration has the state %q", state)
					}
					s.command(sentinel, "SENTINEL", "RESUME", "m")
					s.await(settleTime, "complete dataset", s.checkKeys)
				})
			})
		}
	}
}

// divergeFirstReplica makes n4, a replica of n1, fail a replicated command.
func (s *sharded) divergeFirstReplica() (replica *node, key string) {
	replica, key = s.nodes[3], tagOf(0)+"counter"
	replica.kill()
	text, err := os.ReadFile(replica.confPath())
	s.must(err)
	s.must(os.WriteFile(replica.confPath(), append(text, "rename-command DECRBY \"\"\n"...), 0o644))
	replica.start("")
	s.settle()
	for range 3 { // each time, the automatic full sync is delayed for longer
		s.until("replica in sync", func() bool { return s.info(replica, "vedette_not_ready") == "" })
		time.Sleep(time.Second)
		s.command(s.nodes[0].addr(), "DECRBY", key, 1)
		time.Sleep(100 * time.Millisecond)
	}
	return replica, key
}

func TestDivergedReplicaIsNotPromoted(t *testing.T) {
	promotions := map[string]func(s *sharded){
		"CLUSTER FAILOVER": func(s *sharded) {
			if _, err := s.send(s.nodes[3], "CLUSTER", "FAILOVER"); err == nil || !strings.Contains(err.Error(), "diverged") {
				s.t.Errorf("CLUSTER FAILOVER: %v", err)
			}
		},
		"election": func(s *sharded) { s.nodes[0].kill() },
	}
	for name, promote := range promotions {
		t.Run(name, func(t *testing.T) {
			withSharded(t, 1, unsupervised, 2, func(s *sharded) {
				replica, key := s.divergeFirstReplica()
				promote(s)
				time.Sleep(8 * time.Second)
				if v, err := s.route("GET", key); v.Text() != "-3" || s.role(replica) == "master" {
					t.Errorf("GET: %q, %v; the diverged node is %s", v.Text(), err, s.role(replica))
				}
			})
		})
	}
}

// Only an operator may promote a diverged replica in place of a master that is down.
func TestDivergedReplicaNeedsForce(t *testing.T) {
	withSharded(t, 1, unsupervised, 1, func(s *sharded) {
		replica, _ := s.divergeFirstReplica()
		s.nodes[0].kill()
		time.Sleep(30 * time.Second)
		if s.role(replica) == "master" {
			t.Fatal("the diverged replica was elected")
		}
		s.command(replica.addr(), "CLUSTER", "FAILOVER", "FORCE")
		s.until("promotion", func() bool { return s.role(replica) == "master" })
	})
}

// A diverged replica lacks a few writes, but a master that restarted empty lacks all.
func TestDivergedReplicaReplacesEmptyMaster(t *testing.T) {
	withSharded(t, 1, unsupervised, 1, func(s *sharded) {
		s.fill(tagOf(0), 10)
		s.divergeFirstReplica()
		s.nodes[0].kill()
		s.nodes[0].start("empty")
		time.Sleep(30 * time.Second)
		s.await(settleTime, "complete dataset", s.checkKeys)
	})
}

// A node that has some keys of a slot claims it, as redis-cli --cluster fix makes it do. The owner, on
// which the slot is not open, keeps the other keys.
func TestClaimOfSplitSlotDeletesNothing(t *testing.T) {
	for _, claim := range []string{"DELSLOTS 0,ADDSLOTS 0,BUMPEPOCH", "SETSLOT 0 NODE " + nodeID(1), "SETSLOT 0 STABLE,SETSLOT 0 NODE " + nodeID(1) + ",BUMPEPOCH"} {
		withSharded(t, 1, unsupervised, 1, func(s *sharded) {
			source, target := s.nodes[0], s.nodes[1]
			s.fill(tagOf(0), 4)
			s.command(target.addr(), "CLUSTER", "SETSLOT", 0, "IMPORTING", nodeID(0))
			s.command(source.addr(), "CLUSTER", "SETSLOT", 0, "MIGRATING", nodeID(1))
			s.fill(tagOf(0), 6) // ASK sends these to the target
			s.command(source.addr(), "CLUSTER", "SETSLOT", 0, "STABLE")
			for line := range strings.SplitSeq(claim, ",") {
				s.command(target.addr(), clusterArgs(line)...)
			}
			time.Sleep(10 * time.Second)
			left, view := s.command(source.addr(), "CLUSTER", "COUNTKEYSINSLOT", 0), s.command(source.addr(), "CLUSTER", "NODES")
			if left != "4" || !strings.Contains(view, "[0-<-"+nodeID(1)) {
				t.Errorf("%s: the source has %s of 4 keys:\n%s", claim, left, view)
			}
		})
	}
}

// No command takes slots or keys from a restarted master that no sentinel or replica has confirmed.
func TestUnconfirmedMasterRefusesSlotCommands(t *testing.T) {
	lines := []string{"SETSLOT 0 MIGRATING " + nodeID(1), "SETSLOT 0 NODE " + nodeID(1),
		"SETSLOT 6000 IMPORTING " + nodeID(1), "DELSLOTS 0", "DELSLOTSRANGE 0 1", "FLUSHSLOTS"}
	withSharded(t, 1, unsupervised, 1, func(s *sharded) {
		master := s.nodes[0]
		s.fill(tagOf(0), 1)
		s.nodes[3].kill()
		master.crash()
		master.start("")
		s.until("reply", func() bool { return s.info(master, "loading") == "0" })
		for _, line := range lines {
			if _, err := s.send(master, clusterArgs(line)...); err == nil || !strings.Contains(err.Error(), "has restarted") {
				t.Errorf("CLUSTER %s: %v", line, err)
			}
		}
	})
}

func clusterArgs(line string) []any {
	args := []any{"CLUSTER"}
	for arg := range strings.FieldsSeq(line) {
		args = append(args, arg)
	}
	return args
}
