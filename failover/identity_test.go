package failover

import "testing"

// Whose is the server that says it is a master, at the address of a replica?
func TestIdentify(t *testing.T) {
	ours := func(n *node) { n.runID, n.ownRunID = "r", "r" }
	tests := []struct {
		name string
		info Info
		n    func(n *node)
		want identity

		former bool // the node was the master once
	}{
		{"the old master, that was cut off", Info{Keys: 9}, ours, identityOurs, false},
		{"a replica that an operator promoted", Info{Keys: 9}, func(n *node) { ours(n); n.served = true }, identityRaised, false},
		{"another process with our history", Info{Keys: 9, ReplID: "x", ReplID2: "ours"}, nil, identityOurs, false},
		{"another process with a history of its own", Info{Keys: 9, ReplID: "x"}, nil, identityStranger, false},
		{"the same with our keys and an append-only file", Info{Keys: 95, ReplID: "x", Forgetful: true},
			func(n *node) { n.ownKeys = 100 }, identityUnsure, false},
		{"the same with other keys", Info{Keys: 9, ReplID: "x", Forgetful: true},
			func(n *node) { n.ownKeys = 100 }, identityStranger, false},
		{"a former master that restarted twice, with a history nobody knows", Info{Keys: 9, ReplID: "x", ReplID2: "y", Loaded: 9},
			func(n *node) { n.toldHistory = true }, identityUnsure, true},
		{"the same with replicas of its own", Info{Keys: 9, ReplID: "x", Replicas: []Addr{{Host: "h", Port: 1}}}, nil, identityStranger, true},
		{"nothing in it", Info{ReplID: "x"}, nil, identityUnsure, false},
		{"nothing in it, and replicas of its own", Info{ReplID: "x", Replicas: []Addr{{Host: "h", Port: 1}}}, nil, identityStranger, false},
		{"the master of another set, with our history", Info{Keys: 9, ReplID: "ours"},
			func(n *node) { n.foreign.set = "theirs" }, identityStranger, false},
	}
	for _, tt := range tests {
		t.Run(tt.name, func(t *testing.T) {
			b := newBench(t, nil)
			b.commit(formed("m", addr1, addr2))
			w := b.m.watch("m")
			w.replIDs = []string{"ours"}
			n := w.node(addr2)
			n.info, n.infoAt, n.runID, n.ownRunID = tt.info, b.now, "other", "r"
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

// A replica that the running failover makes a master was not made one by hand.
func TestPromotedIsNotRaised(t *testing.T) {
	b := newBench(t, nil)
	b.commit(formed("m", addr1, addr2))
	w := b.m.watch("m")
	n := w.node(addr2)
	n.info, n.infoAt, n.runID, n.ownRunID, n.served = Info{Keys: 9, Role: RoleMaster}, b.now, "r", "r", true
	if f := b.m.Facts(b.now, "m"); f.Replicas[0].Raised == 0 {
		t.Error("made a master by hand, and not told")
	}
	w.agreed.Claim = &Attempt{ID: 1, Step: StepSelected, Target: addr2, Manual: true}
	if f := b.m.Facts(b.now, "m"); f.Replicas[0].Raised != 0 {
		t.Error("promoted by the failover, and told as made a master by hand")
	}
}
