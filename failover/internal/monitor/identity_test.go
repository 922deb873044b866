package monitor

import (
	"testing"
	"time"

	"github.com/vedette-ha/vedette/failover/internal/clock"
	"github.com/vedette-ha/vedette/failover/internal/state"
	"github.com/vedette-ha/vedette/internal/info"
	"github.com/vedette-ha/vedette/internal/lineage"
)

var (
	addr1    = info.Addr{Host: "10.0.0.1", Port: 6379}
	addr2    = info.Addr{Host: "10.0.0.2", Port: 6379}
	baseTime = time.Date(2026, 1, 1, 0, 0, 0, 0, time.UTC)
)

// testHost is a sentinel without I/O, whose replicated state has one master.
type testHost struct {
	Host
	state state.Agreed
}

func (h *testHost) State() *state.Agreed                                  { return &h.state }
func (*testHost) Connect(Node, info.Addr, time.Duration, *state.Settings) {}

// newTestSet monitors a master at addr1 with the given replicas.
func newTestSet(replicas ...info.Addr) *Watch {
	master := state.Master{Name: "m", Addr: addr1, Settings: state.DefaultSettings(2)}
	for _, addr := range replicas {
		master.Replicas = append(master.Replicas, state.Replica{Addr: addr})
	}
	c := clock.New(baseTime, clock.Timers{PingPeriod: time.Second, InfoPeriod: 10 * time.Second, PublishPeriod: 2 * time.Second})
	w := New("s1", c, &Hostnames{}, &testHost{state: state.Agreed{Cluster: "c", Masters: []state.Master{master}}}).Add(&master)
	w.Start(nil)
	return w
}

// Classifies a server that reports the master role at a replica's address.
func TestIdentify(t *testing.T) {
	ours := func(n *Server) { n.RunID, n.MemberRunID = "r", "r" }
	tests := []struct {
		name string
		info info.Server
		n    func(n *Server)
		want Identity

		former bool // the node was the master once
	}{
		{"old master after a partition", info.Server{Keys: 9}, ours, Member, false},
		{"a replica that an operator promoted", info.Server{Keys: 9}, func(n *Server) { ours(n); n.WasReplica = true }, ManuallyPromoted, false},
		{"another process with our history", info.Server{Keys: 9, ReplID: "x", ReplID2: "ours"}, nil, Member, false},
		{"another process with a history of its own", info.Server{Keys: 9, ReplID: "x"}, nil, Foreign, false},
		{"unknown history, AOF, similar key count", info.Server{Keys: 95, ReplID: "x", Forgetful: true},
			func(n *Server) { n.memberKeys = 100 }, PossibleMember, false},
		{"unknown history, AOF, different key count", info.Server{Keys: 9, ReplID: "x", Forgetful: true},
			func(n *Server) { n.memberKeys = 100 }, Foreign, false},
		{"former master that restarted twice", info.Server{Keys: 9, ReplID: "x", ReplID2: "y", Loaded: 9},
			func(n *Server) { n.reportedReplID = true }, PossibleMember, true},
		{"former master with foreign replicas", info.Server{Keys: 9, ReplID: "x", Replicas: []info.Addr{{Host: "h", Port: 1}}}, nil, Foreign, true},
		{"empty", info.Server{ReplID: "x"}, nil, PossibleMember, false},
		{"empty, with foreign replicas", info.Server{ReplID: "x", Replicas: []info.Addr{{Host: "h", Port: 1}}}, nil, Foreign, false},
		{"the master of another set, with our history", info.Server{Keys: 9, ReplID: "ours"},
			func(n *Server) { n.foreign.set = "theirs" }, Foreign, false},
	}
	for _, tt := range tests {
		t.Run(tt.name, func(t *testing.T) {
			w := newTestSet(addr2)
			w.replIDs = []string{"ours"}
			n := w.Server(addr2)
			n.Info, n.InfoAt, n.RunID, n.MemberRunID = tt.info, baseTime, "other", "r"
			n.Info.Role = info.RoleMaster
			if tt.n != nil {
				tt.n(n)
			}
			if tt.former {
				w.Replicated().History = append(w.Replicated().History, state.Record{Name: "m", Attempt: state.Attempt{Old: addr2}})
			}
			if n.foreign.set != "" {
				w.mon.RecordForeignMaster(Hello{ID: "x", Name: n.foreign.set, Master: addr2})
			}
			if got := w.Identify(n); got != tt.want {
				t.Errorf("got %d, want %d", got, tt.want)
			}
		})
	}
}

// Classifies a process that appeared at the master's address, after the failover.
func TestSuccessorOfVedetteMaster(t *testing.T) {
	files := func(id string) lineage.Dataset { return lineage.Dataset{Chain: lineage.Root(id).Fork("x", 1)} }
	for _, tt := range []struct {
		name    string
		info    info.Server
		foreign bool
	}{
		{"Redis, RDB file without an ID", info.Server{Keys: 9, Loaded: 9}, true},
		{"Vedette, files with another history", info.Server{Keys: 9, Vedette: true, Dataset: files("theirs")}, true},
		{"running since before the failure", info.Server{Keys: 9, Uptime: time.Hour}, true},
		{"empty", info.Server{Uptime: time.Hour}, false},
		{"restarted empty, then written to", info.Server{Keys: 9}, false},
		{"Vedette, our files or backup", info.Server{Keys: 9, Vedette: true, Dataset: files("ours")}, false},
		{"Vedette, RDB file without an ID", info.Server{Keys: 9, Loaded: 9, Vedette: true, LastStop: lineage.StopUnknown}, true},
		{"Vedette, early RDB file in a monitored directory", info.Server{Keys: 9, Loaded: 9, Vedette: true, LastStop: lineage.StopCrashed}, false},
		{"RDB file without an ID, similar key count", info.Server{Keys: 19, Loaded: 19}, false},
		{"Redis, our RDB file", info.Server{Keys: 9, Loaded: 9, ReplID2: "ours"}, false},
		{"Redis, restarted twice", info.Server{Keys: 9, Loaded: 9, ReplID2: "y"}, false},
		{"Redis, AOF", info.Server{Keys: 9, Loaded: 9, Forgetful: true}, false},
	} {
		for _, vedette := range []bool{true, false} {
			w := newTestSet(addr2)
			w.replIDs, w.Agreed.Lineage = []string{"ours"}, &state.Lineage{Chain: lineage.Root("ours"), RunID: "r"}
			n := w.Master
			n.InfoAt, n.InfoSentAt = baseTime, baseTime
			n.Info, n.RunID = info.Server{Role: info.RoleMaster, Keys: 20, ReplID: "ours", Vedette: vedette}, "r"
			w.recordMembership(n)
			n.Info, n.RunID = tt.info, "other"
			n.Info.Role, n.Info.ReplID = info.RoleMaster, "x"
			w.recordMembership(n)
			w.Master = w.Server(addr2)
			if got := w.Identify(n) == Foreign; got != (tt.foreign && vedette) {
				t.Errorf("%s, member was Vedette: %v: foreign is %v", tt.name, vedette, got)
			}
		}
	}
}
