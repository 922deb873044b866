package vector

import (
	"math"
	"math/bits"
)

// candidate packs a distance and a slot into one integer that sorts by distance, then by slot.
type candidate uint64

// farthest sorts after every candidate.
const farthest = math.MaxUint64

func makeCandidate(distance float32, p uint32) candidate {
	b := math.Float32bits(distance)
	switch {
	case distance != distance:
		b = math.MaxUint32
	case b>>31 == 1:
		b = ^b
	default:
		b |= 1 << 31
	}
	return candidate(b)<<32 | candidate(p)
}

func (n candidate) slot() uint32 { return uint32(n) }

func (n candidate) distance() float32 {
	b := uint32(n >> 32)
	if b>>31 == 1 {
		return math.Float32frombits(b &^ (1 << 31))
	}
	return math.Float32frombits(^b)
}

// heap is a min-heap of candidates.
type heap []candidate

func (h *heap) push(x candidate) {
	*h = append(*h, x)
	s := *h
	i := len(s) - 1
	for i > 0 {
		parent := (i - 1) / 2
		if s[parent] <= x {
			break
		}
		s[i] = s[parent]
		i = parent
	}
	s[i] = x
}

func (h *heap) pop() candidate {
	s := *h
	first, x := s[0], s[len(s)-1]
	*h = s[:len(s)-1]
	h.replaceTop(x)
	return first
}

// replaceTop replaces the root with x and sifts it down.
func (h *heap) replaceTop(x candidate) {
	s := *h
	if len(s) == 0 {
		return
	}
	i := 0
	for {
		child := 2*i + 1
		if child >= len(s) {
			break
		}
		if child+1 < len(s) { // choose the smaller child without an unpredictable branch
			_, less := bits.Sub64(uint64(s[child+1]), uint64(s[child]), 0)
			child += int(less)
		}
		if s[child] >= x {
			break
		}
		s[i] = s[child]
		i = child
	}
	s[i] = x
}
