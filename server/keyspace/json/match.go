package json

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
)

const (
	// Path evaluation has a work budget, measured in bytes read: baseBudget (a few hundred
	// milliseconds) plus budgetPerByte times the document size. Recursive descent (..) reads a value
	// once per nesting level.
	baseBudget    = 1 << 26
	budgetPerByte = 16

	// Budget charged for visiting a value and for evaluating a filter condition.
	visitWork     = 16
	conditionWork = 64

	// MatchesMax is the maximum number of values that one command may modify.
	MatchesMax = 1 << 20
)

var (
	errWorkLimit = errors.New("the path takes too long: evaluation exceeded the work limit")
	// ErrMatches is returned when a path matches more than MatchesMax values.
	ErrMatches = fmt.Errorf("the path matches more than %d values", MatchesMax)
	errStopped = errors.New("stopped")
)

// Place is the position of a value in a document: its member index at each nesting level.
type Place []int32

// Each calls visit for each match in root until it returns false. pos is valid only during the call.
// Each returns an error if evaluation exceeds the work budget.
func (p *Path) Each(root Value, visit func(pos Place, v Value) bool) error {
	w := walker{root: root, visit: visit, budget: baseBudget + budgetPerByte*root.Size()}
	var err error
	if p.result != nil {
		w.evalQuery(p.result)
	} else {
		err = w.walk(root, p.steps)
	}
	switch {
	case err == errStopped:
		return nil
	case err == nil && w.budget < 0: // a filter exhausted the budget
		return errWorkLimit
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

// follow returns the value that steps select in v. The path must be static: it can match at most once.
func follow(v Value, steps []step) (Value, bool) {
	var scratch [8]int32
	v, _, ok := locate(v, steps, scratch[:0])
	return v, ok
}

// locate resolves a static path (one with at most one match) and appends the position of the match to
// pos.
func locate(v Value, steps []step, pos Place) (Value, Place, bool) {
	for i := range steps {
		s, at, ok := &steps[i], -1, true
		switch t := v.Type(); {
		case t == Object && len(s.names) == 1:
			at, v = v.Member(s.names[0])
		case t == Array && len(s.indexes) == 1:
			if at = s.indexes[0]; at < 0 { // a negative index counts from the end
				at += v.Len()
			}
			if at >= 0 {
				v, ok = v.At(at)
			}
		}
		if at < 0 || !ok {
			return Value{}, nil, false
		}
		pos = append(pos, int32(at))
	}
	return v, pos, true
}

type walker struct {
	root   Value
	pos    Place
	visit  func(Place, Value) bool
	budget int // remaining work, in bytes read
}

// walk visits the matches of steps in v.
func (w *walker) walk(v Value, steps []step) error {
	if w.budget -= v.ownSize() + visitWork; w.budget < 0 {
		return errWorkLimit
	}
	if len(steps) == 0 {
		if !w.visit(w.pos, v) {
			return errStopped
		}
		return nil
	}
	if !v.IsContainer() {
		return nil
	}
	s := &steps[0]
	if err := w.applySelector(v, s, steps[1:]); err != nil || !s.recursive {
		return err
	}
	return w.members(v, func(member Value) (bool, []step) { return member.IsContainer(), steps })
}

// descend continues the walk in member, whose index is i.
func (w *walker) descend(i int, member Value, steps []step) error {
	w.pos = append(w.pos, int32(i))
	err := w.walk(member, steps)
	w.pos = w.pos[:len(w.pos)-1]
	return err
}

// members descends into each member that choose accepts, using the steps it returns.
func (w *walker) members(v Value, choose func(Value) (bool, []step)) (err error) {
	v.Each(func(i int, _ []byte, member Value) bool {
		if wanted, steps := choose(member); wanted {
			err = w.descend(i, member, steps)
		}
		return err == nil
	})
	return err
}

// applySelector descends into the members of v that s selects.
func (w *walker) applySelector(v Value, s *step, rest []step) error {
	switch {
	case s.wildcard:
		return w.members(v, func(Value) (bool, []step) { return true, rest })
	case s.filter != nil:
		return w.members(v, func(member Value) (bool, []step) { return w.evalCondition(s.filter, member), rest })
	case v.Type() == Object:
		for n, name := range s.names {
			if err := w.chargeLookup(n, v); err != nil {
				return err
			}
			if i, member := v.Member(name); i >= 0 {
				if err := w.descend(i, member, rest); err != nil {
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
			return i >= from && i < to && (i-from)%s.slice.stride == 0, rest
		})
	}
	for n, i := range s.indexes {
		if err := w.chargeLookup(n, v); err != nil {
			return err
		}
		if i < 0 {
			i += v.Len()
		}
		if i < 0 {
			continue
		}
		if member, ok := v.At(i); ok {
			if err := w.descend(i, member, rest); err != nil {
				return err
			}
		}
	}
	return nil
}

// chargeLookup charges the work budget for the n-th key or index that one path segment, such as
// [1,2,3], looks up in v. walk has already charged for lookup 0.
func (w *walker) chargeLookup(n int, v Value) error {
	if n > 0 {
		w.budget -= min(v.ownSize(), TextMax)
	}
	if w.budget < 0 {
		return errWorkLimit
	}
	return nil
}

// bounds returns the range [from, to) that the slice selects in an array of n elements.
func (s *slice) bounds(n int) (from, to int) {
	to = n
	if s.from != nil {
		from = clampIndex(*s.from, n)
	}
	if s.to != nil {
		to = clampIndex(*s.to, n)
	}
	return from, to
}

// clampIndex resolves a negative index from the end and clamps the result to [0, n].
func clampIndex(i, n int) int {
	if i < 0 {
		i += n
	}
	return min(max(i, 0), n)
}

// Matches holds the positions that a path matched, in evaluation order.
type Matches struct {
	indexes []int32
	ends    []int // end offset of each position in indexes
	// from and to are the byte range of a single match in a flat document, or both 0 if unknown.
	from, to int
	inline   struct { // avoids allocations for a single match
		place [4]int32
		end   [1]int
	}
}

// Find returns all matches without duplicates. A path such as $..a..b can reach a value more than once.
func (p *Path) Find(root Value) (*Matches, error) {
	return p.FindIf(root, func(Value) bool { return true })
}

// FindIf is like Find but keeps only the matches accepted by wanted, which is called once per match.
func (p *Path) FindIf(root Value, wanted func(Value) bool) (*Matches, error) {
	if p.Static {
		m := &Matches{}
		v, pos, ok := locate(root, p.steps, m.inline.place[:0])
		if !ok || !wanted(v) {
			return m, nil
		}
		m.indexes, m.ends = pos, append(m.inline.end[:0], len(pos))
		// v.text is a subslice of root.text, so the difference in capacity is its offset.
		if root.node == nil {
			m.from = cap(root.text) - cap(v.text)
			m.to = m.from + len(v.text)
		}
		return m, nil
	}
	m, values := &Matches{}, []Value(nil)
	err := p.Each(root, func(pos Place, v Value) bool {
		m.indexes = append(m.indexes, pos...)
		m.ends = append(m.ends, len(m.indexes))
		values = append(values, v)
		return len(m.ends) <= MatchesMax
	})
	if err == nil && m.Len() > MatchesMax {
		err = ErrMatches
	}
	if err != nil {
		return nil, err
	}
	return m.filter(m.duplicates(), func(i int) bool { return wanted(values[i]) }), nil
}

// Outermost returns the matches that are not nested in another match.
func (m *Matches) Outermost() *Matches {
	if m.Len() < 2 {
		return m
	}
	inside := make(map[int]bool)
	var outer Place
	for n, i := range m.sorted() {
		if pos := m.At(i); n > 0 && len(pos) >= len(outer) && slices.Equal(pos[:len(outer)], outer) {
			inside[i] = true
		} else {
			outer = pos
		}
	}
	return m.filter(nil, func(i int) bool { return !inside[i] })
}

// sorted returns the indexes of the matches in document order.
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

// duplicates returns the indexes of matches that repeat an earlier one.
func (m *Matches) duplicates() (dups map[int]bool) {
	order := m.sorted()
	for i := 1; i < len(order); i++ {
		if slices.Equal(m.At(order[i-1]), m.At(order[i])) {
			if dups == nil {
				dups = make(map[int]bool)
			}
			dups[order[i]] = true
		}
	}
	return dups
}

// filter returns the matches that are not in excluded and that wanted accepts.
func (m *Matches) filter(excluded map[int]bool, wanted func(i int) bool) *Matches {
	kept := &Matches{}
	for i := range m.Len() {
		if !excluded[i] && wanted(i) {
			kept.indexes = append(kept.indexes, m.At(i)...)
			kept.ends = append(kept.ends, len(kept.indexes))
		}
	}
	return kept
}

// Len returns the number of matches.
func (m *Matches) Len() int { return len(m.ends) }

// Depth returns the nesting depth of the deepest match.
func (m *Matches) Depth() int {
	depth := 0
	for i := range m.ends {
		depth = max(depth, len(m.At(i)))
	}
	return depth
}

// At returns the position of match i.
func (m *Matches) At(i int) Place {
	from := 0
	if i > 0 {
		from = m.ends[i-1]
	}
	return m.indexes[from:m.ends[i]]
}
