package runner

import (
	"slices"
	"time"

	"github.com/vedette-ha/vedette/internal/tools/admin"
	"github.com/vedette-ha/vedette/internal/tools/drill"
)

// states remember how each process was at each look. They are for one goroutine.
type states struct{ list []state }

type state struct {
	who, role, is string
	from          time.Time
	looks         int // how many have shown it
}

// see notes what has changed since the last look.
func (s *states) see(at time.Time, p *admin.Snapshot, name string) {
	if m := p.Master(name); m != nil {
		s.node(at, &m.Node)
		for i := range m.Replicas {
			s.node(at, &m.Replicas[i].Node)
		}
	}
	for _, g := range p.Sentinels {
		is := "watching"
		if !g.Answered {
			is = "away"
		}
		s.note(state{who: g.Addr, role: "sentinel", is: is, from: at})
	}
}

func (s *states) node(at time.Time, n *admin.Node) {
	is := "replica"
	switch {
	case !n.Answered:
		is = "away"
	case n.Role == "master":
		is = "master"
	}
	s.note(state{who: n.Addr, role: "node", is: is, from: at})
}

// note adds what is new. Who was away at one look only has closed a connection, as a node does
// whose role changes.
func (s *states) note(now state) {
	i := s.last(now.who)
	if i >= 0 && s.list[i].is == "away" && s.list[i].looks == 1 && now.is != "away" {
		s.list = slices.Delete(s.list, i, i+1)
		i = s.last(now.who)
	}
	if i < 0 || s.list[i].is != now.is {
		s.list = append(s.list, now)
		i = len(s.list) - 1
	}
	s.list[i].looks++
}

// last is the index of somebody's newest state, or -1.
func (s *states) last(who string) int {
	for i := len(s.list) - 1; i >= 0; i-- {
		if s.list[i].who == who {
			return i
		}
	}
	return -1
}

// promoted corrects when a node became a master: the sentinels say so, the next look only
// finds it.
func (s *states) promoted(addr string, at time.Time) {
	for i := range s.list {
		if st := &s.list[i]; st.who == addr && st.is == "master" && st.from.After(at) {
			st.from = at
			return
		}
	}
}

// take returns what was seen from began to ended, and forgets it. How everybody was at the
// first look counts from began.
func (s *states) take(began, zero, ended time.Time) []drill.State {
	all := []drill.State{}
	for i, st := range s.list {
		from, to, first := st.from, ended, true
		for j, other := range s.list {
			switch {
			case other.who != st.who:
			case j < i:
				first = false
			case j > i:
				to = other.from
			}
			if j > i && other.who == st.who {
				break
			}
		}
		if first {
			from = began
		}
		all = append(all, drill.State{Who: st.who, Role: st.role, Is: st.is, From: drill.Millis(from.Sub(zero)), To: drill.Millis(to.Sub(zero))})
	}
	s.list = nil
	return all
}
