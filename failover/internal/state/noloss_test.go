package state

import (
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/vedette-ha/vedette/internal/lineage/generation"
)

var (
	copyA = Copy{Addr: addr1, ID: "aa"}
	copyB = Copy{Addr: addr2, ID: "bb"}
	copyC = Copy{Addr: addr3, ID: "cc"}
)

// withNoLoss returns a testLog in no-loss term 1 with the given in-sync set.
func withNoLoss(t *testing.T, set ...Copy) *testLog {
	t.Helper()
	l := newTestLog()
	wantReason(t, "enable no-loss", l.do(Set{Name: "m", Edits: []Edit{{"no-loss", []string{"yes"}}}}), "")
	wantReason(t, "lead", l.do(StartTerm{Name: "m", Copy: copyA}), "")
	if len(set) > 0 {
		wantReason(t, "set", l.do(ChangeInSyncSet{Name: "m", Term: 1, Set: set}), "")
	}
	return l
}

// The no-loss guarantee takes effect when the in-sync set reaches the required size, and the set never
// shrinks below that size afterward.
func TestCopySet(t *testing.T) {
	l := withNoLoss(t)
	if s := l.m().Safety; s.Kept || s.Term != 1 || s.Leader != copyA || !slices.Equal(s.Set, []Copy{copyA}) {
		t.Fatalf("%+v", s)
	}
	for _, bad := range []ChangeInSyncSet{
		{Name: "m", Term: 1, Set: []Copy{copyB}},
		{Name: "m", Term: 1, Set: []Copy{copyA, copyA}},
		{Name: "m", Term: 1, Set: []Copy{copyA, {Addr: addr2, ID: "x y"}}},
		{Name: "m", Term: 1, Set: []Copy{copyA, {Addr: Addr{}, ID: "bb"}}},
	} {
		wantReason(t, "a bad set", l.do(bad), BadValue)
	}
	wantReason(t, "all", l.do(ChangeInSyncSet{Name: "m", Term: 1, Set: []Copy{copyA, copyB, copyC}}), "")
	if s := l.m().Safety; !s.Kept || s.Version != 1 {
		t.Fatalf("%+v", s)
	}
	wantReason(t, "late", l.do(ChangeInSyncSet{Name: "m", Term: 1, Version: 0, Set: []Copy{copyA, copyB}}), Outdated)
	wantReason(t, "another term", l.do(ChangeInSyncSet{Name: "m", Term: 2, Version: 1, Set: []Copy{copyA, copyB}}), Outdated)
	wantReason(t, "two", l.do(ChangeInSyncSet{Name: "m", Term: 1, Version: 1, Set: []Copy{copyA, copyB}}), "")
	wantReason(t, "one", l.do(ChangeInSyncSet{Name: "m", Term: 1, Version: 2, Set: []Copy{copyA}}), BadValue)
}

// Only an in-sync replica is promoted, in a new term, unless an operator accepts data loss.
func TestSelectRequiresInSyncMember(t *testing.T) {
	l := withNoLoss(t, copyA, copyB)
	l.claimBy("s1")
	wantReason(t, "non-member", l.do(Select{Stand: l.precondition(), Pick: addr3, Copy: "cc"}), BadValue)
	wantReason(t, "missing copy ID", l.do(Select{Stand: l.precondition(), Pick: addr2}), BadValue)
	wantReason(t, "in-sync replica", l.do(Select{Stand: l.precondition(), Pick: addr2, Copy: "bb", Dead: "aa"}), "")
	if s := l.m().Safety; s.Term != 2 || s.Leader != copyB || len(s.Set) != 2 || !s.Kept {
		t.Errorf("%+v: the failed master must stay in the set to keep its minimum size", s)
	}
	wantReason(t, "request from the old master", l.do(ChangeInSyncSet{Name: "m", Term: 1, Version: 1, Set: []Copy{copyA}}), Outdated)
	wantReason(t, "new term during a failover", l.do(StartTerm{Name: "m", Copy: copyA, Term: 2}), Claimed)

	l = withNoLoss(t, copyA, copyB, copyC)
	l.claimBy("s1")
	wantReason(t, "select", l.do(Select{Stand: l.precondition(), Pick: addr2, Copy: "bb", Dead: "aa"}), "")
	if s := l.m().Safety; !slices.Equal(s.Set, []Copy{copyB, copyC}) {
		t.Errorf("the failed master is still in the set: %+v", s)
	}
}

