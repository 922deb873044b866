package shape

import (
	"cmp"
	"math"
	"slices"
)

// Relation is how a shape that was found lies to the one of a query.
type Relation byte

// The relations. Edges belong to a shape.
const (
	Within Relation = iota
	Contains
	Intersects
	Disjoint
)

// String returns the word of the query language.
func (r Relation) String() string {
	return [...]string{"WITHIN", "CONTAINS", "INTERSECTS", "DISJOINT"}[r]
}

// Holds reports whether a stored shape, in the form of [Shape.AppendTo], lies so to s.
func (r Relation) Holds(stored []byte, s *Shape) bool {
	o := Shape{flat: s.flat}
	o.readBox(stored)
	if !o.box.meets(&s.box) {
		return r == Disjoint
	}
	o.readRings(stored)
	switch r {
	case Within:
		return o.within(s)
	case Contains:
		return s.within(&o)
	case Intersects:
		return o.meets(s)
	}
	return !o.meets(s)
}

// Effort is how many pairs of corners there are to compare with a stored shape.
func (s *Shape) Effort(stored []byte) (n int) {
	for _, ring := range s.rings {
		n += len(ring)
	}
	return n * len(stored) / vecBytes
}

func (s *Shape) isPoint() bool { return len(s.rings[0]) == 1 }

// edges visits the sides of all rings until visit returns false, and reports whether it visited all.
func (s *Shape) edges(visit func(a, b *vec) bool) bool {
	for _, ring := range s.rings {
		for i := range ring {
			if !visit(&ring[i], &ring[(i+1)%len(ring)]) {
				return false
			}
		}
	}
	return true
}

// inside reports whether v lies in the shape, and not outside or in a hole: a line from it to a place far
// outside crosses the sides an odd number of times.
func (s *Shape) inside(v *vec) bool {
	if s.centre.dot(v) <= 0 {
		return false // on the other side of the earth
	}
	out := outside(&s.centre)
	line := v.cross(&out)
	odd := false
	for _, ring := range s.rings {
		a := &ring[len(ring)-1]
		from := line.dot(a) >= 0
		for i := range ring {
			b := &ring[i]
			to := line.dot(b) >= 0
			if from != to {
				if side := a.cross(b); side.dot(v) > 0 == to {
					odd = !odd
				}
			}
			a, from = b, to
		}
	}
	return odd
}

// outside returns a place at a right angle to the centre of a shape, which is smaller than half of the
// earth. On a plane it is infinitely far to the right.
func outside(centre *vec) vec {
	if centre[0] == 0 && centre[1] == 0 {
		return vec{1, 0, 0}
	}
	return vec{-centre[1], centre[0], 0}
}

// touch is how near a place may be to a side to lie on it: less than a hundredth of a millimetre on the
// earth.
const touch = 1e-12

// line is that through two places, without an end.
type line struct {
	vec
	near float64
}

func lineOf(a, b *vec) line {
	l := line{vec: a.cross(b)}
	l.near = touch * touch * l.dot(&l.vec)
	return l
}

// side returns on which side of the line a place is: -1 right, 1 left, 0 on it.
func (l *line) side(v *vec) int {
	switch d := l.dot(v); {
	case d*d <= l.near*v.dot(v):
		return 0
	case d > 0:
		return 1
	}
	return -1
}

// isOn reports whether v lies on the side from a to b, whose line is l.
func (l *line) isOn(v, a, b *vec) bool {
	if l.side(v) != 0 {
		return false
	}
	back, ahead := vec{a[0] - v[0], a[1] - v[1], a[2] - v[2]}, vec{b[0] - v[0], b[1] - v[1], b[2] - v[2]}
	return back.dot(&ahead) <= touch*touch
}

func (s *Shape) onEdge(v *vec) bool {
	return !s.edges(func(a, b *vec) bool {
		l := lineOf(a, b)
		return !l.isOn(v, a, b)
	})
}

