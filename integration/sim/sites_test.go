package sim

import (
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/vedette-ha/vedette/internal/topology"
)

// sites is a deployment with distant-zones. The west has the servers n4 and n5, and the sentinel s3. A round
// trip between the sites takes 50 ms.
type sites struct {
	*cluster
	east, west []*node
}

// addNode starts a further replica. zone may be empty.
func (c *cluster) addNode(zone string) {
	i := len(c.nodes) + 1
	n := &node{c: c, name: fmt.Sprint("n", i), zone: zone, host: c.net.Host(fmt.Sprint("10.0.1.", i))}
	n.dir, n.log.start = filepath.Join(c.nodes[0].dir, "..", n.name), c.start
	c.must(os.Mkdir(n.dir, 0o755))
	c.nodes = append(c.nodes, n)
	n.configure()
	n.start("")
}

// addWest adds the second site to a durable replica set in no-loss mode.
func (c *cluster) addWest() sites {
	for _, n := range c.nodes {
		n.zone = "east"
		c.command(n.addr(), "CONFIG", "SET", "availability-zone", n.zone)
		c.command(n.addr(), "CONFIG", "REWRITE")
	}
	for range 2 {
		c.standbys++
		c.addNode("west")
	}
	s := sites{c, c.nodes[:3], c.nodes[3:]}
	c.awaitInSync(5)
	s.setDistance(25 * time.Millisecond)
	s.expect("SET m distant-zones west", "OK")
	s.awaitActive(s.east)
	return s
}

func withSites(t *testing.T, f func(s sites, a *application)) {
	withReferenceTiming(t, 1, func(c *cluster, a *application) { f(c.addWest(), a) })
}

// eachLink calls f for each pair of hosts in different sites.
func (s sites) eachLink(f func(a, b string)) {
	for _, name := range []string{"n1", "n2", "n3", "s1", "s2"} {
		for _, ip := range []string{s.west[0].host.IP(), s.west[1].host.IP(), s.host("s3").IP()} {
			f(s.host(name).IP(), ip)
		}
	}
}

func (s sites) setDistance(oneWay time.Duration) {
	s.eachLink(func(a, b string) {
		s.net.Delay(a, b, oneWay, 0)
		s.net.Delay(b, a, oneWay, 0)
	})
}

// expect repeats a subcommand of SENTINEL on s1 until its reply contains want.
func (s sites) expect(command, want string) {
	s.t.Helper()
	s.awaitReply(settleTime, s.sentinels[0].addr(), "SENTINEL "+command, want)
}

// awaitActive waits until the servers of site are the in-sync set, and no failover is running.
func (s sites) awaitActive(site []*node) {
	s.t.Helper()
	for _, sentinel := range s.sentinels {
		s.await(settleTime, "the active site", func() string {
			m, _ := s.master(sentinel)
			if m["flags"] != "master" || slices.ContainsFunc(s.nodes, func(n *node) bool {
				return strings.Contains(m["no-loss-copies"], n.addr()) != slices.Contains(site, n)
			}) {
				return fmt.Sprint(m)
			}
			return ""
		})
	}
}

func (a *application) wantPause(what string, during, limit time.Duration) {
	a.c.t.Helper()
	pause := a.longestPause(during)
	if a.c.t.Log(what, pause); pause > limit {
		a.c.t.Errorf("%s: a write took %v, want at most %v", what, pause, limit)
	}
}

func TestStandbyDelaysNoClient(t *testing.T) {
	withReferenceTiming(t, 1, func(c *cluster, a *application) {
		limit := a.longestPause(time.Second) + time.Millisecond
		s := c.addWest()
		a.useLeaseReads()
		a.wantPause("connected", time.Second, limit)
		s.west[0].kill()
		s.west[0].start("wiped")
		a.wantPause("full sync", 3*time.Second, limit)
		s.settle()
		s.eachLink(s.net.Cut)
		a.wantPause("partitioned", 2*time.Second, limit)
		time.Sleep(13 * time.Second)
		var facts topology.Set
		c.must(json.Unmarshal([]byte(c.command(c.sentinels[0].addr(), "SENTINEL", "FACTS", "m")), &facts))
		for _, r := range facts.Replicas {
			if west := c.node(r.Addr).zone == "west"; r.Async != west || west && (r.Lag < 12*time.Second || r.Lag > 17*time.Second) {
				t.Errorf("%s: standby %v, lag %v", r.Addr, r.Async, r.Lag)
			}
		}
		s.expect("FAILOVER m ZONE west", "requires 2 connected standby servers")
		c.inject("crash n1")
		a.wantPause("failover", time.Second, 100*time.Millisecond)
	})
}

func TestSiteSettings(t *testing.T) {
	withDurableCluster(t, func(c *cluster) {
		sites{cluster: c}.expect("SET m distant-zones west", "requires availability-zone")
		s := c.addWest()
		s.expect("SET m distant-zones north", "found 0 in north")
		s.expect("SET m min-ack-replicas 2", "requires 3 servers in each site")
		s.expect("SET m no-loss-other-zone yes", "cannot be combined")
		s.expect("SET m exclude-zones west", "cannot be combined")
		s.expect("FAILOVER m ZONE west ACCEPT-DATA-LOSS OLD-SITE-STOPPED", "is not stopped")
		s.expect("SET m distant-zones east", "OK") // the same two sites
		time.Sleep(time.Second)
		c.injectAll("crash n1; 3s; start n1")
		s.awaitActive(s.east)
		c.command(c.sentinels[0].addr(), "SENTINEL", "SET", "m", "distant-zones", "")
		s.awaitActive(c.nodes)
	})
}

