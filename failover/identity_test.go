package failover

import "testing"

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
