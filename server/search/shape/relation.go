package shape

import (
	"cmp"
	"math"
	"slices"
)

// Relation is a spatial predicate between a stored shape and a query shape.
type Relation byte

// Spatial relations. A shape includes its boundary.
const (
	Within Relation = iota
	Contains
	Intersects
	Disjoint
)

// String returns the relation's query keyword.
func (r Relation) String() string {
	return [...]string{"WITHIN", "CONTAINS", "INTERSECTS", "DISJOINT"}[r]
}

// Holds reports whether the stored shape, encoded by [Shape.AppendTo], has relation r to s.
func (r Relation) Holds(stored []byte, s *Shape) bool {
	o := Shape{flat: s.flat}
	o.readBox(stored)
	if !o.box.intersects(&s.box) {
		return r == Disjoint
	}
	o.readRings(stored)
	switch r {
	case Within:
		return o.within(s)
	case Contains:
		return s.within(&o)
	case Intersects:
		return o.intersects(s)
	}
	return !o.intersects(s)
}

// Effort estimates the cost of comparing s with a stored shape, in vertex pairs.
func (s *Shape) Effort(stored []byte) (n int) {
	for _, ring := range s.rings {
		n += len(ring)
	}
	return n * len(stored) / vecBytes
}

func (s *Shape) isPoint() bool { return len(s.rings[0]) == 1 }

// eachEdge visits the edges of all rings until visit returns false, and reports whether it visited all.
func (s *Shape) eachEdge(visit func(a, b *vec) bool) bool {
	for _, ring := range s.rings {
		for i := range ring {
			if !visit(&ring[i], &ring[(i+1)%len(ring)]) {
				return false
			}
		}
	}
	return true
}