func TestSiteSwitch(t *testing.T) {
	withSites(t, func(s sites, a *application) {
		s.net.Delay(s.east[0].host.IP(), s.west[1].host.IP(), 450*time.Millisecond, 0)
		aborted := s.events.expect("-failover-abort-standby-behind")
		a.longestPause(time.Second)
		s.expect("FAILOVER m ZONE west TIMEOUT 2000", "OK")
		a.wantPause("missed deadline", 3*time.Second, 10*time.Millisecond)
		s.awaitEvent("abort", time.Second, aborted)

		s.setDistance(25 * time.Millisecond)
		s.expect("FAILOVER m ZONE west", "OK")
		a.wantPause("switch", 3*time.Second, time.Second)
		s.awaitActive(s.west)
		s.expect("SET m distant-zones west", "OK")
		s.expect("FAILOVER m", "OK")
		a.wantPause("failover in the west", 2*time.Second, time.Second)
		s.awaitActive(s.west)
		a.wantPause("in the west", time.Second, 10*time.Millisecond)
		s.settle()
		s.expect("FAILOVER m TO 10.0.1.2 6379", "OK")
		a.wantPause("switch back", 3*time.Second, time.Second)
		s.awaitActive(s.east)
	})
}

// A fault at any moment of a planned switch loses and repeats no write, and leaves one site active.
func TestSiteSwitchSeeds(t *testing.T) {
	eachSeed(t, *noLossSeeds/5, func(t *testing.T, seed uint64) {
		withReferenceTiming(t, seed, func(c *cluster, a *application) {
			s, r := c.addWest(), rand.New(rand.NewPCG(seed, 17))
			s.expect("FAILOVER m ZONE west", "OK")
			a.send("III")
			time.Sleep(upTo(r, 600*time.Millisecond))
			fault := oneOf(r, "crash n1", "pause n1", "crash n2", "kill n4", "kill n4; kill n5", "kill s1", "kill s3", "link")
			if c.faultLog = append(c.faultLog, fault); fault == "link" {
				s.eachLink(s.net.Cut)
			} else {
				c.injectAll(fault)
			}
			a.send("III")
			time.Sleep(upTo(r, 4*time.Second))
			c.clearFaults()
			a.longestPause(time.Second)
			c.await(settleTime, "one active site", func() string {
				m, _ := c.master(c.sentinels[0])
				for _, n := range c.nodes {
					if m["flags"] != "master" || strings.Contains(m["no-loss-copies"], n.addr()) != (n.zone == c.node(m["ip"]+":6379").zone) {
						return fmt.Sprint(m)
					}
				}
				return ""
			})
			c.settle()
			a.longestPause(100 * time.Millisecond)
		})
	})
}

func TestSiteLoss(t *testing.T) {
	for name, faults := range map[string]string{
		"servers":       "crash n1; crash n2; crash n3",
		"sentinels too": "crash n1; crash n2; crash n3; kill s1; kill s2",
		"still running": "failover s1; 8s; failover s1",
	} {
		t.Run(name, func(t *testing.T) {
			withDurableCluster(t, func(c *cluster) {
				s, survivor := c.addWest(), c.sentinels[2].addr()
				s.eachLink(s.net.Cut)
				s.east[0].host.Reset() // or the stream would arrive when the link heals
				time.Sleep(2 * time.Second)
				c.command(s.east[0].addr(), "SET", "lost", 1)
				if c.injectAll(faults); name == "servers" {
					c.inject("heal")
					s.expect("SET m no-loss-prefer availability", "OK")
					time.Sleep(5 * time.Second)
					s.expect("FAILOVER m ZONE west ACCEPT-DATA-LOSS", "OLD-SITE-STOPPED")
				}
				time.Sleep(15 * time.Second)
				c.wantNoWrites(s.west[0])
				c.wantNoWrites(s.west[1])
				if reply := c.command(survivor, "SENTINEL", "FAILOVER", "m", "ZONE", "west", "ACCEPT-DATA-LOSS", "OLD-SITE-STOPPED"); reply != "OK" {
					t.Error(reply)
				}
				c.awaitWritable("new", s.west...)
				c.awaitReply(settleTime, survivor, "SENTINEL MASTER m", "degraded")
				c.clearFaults()
				c.settle()
				s.awaitActive(s.west)
				for _, n := range s.east {
					files, _ := filepath.Glob(filepath.Join(n.dir, "*.alone-*"))
					if got := c.command(n.addr(), "GET", "new") + c.command(n.addr(), "GET", "lost"); len(files) != 1 || got != "new" {
						t.Errorf("%s has %q, and the rescue files %v", n.name, got, files)
					}
				}
				c.wantLossReported()
			})
		})
	}
}
