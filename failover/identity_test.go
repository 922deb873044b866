package failover

import (
	"testing"
	"time"

	"github.com/vedette-ha/vedette/internal/lineage"
)

// Classifies a server that reports the master role at a replica's address.
func TestIdentify(t *testing.T) {
	ours := func(n *node) { n.runID, n.memberRunID = "r", "r" }
	tests := []struct {
		name string
		info Info
		n    func(n *node)
		want identity

		former bool // the node was the master once
	}{
		{"old master after a partition", Info{Keys: 9}, ours, identityOurs, false},
		{"a replica that an operator promoted", Info{Keys: 9}, func(n *node) { ours(n); n.wasReplica = true }, identityManuallyPromoted, false},
		{"another process with our history", Info{Keys: 9, ReplID: "x", ReplID2: "ours"}, nil, identityOurs, false},
		{"another process with a history of its own", Info{Keys: 9, ReplID: "x"}, nil, identityForeign, false},
		{"unknown history, AOF, similar key count", Info{Keys: 95, ReplID: "x", Forgetful: true},
			func(n *node) { n.memberKeys = 100 }, identityUnsure, false},
		{"unknown history, AOF, different key count", Info{Keys: 9, ReplID: "x", Forgetful: true},
			func(n *node) { n.memberKeys = 100 }, identityForeign, false},
		{"former master that restarted twice", Info{Keys: 9, ReplID: "x", ReplID2: "y", Loaded: 9},
			func(n *node) { n.reportedReplID = true }, identityUnsure, true},
		{"former master with foreign replicas", Info{Keys: 9, ReplID: "x", Replicas: []Addr{{Host: "h", Port: 1}}}, nil, identityForeign, true},
		{"empty", Info{ReplID: "x"}, nil, identityUnsure, false},
		{"empty, with foreign replicas", Info{ReplID: "x", Replicas: []Addr{{Host: "h", Port: 1}}}, nil, identityForeign, false},
		{"the master of another set, with our history", Info{Keys: 9, ReplID: "ours"},
			func(n *node) { n.foreign.set = "theirs" }, identityForeign, false},
	}
	for _, tt := range tests {
		t.Run(tt.name, func(t *testing.T) {
			b := newFixture(t, nil)
			b.commit(formCommand("m", addr1, addr2))
			w := b.m.watch("m")
			w.replIDs = []string{"ours"}
			n := w.node(addr2)
			n.info, n.infoAt, n.runID, n.memberRunID = tt.info, b.now, "other", "r"
			n.info.Role = RoleMaster
			if tt.n != nil {
				tt.n(n)
			}
			if tt.former {
				b.m.state.History = append(b.m.state.History, Record{Name: "m", Attempt: Attempt{Old: addr2}})
			}
			if n.foreign.set != "" {
				b.step(Hello{At: b.now, ID: "x", Addr: Addr{Host: "h", Port: 2}, Name: n.foreign.set, Master: addr2})
			}
			if got := b.m.identify(w, n); got != tt.want {
				t.Errorf("got %d, want %d", got, tt.want)
			}
		})
	}
}

// The target of a running failover is not reported as manually promoted.
func TestTargetIsNotManuallyPromoted(t *testing.T) {
	b := newFixture(t, nil)
	b.commit(formCommand("m", addr1, addr2))
	w := b.m.watch("m")
	n := w.node(addr2)
	n.info, n.infoAt, n.runID, n.memberRunID, n.wasReplica = Info{Keys: 9, Role: RoleMaster}, b.now, "r", "r", true
	if f := b.m.Facts(b.now, "m"); f.Replicas[0].Raised == 0 {
		t.Error("manual promotion not reported")
	}
	w.agreed.Claim = &Attempt{ID: 1, Step: StepSelected, Target: addr2, Manual: true}
	if f := b.m.Facts(b.now, "m"); f.Replicas[0].Raised != 0 {
		t.Error("failover target reported as manually promoted")
	}
}

// Classifies a process that appeared at the master's address, after the failover.
func TestSuccessorOfVedetteMaster(t *testing.T) {
	files := func(id string) lineage.Dataset { return lineage.Dataset{Chain: lineage.Root(id).Fork("x", 1)} }
	for _, tt := range []struct {
		name    string
		info    Info
		foreign bool
	}{
		{"Redis, RDB file without an ID", Info{Keys: 9, Loaded: 9}, true},
		{"Vedette, files with another history", Info{Keys: 9, Vedette: true, Dataset: files("theirs")}, true},
		{"running since before the failure", Info{Keys: 9, Uptime: time.Hour}, true},
		{"empty", Info{Uptime: time.Hour}, false},
		{"restarted empty, then written to", Info{Keys: 9}, false},
		{"Vedette, our files or backup", Info{Keys: 9, Vedette: true, Dataset: files("ours")}, false},
		{"Vedette, RDB file without an ID", Info{Keys: 9, Loaded: 9, Vedette: true, LastStop: lineage.StopUnknown}, true},
		{"Vedette, early RDB file in a monitored directory", Info{Keys: 9, Loaded: 9, Vedette: true, LastStop: lineage.StopCrashed}, false},
		{"RDB file without an ID, similar key count", Info{Keys: 19, Loaded: 19}, false},
		{"Redis, our RDB file", Info{Keys: 9, Loaded: 9, ReplID2: "ours"}, false},
		{"Redis, restarted twice", Info{Keys: 9, Loaded: 9, ReplID2: "y"}, false},
		{"Redis, AOF", Info{Keys: 9, Loaded: 9, Forgetful: true}, false},
	} {
		for _, vedette := range []bool{true, false} {
			b := newFixture(t, nil)
			b.commit(formCommand("m", addr1, addr2))
			w := b.m.watch("m")
			w.replIDs, w.agreed.Lineage = []string{"ours"}, &Lineage{Chain: lineage.Root("ours"), RunID: "r"}
			n := w.master
			n.infoAt, n.infoSentAt = b.now, b.now
			n.info, n.runID = Info{Role: RoleMaster, Keys: 20, ReplID: "ours", Vedette: vedette}, "r"
			b.m.recordMembership(w, n)
			n.info, n.runID = tt.info, "other"
			n.info.Role, n.info.ReplID = RoleMaster, "x"
			b.m.recordMembership(w, n)
			w.master = w.node(addr2)
			if got := b.m.identify(w, n) == identityForeign; got != (tt.foreign && vedette) {
				t.Errorf("%s, member was Vedette: %v: foreign is %v", tt.name, vedette, got)
			}
		}
	}
}
