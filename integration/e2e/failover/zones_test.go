package failover

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/vedette-ha/vedette/integration/internal/harness"
	"github.com/vedette-ha/vedette/integration/internal/workload"
	"github.com/vedette-ha/vedette/internal/testsupport/tier"
)

// newZonedSet starts one server per zone, the first as master, and three sentinels in zones of their own.
func newZonedSet(t *testing.T, directives string, zones ...string) *harness.Set {
	t.Helper()
	s := harness.StartServers(t, harness.Plain, harness.Replicas(len(zones)-1))
	for i, p := range s.Servers {
		harness.Dial(t, p).Do("CONFIG", "SET", "availability-zone", zones[i])
		p.Args = append(p.Args, "--availability-zone", zones[i])
	}
	for i := range 3 {
		s.SentinelLines = fmt.Sprintf("availability-zone witness%d\n%s", i, directives)
		s.AddSentinel(harness.Vedette)
	}
	s.AwaitSettled()
	return s
}

// A standby replica is promoted only on request. One command moves the master to the standby site, after
// which failovers stay there, and the same command moves it back.
func TestLongStandbySite(t *testing.T) {
	tier.Need(t, tier.CI)
	harness.Parallel(t)
	s := newZonedSet(t, "sentinel exclude-zones "+harness.MasterName+" west\n", "east", "east", "west", "west")
	east, west := s.Servers[:2], s.Servers[2:]
	s.AwaitStatus(0, west[0].Addr()+" (west) in sync standby", "(witness1)", "Losing the zone east would take "+harness.MasterName+" down: only standby replicas would remain")
	writer := workload.StartWriter(s, "w")
	s.MustTool([]string{"PASSED"}, "drill", "run", "standby-site", "--yes", "--max-outage", harness.WaitTimeout.String())
	if out, status := s.RunTool("failover", "--zone", "north", "--yes"); status != 1 || !strings.Contains(out, "no running replica") {
		t.Errorf("failover to an unknown zone: exit status %d: %s", status, out)
	}
	s.AwaitStatus(0)
	s.MustTool([]string{"nothing lost"}, "failover", "--zone", "west", "--yes")
	s.MustTool([]string{"already in the zone west"}, "failover", "--zone", "west", "--yes")
	writer.AwaitMore(t, 20)
	acknowledged := writer.End()

	master := s.AwaitMaster(nil)
	s.AwaitStatus(0, east[0].Addr()+" (east) in sync standby")
	master.Kill()
	successor := s.AwaitMaster(master)
	if !slices.Contains(west, master) || !slices.Contains(west, successor) {
		t.Fatalf("the master moved from %s to %s, want both in the west", master.Addr(), successor.Addr())
	}

	successor.Kill()
	s.AwaitStatus(2, "standby zone", "--zone east")
	s.MustTool(nil, "failover", "--zone", "east", "--yes")
	master = s.AwaitMaster(successor)
	c := harness.Dial(t, master)
	for _, key := range acknowledged {
		if c.Do("EXISTS", key).Raw != ":1\r\n" {
			t.Fatalf("the acknowledged key %s is lost", key)
		}
	}
	if m, _ := harness.QueryMap(s.Sentinels[1], "SENTINEL", "MASTER", harness.MasterName); m["exclude-zones"] != "west" || m["only-zones"] != "" {
		t.Errorf("after the way back: %v", m)
	}
}

// With no-loss-other-zone, nothing is acknowledged that only one zone has.
func TestLongNoLossOtherZone(t *testing.T) {
	tier.Need(t, tier.CI)
	harness.Parallel(t)
	s := newZonedSet(t, "", "a", "a", "a")
	s.SetNoLoss("yes")
	s.AwaitSettled()
	if r, _ := harness.Query(s.Sentinels[0], "SENTINEL", "SET", harness.MasterName, "no-loss-other-zone", "yes"); !strings.Contains(r.Raw, "two zones") {
		t.Fatalf("enabled in one zone: %s", r.Raw)
	}
	remote := s.Servers[2]
	harness.Dial(t, remote).Do("CONFIG", "SET", "availability-zone", "b")
	remote.Args = append(remote.Args, "--availability-zone", "b")
	for _, sentinel := range s.Sentinels { // any of them may commit a removal
		harness.Eventually(t, func() error {
			if r, err := harness.Query(sentinel, "SENTINEL", "FACTS", harness.MasterName); !strings.Contains(r.Raw, `"b"`) {
				return fmt.Errorf("%s does not know the new zone: %v", sentinel.Addr(), err)
			}
			return nil
		})
	}
	harness.SentinelSet(t, s.Sentinels[0], harness.MasterName, "no-loss-other-zone", "yes")
	write := func(p *harness.Process) error {
		if r, err := harness.Query(p, "SET", "k", "v"); err != nil || r.Raw != "+OK\r\n" {
			return errors.Join(err, errors.New(r.Raw))
		}
		return nil
	}
	wantBlocked := func(master *harness.Process) {
		t.Helper()
		s.AwaitStatus(2, "Writes are blocked", "two zones")
		if write(master) == nil {
			t.Fatal("a write was acknowledged in one zone")
		}
	}

	remote.Freeze()
	if write(s.Servers[0]) == nil {
		t.Fatal("a write was acknowledged while the other zone was frozen")
	}
	wantBlocked(s.Servers[0])
	remote.Kill()
	remote.Restart()
	harness.Eventually(t, func() error { return write(s.Servers[0]) })

	// The remote server becomes the master and dies, which leaves two servers in one zone.
	s.AwaitStatus(1, "If one more in-sync server fails")
	s.MustTool(nil, "failover", "--zone", "b", "--yes")
	s.AwaitMaster(s.Servers[0])
	s.WriteKeys(remote, "remote")
	remote.Kill()
	master := s.AwaitMaster(remote)
	wantBlocked(master)
	harness.SentinelSet(t, s.Sentinels[0], harness.MasterName, "no-loss-other-zone", "no")
	harness.Eventually(t, func() error { return write(master) })
	s.CheckKeys(master, "remote")
}
