package failover

import (
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/vedette-ha/vedette/internal/lineage/generation"
)

var (
	copyA = Copy{addr1, "aa"}
	copyB = Copy{addr2, "bb"}
	copyC = Copy{addr3, "cc"}
)

// withNoLoss is a ledger whose master leads in term 1, with these copies in the set.
func withNoLoss(t *testing.T, set ...Copy) *ledger {
	t.Helper()
	l := newLedger()
	want(t, "switch it on", l.do(Set{Name: "m", Edits: []Edit{{"no-loss", []string{"yes"}}}}), "")
	want(t, "lead", l.do(Lead{Name: "m", Copy: copyA}), "")
	if len(set) > 0 {
		want(t, "set", l.do(CopySet{Name: "m", Term: 1, Set: set}), "")
	}
	return l
}

// The promise is in force once enough copies are in the set, and from then on the set never
// has fewer.
func TestCopySet(t *testing.T) {
	l := withNoLoss(t)
	if s := l.m().Safety; s.Kept || s.Term != 1 || s.Leader != copyA || !slices.Equal(s.Set, []Copy{copyA}) {
		t.Fatalf("%+v", s)
	}
	for _, bad := range []CopySet{
		{Name: "m", Term: 1, Set: []Copy{copyB}},
		{Name: "m", Term: 1, Set: []Copy{copyA, copyA}},
		{Name: "m", Term: 1, Set: []Copy{copyA, {addr2, "x y"}}},
		{Name: "m", Term: 1, Set: []Copy{copyA, {Addr{}, "bb"}}},
	} {
		want(t, "a bad set", l.do(bad), BadValue)
	}
	want(t, "all", l.do(CopySet{Name: "m", Term: 1, Set: []Copy{copyA, copyB, copyC}}), "")
	if s := l.m().Safety; !s.Kept || s.Version != 1 {
		t.Fatalf("%+v", s)
	}
	want(t, "late", l.do(CopySet{Name: "m", Term: 1, Version: 0, Set: []Copy{copyA, copyB}}), Outdated)
	want(t, "another term", l.do(CopySet{Name: "m", Term: 2, Version: 1, Set: []Copy{copyA, copyB}}), Outdated)
	want(t, "two", l.do(CopySet{Name: "m", Term: 1, Version: 1, Set: []Copy{copyA, copyB}}), "")
	want(t, "one", l.do(CopySet{Name: "m", Term: 1, Version: 2, Set: []Copy{copyA}}), BadValue)
}

// Only a copy of the set is promoted, in a term of its own, unless an operator accepts the loss.
func TestSelectCopy(t *testing.T) {
	l := withNoLoss(t, copyA, copyB)
	l.claimBy("s1")
	want(t, "one that lacks writes", l.do(Select{Stand: l.stand(), Pick: addr3, Copy: "cc"}), BadValue)
	want(t, "one that does not say", l.do(Select{Stand: l.stand(), Pick: addr2}), BadValue)
	want(t, "the good one", l.do(Select{Stand: l.stand(), Pick: addr2, Copy: "bb", Dead: "aa"}), "")
	if s := l.m().Safety; s.Term != 2 || s.Leader != copyB || len(s.Set) != 2 || !s.Kept {
		t.Errorf("%+v: the dead copy stays, or too few would be left", s)
	}
	want(t, "a wish of the old leader", l.do(CopySet{Name: "m", Term: 1, Version: 1, Set: []Copy{copyA}}), Outdated)
	want(t, "lead amid a failover", l.do(Lead{Name: "m", Copy: copyA, Term: 2}), Claimed)

	l = withNoLoss(t, copyA, copyB, copyC)
	l.claimBy("s1")
	want(t, "select", l.do(Select{Stand: l.stand(), Pick: addr2, Copy: "bb", Dead: "aa"}), "")
	if s := l.m().Safety; !slices.Equal(s.Set, []Copy{copyB, copyC}) {
		t.Errorf("the dead copy stays: %+v", s)
	}
}

// A master that comes back as another copy does not lead again; switching off and on again
// begins again, in a later term.
func TestLeadAgain(t *testing.T) {
	l := withNoLoss(t, copyA, copyB)
	want(t, "another copy", l.do(Lead{Name: "m", Copy: Copy{addr1, "dd"}, Term: 1}), BadValue)
	want(t, "the same", l.do(Lead{Name: "m", Copy: copyA, Term: 1, Above: 7}), "")
	if s := l.m().Safety; s.Term != 8 || len(s.Set) != 2 {
		t.Errorf("%+v", s)
	}
	for _, on := range []string{"no", "yes"} {
		want(t, on, l.do(Set{Name: "m", Edits: []Edit{{"no-loss", []string{on}}}}), "")
	}
	want(t, "anew", l.do(Lead{Name: "m", Copy: Copy{addr1, "dd"}, Term: 8}), "")
	if s := l.m().Safety; s.Term != 9 || s.Kept || len(s.Set) != 1 {
		t.Errorf("%+v", s)
	}
}

