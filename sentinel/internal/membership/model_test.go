package membership

import (
	"flag"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"
)

var moreFaults = flag.Int("more-faults", 0, "explore this many more faults in each run of the model")

// move is a transition of the model.
type move struct {
	to    world
	who   int
	fault string
	step  Step
}

func (m move) String() string {
	if m.fault != "" {
		return fmt.Sprintf("%d: %s (partition %05b)", m.who, m.fault, m.to.side)
	}
	return fmt.Sprintf("%d: %s %x %s", m.who, []string{"leave", "remove", "admit", "promote"}[m.step.Action], m.step.Server, m.step.Reason)
}

// moves returns everything that the sentinels may do.
func (w world) moves() (moves []move) {
	leaders := w.leaders()
	var greetings []Peer
	for i := range w.size {
		greetings = append(greetings, w.greeting(i, leaders))
	}
	add := func(m move, change func(*world)) {
		m.to = w
		if change(&m.to); m.to != w {
			moves = append(moves, m)
		}
	}
	for i, n := range w.nodes[:w.size] {
		if n.cluster == 0 {
			add(move{who: i, fault: "bootstrap"}, func(w *world) { w.bootstrap(i, greetings) })
			continue
		}
		if leaders[i] == i {
			add(move{who: i, fault: "replicate"}, func(w *world) { w.replicate(i) })
		}
		for _, waited := range []time.Duration{time.Hour, 0} {
			for _, s := range Decide(w.view(i, leaders[i], greetings, waited)) {
				add(move{who: i, step: s}, func(w *world) {
					if s.Action == Leave {
						w.leave(i)
						return
					}
					w.nodes[i].log += entry(s.Action, s.Server)
					w.replicate(i)
				})
			}
		}
	}
	return moves
}

// faultMoves returns everything that may happen to the sentinels.
func (w world) faultMoves() (moves []move) {
	add := func(i int, fault string, change func(*world)) {
		m := move{to: w, who: i, fault: fault}
		m.to.faults++
		change(&m.to)
		moves = append(moves, m)
	}
	leaders := w.leaders()
	for i, n := range w.nodes[:w.size] {
		wipe := func(w *world) { w.leave(i); w.nodes[i].supersedes = ""; w.damaged |= 1 << i }
		add(i, "wipe", wipe)
		add(i, "replace", func(w *world) { wipe(w); w.nodes[i].movedIn, w.unprovable = w.nodes[i].life, true })
		for end := len(n.log) - 2; end > 0; end -= 2 {
			founded := Action(n.log[end]) != Promote || strings.Contains(n.log[:end], entry(Admit, n.log[end+1:end+2]))
			if founded && (View{Members: configuration(n.log[:end])}).isMember(w.server(i)) {
				add(i, fmt.Sprint("roll back to entry ", end/2), func(w *world) { w.nodes[i].log, w.unprovable = n.log[:end], true; w.damaged |= 1 << i })
			}
		}
		if leaders[i] < 0 {
			add(i, "take over", func(w *world) { w.takeOver(i) })
		}
	}
	for side := uint8(1); side < 1<<(w.size-1); side++ {
		add(0, "split", func(w *world) { w.side, w.partitioned = side, true })
	}
	return moves
}

// needed reports whether i is a voter of the original cluster, and a majority of those have their logs.
func (w world) needed(i int) bool {
	newest := ""
	for _, n := range w.nodes {
		if n.cluster == 1 && len(n.log) > len(newest) {
			newest = n.log
		}
	}
	v := View{Members: configuration(newest)}
	intact := v.countVoters(func(m Member) bool { return w.server(indexOf(m.Server)) == m.Server })
	return slices.Contains(v.Members, Member{Server: w.server(i), Voter: true}) &&
		intact >= majority(v.countVoters(func(Member) bool { return true }))
}

func (w world) forked() bool {
	return slices.ContainsFunc(w.nodes[:], func(a sentinel) bool {
		return slices.ContainsFunc(w.nodes[:], func(b sentinel) bool { return a.cluster == b.cluster && !related(a.log, b.log) })
	})
}

func (w world) united() bool {
	c := w.greeting(0, w.leaders()).Cluster
	return c.HasLeader && c.Live == w.size && c.Voters == w.size &&
		!slices.ContainsFunc(w.nodes[:w.size], func(n sentinel) bool { return n.log != w.nodes[0].log })
}

// violation returns the invariant that a state or one of its moves breaks.
func (w world) violation(moves []move) string {
	for _, m := range moves {
		switch healthy := w.damaged>>m.who&1 == 0; {
		case m.to.nodes[m.who].life > 12 || len(m.to.nodes[m.who].log) > 120:
			return "the rules do not come to rest"
		case m.step.Reason == "" || m.step.Reason == Diverged || !healthy || !w.minorityDamaged() || w.forked():
		case !w.partitioned || w.needed(m.who):
			return "a minority dissolves the cluster: " + m.String()
		}
	}
	switch {
	case w.side != 0 || len(moves) > 0 || w.united():
		return ""
	case !w.unprovable || w.minorityDamaged() && !w.partitioned:
		return "the sentinels do not unite"
	}
	return "" // that takes an operator: see explore
}

// explore visits every state that so many faults can lead to.
func explore(t *testing.T, size, faults int) {
	start := newWorld(size)
	seen := map[world]bool{start: true}
	reasons := map[Reason]int{}
	var visit func(w world, path []move)
	visit = func(w world, path []move) {
		moves := w.moves()
		if why := w.violation(moves); why != "" {
			for _, m := range path {
				t.Log(m)
			}
			t.Fatal(why)
		}
		if next := w; w.side != 0 {
			next.side = 0
			moves = append(moves, move{to: next, fault: "heal"})
		} else if leaders := w.leaders(); len(moves) == 0 && !w.united() { // one takeover has to suffice
			i := slices.Index(leaders[:size], -1)
			next.takeOver(max(i, 0))
			next.unprovable, next.faults = false, faults
			moves = append(moves, move{to: next, who: i, fault: "take over"})
		}
		if w.faults < faults {
			moves = append(moves, w.faultMoves()...)
		}
		for _, m := range moves {
			if m.to.faults == faults {
				m.to.compact()
			}
			if slices.ContainsFunc(path, func(earlier move) bool { return earlier.to == m.to }) {
				t.Fatalf("the rules go round in circles: %v", append(path, m))
			}
			if reasons[m.step.Reason]++; !seen[m.to] {
				seen[m.to] = true
				visit(m.to, append(path, m))
			}
		}
	}
	visit(start, nil)
	delete(reasons, "")
	t.Logf("%d sentinels, %d faults: %d states; reasons to leave: %v", size, faults, len(seen), reasons)
}

// The invariants of decision 11 hold in every order of wipes, replacements, rollbacks, partitions and takeovers.
func TestModel(t *testing.T) {
	for size, faults := range map[int]int{3: 3, 4: 2, 5: 2} {
		t.Run(fmt.Sprint(size), func(t *testing.T) { explore(t, size, faults+*moreFaults) })
	}
}
