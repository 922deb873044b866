package sim

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"
)

func TestFailoverWhileReplicaLoads(t *testing.T) {
	withSharded(t, 1, unsupervised, 2, func(s *sharded) {
		s.fill(tagOf(0), 100)
		loading := s.nodes[7]
		s.command(loading.addr(), "CONFIG", "SET", "key-load-delay", 100_000)
		s.command(loading.addr(), "CLUSTER", "REPLICATE", nodeID(0))
		s.until("load", func() bool { return s.info(loading, "loading") == "1" })
		s.command(s.nodes[3].addr(), "CLUSTER", "FAILOVER")
		s.until("synchronization with the new master", func() bool {
			return s.role(loading) == "slave of "+s.nodes[3].addr()+" connected"
		})
		if keys := s.command(loading.addr(), "DBSIZE"); keys != "100" {
			s.t.Errorf("the replica has %s keys", keys)
		}
	})
}

// restartSwapped restarts two nodes with each other's address.
func (s *sharded) restartSwapped(i, k int) {
	a, b := s.nodes[i], s.nodes[k]
	a.kill()
	b.kill()
	a.swap(b)
	a.start("")
	b.start("")
}

func TestNodesSwapAddresses(t *testing.T) {
	for _, mode := range []supervision{unsupervised, supervised, supervisedNoLoss} {
		for _, pair := range [][2]int{{0, 1}, {3, 4}, {0, 4}, {0, 3}} {
			runParallel(t, fmt.Sprint(mode, pair), func(t *testing.T) {
				withSharded(t, *firstSeed, mode, 1, func(s *sharded) {
					s.fill("key", 20)
					s.restartSwapped(pair[0], pair[1])
					time.Sleep(15 * time.Second) // longer than failover-timeout
					s.await(settleTime, "complete dataset", s.checkKeys)
					s.settle()
					s.fill("key", 10)
				})
			})
		}
	}
}

// These masters have no replicas to promote, so the sentinels must track their address changes.
func TestMastersWithoutReplicasSwapAddresses(t *testing.T) {
	withSharded(t, 1, supervised, 0, func(s *sharded) {
		for range 2 {
			s.fill("key", 20)
			s.restartSwapped(0, 1)
			time.Sleep(15 * time.Second)
			s.await(settleTime, "complete dataset", s.checkKeys)
		}
	})
}

func TestIncompleteNoLossMasterServesNoReads(t *testing.T) {
	withSharded(t, 1, supervisedNoLoss, 1, func(s *sharded) {
		s.fill(tagOf(0), 5)
		master, replica := s.nodes[0], s.nodes[3]
		replica.kill()
		master.crash()
		master.start("")
		for range 30 {
			time.Sleep(500 * time.Millisecond)
			if v, err := s.send(master, "GET", s.keys[0]); err == nil {
				s.t.Fatalf("stale read: %q", v.Text())
			}
		}
		replica.start("")
		s.await(settleTime, "complete dataset", s.checkKeys)
	})
}

func TestNodesReturnAtNewAddresses(t *testing.T) {
	for _, mode := range []supervision{unsupervised, supervised, supervisedNoLoss} {
		withSharded(t, *firstSeed, mode, 1, func(s *sharded) {
			s.fill("key", 20)
			for _, i := range []int{0, 3, 4} {
				n := s.nodes[i]
				n.kill()
				n.host = s.net.Host(fmt.Sprint("10.0.4.", i+1))
				n.start("")
				time.Sleep(3 * time.Second)
				s.settle()
				s.await(settleTime, "complete dataset", s.checkKeys)
				if view := s.command(n.addr(), "CLUSTER", "NODES"); !strings.Contains(view, n.addr()+"@16379 myself") {
					s.t.Errorf("%s, %s: %s advertises its old address", mode, n.addr(), n.name)
				}
			}
		})
	}
}

// Masters crash and return with old or no data before any node suspects them. No acknowledged key may
// be lost.
func TestStaleMasterIsReplaced(t *testing.T) {
	for _, mode := range []supervision{unsupervised, supervised} {
		for _, disk := range []string{"empty", "old", "all old", "wiped"} {
			runParallel(t, string(mode)+" "+disk, func(t *testing.T) {
				withSharded(t, *firstSeed, mode, 1+int(*firstSeed+1)%2, func(s *sharded) {
					s.restartStale(disk)
					for range 30 {
						s.write("key")
						time.Sleep(200 * time.Millisecond)
					}
					s.await(time.Second, "complete dataset", s.checkKeys)
					s.fill("key", 10)
				})
			})
		}
	}
}

