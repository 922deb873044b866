package failover

import (
	"context"
	"fmt"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/vedette-ha/vedette/integration/internal/harness"
	"github.com/vedette-ha/vedette/internal/reference"
	"github.com/vedette-ha/vedette/internal/testsupport/tier"
)

// The reference deployment's crash timeout makes failovers race with whatever happens next. A client of
// the proxy keeps its connection and its exact count through a crash loop, a SHUTDOWN of all servers, and
// a cold start in which the master comes last.
func TestLongCrashTimeout(t *testing.T) {
	tier.Need(t, tier.CI)
	harness.Parallel(t)
	s := harness.StartSet(t)
	app := harness.Dial(t, s.AddProxy().Process)
	s.AwaitHealthy()

	count := 0
	recovers := func() (master int) {
		t.Helper()
		count++
		harness.Equal(t, app.Do("INCR", "n").Raw, fmt.Sprintf(":%d\r\n", count))
		s.AwaitMaster(nil) // the servers come first, because a sentinel may not have noticed a restart yet
		s.AwaitSettled()
		return slices.Index(s.Servers, s.AwaitMaster(nil))
	}
	server := func(i int) *harness.Process { return s.Servers[i%len(s.Servers)] }
	start := func(processes ...*harness.Process) {
		for _, p := range processes {
			p.Start()
		}
	}
	shutDown := func(master int, gap time.Duration) {
		for i := range s.Servers {
			p := server(master + i)
			harness.Eventually(t, func() error { // a role change can close the connection first
				if p.HasExited() {
					return nil
				}
				_, err := harness.Query(p, "SHUTDOWN")
				return fmt.Errorf("%s is running: %v", p.Name, err)
			})
			time.Sleep(gap)
		}
	}

	looping := server(recovers())
	for i := range 12 {
		looping.Kill()
		start(looping)
		time.Sleep(time.Duration(i*i) * 3 * time.Millisecond)
	}
	for _, gap := range []time.Duration{0, 40 * time.Millisecond} {
		shutDown(recovers(), gap)
		start(s.Servers...)
	}

	master := recovers()
	for _, p := range s.Sentinels {
		p.Kill()
	}
	shutDown(master, 0)
	start(s.Sentinels...)
	start(server(master+1), server(master+2))
	time.Sleep(1500 * time.Millisecond)
	start(server(master))
	harness.Equal(t, recovers(), master)
}

// A firewall's REJECT looks like a crash to a new connection. It causes a failover only if it also breaks
// the connections of a quorum of sentinels, and then loses no write.
func TestLongFirewallRejects(t *testing.T) {
	tier.Need(t, tier.CI)
	harness.Parallel(t)
	x := startNoLossNetwork(t, harness.With(reference.CrashTimeout), harness.Timeouts(0, 0))
	ctx, stop := context.WithCancel(t.Context())
	writer := &ackTracker{x: x, host: majorityHost, timeout: 300 * time.Millisecond}
	var wg sync.WaitGroup
	wg.Go(func() { writer.run(ctx) })
	defer wg.Wait()
	defer stop()
	master := x.master()
	filter := func(rule string, meanwhile func()) {
		nft := func(script string) {
			_, err := x.net.Hosts[master].Run(ctx, "", "nft", script)
			harness.Must(t, err)
		}
		nft("add table ip f; add chain ip f in { type filter hook input priority 0; }; add rule ip f in tcp dport 6379 " + rule)
		meanwhile()
		nft("delete table ip f")
		x.AwaitSettled()
		writer.awaitAck()
	}
	for _, rule := range []string{
		"tcp flags syn reject with tcp reset",
		"ip saddr " + x.net.IPs[(master+1)%3] + " reject with tcp reset",
		"reject", // with ICMP, which established connections ignore
	} {
		filter(rule, func() { time.Sleep(1500 * time.Millisecond) })
		if x.master() != master {
			t.Fatalf("%q caused a failover", rule)
		}
	}
	filter("reject with tcp reset", func() { x.awaitNewMaster(master) })
	stop()
	wg.Wait()
	if lost := x.missing(writer.acked); len(lost) > 0 {
		t.Errorf("%d acknowledged writes are lost: %s …", len(lost), lost[0])
	}
}