// Switched on again, no-loss operation begins above all terms that were heard of, and with the
// settings that the proposer has: a member that was an older version for a while has lost both.
func TestNewReign(t *testing.T) {
	edit := func(l *ledger, on string, from *Beginning) *Safety {
		want(t, on, l.do(Set{Name: "m", Edits: []Edit{{"no-loss", []string{on}}}, NoLoss: from}), "")
		return l.m().Safety
	}
	l := withNoLoss(t, copyA, copyB)
	if s := edit(l, "yes", &Beginning{Heard: 7}); len(s.Set) != 2 {
		t.Errorf("a set that is there begins anew: %+v", s)
	}
	if s := edit(l, "yes", &Beginning{Heard: generation.Size + 7}); s.Term != generation.Size+7 || l.m().led() {
		t.Errorf("what others took over does not begin anew: %+v", s)
	}
	if s := edit(l, "no", &Beginning{Heard: 3 * generation.Size}); s.Term != 3*generation.Size {
		t.Errorf("servers would not obey: %+v", s)
	}
	forgetful := newLedger()
	for _, l := range []*ledger{l, forgetful} {
		s := edit(l, "yes", &Beginning{Heard: 9, Settings: []Edit{{"min-ack-replicas", []string{"2"}}}})
		if s.Term != 9 || l.m().Settings.Copies() != 3 {
			t.Errorf("%+v, %d copies", s, l.m().Settings.Copies())
		}
	}
	if s := edit(newLedger(), "no", &Beginning{}); s != nil {
		t.Errorf("%+v where there was nothing", s)
	}
	a, b := &Agreed{Cluster: "a"}, &Agreed{Cluster: "b"}
	if x, y := newReign(a.Cluster, 7), newReign(b.Cluster, 7); generation.Of(x) < 1 || x == y {
		t.Errorf("clusters begin at %d and %d", x, y)
	}
}

// A cluster that takes in a master knows no copies of it, whatever a file or a member says.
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

// Whatever entries come in whatever order: terms only grow, a leader is in its set, and while
// the promise is in force a new leader was in the set before.
func TestRandomEntriesOfNoLoss(t *testing.T) {
	r := rand.New(rand.NewPCG(17, 1))
	copies := []Copy{copyA, copyB, copyC, {addr1, "a1"}, {addr2, "b1"}}
	one := func() Copy { return copies[r.IntN(len(copies))] }
	l := withNoLoss(t)
	for i := range 20000 {
		was := *l.m().Safety
		var b Body
		switch r.IntN(6) {
		case 0:
			b = Lead{Name: "m", Copy: one(), Term: was.Term - uint64(r.IntN(2))}
		case 1, 2:
			set := []Copy{one(), one(), one()}[:1+r.IntN(3)]
			b = CopySet{Name: "m", Term: was.Term - uint64(r.IntN(2)), Version: was.Version, Set: set}
		case 3:
			b = Claim{Name: "m", Addr: l.m().Addr, ConfigEpoch: l.m().ConfigEpoch, Claimant: "s1"}
		case 4:
			if l.m().Claim != nil {
				c := one()
				b = Select{Stand: l.stand(), Pick: c.Addr, Copy: c.ID, Dead: one().ID}
			}
		case 5:
			if c := l.m().Claim; c != nil && c.Step == StepSelected {
				b = Switch{Stand: l.stand()}
			} else if c != nil {
				b = Abort{Stand: l.stand(), Why: "no-good-slave"}
			}
		}
		if b == nil {
			continue
		}
		if c := l.m().Claim; c != nil && c.Step == StepSwitched {
			l.do(End{Stand: l.stand()})
		}
		l.do(b)
		is := l.m().Safety
		switch {
		case is.Term < was.Term, is.Term == was.Term && is.Version < was.Version:
			t.Fatalf("%d: %+v went back from %+v", i, is, was)
		case !is.has(is.Leader.ID):
			t.Fatalf("%d: the leader is not in its set: %+v", i, is)
		case is.Term == was.Term && is.Leader != was.Leader:
			t.Fatalf("%d: two leaders in term %d", i, is.Term)
		case was.Kept && (!is.Kept || !was.has(is.Leader.ID)):
			t.Fatalf("%d: %+v after %+v", i, is, was)
		case was.Kept && len(is.Set) < min(len(was.Set), 2):
			t.Fatalf("%d: too few are left: %+v after %+v", i, is, was)
		}
	}
}
