package sim

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/vedette-ha/vedette/internal/info"
	"github.com/vedette-ha/vedette/internal/testsupport/memnet"
)

const (
	tenMbit  = 10e6 / 8
	allHosts = "n1 n2 n3 s1 s2 s3"
)

// degrade applies d to the links between two lists of hosts.
func (c *cluster) degrade(near, far string, d memnet.Degradation) {
	for a := range strings.FieldsSeq(near) {
		for b := range strings.FieldsSeq(far) {
			c.net.Degrade(c.host(a).IP(), c.host(b).IP(), d)
		}
	}
}

// queueValue adds a write of size bytes to the next request.
func (a *application) queueValue(size int) {
	a.expected = append(a.expected, expectedReply{"OK", true})
	a.c.must(a.conn.Send("SET", a.key+":value", strings.Repeat("v", size)))
}

// A replica behind a slow link delays one write, and none once it has left the in-sync set. It catches up without a
// full sync, although its lag exceeds the output limit.
func TestSlowLinkToAReplica(t *testing.T) {
	withReferenceTiming(t, 1, func(c *cluster, a *application) {
		field := func(name string) string { return info.Map(c.command(c.nodes[0].addr(), "INFO"))[name] }
		c.command(c.nodes[0].addr(), "CONFIG", "SET", "client-output-buffer-limit", "replica 8mb 0 0")
		fullSyncs := field("sync_full")
		c.degrade("n1", "n2", memnet.Degradation{BytesPerSecond: tenMbit})
		a.queueValue(16 << 20)
		if pause := a.longestPause(time.Second); pause > 1200*time.Millisecond {
			t.Errorf("the first value took %v", pause)
		}
		for range 3 {
			a.queueValue(4 << 20)
			if pause := a.longestPause(200 * time.Millisecond); pause > 200*time.Millisecond {
				t.Errorf("a later value took %v", pause)
			}
		}
		if got := field("noloss_lagging"); !strings.HasPrefix(got, c.nodes[1].addr()) {
			t.Errorf("noloss_lagging is %q", got)
		}
		c.wantPause(a, time.Second, 50*time.Millisecond, "none")
		if c.awaitInSync(3); field("sync_full") != fullSyncs {
			t.Error("the replica needed a full sync")
		}
	})
}

// A degraded link causes a failover only if that can help, and only once.
func TestDegradedLinks(t *testing.T) {
	const lasts, unbounded = 4500 * time.Millisecond, time.Minute
	blackHole := memnet.Degradation{MTU: 1400}
	for i, tc := range []struct {
		near, far string
		memnet.Degradation
		valueBytes int
		want       time.Duration
		verdict    string
	}{
		{"n1", allHosts, blackHole, 2000, 2500 * time.Millisecond, "isolated"},
		{"n1 s1", "n2 n3 s2 s3", blackHole, 2 << 20, 2500 * time.Millisecond, "isolated"},
		{"n1", "n2 n3", blackHole, 2000, 2500 * time.Millisecond, "isolated"},
		{"n1", "n2", blackHole, 2000, time.Second, "none"},
		{allHosts, allHosts, blackHole, 2000, unbounded, "none"},
		{"n1 n2", "n2 n3", blackHole, 2000, unbounded, "isolated"},
		{"n1", allHosts, memnet.Degradation{BytesPerSecond: tenMbit}, 4 << 20, lasts, "none"},
		{allHosts, allHosts, memnet.Degradation{Loss: 0.1}, 2000, unbounded, "none"},
	} {
		t.Run(fmt.Sprintf("%s to %s %v", tc.near, tc.far, tc.Degradation), func(t *testing.T) {
			withReferenceTiming(t, uint64(i), func(c *cluster, a *application) {
				c.degrade(tc.near, tc.far, tc.Degradation)
				defer time.AfterFunc(lasts, c.net.HealAll).Stop()
				a.queueValue(tc.valueBytes)
				c.wantPause(a, lasts, tc.want, tc.verdict)
			})
		})
	}
}

