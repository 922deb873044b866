package modelcheck

import (
	"slices"
	"testing"
)

// counter counts modulo n by adding 1 or doubling.
func counter(n int) Model[int] {
	return Model[int]{Steps: func(s int, next *Next[int]) {
		next.Step((s+1)%n, "increment %d", s)
		next.Step(2*s%n, "double %d", s)
	}}
}

func TestVisitsEachStateOnce(t *testing.T) {
	m := counter(50_000)
	m.Goal = Property[int]{"One", func(s int) bool { return s == 1 }} // needs the edges that lead back
	if r := m.Check(); r.States != 50_000 || r.Violated != "" {
		t.Error(r)
	}
}

func TestCounterexampleIsShortest(t *testing.T) {
	for bad, want := range map[int][]string{
		0:  nil,
		10: {"increment 0", "increment 1", "double 2", "increment 4", "double 5"},
	} {
		m := counter(100)
		m.Invariants = []Property[int]{{"NotBad", func(s int) bool { return s != bad }}}
		if r := m.Check(); r.Violated != "NotBad" || !slices.Equal(r.Trace, want) {
			t.Errorf("want %q, got: %v", want, r)
		}
	}
}

func TestFindsCycleThatMissesGoal(t *testing.T) {
	edges := map[int][]int{0: {1, 2}, 2: {3}, 3: {2}}
	r := Model[int]{
		Steps: func(s int, next *Next[int]) {
			for _, to := range edges[s] {
				next.Step(to, "go to %d", to)
			}
		},
		Goal: Property[int]{"One", func(s int) bool { return s == 1 }},
	}.Check()
	if want := "One is violated (4 states visited):\n  1. go to 2"; r.String() != want {
		t.Errorf("want %s, got %v", want, r)
	}
}
