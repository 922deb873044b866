package vector

import (
	"math"
	"math/bits"
)

// near is a place with its distance from something: the nearer, the smaller. Equal distances
// are in the order of the places.
type near uint64

// farthest is beyond all others.
const farthest = math.MaxUint64

func nearAt(distance float32, p uint32) near {
	b := math.Float32bits(distance)
	switch {
	case distance != distance:
		b = math.MaxUint32
	case b>>31 == 1:
		b = ^b
	default:
		b |= 1 << 31
	}
	return near(b)<<32 | near(p)
}

func (n near) place() uint32 { return uint32(n) }

func (n near) distance() float32 {
	b := uint32(n >> 32)
	if b>>31 == 1 {
		return math.Float32frombits(b &^ (1 << 31))
	}
	return math.Float32frombits(^b)
}

// heap has the smallest one first.
type heap []near

func (h *heap) push(x near) {
	*h = append(*h, x)
	s := *h
	i := len(s) - 1
	for i > 0 {
		up := (i - 1) / 2
		if s[up] <= x {
			break
		}
		s[i] = s[up]
		i = up
	}
	s[i] = x
}

func (h *heap) pop() near {
	s := *h
	first, x := s[0], s[len(s)-1]
	*h = s[:len(s)-1]
	h.sink(x)
	return first
}

// sink puts x in the place of the first one, which is gone.
func (h *heap) sink(x near) {
	s := *h
	if len(s) == 0 {
		return
	}
	i := 0
	for {
		down := 2*i + 1
		if down >= len(s) {
			break
		}
		if down+1 < len(s) { // without a branch on the comparison, which is unpredictable
			_, less := bits.Sub64(uint64(s[down+1]), uint64(s[down]), 0)
			down += int(less)
		}
		if s[down] >= x {
			break
		}
		s[i] = s[down]
		i = down
	}
	s[i] = x
}
