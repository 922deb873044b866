package invariant

import (
	"io"
	"slices"
	"testing"
	"time"

	"github.com/vedette-ha/vedette/failover"
	"github.com/vedette-ha/vedette/internal/info"
	"github.com/vedette-ha/vedette/internal/lineage"
)

const firstEpoch = epochsPerChange + epochsPerAssignment

// world is a supervised shard in no-loss mode, with the master a, the in-sync replica b, and the sentinel s.
type world struct {
	*Checker
	sentinel *Sentinel
	state    failover.Agreed
	m        *failover.Master
	now      time.Time
	violated []Name
}

func at(host string) info.Addr       { return info.Addr{Host: host, Port: 1} }
func node(host string) failover.Node { return failover.Node{Master: "m", Addr: at(host)} }

func newWorld() *world {
	w := &world{now: time.Unix(1000, 0)}
	w.Checker = New(func(name Name, _ string) { w.violated = append(w.violated, name) })
	w.sentinel = w.Sentinel("s", "s")
	w.state = failover.Agreed{Cluster: "log", Epoch: 1, Masters: []failover.Master{{Name: "m", Addr: at("a"),
		Settings: failover.Settings{NoLoss: true}, Lineage: &failover.Lineage{RunID: "a"}, Shard: &failover.Shard{Slots: "0-9999", Epoch: firstEpoch}}}}
	w.m = &w.state.Masters[0]
	w.commitTerm(nil, 1, "a")
	w.step(failover.Quorum{Leader: "s"})
	w.master("a", func(*info.Server) {})
	w.Send(w.now, "a", "k").Succeeded(true, 5)
	return w
}

func (w *world) step(ev failover.Event, actions ...failover.Action) {
	w.sentinel.Step(Step{At: w.now, Event: ev, Actions: actions, State: &w.state})
}

func (w *world) commit(body failover.Body) {
	w.state.Index++
	w.step(failover.Committed{Command: failover.Command{Body: body}})
}

func (w *world) commitTerm(body failover.Body, term uint64, master string) {
	w.m.Safety = &failover.Safety{Term: term, Leader: info.Copy{ID: master}, Set: []info.Copy{{ID: "a"}, {ID: "b"}}, Kept: true}
	w.commit(body)
}

func (w *world) claim(body failover.Body, epoch uint64, step failover.Step) {
	w.m.Claim = &failover.Attempt{Claimant: "s", Epoch: epoch, Step: step, Target: at("b")}
	w.commit(body)
}

// master reports a step of a server that is the master of term 1 and of the first epoch, except for edit.
func (w *world) master(name string, edit func(*info.Server)) {
	s := info.Server{RunID: name, Role: info.RoleMaster, Dataset: lineage.Dataset{Chain: lineage.Root("1"), Offset: 100 + 10*int64(w.acked["k"])},
		NoLoss: info.Standing{Copy: name, Leads: true, Term: 1, Set: w.m.Safety.Set}, Shard: info.ShardStanding{ID: "a", Log: "log", Change: 1, Epoch: firstEpoch}}
	edit(&s)
	w.ServerStep(name, &s)
}

func propose(body failover.Body) failover.Action {
	return failover.Propose{Command: failover.Command{Body: body}}
}

func either[T any](broken bool, good, bad T) T {
	if broken {
		return bad
	}
	return good
}

// A history violates its invariant if broken is set, and otherwise none.
type histories map[Name]func(w *world, broken bool)

func (h histories) run(t *testing.T) {
	for name, history := range h {
		good, bad := newWorld(), newWorld()
		history(good, false)
		history(bad, true)
		if good.violated != nil || !slices.Contains(bad.violated, name) {
			t.Errorf("%s: the correct history violates %v, and the broken one %v", name, good.violated, bad.violated)
		}
	}
}

