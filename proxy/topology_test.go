package proxy

import (
	"testing"
	"time"

	"github.com/vedette-ha/vedette/internal/discovery"
	"github.com/vedette-ha/vedette/internal/proxymsg"
)

func reportOf(addr string, epoch uint64, o proxymsg.DrainOrder) report {
	return report{Report: discovery.Report{Master: discovery.Config{Addr: addr, Epoch: epoch}, Replicas: []string{"A", "B"}}, order: o}
}

// A foreign sentinel can neither route nor hold the proxy's clients.
func TestForeignSentinelIsIgnored(t *testing.T) {
	top, now := newTopology([]string{"a", "b", "c"}), time.Now()
	top.observe(now, "c", reportOf("X", 9, proxymsg.DrainOrder{ID: "x", Active: true}))
	top.observe(now, "a", reportOf("A", 5, proxymsg.DrainOrder{}))
	if r := top.route(); r.master != "" {
		t.Errorf("routed to %s without a majority", r.master)
	}
	top.observe(now, "b", reportOf("A", 5, proxymsg.DrainOrder{}))
	if r := top.route(); r.master != "A" || r.draining || top.problem("c") != discovery.ErrForeign.Error() {
		t.Errorf("route = %+v, problem = %q", r, top.problem("c"))
	}
}

func TestDrainIsLosslessOnlyWithProof(t *testing.T) {
	end := func(id string, lossless bool, from, to uint64) report {
		return reportOf("B", 7, proxymsg.DrainOrder{ID: id, Lossless: lossless, FromEpoch: from, ToEpoch: to})
	}
	for name, last := range map[string]report{
		"proven": end("x", true, 5, 7), "unproven": end("x", false, 5, 7), "another drain": end("y", true, 5, 7),
		"an earlier failover": end("x", true, 6, 7), "a later failover": end("x", true, 5, 6), "sentinel lost": {problem: "down"},
	} {
		top, now := newTopology([]string{"a", "b"}), time.Now()
		top.observe(now, "a", reportOf("A", 5, proxymsg.DrainOrder{}))
		top.observe(now, "b", reportOf("A", 5, proxymsg.DrainOrder{}))
		top.observe(now, "a", reportOf("A", 5, proxymsg.DrainOrder{ID: "x", Active: true}))
		if top.observe(now, "b", reportOf("B", 7, proxymsg.DrainOrder{})); !top.route().draining {
			t.Fatal("another sentinel ended the drain")
		}
		if top.observe(now, "a", last); top.route().draining || top.route().lossless != (name == "proven") {
			t.Errorf("%s: route = %+v", name, top.route())
		}
	}
}

func TestDrainThatTimedOut(t *testing.T) {
	for name, tt := range map[string]struct {
		last report
		want bool
	}{
		"complete":           {reportOf("B", 7, proxymsg.DrainOrder{ID: "x"}), false},
		"timed out":          {reportOf("B", 7, proxymsg.DrainOrder{ID: "x", TimedOut: true}), true},
		"sentinel restarted": {reportOf("B", 7, proxymsg.DrainOrder{}), true},
		"failover aborted":   {reportOf("A", 5, proxymsg.DrainOrder{ID: "x", TimedOut: true}), false},
	} {
		top, now := newTopology([]string{"a", "b"}), time.Now()
		top.observe(now, "a", reportOf("A", 5, proxymsg.DrainOrder{}))
		top.observe(now, "b", reportOf("A", 5, proxymsg.DrainOrder{}))
		top.observe(now, "a", reportOf("A", 5, proxymsg.DrainOrder{ID: "x", Active: true}))
		if top.observe(now, "a", tt.last); top.route().drainTimedOut != tt.want {
			t.Errorf("%s: route = %+v", name, top.route())
		}
	}
}
