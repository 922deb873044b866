package json

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
)

const (
	// A path may read workMin bytes, some tenths of a second, and a large document
	// workTimes: .. reads a value for each level that it lies deep.
	workMin   = 1 << 26
	workTimes = 16

	// How many bytes stand for coming to a value, and for looking at a condition of a filter.
	visitWork     = 16
	conditionWork = 64

	// MatchesMax is how many places a command may change.
	MatchesMax = 1 << 20
)

var (
	errWork = errors.New("the path takes too long: it reads the document again and again")
	// ErrMatches says that a path matches more than MatchesMax values.
	ErrMatches = fmt.Errorf("the path matches more than %d values", MatchesMax)
	errStopped = errors.New("stopped")
)

// Place says where a value lies in a document: its number among the members at each level.
type Place []int32

// Each visits what the path names in the document root, until visit returns false. place is
// valid during the call. The error says that the path names too much.
func (p *Path) Each(root Value, visit func(place Place, v Value) bool) error {
	w := walker{root: root, visit: visit, work: workMin + workTimes*root.Size()}
	var err error
	if p.result != nil {
		w.calculate(p.result)
	} else {
		err = w.walk(root, p.steps)
	}
	switch {
	case err == errStopped:
		return nil
	case err == nil && w.work < 0: // a filter had to give up
		return errWork
	}
	return err
}

// First returns the first match.
func (p *Path) First(root Value) (v Value, ok bool, err error) {
	if p.Static {
		v, ok = follow(root, p.steps)
		return v, ok, nil
	}
	err = p.Each(root, func(_ Place, match Value) bool {
		v, ok = match, true
		return false
	})
	return v, ok, err
}

// follow returns the match of a static path.
func follow(v Value, steps []step) (Value, bool) {
	var room [8]int32
	v, _, ok := locate(v, steps, room[:0])
	return v, ok
}

// locate is walk for a static path. It appends where the match lies to place.
func locate(v Value, steps []step, place Place) (Value, Place, bool) {
	for i := range steps {
		s, at, ok := &steps[i], -1, true
		switch t := v.Type(); {
		case t == Object && len(s.names) == 1:
			at, v = v.Member(s.names[0])
		case t == Array && len(s.places) == 1:
			if at = s.places[0]; at < 0 { // from the end
				at += v.Len()
			}
			if at >= 0 {
				v, ok = v.At(at)
			}
		}
		if at < 0 || !ok {
			return Value{}, nil, false
		}
		place = append(place, int32(at))
	}
	return v, place, true
}

type walker struct {
	root  Value
	place Place
	visit func(Place, Value) bool
	work  int // bytes left to read
}

// walk visits what steps name in v.
func (w *walker) walk(v Value, steps []step) error {
	if w.work -= v.ownSize() + visitWork; w.work < 0 {
		return errWork
	}
	if len(steps) == 0 {
		if !w.visit(w.place, v) {
			return errStopped
		}
		return nil
	}
	if !v.IsContainer() {
		return nil
	}
	s := &steps[0]
	if err := w.selected(v, s, steps[1:]); err != nil || !s.below {
		return err
	}
	return w.members(v, func(member Value) (bool, []step) { return member.IsContainer(), steps })
}

// into walks on in member i of a value.
func (w *walker) into(i int, member Value, steps []step) error {
	w.place = append(w.place, int32(i))
	err := w.walk(member, steps)
	w.place = w.place[:len(w.place)-1]
	return err
}

// members walks on in those members that choose wants, with the steps that it returns.
func (w *walker) members(v Value, choose func(Value) (bool, []step)) (err error) {
	v.Each(func(i int, _ []byte, member Value) bool {
		if wanted, steps := choose(member); wanted {
			err = w.into(i, member, steps)
		}
		return err == nil
	})
	return err
}

// selected walks on in those members that s selects.
func (w *walker) selected(v Value, s *step, rest []step) error {
	switch {
	case s.all:
		return w.members(v, func(Value) (bool, []step) { return true, rest })
	case s.filter != nil:
		return w.members(v, func(member Value) (bool, []step) { return w.holds(s.filter, member), rest })
	case v.Type() == Object:
		for n, name := range s.names {
			if err := w.again(n, v); err != nil {
				return err
			}
			if i, member := v.Member(name); i >= 0 {
				if err := w.into(i, member, rest); err != nil {
					return err
				}
			}
		}
		return nil
	case s.slice != nil:
		from, to := s.slice.bounds(v.Len())
		i := -1
		return w.members(v, func(Value) (bool, []step) {
			i++
			return i >= from && i < to && (i-from)%s.slice.every == 0, rest
		})
	}
	for n, i := range s.places {
		if err := w.again(n, v); err != nil {
			return err
		}
		if i < 0 {
			i += v.Len()
		}
		if i < 0 {
			continue
		}
		if member, ok := v.At(i); ok {
			if err := w.into(i, member, rest); err != nil {
				return err
			}
		}
	}
	return nil
}