// containsPoint reports whether v is inside the shape and not in a hole. It uses ray casting: a ray
// from v to an exterior point must cross an odd number of edges.
func (s *Shape) containsPoint(v *vec) bool {
	if s.center.dot(v) <= 0 {
		return false // in the opposite hemisphere
	}
	out := exteriorPoint(&s.center)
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

// exteriorPoint returns a point 90 degrees from center, which is outside the shape because shapes are
// smaller than a hemisphere. On a plane, it is the point at infinity in the +x direction.
func exteriorPoint(center *vec) vec {
	if center[0] == 0 && center[1] == 0 {
		return vec{1, 0, 0}
	}
	return vec{-center[1], center[0], 0}
}

// epsilon is the tolerance within which a point counts as on an edge: less than 0.01 mm on the earth.
const epsilon = 1e-12

// line is an infinite line or great circle, represented by its normal vector.
type line struct {
	vec
	tolerance float64
}

func lineOf(a, b *vec) line {
	l := line{vec: a.cross(b)}
	l.tolerance = epsilon * epsilon * l.dot(&l.vec)
	return l
}

// side returns -1 if v is right of the line, 1 if it is left of it, and 0 if it is on it.
func (l *line) side(v *vec) int {
	switch d := l.dot(v); {
	case d*d <= l.tolerance*v.dot(v):
		return 0
	case d > 0:
		return 1
	}
	return -1
}

// onSegment reports whether v lies on the segment ab of l.
func (l *line) onSegment(v, a, b *vec) bool {
	if l.side(v) != 0 {
		return false
	}
	back, ahead := vec{a[0] - v[0], a[1] - v[1], a[2] - v[2]}, vec{b[0] - v[0], b[1] - v[1], b[2] - v[2]}
	return back.dot(&ahead) <= epsilon*epsilon
}

func (s *Shape) onEdge(v *vec) bool {
	return !s.eachEdge(func(a, b *vec) bool {
		l := lineOf(a, b)
		return !l.onSegment(v, a, b)
	})
}

// eachEdgePair visits each edge ab of s with each edge cd of o that the line through ab crosses or
// touches, until visit returns false.
func (s *Shape) eachEdgePair(o *Shape, visit func(l *line, a, b, c, d *vec) bool) bool {
	return s.eachEdge(func(a, b *vec) bool {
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

// crosses reports whether edge ab properly crosses edge cd, rather than only touching it.
func (l *line) crosses(a, b, c, d *vec) bool {
	m := lineOf(c, d)
	ofA, ofB, ofC, ofD := m.side(a), m.side(b), l.side(c), l.side(d)
	// If ofC != ofB, each arc meets the other's great circle at antipodal points, so the arcs do not
	// cross.
	return ofA*ofB < 0 && ofC*ofD < 0 && ofC == ofB
}

// intersects reports whether the shapes share a point: their edges meet or one contains the other.
func (s *Shape) intersects(o *Shape) bool {
	return s.containsPoint(&o.rings[0][0]) || o.containsPoint(&s.rings[0][0]) || !s.eachEdgePair(o, func(l *line, a, b, c, d *vec) bool {
		m := lineOf(c, d)
		return !l.crosses(a, b, c, d) && !l.onSegment(c, a, b) && !l.onSegment(d, a, b) && !m.onSegment(a, c, d) && !m.onSegment(b, c, d)
	})
}

// within reports whether all of s lies in o.
func (s *Shape) within(o *Shape) bool {
	if s.isPoint() || o.isPoint() {
		v := &s.rings[0][0]
		return s.isPoint() && (o.containsPoint(v) || o.onEdge(v))
	}
	return s.eachEdgePair(o, func(l *line, a, b, c, d *vec) bool { return !l.crosses(a, b, c, d) }) &&
		s.eachSegmentMidpoint(o, func(v *vec) bool { return o.containsPoint(v) || o.onEdge(v) }) &&
		o.eachSegmentMidpoint(s, func(v *vec) bool { return !s.containsPoint(v) || s.onEdge(v) }) && // no hole or concavity of o extends into s
		o.containsPoint(s.interiorPoint()) // s does not exactly fill a hole of o
}

// interiorPoint returns a point just inside the shape's first edge.
func (s *Shape) interiorPoint() *vec {
	a, b := &s.rings[0][0], &s.rings[0][1]
	m, left := s.midpoint(a, b), a.cross(b)
	if s.flat {
		left[2] = 0
	}
	for _, offset := range []float64{1e-6, -1e-6} {
		if v := (vec{m[0] + offset*left[0], m[1] + offset*left[1], m[2] + offset*left[2]}); s.containsPoint(&v) {
			return &v
		}
	}
	return m
}

// eachSegmentMidpoint splits the edges of s at the vertices of o and visits each segment's midpoint
// until visit returns false. A segment that crosses no edge of o is entirely inside or outside o.
func (s *Shape) eachSegmentMidpoint(o *Shape, visit func(v *vec) bool) bool {
	var splits []vec
	return s.eachEdge(func(a, b *vec) bool {
		splits = append(splits[:0], *a, *b)
		l := lineOf(a, b)
		for _, ring := range o.rings {
			for i := range ring {
				if l.onSegment(&ring[i], a, b) {
					splits = append(splits, ring[i])
				}
			}
		}
		slices.SortFunc(splits, func(c, d vec) int { return cmp.Compare(a.distSquared(&c), a.distSquared(&d)) })
		for i := range splits[1:] {
			if c, d := &splits[i], &splits[i+1]; c.distSquared(d) > epsilon*epsilon && !visit(s.midpoint(c, d)) {
				return false
			}
		}
		return true
	})
}

// distSquared returns the squared Euclidean (chord) distance.
func (a *vec) distSquared(b *vec) float64 {
	d := vec{a[0] - b[0], a[1] - b[1], a[2] - b[2]}
	return d.dot(&d)
}

func (s *Shape) midpoint(a, b *vec) *vec {
	m, size := vec{a[0] + b[0], a[1] + b[1], a[2] + b[2]}, 2.0
	if !s.flat {
		size = math.Sqrt(m.dot(&m))
	}
	return &vec{m[0] / size, m[1] / size, m[2] / size}
}
