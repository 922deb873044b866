package sim

import (
	"fmt"
	"math/rand/v2"
	"strings"
	"sync"
	"testing"
	"time"
)

// slowFsyncs sets the duration of an fsync on all sentinels. One Raft store write takes two fsyncs.
func (c *cluster) slowFsyncs(d time.Duration) {
	for _, s := range c.sentinels {
		s.disk.SetDelay(2 * d)
	}
}

func TestFailoverOnSlowDisks(t *testing.T) {
	for _, fsync := range []time.Duration{200 * time.Millisecond, 400 * time.Millisecond, time.Second} {
		for _, tc := range []struct {
			name       string
			notice     time.Duration // time between the slowdown and the fault
			leaderDies bool
			fsyncs     time.Duration // time limit in fsyncs; losing the Raft leader costs about 18, more with a split vote
		}{
			{"sudden", 0, false, 6},
			{"sudden, Raft leader dies", 0, true, 28},
			{"already detected, Raft leader dies", 4 * fsync, true, 28},
		} {
			t.Run(fmt.Sprint(fsync, " ", tc.name), func(t *testing.T) {
				withCluster(t, 1, func(c *cluster) {
					time.Sleep(quietPeriod)
					c.throttle(200 * time.Millisecond)
					leader := c.leader()
					c.slowFsyncs(fsync)
					time.Sleep(tc.notice)
					if c.inject("kill n1"); tc.leaderDies {
						leader.kill()
					}
					t.Log(c.await(1400*time.Millisecond+tc.fsyncs*fsync, "switch", c.switchedFrom(c.nodes[0].addr(), c.liveSentinels()...)))
					if info := c.command(c.liveSentinels()[0].addr(), "INFO", "all"); !strings.Contains(info, "raft_store_slow_write_ms:") {
						t.Errorf("no warning in %s", info)
					}
					c.clearFaults()
					c.throttle(0)
				})
			})
		}
	}
}

// A failover completes although the surviving sentinels get the CPU only a fifth of the time.
func TestFailoverOnStarvedSentinels(t *testing.T) {
	withCluster(t, 1, func(c *cluster) {
		time.Sleep(quietPeriod)
		c.throttle(200 * time.Millisecond)
		c.leader().kill()
		c.inject("kill n1")
		var wg sync.WaitGroup
		const limit = 24 * time.Second
		end := time.Now().Add(limit)
		for i, s := range c.liveSentinels() {
			p, r := c.process(s.name), rand.New(rand.NewPCG(1, uint64(i)))
			wg.Go(func() {
				for time.Now().Before(end) && c.events.count(0, "+switch-master") == 0 {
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
		c.clearFaults()
		c.throttle(0)
	})
}

func TestRestartAloneAfterSwitch(t *testing.T) {
	withCluster(t, 1, func(c *cluster) {
		time.Sleep(quietPeriod)
		c.slowFsyncs(100 * time.Millisecond)
		c.inject("kill n1")
		c.await(10*time.Second, "switch", c.switchedFrom(c.nodes[0].addr(), c.sentinels...))
		for _, s := range c.sentinels {
			s.kill()
		}
		c.slowFsyncs(0)
		// The first sentinel restarts twice, to check it again after it has rewritten sentinel.conf.
		for _, s := range append(c.sentinels[:3:3], c.sentinels[0]) {
			s.start()
			c.client.drop(s.addr())
			time.Sleep(time.Second)
			if wrong := c.switchedFrom(c.nodes[0].addr(), s)(); wrong != "" {
				t.Error(wrong)
			}
			s.kill()
		}
		c.clearFaults()
	})
}

func TestShutdownWithHungDisk(t *testing.T) {
	withCluster(t, 1, func(c *cluster) {
		time.Sleep(quietPeriod)
		s := c.leader()
		s.disk.SetDelay(hungDiskDelay)
		time.Sleep(2 * time.Second) // let the leader block while storing replication progress
		s.proc.cancel(nil)
		select {
		case <-s.proc.done:
		case <-time.After(6 * time.Second):
			t.Error("the sentinel is still running")
		}
		s.kill()
		c.clearFaults()
	})
}

func TestElectionTimeoutAtRunTime(t *testing.T) {
	withCluster(t, 1, func(c *cluster) {
		for _, s := range c.sentinels {
			c.command(s.addr(), "SENTINEL", "CONFIG", "SET", "raft-election-timeout", "1000")
		}
		if got := c.command(c.sentinels[0].addr(), "SENTINEL", "CONFIG", "GET", "raft-*"); !strings.Contains(got, "1000") {
			t.Error(got)
		}
		c.inject("kill n1")
		c.await(15*time.Second, "switch", c.switchedFrom(c.nodes[0].addr(), c.sentinels...))
		c.clearFaults()
	})
}
