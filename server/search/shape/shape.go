// Package shape compares points and polygons, on a plane or on the earth. It is pure.
//
// Source: https://redis.io/docs/latest/develop/ai/search-and-query/advanced-concepts/geo/
//
// # One form for both
//
// A place on the earth is the vector from the centre to it, of length 1. A place on a plane is the vector
// (x, y, 1). Three vectors turn left or right as their determinant is positive or negative: this is so for
// lines on a plane, and for great circles on a sphere. All else here follows from it.
package shape

import (
	"encoding/binary"
	"math"
)

// vec is a place.
type vec [3]float64

func (a *vec) cross(b *vec) vec {
	return vec{a[1]*b[2] - a[2]*b[1], a[2]*b[0] - a[0]*b[2], a[0]*b[1] - a[1]*b[0]}
}

func (a *vec) dot(b *vec) float64 { return a[0]*b[0] + a[1]*b[1] + a[2]*b[2] }

// Shape is a point, or a polygon that may have holes.
type Shape struct {
	flat   bool    // it lies on a plane
	rings  [][]vec // the first is the outer one. None repeats its first place. A point is one place
	centre vec     // about the middle; on a plane (0, 0, 1)
	box    box
}

// box is what surrounds a shape.
type box struct{ least, most vec }

func (b *box) add(v *vec, around float64) {
	for i := range v {
		b.least[i], b.most[i] = min(b.least[i], v[i]-around), max(b.most[i], v[i]+around)
	}
}

func (b *box) meets(o *box) bool {
	for i := range b.least {
		if b.least[i] > o.most[i] || o.least[i] > b.most[i] {
			return false
		}
	}
	return true
}

// surround computes the box. The centre must be there.
func (s *Shape) surround() {
	far := math.Inf(1)
	s.box = box{vec{far, far, far}, vec{-far, -far, -far}}
	ring := s.rings[0]
	for i := range ring {
		bulge := 0.0
		if next := &ring[(i+1)%len(ring)]; !s.flat { // a great circle leaves the box of its ends
			d := vec{next[0] - ring[i][0], next[1] - ring[i][1], next[2] - ring[i][2]}
			bulge = d.dot(&d) / 4
		}
		s.box.add(&ring[i], bulge)
		s.box.add(&ring[(i+1)%len(ring)], bulge)
	}
	for i := 0; i < 6 && !s.flat && len(ring) > 1; i++ { // and so does what lies around a pole
		var pole vec
		pole[i/2] = float64(i%2*2 - 1)
		if s.inside(&pole) {
			s.box.add(&pole, 0)
		}
	}
}

// AppendTo appends the shape in the form that [Relation.Holds] reads.
func (s *Shape) AppendTo(dst []byte) []byte {
	dst = append(dst, byte(len(s.rings)))
	for _, v := range []vec{s.centre, s.box.least, s.box.most} {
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
	vecBytes = 24
	headSize = 1 + 3*vecBytes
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

// readBox reads all but the rings.
func (s *Shape) readBox(b []byte) {
	s.centre = readVec(b[1:])
	s.box = box{readVec(b[1+vecBytes:]), readVec(b[1+2*vecBytes:])}
}

func (s *Shape) readRings(b []byte) {
	n := int(b[0])
	for b = b[headSize:]; n > 0; n-- {
		ring := make([]vec, binary.LittleEndian.Uint16(b))
		b = b[2:]
		for i := range ring {
			ring[i], b = readVec(b), b[vecBytes:]
		}
		s.rings = append(s.rings, ring)
	}
}