func TestFailoverInvariants(t *testing.T) {
	histories{
		OneClaimPerEpoch: func(w *world, broken bool) {
			w.claim(failover.Claim{}, either[uint64](broken, 2, 1), failover.StepClaimed)
		},
		AdvancesFromSeenPhase: func(w *world, broken bool) {
			w.claim(nil, 2, failover.StepClaimed)
			w.claim(failover.Select{Stand: either(broken, phaseOf(w.m), failover.Stand{})}, 2, failover.StepSelected)
		},
		OnlyLeaderPromotes: func(w *world, broken bool) {
			w.claim(nil, 2, failover.StepSelected)
			w.step(failover.Renewed{Master: "m", OK: true, Sent: w.now.Add(either(broken, 0, -failoverLease))},
				failover.Send{Node: node("b"), Purpose: failover.PurposePromote})
		},
		ReassignedAfterLease: func(w *world, broken bool) {
			w.step(failover.RenewRequest{Master: "m"}, failover.AnswerRenew{OK: broken}, propose(failover.Takeover{Stand: failover.Stand{Name: "m", Claimant: "peer"}}))
		},
		SwitchAfterPromotion: func(w *world, broken bool) {
			w.step(failover.InfoReply{Node: node("b"), Info: failover.Info{Role: either(broken, info.RoleMaster, info.RoleSlave)}},
				propose(failover.Switch{Stand: failover.Stand{Name: "m", Target: at("b")}}))
		},
		TiltIsLossless: func(w *world, broken bool) {
			w.m.Settings.NoLoss = !broken
			w.sentinel.Step(Step{Tilt: true, State: &w.state, Actions: []failover.Action{propose(failover.Claim{Name: "m"})}})
		},
		RepointsToAcceptedData: func(w *world, broken bool) {
			w.step(failover.InfoReply{Node: node("a"), Info: failover.Info{RunID: either(broken, "a", "restarted")}},
				failover.Send{Node: node("b"), Purpose: failover.PurposeReconf})
		},
		OnlyRaftLeaderRepairs: func(w *world, broken bool) {
			w.step(failover.Quorum{Leader: either(broken, "s", "peer")}, failover.Send{Node: node("b"), Purpose: failover.PurposeRepair, Verify: true})
		},
		OnlyMembersPromoted: func(w *world, broken bool) { w.commitTerm(failover.Select{}, 2, either(broken, "b", "c")) },
		OneMasterPerTerm:    func(w *world, broken bool) { w.commitTerm(failover.Select{}, either[uint64](broken, 2, 1), "b") },
		SetChangesFromSeenVersion: func(w *world, broken bool) {
			w.commitTerm(failover.CopySet{Term: 1, Version: either[uint64](broken, 0, 7)}, 1, "a")
		},
		SlotsMoveBetweenSeenEpochs: func(w *world, broken bool) {
			w.m.Shard = &failover.Shard{Slots: "0"}
			w.commit(failover.ClusterGive{Name: "m", Epoch: either[uint64](broken, firstEpoch, 1)})
		},
	}.run(t)
}

func readK(w *world, broken bool) {
	w.Send(w.now, "a", "k").Succeeded(false, either[int64](broken, 5, 4))
}

func TestReplicationInvariants(t *testing.T) {
	histories{
		MembersHaveAckedWrites: func(w *world, broken bool) {
			w.ServerStep("b", &info.Server{NoLoss: info.Standing{Copy: "b"}, Dataset: lineage.Dataset{Chain: lineage.Root("1"), Offset: either[int64](broken, 101, 100)}})
		},
		MasterAwaitsMembers: func(w *world, broken bool) {
			w.master("a", func(s *info.Server) { s.NoLoss.Set = s.NoLoss.Set[:either(broken, 2, 1)] })
		},
		OneMasterPerTerm: func(w *world, broken bool) {
			w.master("a", func(s *info.Server) { s.RunID = either(broken, "a", "restarted") })
		},
		SingleHistory: func(w *world, broken bool) {
			w.commitTerm(nil, 2, "b")
			w.master("b", func(s *info.Server) {
				s.NoLoss.Term, s.Dataset.Chain = 2, s.Dataset.Chain.Fork("2", either[int64](broken, 120, 90))
			})
			w.Send(w.now, "b", "k").Succeeded(true, NoSize)
		},
		FreshReads: readK,
	}.run(t)
}

func TestClusterInvariants(t *testing.T) {
	histories{
		OneSupervisor: func(w *world, broken bool) {
			w.master("a", func(s *info.Server) { s.Shard.Log = either(broken, "log", "other") })
		},
		OneOwnerPerEpoch: func(w *world, broken bool) {
			w.master("a", func(s *info.Server) { s.Shard.ID = either(broken, "a", "b") })
		},
		AssignmentWins: func(w *world, broken bool) {
			w.master("a", func(s *info.Server) { s.Shard.Epoch += either[uint64](broken, 1, epochsPerAssignment) })
		},
		OnlyAssignedMastersServe: func(w *world, broken bool) {
			w.m.ConfigEpoch, w.m.Shard = 2, &failover.Shard{Slots: "0-9999", Epoch: firstEpoch + epochsPerAssignment}
			w.commit(nil)
			w.Send(w.now.Add(either(broken, NodeTimeout, NodeTimeout+1)), "a", "k").Succeeded(false, NoSize)
		},
		OnlyOwnerServes: func(w *world, broken bool) {
			w.Send(w.now, "a", either(broken, "k", "foo")).Succeeded(false, NoSize) // slots 7629 and 12182
		},
		OwnerHasAckedWrites: readK,
	}.run(t)
}

func TestProxyInvariants(t *testing.T) {
	histories{
		ExactlyOnce:             func(w *world, broken bool) { w.ProxyReply("c", true, either(broken, "1", "2"), "1", nil) },
		RepliesAreFaultFree:     func(w *world, broken bool) { w.ProxyReply("c", false, either(broken, "1", "2"), "1", nil) },
		ClosesOnlyAfterEviction: func(w *world, broken bool) { w.ProxyReply("c", true, "", "", either(broken, nil, io.EOF)) },
	}.run(t)
}
