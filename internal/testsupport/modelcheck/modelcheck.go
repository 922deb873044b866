// Package modelcheck is an exhaustive checker for the executable specifications of the protocols.
//
// A [Model] has an initial state, steps and invariants. [Model.Check] visits every reachable state in
// breadth-first order, so a counterexample is a shortest one. States are compared exactly, not by
// fingerprint. A model must bound its own size, for example by counting faults in its state.
package modelcheck

import (
	"fmt"
	"hash/maphash"
	"slices"
	"strings"
)

// Model is a state machine and the properties that it must have. S must be a plain value without
// pointers, so that assigning a state copies it.
type Model[S comparable] struct {
	Init S
	// Steps calls next.Step for each step that is enabled in s. It must be deterministic.
	Steps func(s S, next *Next[S])
	// Invariants must hold in every reachable state.
	Invariants []Property[S]
	// Goal, if set, must be reachable from every reachable state. This finds states from which the
	// protocol cannot recover. It does not prove that the protocol always does recover.
	Goal Property[S]
}

// Property is a named predicate on states.
type Property[S any] struct {
	Name  string
	Holds func(S) bool
}

// Next collects the successors of a state.
type Next[S any] struct {
	states  []S
	names   []string
	tracing bool // names are formatted only for a counterexample
}

// Step adds a step that leads to state t. Its name is formatted as by [fmt.Sprintf].
func (n *Next[S]) Step(t S, format string, args ...any) {
	n.states = append(n.states, t)
	if n.tracing {
		n.names = append(n.names, fmt.Sprintf(format, args...))
	}
}

// Result is the outcome of a check.
type Result struct {
	States   int      // number of states visited
	Violated string   // name of the violated invariant or unreachable goal; empty if there is none
	Trace    []string // the steps from the initial state to the violation
}

func (r Result) String() string {
	if r.Violated == "" {
		return fmt.Sprintf("%d states, no violation", r.States)
	}
	var b strings.Builder
	fmt.Fprintf(&b, "%s is violated (%d states visited):", r.Violated, r.States)
	for i, step := range r.Trace {
		fmt.Fprintf(&b, "\n%3d. %s", i+1, step)
	}
	return b.String()
}

// Check visits all reachable states, and stops at the first violation.
func (m Model[S]) Check() Result {
	g := graph[S]{seed: maphash.MakeSeed(), table: make([]int32, 1024)}
	g.add(m.Init, 0)
	var next Next[S]
	for i := int32(0); int(i) < len(g.states); i++ {
		for _, invariant := range m.Invariants {
			if !invariant.Holds(g.states[i]) {
				return Result{len(g.states), invariant.Name, m.trace(&g, i)}
			}
		}
		next.states = next.states[:0]
		m.Steps(g.states[i], &next)
		for _, t := range next.states {
			if t == g.states[i] {
				continue
			}
			if j := g.add(t, i); m.Goal.Holds != nil {
				g.edges = append(g.edges, edge{i, j})
			}
		}
	}
	if m.Goal.Holds != nil {
		if stuck := slices.Index(g.canReach(m.Goal.Holds), false); stuck >= 0 {
			return Result{len(g.states), m.Goal.Name, m.trace(&g, int32(stuck))}
		}
	}
	return Result{States: len(g.states)}
}

// trace names the steps that lead to state i.
func (m Model[S]) trace(g *graph[S], i int32) (steps []string) {
	for ; i != 0; i = g.parents[i] {
		next := Next[S]{tracing: true}
		m.Steps(g.states[g.parents[i]], &next)
		steps = append(steps, next.names[slices.Index(next.states, g.states[i])])
	}
	slices.Reverse(steps)
	return steps
}

// graph holds the states in the order of their discovery.
type graph[S comparable] struct {
	states  []S
	parents []int32 // the state from which each was first reached
	edges   []edge  // recorded only for a model with a goal
	// table is an open-addressing hash table of indexes into states, plus one. A map would store every
	// state a second time.
	table []int32
	seed  maphash.Seed
}

type edge struct{ from, to int32 }

// add returns the index of s, adding it if it is new.
func (g *graph[S]) add(s S, parent int32) int32 {
	if 2*len(g.states) > len(g.table) {
		g.table = make([]int32, 4*len(g.table))
		for i, known := range g.states {
			*g.bucket(known) = int32(i + 1)
		}
	}
	b := g.bucket(s)
	if *b == 0 {
		g.states, g.parents = append(g.states, s), append(g.parents, parent)
		*b = int32(len(g.states))
	}
	return *b - 1
}

// bucket returns the table entry for s, which is 0 if s is unknown.
func (g *graph[S]) bucket(s S) *int32 {
	for h := maphash.Comparable(g.seed, s); ; h++ {
		if b := &g.table[h&uint64(len(g.table)-1)]; *b == 0 || g.states[*b-1] == s {
			return b
		}
	}
}

// canReach reports for each state whether a state that satisfies goal is reachable from it.
func (g *graph[S]) canReach(goal func(S) bool) []bool {
	reaches := make([]bool, len(g.states))
	for i, s := range g.states {
		reaches[i] = goal(s)
	}
	for changed := true; changed; {
		changed = false
		for _, e := range slices.Backward(g.edges) { // most edges lead forward, so few passes are needed
			if reaches[e.to] && !reaches[e.from] {
				reaches[e.from], changed = true, true
			}
		}
	}
	return reaches
}