// A master whose copy of the dataset has a different ID when it returns may have lost data, so it gets
// no new no-loss term. Disabling and re-enabling no-loss mode starts over in a later term.
func TestNewTermForSameMaster(t *testing.T) {
	l := withNoLoss(t, copyA, copyB)
	wantReason(t, "different copy ID", l.do(StartTerm{Name: "m", Copy: Copy{Addr: addr1, ID: "dd"}, Term: 1}), BadValue)
	wantReason(t, "same copy ID", l.do(StartTerm{Name: "m", Copy: copyA, Term: 1, Above: 7}), "")
	if s := l.m().Safety; s.Term != 8 || len(s.Set) != 2 {
		t.Errorf("%+v", s)
	}
	for _, on := range []string{"no", "yes"} {
		wantReason(t, on, l.do(Set{Name: "m", Edits: []Edit{{"no-loss", []string{on}}}}), "")
	}
	wantReason(t, "anew", l.do(StartTerm{Name: "m", Copy: Copy{Addr: addr1, ID: "dd"}, Term: 8}), "")
	if s := l.m().Safety; s.Term != 9 || s.Kept || len(s.Set) != 1 {
		t.Errorf("%+v", s)
	}
}

// Re-enabling no-loss mode uses the proposer's highest term and settings, because a temporarily
// downgraded member has lost both.
func TestNewGeneration(t *testing.T) {
	edit := func(l *testLog, on string, from *NoLossStart) *Safety {
		wantReason(t, on, l.do(Set{Name: "m", Edits: []Edit{{"no-loss", []string{on}}}, NoLoss: from}), "")
		return l.m().Safety
	}
	l := withNoLoss(t, copyA, copyB)
	if s := edit(l, "yes", &NoLossStart{Heard: 7}); len(s.Set) != 2 {
		t.Errorf("the existing in-sync set was reset: %+v", s)
	}
	if s := edit(l, "yes", &NoLossStart{Heard: generation.Size + 7}); s.Term != generation.Size+7 || l.m().NoLossActive() {
		t.Errorf("a newer generation did not reset the state: %+v", s)
	}
	if s := edit(l, "no", &NoLossStart{Heard: 3 * generation.Size}); s.Term != 3*generation.Size {
		t.Errorf("the term does not match the servers' term: %+v", s)
	}
	downgraded := newTestLog()
	for _, l := range []*testLog{l, downgraded} {
		s := edit(l, "yes", &NoLossStart{Heard: 9, Settings: []Edit{{"min-ack-replicas", []string{"2"}}}})
		if s.Term != 9 || l.m().Settings.Copies() != 3 {
			t.Errorf("%+v, %d copies", s, l.m().Settings.Copies())
		}
	}
	if s := edit(newTestLog(), "no", &NoLossStart{}); s != nil {
		t.Errorf("Safety = %+v, want nil", s)
	}
	a, b := &Agreed{Cluster: "a"}, &Agreed{Cluster: "b"}
	if x, y := NewGeneration(a.Cluster, 7), NewGeneration(b.Cluster, 7); generation.Of(x) < 1 || x == y {
		t.Errorf("clusters begin at %d and %d", x, y)
	}
}

// A new master starts without no-loss state, regardless of the config file or the proposer's state.
func TestNoLossIsNotMerged(t *testing.T) {
	s := DefaultSettings(2)
	s.NoLoss, s.MinAckReplicas = true, 2
	var a Agreed
	a.Apply(1, Command{Body: Form{Cluster: "c", Masters: []Master{{Name: "m", Addr: addr1, Settings: s, Safety: &Safety{Term: 3}}}}})
	a.Apply(2, Command{Body: Monitor{Name: "n", Addr: addr1, Settings: s}})
	for _, name := range a.Names() {
		if m := a.Master(name); m.Settings.NoLoss || m.Settings.MinAckReplicas != 0 || m.Safety != nil {
			t.Errorf("%s: %+v %+v", name, m.Settings, m.Safety)
		}
	}
}

// For any sequence of Raft entries, no-loss terms never decrease and the master is in the in-sync set.
// While the no-loss guarantee is in effect, only a member of that set becomes master.
func TestRandomEntriesOfNoLoss(t *testing.T) {
	r := rand.New(rand.NewPCG(17, 1))
	copies := []Copy{copyA, copyB, copyC, {Addr: addr1, ID: "a1"}, {Addr: addr2, ID: "b1"}}
	one := func() Copy { return copies[r.IntN(len(copies))] }
	l := withNoLoss(t)
	for i := range 20000 {
		prev := *l.m().Safety
		var b Body
		switch r.IntN(6) {
		case 0:
			b = StartTerm{Name: "m", Copy: one(), Term: prev.Term - uint64(r.IntN(2))}
		case 1, 2:
			set := []Copy{one(), one(), one()}[:1+r.IntN(3)]
			b = ChangeInSyncSet{Name: "m", Term: prev.Term - uint64(r.IntN(2)), Version: prev.Version, Set: set}
		case 3:
			b = Claim{Name: "m", Addr: l.m().Addr, ConfigEpoch: l.m().ConfigEpoch, Claimant: "s1"}
		case 4:
			if l.m().Claim != nil {
				c := one()
				b = Select{Stand: l.precondition(), Pick: c.Addr, Copy: c.ID, Dead: one().ID}
			}
		case 5:
			if c := l.m().Claim; c != nil && c.Step == StepSelected {
				b = Switch{Stand: l.precondition()}
			} else if c != nil {
				b = Abort{Stand: l.precondition(), Why: "no-good-slave"}
			}
		}
		if b == nil {
			continue
		}
		if c := l.m().Claim; c != nil && c.Step == StepSwitched {
			l.do(End{Stand: l.precondition()})
		}
		l.do(b)
		cur := l.m().Safety
		switch {
		case cur.Term < prev.Term, cur.Term == prev.Term && cur.Version < prev.Version:
			t.Fatalf("%d: %+v went back from %+v", i, cur, prev)
		case !cur.Has(cur.Leader.ID):
			t.Fatalf("%d: the master is not in the in-sync set: %+v", i, cur)
		case cur.Term == prev.Term && cur.Leader != prev.Leader:
			t.Fatalf("%d: two masters in term %d", i, cur.Term)
		case prev.Kept && (!cur.Kept || !prev.Has(cur.Leader.ID)):
			t.Fatalf("%d: %+v after %+v", i, cur, prev)
		case prev.Kept && len(cur.Set) < min(len(prev.Set), 2):
			t.Fatalf("%d: in-sync set too small: %+v after %+v", i, cur, prev)
		}
	}
}