// pairs visits a side of s and one of o where the line of the first divides or touches the second, until
// visit returns false.
func (s *Shape) pairs(o *Shape, visit func(l *line, a, b, c, d *vec) bool) bool {
	return s.edges(func(a, b *vec) bool {
		l := lineOf(a, b)
		for _, ring := range o.rings {
			c := &ring[len(ring)-1]
			from := l.side(c)
			for i := range ring {
				d := &ring[i]
				to := l.side(d)
				if (from != to || from == 0) && !visit(&l, a, b, c, d) {
					return false
				}
				c, from = d, to
			}
		}
		return true
	})
}

// crosses reports whether a side crosses another, and does not only touch it.
func (l *line) crosses(a, b, c, d *vec) bool {
	m := lineOf(c, d)
	ofA, ofB, ofC, ofD := m.side(a), m.side(b), l.side(c), l.side(d)
	// If C and B are on different sides, one crosses here what the other crosses on the far side of the earth.
	return ofA*ofB < 0 && ofC*ofD < 0 && ofC == ofB
}

// meets reports whether the shapes have a place in common: edges that do, or one lies in the other.
func (s *Shape) meets(o *Shape) bool {
	return s.inside(&o.rings[0][0]) || o.inside(&s.rings[0][0]) || !s.pairs(o, func(l *line, a, b, c, d *vec) bool {
		m := lineOf(c, d)
		return !l.crosses(a, b, c, d) && !l.isOn(c, a, b) && !l.isOn(d, a, b) && !m.isOn(a, c, d) && !m.isOn(b, c, d)
	})
}

// within reports whether all of s lies in o.
func (s *Shape) within(o *Shape) bool {
	if s.isPoint() || o.isPoint() {
		v := &s.rings[0][0]
		return s.isPoint() && (o.inside(v) || o.onEdge(v))
	}
	return s.pairs(o, func(l *line, a, b, c, d *vec) bool { return !l.crosses(a, b, c, d) }) &&
		s.parts(o, func(v *vec) bool { return o.inside(v) || o.onEdge(v) }) &&
		o.parts(s, func(v *vec) bool { return !s.inside(v) || s.onEdge(v) }) && // else a hole, or a bay, reaches into s
		o.inside(s.inner()) // else s fills a hole
}

// inner returns a place in the shape, right at its edge.
func (s *Shape) inner() *vec {
	a, b := &s.rings[0][0], &s.rings[0][1]
	m, left := s.middle(a, b), a.cross(b)
	if s.flat {
		left[2] = 0
	}
	for _, way := range []float64{1e-6, -1e-6} {
		if v := (vec{m[0] + way*left[0], m[1] + way*left[1], m[2] + way*left[2]}); s.inside(&v) {
			return &v
		}
	}
	return m
}

// parts visits the middle of each part of a side, until visit returns false. The corners of o divide the
// sides, so that a part which crosses no side of o lies in o or outside.
func (s *Shape) parts(o *Shape, visit func(v *vec) bool) bool {
	var stops []vec
	return s.edges(func(a, b *vec) bool {
		stops = append(stops[:0], *a, *b)
		l := lineOf(a, b)
		for _, ring := range o.rings {
			for i := range ring {
				if l.isOn(&ring[i], a, b) {
					stops = append(stops, ring[i])
				}
			}
		}
		slices.SortFunc(stops, func(c, d vec) int { return cmp.Compare(a.far(&c), a.far(&d)) })
		for i := range stops[1:] {
			if c, d := &stops[i], &stops[i+1]; c.far(d) > touch*touch && !visit(s.middle(c, d)) {
				return false
			}
		}
		return true
	})
}

// far returns the square of the distance, through the earth.
func (a *vec) far(b *vec) float64 {
	d := vec{a[0] - b[0], a[1] - b[1], a[2] - b[2]}
	return d.dot(&d)
}

func (s *Shape) middle(a, b *vec) *vec {
	m, size := vec{a[0] + b[0], a[1] + b[1], a[2] + b[2]}, 2.0
	if !s.flat {
		size = math.Sqrt(m.dot(&m))
	}
	return &vec{m[0] / size, m[1] / size, m[2] / size}
}
