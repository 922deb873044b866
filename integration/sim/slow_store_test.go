package sim

import (
	"fmt"
	"math/rand/v2"
	"strings"
	"sync"
	"testing"
	"time"
)

// slowFsyncs sets the duration of an fsync on all sentinels. A write is two fsyncs.
func (c *cluster) slowFsyncs(d time.Duration) {
	for _, s := range c.sens {
		s.disk.SetDelay(2 * d)
	}
}

func TestFailoverOnSlowDisks(t *testing.T) {
	for _, fsync := range []time.Duration{200 * time.Millisecond, 400 * time.Millisecond, time.Second} {
		for _, tc := range []struct {
			name       string
			notice     time.Duration // between the slowdown and the fault
			leaderDies bool
			fsyncs     time.Duration // with the leader about 16; the limit allows for a split vote
		}{
			{"sudden", 0, false, 6},
			{"sudden with the leader", 0, true, 28},
			{"known with the leader", 4 * fsync, true, 28},
		} {
			t.Run(fmt.Sprint(fsync, " ", tc.name), func(t *testing.T) {
				inCluster(t, 1, func(c *cluster) {
					time.Sleep(quiet)
					c.seldom(200 * time.Millisecond)
					leader := c.leader()
					c.slowFsyncs(fsync)
					time.Sleep(tc.notice)
					if c.do("kill n1"); tc.leaderDies {
						leader.kill()
					}
					t.Log(c.await(1400*time.Millisecond+tc.fsyncs*fsync, "switch", c.leaves(c.nodes[0].addr(), c.alive()...)))
					if info := c.command(c.alive()[0].addr(), "INFO", "all"); !strings.Contains(info, "raft_store_slow_write_ms:") {
						t.Errorf("no warning in %s", info)
					}
					c.calm()
					c.seldom(0)
				})
			})
		}
	}
}

// The surviving sentinels run for a fifth of the time.
func TestFailoverOnStarvedSentinels(t *testing.T) {
	inCluster(t, 1, func(c *cluster) {
		time.Sleep(quiet)
		c.seldom(200 * time.Millisecond)
		c.leader().kill()
		c.do("kill n1")
		var wg sync.WaitGroup
		const limit = 24 * time.Second
		end := time.Now().Add(limit)
		for i, s := range c.alive() {
			p, r := c.process(s.name), rand.New(rand.NewPCG(1, uint64(i)))
			wg.Go(func() {
				for time.Now().Before(end) && c.heard.count(0, "+switch-master") == 0 {
					p.pause()
					time.Sleep(300*time.Millisecond + upTo(r, 200*time.Millisecond))
					p.resume()
					time.Sleep(100 * time.Millisecond)
				}
			})
		}
		wg.Wait()
		if t.Log(limit - time.Until(end)); !time.Now().Before(end) {
			t.Error("no failover")
		}
		c.calm()
		c.seldom(0)
	})
}

func TestRestartAloneAfterSwitch(t *testing.T) {
	inCluster(t, 1, func(c *cluster) {
		time.Sleep(quiet)
		c.slowFsyncs(100 * time.Millisecond)
		c.do("kill n1")
		c.await(10*time.Second, "switch", c.leaves(c.nodes[0].addr(), c.sens...))
		for _, s := range c.sens {
			s.kill()
		}
		c.slowFsyncs(0)
		for _, s := range append(c.sens[:3:3], c.sens[0]) { // also after it has rewritten sentinel.conf
			s.start()
			c.ask.drop(s.addr())
			time.Sleep(time.Second)
			if wrong := c.leaves(c.nodes[0].addr(), s)(); wrong != "" {
				t.Error(wrong)
			}
			s.kill()
		}
		c.calm()
	})
}

func TestShutdownWithHungDisk(t *testing.T) {
	inCluster(t, 1, func(c *cluster) {
		time.Sleep(quiet)
		s := c.leader()
		s.disk.SetDelay(stuck)
		time.Sleep(2 * time.Second) // it stores Progress
		s.life.end(nil)
		select {
		case <-s.life.done:
		case <-time.After(6 * time.Second):
			t.Error("the sentinel still runs")
		}
		s.kill()
		c.calm()
	})
}

func TestElectionTimeoutAtRunTime(t *testing.T) {
	inCluster(t, 1, func(c *cluster) {
		for _, s := range c.sens {
			c.command(s.addr(), "SENTINEL", "CONFIG", "SET", "raft-election-timeout", "1000")
		}
		if got := c.command(c.sens[0].addr(), "SENTINEL", "CONFIG", "GET", "raft-*"); !strings.Contains(got, "1000") {
			t.Error(got)
		}
		c.do("kill n1")
		c.await(15*time.Second, "switch", c.leaves(c.nodes[0].addr(), c.sens...))
		c.calm()
	})
}
