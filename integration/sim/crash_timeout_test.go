package sim

import (
	"math/rand/v2"
	"strings"
	"testing"
	"time"

	"github.com/vedette-ha/vedette/internal/info"
	"github.com/vedette-ha/vedette/internal/reference"
)

// useCrashTimeout applies the crash timeout of the reference deployment.
func (c *cluster) useCrashTimeout() {
	for _, s := range new(reference.Deployment).MasterSettings() {
		if s.Name == "crash-down-after-milliseconds" {
			c.command(c.sentinels[0].addr(), "SENTINEL", "SET", "m", s.Name, s.Value)
			return
		}
	}
	c.t.Fatal("the reference deployment has no crash timeout")
}

// useCrashTimeoutIf is a begin function of runNoLossWith.
func (c *cluster) useCrashTimeoutIf(on bool) (end func()) {
	if on {
		c.useCrashTimeout()
	}
	return func() {}
}

// Sentinels that start before the master give it the whole down-after period.
func TestCrashTimeoutSparesAColdStart(t *testing.T) {
	withIdleCluster(t, 1, func(c *cluster) {
		c.useCrashTimeout()
		c.incrCounter()
		for _, line := range []string{"kill s1", "kill s2", "kill s3", "shutdown n1", "shutdown n2", "shutdown n3",
			"start s1", "start s2", "start s3", "start n2", "start n3"} {
			c.inject(line)
		}
		time.Sleep(800 * time.Millisecond)
		c.inject("start n1")
		c.wantCounter(1)
		if records, err := c.records(c.sentinels[0]); err != nil || len(records) > 0 || c.currentMaster() != c.nodes[0].addr() {
			t.Errorf("the master is %s, and the history has %d records (%v)", c.currentMaster(), len(records), err)
		}
	})
}

// With the crash timeout, failovers race with the next stop or start. Whatever the timing, no
// acknowledged write is lost and the replica set resumes without an operator.
func TestCrashTimeoutSeeds(t *testing.T) {
	eachSeed(t, *comebackSeeds, func(t *testing.T, seed uint64) {
		r := rand.New(rand.NewPCG(seed, 9))
		script := []fault{{0, "durable"}, {time.Second, "heal"}}
		then := func(line string) {
			gap := time.Duration(r.IntN(oneOf(r, 1, 30, 100, 2000))) * time.Millisecond
			script = append(script, fault{script[len(script)-1].at + gap, line})
		}
		switch seed % 3 {
		case 0: // an operator stops everything while the sentinels run
			for _, verb := range []string{"shutdown ", "start "} {
				for _, i := range r.Perm(3) {
					then(verb + hostNames()[i])
				}
			}
		case 1: // one server is in a crash loop
			for range 8 {
				then("crash n1")
				then("start n1")
			}
		default: // every new master crashes
			for range 8 {
				then("crash m")
				for _, name := range hostNames()[:3] {
					then("start " + name) // unless it is running
				}
			}
		}
		runNoLossWith(t, seed, script, func(c *cluster) func() { return c.useCrashTimeoutIf(true) }).checkLinearizable(t)
	})
}

// The pause after a crash depends neither on when the next PING is due, nor on how recently the previous
// master has returned.
func TestCrashSoonAfterARejoinSeeds(t *testing.T) {
	eachSeed(t, *comebackSeeds/3, func(t *testing.T, seed uint64) {
		withProxy(t, seed, true, func(c *cluster, _ *proxyNode) {
			for _, s := range new(reference.Deployment).MasterSettings() {
				c.command(c.sentinels[0].addr(), "SENTINEL", "SET", "m", s.Name, s.Value)
			}
			r, a := rand.New(rand.NewPCG(seed, 10)), newApplication(c, "a")
			for range 6 {
				old := c.node(c.currentMaster())
				c.inject("crash " + old.name)
				began := time.Now()
				a.send("I")
				c.must(a.receive(true))
				c.within(150*time.Millisecond, "the write", began)
				time.Sleep(time.Duration(r.IntN(oneOf(r, 1, 100, 2000))) * time.Millisecond)
				c.inject("start " + old.name)
				c.await(settleTime, "three in-sync servers", func() string {
					if m, _ := c.master(c.sentinels[0]); strings.Count(m["no-loss-copies"], "=") != 3 {
						return m["no-loss-copies"]
					}
					return ""
				})
				time.Sleep(time.Duration(r.IntN(oneOf(r, 1, 100, 1000))) * time.Millisecond)
			}
		})
	})
}

// If only one replica has received a write that is larger than the backlog, the other catches up after the
// crash without a full sync. The servers then release that part of the stream.
func TestUnconfirmedWriteLargerThanTheBacklog(t *testing.T) {
	withProxy(t, 1, true, func(c *cluster, _ *proxyNode) {
		c.useCrashTimeout()
		a := newApplication(c, "a")
		time.Sleep(time.Second)
		c.inject("cut n1 n3")
		c.must(a.conn.Send("SET", "huge", strings.Repeat("v", 5<<20)))
		c.must(a.conn.Flush(c.ctx))
		time.Sleep(150 * time.Millisecond)
		c.inject("crash n1")
		_, err := a.conn.Receive(c.ctx)
		c.must(err)
		time.Sleep(time.Second)
		for _, n := range c.nodes[1:] {
			fields := info.Map(c.command(n.addr(), "INFO"))
			if fields["sync_full"] != "0" || info.Int(fields["repl_backlog_histlen"], 0) > 2<<20 {
				t.Errorf("%s has served %s full syncs, and keeps %s bytes", n.name, fields["sync_full"], fields["repl_backlog_histlen"])
			}
		}
	})
}

// A full sync for which all clients are waiting starts immediately, although another replica may return.
func TestBlockedMasterDoesNotDelayAFullSync(t *testing.T) {
	withProxy(t, 1, true, func(c *cluster, _ *proxyNode) {
		c.configureAll("repl-diskless-sync-delay", "5")
		a := newApplication(c, "a")
		c.inject("crash n2")
		time.Sleep(2 * time.Second)
		c.inject("crash n3")
		began := time.Now()
		c.inject("start n2 wiped")
		a.send("I")
		c.must(a.receive(true))
		c.within(3*time.Second, "the write", began)
	})
}
