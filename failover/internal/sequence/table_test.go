package sequence

import (
	"testing"
	"time"

	"github.com/vedette-ha/vedette/failover/internal/clock"
	"github.com/vedette-ha/vedette/failover/internal/monitor"
	"github.com/vedette-ha/vedette/failover/internal/promotion"
	"github.com/vedette-ha/vedette/failover/internal/state"
	"github.com/vedette-ha/vedette/internal/info"
)

var (
	addr1    = info.Addr{Host: "10.0.0.1", Port: 6379}
	addr2    = info.Addr{Host: "10.0.0.2", Port: 6379}
	baseTime = time.Date(2026, 1, 1, 0, 0, 0, 0, time.UTC)
)

// testHost is a sentinel without I/O, whose replicated state has one master.
type testHost struct {
	monitor.Host
	state state.Agreed
}

func (h *testHost) State() *state.Agreed                                          { return &h.state }
func (*testHost) Connect(monitor.Node, info.Addr, time.Duration, *state.Settings) {}

// newTestSet monitors a master at addr1 with the given replicas.
func newTestSet(replicas ...info.Addr) *monitor.Watch {
	master := state.Master{Name: "m", Addr: addr1, Settings: state.DefaultSettings(2)}
	for _, addr := range replicas {
		master.Replicas = append(master.Replicas, state.Replica{Addr: addr})
	}
	c := clock.New(baseTime, clock.Timers{PingPeriod: time.Second, InfoPeriod: 10 * time.Second, PublishPeriod: 2 * time.Second})
	w := monitor.New("s1", c, &monitor.Hostnames{}, &testHost{state: state.Agreed{Cluster: "c", Masters: []state.Master{master}}}).Add(&master)
	w.Start(nil)
	return w
}

type noEvidence struct{ Host }

func (noEvidence) Evidence() state.Evidence { return state.Evidence{} }
func (noEvidence) WakeAt(time.Time)         {}

// inPhase returns a sequence in phase p, with one eligible replica.
func inPhase(t *testing.T, p phase) *Sequence {
	w := newTestSet(addr2)
	n := w.Server(addr2)
	n.Up, n.InfoAt = true, baseTime
	q := New(w.ReplicaSet, promotion.New(w.ReplicaSet, w.WakeAt), nil, noEvidence{})
	commit := func(b state.Body) {
		if r := q.Replicated().Apply(0, state.Command{Body: b}); !r.OK() {
			t.Fatalf("%T: %+v", b, r)
		}
		w.SetAgreed(q.Replicated().Master("m"))
	}
	if p == parks || p == elected {
		q.Replicated().Master("m").Voting = &state.Voting{Members: []info.Addr{addr1, addr2}, Voters: []info.Copy{{Addr: addr2, ID: "b"}}}
		n.RunID = "b"
	}
	switch p {
	case idle:
	case delegated:
		commit(state.Claim{Name: "m", Addr: addr1, Claimant: "s2"})
	default:
		commit(state.Claim{Name: "m", Addr: addr1, Claimant: "s1"})
	}
	if p >= claimed {
		q.startRun(baseTime, false)
		q.run.vote.choice = n
	}
	if p >= selected && p != parks {
		commit(state.Select{Stand: q.precondition(), Pick: addr2, RunID: n.RunID})
	}
	if p == switched {
		commit(state.Switch{Stand: q.precondition()})
	}
	return q
}

// The replicated state accepts the proposal of every row, and then is in the phase that the row names.
func TestTableMatchesTheRaftCommands(t *testing.T) {
	steps := map[phase]state.Step{claimed: state.StepClaimed, selected: state.StepSelected, switched: state.StepSwitched,
		parks: state.StepClaimed, elected: state.StepSelected}
	for i, row := range table {
		if changesPhase := row.to != proceed && row.to != stay; changesPhase != (row.propose != nil) {
			t.Errorf("row %d: only a proposal may change the phase, and every proposal must", i)
		}
		for p := idle; p <= switched && row.propose != nil; p <<= 1 {
			if row.from&p == 0 {
				continue
			}
			q := inPhase(t, p)
			want, body := steps[row.to], row.propose(q)
			switch {
			case row.to == resuming && p == elected: // only the sentinel that has parked a target may promote it
				want = state.StepClaimed
			case row.to == resuming:
				want = q.Claim().Step
			}
			result, got := q.Replicated().Apply(0, state.Command{Body: body}), state.Step("")
			if c := q.Replicated().Master("m").Claim; c != nil {
				got = c.Step
			}
			if !result.OK() || got != want {
				t.Errorf("row %d: %T has the result %+v and leads to step %q, want %q", i, body, result, got, want)
			}
		}
	}
}
