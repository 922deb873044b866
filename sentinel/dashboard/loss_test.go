package dashboard

import (
	"strings"
	"testing"

	"github.com/vedette-ha/vedette/internal/topology"
)

func TestLossIsNeverGreen(t *testing.T) {
	for _, c := range []struct {
		lost         int64
		total        topology.LossTotal
		text, metric string
	}{
		{0, topology.LossTotal{}, "nothing lost", ""},
		{1, topology.LossTotal{Bytes: 1}, "at least 1 B lost", "vedette_sentinel_master_recent_lost_bytes"},
		{-1, topology.LossTotal{Unknown: 1}, "loss unknown", "vedette_sentinel_master_recent_unknown_losses"},
	} {
		s := newFakeSource()
		s.failover.Lost, s.state.Masters[0].RecentLoss = c.lost, c.total
		for _, path := range []string{"/", masterPath()} {
			_, page := request(t, s, "GET", path, "", nil)
			green := strings.Contains(page, `"badge ok"`) || strings.Contains(page, `"how ok"`)
			if green != (c.lost == 0) || !strings.Contains(page, c.text) {
				t.Errorf("%s: want %q; green: %v", path, c.text, green)
			}
		}
		_, page := request(t, s, "GET", "/metrics", "", nil)
		raised := ""
		for line := range strings.Lines(page) {
			if name, _, _ := strings.Cut(line, "{"); strings.Contains(name, "_recent_") && strings.HasSuffix(line, "} 1\n") {
				raised += name
			}
		}
		if raised != c.metric {
			t.Errorf("metric %q is 1, want %q", raised, c.metric)
		}
	}
}

func TestRestartIsNoFailover(t *testing.T) {
	s := newFakeSource()
	f := &s.failover
	f.Kind, f.Outcome, f.Old, f.Lost = "restarted", "restarted", f.New, -1
	_, page := request(t, s, "GET", "/", "", nil)
	if !strings.Contains(page, "The master 10.0.0.1:6379 restarted") || strings.Contains(page, "→") || strings.Contains(page, `"lanes"`) {
		t.Error("the restart is shown as a failover")
	}
}

func TestStaleMasterAndDivergedReplica(t *testing.T) {
	s := newFakeSource()
	m := &s.state.Masters[0]
	m.Up, m.Trouble, m.Replicas[0].Diverged = false, "stale", true
	_, page := request(t, s, "GET", "/", "", nil)
	for _, want := range []string{"had older data than another server", "diverged from the master"} {
		if !strings.Contains(page, want) {
			t.Errorf("the page lacks %q", want)
		}
	}
}

func TestRestoreDoesNotClaimThatNothingWasLost(t *testing.T) {
	s := newFakeSource()
	f := &s.failover
	f.Kind, f.Outcome, f.Old, f.Lost = "restored", "restored", f.New, 0
	for _, path := range []string{"/", masterPath()} {
		_, page := request(t, s, "GET", path, "", nil)
		if !strings.Contains(page, "restored, any later writes discarded") || strings.Contains(page, "nothing lost") {
			t.Errorf("%s misdescribes the restore", path)
		}
	}
}