func (s *sharded) restartStale(disk string) {
	masters := s.nodes[:1]
	if disk == "all old" {
		masters = s.nodes[:3]
	}
	s.fill("key", 10)
	s.command(masters[0].addr(), "SET", tagOf(0), "expires before the restart", "PX", 50)
	for _, n := range masters {
		if disk != "empty" {
			s.command(n.addr(), "SAVE")
		}
	}
	s.fill("key", 10)
	for _, n := range masters {
		if n.crash(); disk == "wiped" {
			s.must(errors.Join(os.Remove(filepath.Join(n.dir, "nodes.conf")), os.Remove(filepath.Join(n.dir, "dump.rdb"))))
		}
		n.start("")
	}
}

func TestRestartedMasterKeepsItsRole(t *testing.T) {
	for name, prepare := range map[string]func(s *sharded){
		"complete AOF": func(s *sharded) { s.enableAOFAlways() },
		"dead replica": func(s *sharded) { s.nodes[3].kill() },
		"no gate":      func(s *sharded) { s.extraConf = "startup-gate no\n"; s.nodes[0].configure() },
	} {
		t.Run(name, func(t *testing.T) {
			withSharded(t, 1, unsupervised, 1, func(s *sharded) {
				prepare(s)
				time.Sleep(time.Second)
				s.restartStale("old")
				s.fill(tagOf(0), 1)
				s.settle()
				if role := s.role(s.nodes[0]); role != "master" {
					s.t.Errorf("n1 has role %s", role)
				}
			})
		})
	}
}

// A Redis Cluster election across two distant sites completes promptly. Each candidate replica shares a
// site with one of the two voting masters, so simultaneous requests would split the vote.
func TestElectionAcrossSites(t *testing.T) {
	eachSeed(t, max(*shardSeeds/4, 2), func(t *testing.T, seed uint64) {
		withSharded(t, seed, unsupervised, 2, func(s *sharded) {
			for _, i := range []int{0, 1, 3, 4, 5} {
				for _, k := range []int{2, 6, 7, 8} {
					a, b := s.nodes[i].host.IP(), s.nodes[k].host.IP()
					s.net.Delay(a, b, 80*time.Millisecond, 5*time.Millisecond)
					s.net.Delay(b, a, 80*time.Millisecond, 5*time.Millisecond)
				}
			}
			time.Sleep(time.Second + time.Duration(s.r.IntN(1000))*time.Millisecond)
			s.nodes[0].crash()
			took := s.until("failover", func() bool { return s.role(s.nodes[3]) == "master" || s.role(s.nodes[6]) == "master" })
			if s.t.Log("failover after", took); took > 4*time.Second {
				s.t.Error("more than a second after cluster-node-timeout")
			}
		})
	})
}

// The node with the newest data returns at the master's address, but is its former replica.
func TestNewerReplicaTakesTheMastersAddress(t *testing.T) {
	for _, mode := range []supervision{unsupervised, supervised, supervisedNoLoss} {
		runParallel(t, string(mode), func(t *testing.T) {
			withSharded(t, *firstSeed, mode, 1, func(s *sharded) {
				s.fill("key", 10)
				s.command(s.nodes[0].addr(), "SAVE")
				s.fill("key", 20)
				s.nodes[0].crash()
				s.restartSwapped(0, 3)
				time.Sleep(15 * time.Second)
				s.await(settleTime, "complete dataset", s.checkKeys)
				s.settle()
				s.fill("key", 10)
			})
		})
	}
}

// A restarted master has stopped waiting for its replica but has accepted no writes yet. The replica
// then returns with newer data, which must win.
func TestNewerReplicaReturnsLate(t *testing.T) {
	for _, mode := range []supervision{unsupervised, supervised} {
		withSharded(t, *firstSeed, mode, 1, func(s *sharded) {
			master, replica := s.nodes[0], s.nodes[3]
			s.fill(tagOf(0), 5)
			s.command(master.addr(), "SAVE")
			s.fill(tagOf(0), 5)
			replica.kill()
			master.crash()
			master.start("")
			time.Sleep(20 * time.Second)
			replica.start("")
			s.await(settleTime, "complete dataset", s.checkKeys)
			s.await(settleTime, "three consistent shards", s.checkShards)
		})
	}
}