// prefer returns the command that sets no-loss-prefer.
func prefer(what string) Set {
	return Set{Name: "m", Edits: []Edit{{"no-loss-prefer", []string{what}}}}
}

// With no-loss-prefer availability, the in-sync set may shrink to the master alone, and promoting a
// non-member starts a new set.
func TestPreferAvailability(t *testing.T) {
	l := withNoLoss(t, copyA, copyB)
	alone := ChangeInSyncSet{Name: "m", Term: 1, Version: 1, Set: []Copy{copyA}, Why: "is slow"}
	wantReason(t, "master only, safety preferred", l.do(alone), BadValue)
	wantReason(t, "prefer", l.do(prefer("availability")), "")
	alone.Version = l.m().Safety.Version
	wantReason(t, "alone", l.do(alone), "")
	if s := l.m().Safety; !s.Kept || len(s.Set) != 1 || l.m().NoLossState(false) != "degraded" {
		t.Errorf("%+v is %s", s, l.m().NoLossState(false))
	}
	l.claimBy("s1")
	wantReason(t, "select a non-member", l.do(Select{Stand: l.precondition(), Pick: addr3, Copy: "cc"}), "")
	if s := l.m().Safety; s.Kept || s.Leader != copyC || !slices.Equal(s.Set, []Copy{copyC}) {
		t.Errorf("%+v", s)
	}
}

// Each no-loss option lists its valid values in errors, and is written to sentinel.conf only if it
// differs from the default.
func TestNoLossSettings(t *testing.T) {
	for _, c := range []struct{ option, good, std, bad, takes string }{
		{"no-loss", "yes", "no", "maybe", "yes or no"},
		{"min-ack-replicas", "2", "1", "16", "from 1 to 15"},
		{"min-ack-replicas", "15", "1", "0", "from 1 to 15"},
		{"ack-patience-milliseconds", "100", "500", "0", "at least 1"},
		{"no-loss-reads", "lease", "confirm", "remote", "confirm, lease or local"},
		{"no-loss-reads", "local", "CONFIRM", "", "confirm, lease or local"},
		{"no-loss-prefer", "availability", "safety", "speed", "safety, consistency or availability"},
	} {
		s := DefaultSettings(2)
		set := func(v string) error { return s.Set(Edit{c.option, []string{v}}) }
		if err := set(c.good); err != nil {
			t.Fatal(err)
		}
		if got := s.Directives(); !slices.ContainsFunc(got, func(e Edit) bool { return e.Option == c.option && e.Values[0] == c.good }) {
			t.Errorf("%s %s is not among %v", c.option, c.good, got)
		}
		if bad, ok := set(c.bad).(*InvalidValueError); !ok || !strings.Contains(bad.Takes, c.takes) {
			t.Errorf("%s %q: %+v", c.option, c.bad, bad)
		}
		if err := set(c.std); err != nil || slices.ContainsFunc(s.Directives(), func(e Edit) bool { return e.Option == c.option }) {
			t.Errorf("%s %s: default was rejected or written to the file (err = %v)", c.option, c.std, err)
		}
	}
}

func TestGuaranteeWaitsForSecondZone(t *testing.T) {
	l := withNoLoss(t, copyA)
	set := ChangeInSyncSet{Name: "m", Term: 1, Version: l.m().Safety.Version, Set: []Copy{copyA, copyB}, OneZone: true}
	if wantReason(t, "one zone", l.do(set), ""); l.m().Safety.Kept {
		t.Error("the guarantee took effect in one zone")
	}
	set.Version, set.Set, set.OneZone = set.Version+1, []Copy{copyA, copyB, copyC}, false
	if wantReason(t, "two zones", l.do(set), ""); !l.m().Safety.Kept {
		t.Error("the guarantee did not take effect in two zones")
	}
}