// The limit holds as soon as a restarted replica is in sync, however long the sentinels have been redialing it.
func TestDegradedLinkAfterARestart(t *testing.T) {
	for down := 1600 * time.Millisecond; down < 2600*time.Millisecond; down += 250 * time.Millisecond {
		t.Run(down.String(), func(t *testing.T) {
			withReferenceTiming(t, 1, func(c *cluster, a *application) {
				c.kill("n2")
				time.Sleep(down)
				c.startProcess("n2", "")
				c.awaitInSync(3)
				c.degrade("n1", allHosts, memnet.Degradation{MTU: 1400})
				defer time.AfterFunc(4500*time.Millisecond, c.net.HealAll).Stop()
				a.queueValue(2000)
				c.wantPause(a, 4500*time.Millisecond, 2800*time.Millisecond, "isolated")
			})
		})
	}
}

// A master whose link loses many packets is soon replaced, although its heartbeats keep arriving.
func TestLossyMasterSeeds(t *testing.T) {
	eachSeed(t, max(2, *noLossSeeds/10), func(t *testing.T, seed uint64) {
		withReferenceTiming(t, seed, func(c *cluster, a *application) {
			c.degrade("n1", allHosts, memnet.Degradation{Loss: 0.3})
			began, pause := time.Now(), time.Duration(0)
			for c.events.count(0, "+switch-master") == 0 && time.Since(began) < time.Minute {
				pause = max(pause, a.longestPause(100*time.Millisecond))
			}
			t.Logf("replaced after %v; the longest pause was %v", time.Since(began), pause)
			c.within(40*time.Second, "the failover", began)
			c.clearFaults()
			a.longestPause(time.Second)
			a.checkData(true)
		})
	})
}

// With two data hosts, the server with the better links continues alone, whichever host has the Raft leader. Each
// server shares its host with a sentinel: A with n1, and B with n2. W is the witness.
func TestDegradedLinksWithAWitness(t *testing.T) {
	const lasts = 4 * time.Second
	blackHole := memnet.Degradation{MTU: 1400}
	for _, tc := range []struct {
		near, far string
		memnet.Degradation
		valueBytes, priority int // the replica-priority of n2
		leaders, verdict     string
	}{
		{"n1 A", "n2 B W", blackHole, 2000, 100, "ABW", "isolated"},
		{"n2 B", "n1 A W", blackHole, 2000, 100, "ABW", "none"},
		{"n1 A", "n2 B", blackHole, 2000, 100, "ABW", "none"},
		{"n1", "n2", blackHole, 2000, 100, "W", "none"},
		{"n1", "n2 B W", blackHole, 2000, 0, "AW", "none"},
		{"n1", "n2", memnet.Degradation{BytesPerSecond: tenMbit}, 8 << 20, 100, "W", "none"},
	} {
		for _, leader := range tc.leaders {
			t.Run(fmt.Sprintf("%s to %s %v priority %d leader %c", tc.near, tc.far, tc.Degradation, tc.priority, leader), func(t *testing.T) {
				withReferenceTiming(t, 1, func(c *cluster, a *application) {
					c.useWitnessLayout()
					c.command(c.nodes[1].addr(), "CONFIG", "SET", "replica-priority", tc.priority)
					first := slices.Index(c.sentinels, c.leader()) + 3 - strings.IndexRune("ABW", leader)
					name := func(i int) string { return c.sentinels[(first+i)%3].name }
					hosts := strings.NewReplacer("A", name(0), "B", name(1), "W", name(2))
					c.degrade(hosts.Replace(tc.near), hosts.Replace(tc.far), tc.Degradation)
					defer time.AfterFunc(lasts, c.net.HealAll).Stop()
					a.queueValue(tc.valueBytes)
					c.wantPause(a, lasts, 3*time.Second, tc.verdict)
				})
			})
		}
	}
}
