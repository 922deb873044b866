package integration

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"slices"
	"strings"
	"testing"
)

// newZonedSet starts one server per zone, the first as master, and three sentinels in zones of their own.
func newZonedSet(t *testing.T, directives string, zones ...string) *replicaSet {
	t.Helper()
	s := newSet(t, slices.Repeat([]string{vedette}, len(zones))...)
	for i, p := range s.data {
		dial(t, p).do("CONFIG", "SET", "availability-zone", zones[i])
		p.Args = append(p.Args, "--availability-zone", zones[i])
	}
	for i := range 3 {
		s.directives = fmt.Sprintf("availability-zone witness%d\n%s", i, directives)
		s.addSentinel(vedette)
	}
	s.awaitSettled()
	return s
}

// mustTool runs a subcommand that must succeed and print all of want.
func (s *replicaSet) mustTool(want []string, command ...string) string {
	s.t.Helper()
	out, status := s.runTool(command...)
	if status != 0 || missingText(out, want...) != "" {
		s.t.Fatalf("vedette %s: exit status %d, want 0 and %q:\n%s", strings.Join(command, " "), status, want, out)
	}
	return out
}

// runTool is like tool, but selects the sentinel through the environment, so it suits nested subcommands.
func (s *replicaSet) runTool(command ...string) (out string, status int) {
	cmd := exec.Command(vedette, command...)
	cmd.Env = slices.Concat(os.Environ(), []string{"VEDETTE_SENTINELS=" + s.sentinels[0].Addr(), "VEDETTE_TIMEOUT=5s"}, s.env)
	text, _ := cmd.CombinedOutput()
	return string(text), cmd.ProcessState.ExitCode()
}

// awaitStatus waits until vedette status exits with status and prints all of want.
func (s *replicaSet) awaitStatus(status int, want ...string) {
	s.t.Helper()
	eventually(s.t, func() error {
		if out, got := s.runTool("status"); got != status || missingText(out, want...) != "" {
			return fmt.Errorf("exit status %d, want %d and %q:\n%s", got, status, want, out)
		}
		return nil
	})
}

// missingText returns the first of want that out lacks, ignoring line wrapping.
func missingText(out string, want ...string) string {
	out = strings.Join(strings.Fields(out), " ")
	if i := slices.IndexFunc(want, func(w string) bool { return !strings.Contains(out, w) }); i >= 0 {
		return want[i]
	}
	return ""
}

// A standby replica is promoted only on request. One command moves the master to the standby site, after
// which failovers stay there, and the same command moves it back.
func TestLongStandbySite(t *testing.T) {
	needLong(t)
	t.Parallel()
	s := newZonedSet(t, "sentinel exclude-zones "+setName+" west\n", "east", "east", "west", "west")
	east, west := s.data[:2], s.data[2:]
	s.awaitStatus(0, west[0].Addr()+" (west) in sync standby", "(witness1)", "Losing the zone east would take "+setName+" down: only standby replicas would remain")
	writer := s.startWriter("w")
	s.mustTool([]string{"PASSED"}, "drill", "run", "standby-site", "--yes", "--max-outage", waitTimeout.String())
	if out, status := s.runTool("failover", "--zone", "north", "--yes"); status != 1 || !strings.Contains(out, "no running replica") {
		t.Errorf("failover to an unknown zone: exit status %d: %s", status, out)
	}
	s.awaitStatus(0)
	s.mustTool([]string{"nothing lost"}, "failover", "--zone", "west", "--yes")
	s.mustTool([]string{"already in the zone west"}, "failover", "--zone", "west", "--yes")
	writer.awaitMore(t, 20)
	acknowledged := writer.end()

	master := s.awaitMaster(nil)
	s.awaitStatus(0, east[0].Addr()+" (east) in sync standby")
	master.Kill()
	successor := s.awaitMaster(master)
	if !slices.Contains(west, master) || !slices.Contains(west, successor) {
		t.Fatalf("the master moved from %s to %s, want both in the west", master.Addr(), successor.Addr())
	}

	successor.Kill()
	s.awaitStatus(2, "standby zone", "--zone east")
	s.mustTool(nil, "failover", "--zone", "east", "--yes")
	master = s.awaitMaster(successor)
	c := dial(t, master)
	for _, key := range acknowledged {
		if c.do("EXISTS", key).raw != ":1\r\n" {
			t.Fatalf("the acknowledged key %s is lost", key)
		}
	}
	if m, _ := queryMap(s.sentinels[1], "SENTINEL", "MASTER", setName); m["exclude-zones"] != "west" || m["only-zones"] != "" {
		t.Errorf("after the way back: %v", m)
	}
}

// With no-loss-other-zone, nothing is acknowledged that only one zone has.
func TestLongNoLossOtherZone(t *testing.T) {
	needLong(t)
	t.Parallel()
	s := newZonedSet(t, "", "a", "a", "a")
	sentinelSet(t, s.sentinels[0], setName, "no-loss", "yes")
	s.awaitSafe()
	if r, _ := query(s.sentinels[0], "SENTINEL", "SET", setName, "no-loss-other-zone", "yes"); !strings.Contains(r.raw, "two zones") {
		t.Fatalf("enabled in one zone: %s", r.raw)
	}
	remote := s.data[2]
	dial(t, remote).do("CONFIG", "SET", "availability-zone", "b")
	remote.Args = append(remote.Args, "--availability-zone", "b")
	s.awaitStatus(0, "(b)")
	sentinelSet(t, s.sentinels[0], setName, "no-loss-other-zone", "yes")
	write := func(p *process) error {
		if r, err := query(p, "SET", "k", "v"); err != nil || r.raw != "+OK\r\n" {
			return errors.Join(err, errors.New(r.raw))
		}
		return nil
	}
	wantBlocked := func(master *process) {
		t.Helper()
		s.awaitStatus(2, "Writes are blocked", "two zones")
		if write(master) == nil {
			t.Fatal("a write was acknowledged in one zone")
		}
	}

	remote.freeze()
	if write(s.data[0]) == nil {
		t.Fatal("a write was acknowledged while the other zone was frozen")
	}
	wantBlocked(s.data[0])
	remote.Kill()
	remote.restart()
	eventually(t, func() error { return write(s.data[0]) })

	// The remote server becomes the master and dies, which leaves two servers in one zone.
	s.awaitStatus(1, "If one more in-sync server fails")
	s.mustTool(nil, "failover", "--zone", "b", "--yes")
	s.awaitMaster(s.data[0])
	s.writeKeys(remote, "remote")
	remote.Kill()
	master := s.awaitMaster(remote)
	wantBlocked(master)
	sentinelSet(t, s.sentinels[0], setName, "no-loss-other-zone", "no")
	eventually(t, func() error { return write(master) })
	s.checkKeys(master, "remote")
}