// again counts the work of looking for another member of v: number n of a step, from zero.
func (w *walker) again(n int, v Value) error {
	if n > 0 {
		w.work -= min(v.ownSize(), TextMax)
	}
	if w.work < 0 {
		return errWork
	}
	return nil
}

// bounds returns which elements of n the slice takes.
func (s *slice) bounds(n int) (from, to int) {
	to = n
	if s.from != nil {
		from = inArray(*s.from, n)
	}
	if s.to != nil {
		to = inArray(*s.to, n)
	}
	return from, to
}

// inArray brings i, which counts from the end if it is negative, between 0 and n.
func inArray(i, n int) int {
	if i < 0 {
		i += n
	}
	return min(max(i, 0), n)
}

// Matches are the places of a document that a path names, in the order of the path.
type Matches struct {
	places []int32
	ends   []int // of each place in places
	// from and to are where a single match lies in the text of a document that is no tree; 0
	// and 0 if that is not known.
	from, to int
	room     struct { // for the place of a single match
		place [4]int32
		end   [1]int
	}
}

// Find returns all matches, each once: $..a..b may come to a value in several ways.
func (p *Path) Find(root Value) (*Matches, error) {
	return p.FindIf(root, func(Value) bool { return true })
}

// FindIf is Find for those matches that wanted wants; it is asked once for each match.
func (p *Path) FindIf(root Value, wanted func(Value) bool) (*Matches, error) {
	if p.Static {
		m := &Matches{}
		v, place, ok := locate(root, p.steps, m.room.place[:0])
		if !ok || !wanted(v) {
			return m, nil
		}
		m.places, m.ends = place, append(m.room.end[:0], len(place))
		if root.node == nil { // v is a part of the same text
			m.from = cap(root.text) - cap(v.text)
			m.to = m.from + len(v.text)
		}
		return m, nil
	}
	m, values := &Matches{}, []Value(nil)
	err := p.Each(root, func(place Place, v Value) bool {
		m.places = append(m.places, place...)
		m.ends = append(m.ends, len(m.places))
		values = append(values, v)
		return len(m.ends) <= MatchesMax
	})
	if err == nil && m.Len() > MatchesMax {
		err = ErrMatches
	}
	if err != nil {
		return nil, err
	}
	return m.only(m.repeated(), func(i int) bool { return wanted(values[i]) }), nil
}

// Outermost returns those matches that do not lie in others.
func (m *Matches) Outermost() *Matches {
	if m.Len() < 2 {
		return m
	}
	inside := make(map[int]bool)
	var outer Place
	for n, i := range m.sorted() {
		if place := m.At(i); n > 0 && len(place) >= len(outer) && slices.Equal(place[:len(outer)], outer) {
			inside[i] = true
		} else {
			outer = place
		}
	}
	return m.only(nil, func(i int) bool { return !inside[i] })
}

// sorted returns the numbers of the matches in the order of their places.
func (m *Matches) sorted() []int {
	order := make([]int, m.Len())
	for i := range order {
		order[i] = i
	}
	if len(order) > 1 {
		slices.SortFunc(order, func(a, b int) int {
			return cmp.Or(slices.Compare(m.At(a), m.At(b)), a-b)
		})
	}
	return order
}

// repeated returns which matches come a second time.
func (m *Matches) repeated() (again map[int]bool) {
	order := m.sorted()
	for i := 1; i < len(order); i++ {
		if slices.Equal(m.At(order[i-1]), m.At(order[i])) {
			if again == nil {
				again = make(map[int]bool)
			}
			again[order[i]] = true
		}
	}
	return again
}

// only returns the matches that are not left out and that wanted wants.
func (m *Matches) only(left map[int]bool, wanted func(i int) bool) *Matches {
	some := &Matches{}
	for i := range m.Len() {
		if !left[i] && wanted(i) {
			some.places = append(some.places, m.At(i)...)
			some.ends = append(some.ends, len(some.places))
		}
	}
	return some
}

// Len returns the number of matches.
func (m *Matches) Len() int { return len(m.ends) }

// Depth returns how many levels the deepest match lies below the root.
func (m *Matches) Depth() int {
	depth := 0
	for i := range m.ends {
		depth = max(depth, len(m.At(i)))
	}
	return depth
}

// At returns the place of match i.
func (m *Matches) At(i int) Place {
	from := 0
	if i > 0 {
		from = m.ends[i-1]
	}
	return m.places[from:m.ends[i]]
}
