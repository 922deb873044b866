package proxy

import (
	"fmt"
	"strconv"
	"strings"
	"testing"
	"time"
)

func reportOf(addr string, epoch uint64) report { return report{master: masterConfig{addr, epoch}} }

func TestTopologyChoosesTheMaster(t *testing.T) {
	// A step is "second sentinel master epoch expected"; master "-" is a failed poll. All start at A, epoch 5.
	for name, steps := range map[string]string{
		"the highest epoch wins":           "0 a B 6 B, 0 b A 5 B, 0 c A 5 B, 60 b A 5 B",
		"a stale minority never reverts":   "0 a B 6 B, 0 a - 0 B, 0 b - 0 B, 1 c A 5 B, 600 c A 5 B",
		"a majority has time to catch up":  "0 a B 6 B, 0 a - 0 B, 2 b A 5 B, 3 c B 6 B, 60 b A 5 B",
		"all sentinels are down":           "0 a - 0 A, 0 b - 0 A, 0 c - 0 A, 600 a - 0 A",
		"one sentinel loses its state":     "0 a B 0 A, 60 a B 0 A",
		"all sentinels lose their state":   "0 a B 0 A, 0 b B 0 A, 0 c B 0 A, 5 a B 0 B, 5 b C 1 C",
		"the address changes in the epoch": "0 a B 5 B, 0 b A 5 B, 60 c A 5 B, 60 b B 5 B",
	} {
		top, start := newTopology([]string{"a", "b", "c"}), time.Now()
		for step := range strings.SplitSeq("0 a A 5 A, 0 b A 5 A, 0 c A 5 A, "+steps, ", ") {
			var second time.Duration
			var from, want string
			var r report
			if _, err := fmt.Sscan(step, &second, &from, &r.master.addr, &r.master.epoch, &want); err != nil {
				t.Fatal(err)
			}
			if r.master.addr == "-" {
				r = report{problem: "down"}
			}
			if top.observe(start.Add(second*time.Second), from, r); top.route().master != want {
				t.Errorf("%s: at %q the master is %s", name, step, top.route().master)
			}
		}
	}
}

func TestTopologyLearnsAndForgetsSentinels(t *testing.T) {
	top, now, r := newTopology([]string{"seed"}), time.Now(), reportOf("A", 1)
	for i := range 2 * maxSentinels {
		r.peers = append(r.peers, strconv.Itoa(i))
	}
	top.observe(now, "seed", r)
	top.observe(now.Add(time.Hour), "seed", report{problem: "down"})
	if len(top.sources) != maxSentinels {
		t.Errorf("%d sentinels are known while all are down", len(top.sources))
	}
	r.peers, r.id = r.peers[:1], "same"
	top.observe(now.Add(2*time.Hour), "seed", r)
	top.observe(now.Add(2*time.Hour), "0", r)
	if responsive, known := top.count(); responsive != 1 || known != 1 {
		t.Errorf("one sentinel with two addresses counts as %d of %d", responsive, known)
	}
}

func TestDrainIsLosslessOnlyWithProof(t *testing.T) {
	end := func(id string, lossless bool, from, to uint64) report {
		return report{master: masterConfig{"B", 7}, order: DrainOrder{ID: id, Lossless: lossless, FromEpoch: from, ToEpoch: to}}
	}
	for name, last := range map[string]report{
		"proven": end("x", true, 5, 7), "unproven": end("x", false, 5, 7), "another drain": end("y", true, 5, 7),
		"an earlier failover": end("x", true, 6, 7), "a later failover": end("x", true, 5, 6), "sentinel lost": {problem: "down"},
	} {
		top, now := newTopology([]string{"a", "b"}), time.Now()
		top.observe(now, "b", reportOf("A", 5))
		top.observe(now, "a", report{master: top.master, order: DrainOrder{ID: "x", Active: true}})
		if top.observe(now, "b", reportOf("B", 7)); !top.route().draining {
			t.Fatal("another sentinel ended the drain")
		}
		if top.observe(now, "a", last); top.route().draining || top.route().lossless != (name == "proven") {
			t.Errorf("%s: route = %+v", name, top.route())
		}
	}
}
