package sim

import (
	"bytes"
	"fmt"
	"os"
	"strings"
	"testing"
	"time"
)

func TestSIGTERMHandsOverAShard(t *testing.T) {
	for _, mode := range []supervision{unsupervised, supervised, supervisedNoLoss} {
		t.Run(string(mode), func(t *testing.T) {
			withSharded(t, *firstSeed, mode, 2, func(s *sharded) {
				s.configureAll("shutdown-on-sigterm", "save")
				s.fill(tagOf(0), 10)
				began := time.Now()
				s.nodes[0].terminate()
				s.until("acknowledged write", func() bool { return s.write(tagOf(0)) })
				s.within(500*time.Millisecond, "the handover ended", began)
				s.await(time.Second, "complete dataset", s.checkKeys)
				for _, n := range s.nodes[1:] {
					n.terminate()
				}
				s.within(12*time.Second, "all nodes stopped", began)
			})
		})
	}
}

// CLUSTER SLOTS omits a loading replica, because clients that read from it would get -LOADING.
func TestLoadingReplicaIsNotAdvertised(t *testing.T) {
	withSharded(t, 1, unsupervised, 2, func(s *sharded) {
		s.fill(tagOf(0), 100)
		s.fill(tagOf(firstSlot(1)), 1)
		loading := s.nodes[7]
		listedBy := func() (count int) {
			for _, n := range s.nodes[:3] {
				if v, _ := s.send(n, "CLUSTER", "SLOTS"); strings.Contains(fmt.Sprint(v.Array), fmt.Sprint([]byte(nodeID(7)))) {
					count++
				}
			}
			return count
		}
		s.until("listing", func() bool { return listedBy() == 3 })
		s.command(loading.addr(), "CONFIG", "SET", "key-load-delay", 100_000)
		s.command(loading.addr(), "CLUSTER", "REPLICATE", nodeID(0))
		s.until("load", func() bool { return s.info(loading, "loading") == "1" })
		time.Sleep(500 * time.Millisecond)
		if count := listedBy(); count > 0 {
			s.t.Errorf("%d masters list the loading replica", count)
		}
		s.until("listing after the load", func() bool { return listedBy() == 3 })
		loading.crash() // a restarting node loads from disk with its cluster bus port closed
		time.Sleep(200 * time.Millisecond)
		if count := listedBy(); count > 0 {
			s.t.Errorf("%d masters list the restarting replica", count)
		}
	})
}

// Random nodes restart at new addresses. At least one keeps its address, so that the other nodes and
// the sentinels can learn the new ones from it.
func TestShardsMoveToNewAddresses(t *testing.T) {
	for _, mode := range []supervision{supervised, supervisedNoLoss} {
		t.Run(string(mode), func(t *testing.T) {
			eachSeed(t, max(*shardSeeds/2, 4), func(t *testing.T, seed uint64) {
				replicas := 1
				if mode == supervised {
					replicas = int(seed % 2)
				}
				withSharded(t, seed, mode, replicas, func(s *sharded) {
					s.enableAOFAlways()
					s.fill("key", 20)
					time.Sleep(2 * time.Second)
					var moved []*node
					for i, n := range s.nodes {
						if i%3 == 0 || i != 2 && s.r.IntN(2) == 0 {
							n.crash()
							n.host = s.net.Host(fmt.Sprint("10.0.4.", i+1))
							moved = append(moved, n)
						}
					}
					for _, i := range s.r.Perm(len(moved)) {
						time.Sleep(time.Duration(s.r.IntN(1500)) * time.Millisecond)
						moved[i].start("")
					}
					s.settle()
					s.await(settleTime, "complete dataset", s.checkKeys)
					s.fill("key", 10)
					s.await(settleTime, "sentinels without the old addresses", func() string {
						for shard := range 3 {
							v, _ := s.client.do(s.t.Context(), s.sentinels[0].addr(), "SENTINEL", "REPLICAS", fmt.Sprint("m/", shard+1))
							if len(v.Array) != replicas {
								return fmt.Sprintf("m/%d has %d replicas", shard+1, len(v.Array))
							}
						}
						return ""
					})
				})
			})
		})
	}
}

// After all nodes change address, an operator reconnects them with CLUSTER MEET and gives the sentinels
// one new address.
func TestWholeClusterMoves(t *testing.T) {
	for _, file := range []string{"original", "rewritten"} {
		t.Run(file, func(t *testing.T) {
			withSharded(t, *firstSeed, supervised, 1, func(s *sharded) {
				s.fill("key", 20)
				old := s.nodes[0].host.IP()
				for i, n := range s.nodes {
					n.kill()
					n.host = s.net.Host(fmt.Sprint("10.0.4.", i+1))
				}
				for i, n := range s.nodes {
					n.start("")
					for _, other := range s.nodes[:i] {
						s.command(n.addr(), "CLUSTER", "MEET", other.host.IP(), 6379)
					}
				}
				for _, x := range s.sentinels {
					if x.kill(); file == "original" {
						x.configure()
					}
					text, err := os.ReadFile(x.path)
					s.must(err)
					s.must(os.WriteFile(x.path, bytes.ReplaceAll(text, []byte(old), []byte(s.nodes[0].host.IP())), 0o644))
					x.start()
				}
				s.settle()
				s.await(settleTime, "complete dataset", s.checkKeys)
			})
		})
	}
}

func TestSentinelsDropAForgottenReplica(t *testing.T) {
	withSharded(t, *firstSeed, supervised, 1, func(s *sharded) {
		listed := func() bool {
			v, _ := s.client.do(s.t.Context(), s.sentinels[1].addr(), "SENTINEL", "REPLICAS", "m/1")
			return len(v.Array) > 0
		}
		s.nodes[3].kill()
		if time.Sleep(8 * time.Second); !listed() {
			s.t.Fatal("a replica that is only down was dropped")
		}
		began := time.Now()
		s.command(s.nodes[0].addr(), "CLUSTER", "FORGET", nodeID(3))
		s.until("removal", func() bool { return !listed() })
		s.within(7*time.Second, "the replica was dropped", began)
	})
}
