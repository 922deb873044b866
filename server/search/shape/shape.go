// Package shape evaluates spatial predicates on points and polygons, in planar or spherical
// coordinates. It performs no I/O.
//
// Source: https://redis.io/docs/latest/develop/ai/search-and-query/advanced-concepts/geo/
//
// # Representation
//
// A point on the sphere is a 3-D unit vector. A point on the plane is the homogeneous vector (x, y, 1).
// In both cases the sign of the determinant of three points gives their orientation (left or right
// turn), so the same algorithms work for straight lines and great circles.
package shape

import (
	"encoding/binary"
	"math"
)

// vec is a point as a 3-D vector.
type vec [3]float64

func (a *vec) cross(b *vec) vec {
	return vec{a[1]*b[2] - a[2]*b[1], a[2]*b[0] - a[0]*b[2], a[0]*b[1] - a[1]*b[0]}
}

func (a *vec) dot(b *vec) float64 { return a[0]*b[0] + a[1]*b[1] + a[2]*b[2] }

// Shape is a point, or a polygon that may have holes.
type Shape struct {
	flat   bool    // planar rather than spherical
	rings  [][]vec // outer ring first, without closing vertices; a point is a one-vertex ring
	center vec     // approximate center direction; (0, 0, 1) if flat
	box    box
}

// box is an axis-aligned bounding box.
type box struct{ lo, hi vec }

func (b *box) add(v *vec, margin float64) {
	for i := range v {
		b.lo[i], b.hi[i] = min(b.lo[i], v[i]-margin), max(b.hi[i], v[i]+margin)
	}
}

func (b *box) intersects(o *box) bool {
	for i := range b.lo {
		if b.lo[i] > o.hi[i] || o.lo[i] > b.hi[i] {
			return false
		}
	}
	return true
}

// computeBox computes the bounding box. s.center must already be set.
func (s *Shape) computeBox() {
	inf := math.Inf(1)
	s.box = box{vec{inf, inf, inf}, vec{-inf, -inf, -inf}}
	ring := s.rings[0]
	for i := range ring {
		bulge := 0.0
		if next := &ring[(i+1)%len(ring)]; !s.flat { // an arc bulges beyond the box of its endpoints
			d := vec{next[0] - ring[i][0], next[1] - ring[i][1], next[2] - ring[i][2]}
			bulge = d.dot(&d) / 4
		}
		s.box.add(&ring[i], bulge)
		s.box.add(&ring[(i+1)%len(ring)], bulge)
	}
	for i := 0; i < 6 && !s.flat && len(ring) > 1; i++ { // the interior may contain the sphere's extreme point on an axis
		var pole vec
		pole[i/2] = float64(i%2*2 - 1)
		if s.containsPoint(&pole) {
			s.box.add(&pole, 0)
		}
	}
}

// AppendTo appends the binary encoding that [Relation.Holds] reads.
func (s *Shape) AppendTo(dst []byte) []byte {
	dst = append(dst, byte(len(s.rings)))
	for _, v := range []vec{s.center, s.box.lo, s.box.hi} {
		dst = v.appendTo(dst)
	}
	for _, ring := range s.rings {
		dst = binary.LittleEndian.AppendUint16(dst, uint16(len(ring)))
		for i := range ring {
			dst = ring[i].appendTo(dst)
		}
	}
	return dst
}

const (
	vecBytes   = 24
	headerSize = 1 + 3*vecBytes
)

func (a *vec) appendTo(dst []byte) []byte {
	for _, x := range a {
		dst = binary.LittleEndian.AppendUint64(dst, math.Float64bits(x))
	}
	return dst
}

func readVec(b []byte) (v vec) {
	for i := range v {
		v[i] = math.Float64frombits(binary.LittleEndian.Uint64(b[8*i:]))
	}
	return v
}

// readBox decodes only the header: the center and bounding box.
func (s *Shape) readBox(b []byte) {
	s.center = readVec(b[1:])
	s.box = box{readVec(b[1+vecBytes:]), readVec(b[1+2*vecBytes:])}
}

func (s *Shape) readRings(b []byte) {
	n := int(b[0])
	for b = b[headerSize:]; n > 0; n-- {
		ring := make([]vec, binary.LittleEndian.Uint16(b))
		b = b[2:]
		for i := range ring {
			ring[i], b = readVec(b), b[vecBytes:]
		}
		s.rings = append(s.rings, ring)
	}
}
