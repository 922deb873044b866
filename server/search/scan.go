package search

import "math/bits"

// columnBits is a bitmap with one bit per document in a column page.
type columnBits [pageDocs / 64]uint64

// scanKernels holds functions that scan a column page and clear the bits of out-of-range values. For
// packed columns the range is [low, low+span].
type scanKernels struct {
	codes1 func(w *columnBits, codes *[pageDocs]uint8, low, span uint8)
	codes2 func(w *columnBits, codes *[pageDocs]uint16, low, span uint16)
	codes4 func(w *columnBits, codes *[pageDocs]uint32, low, span uint32)
	raw    func(w *columnBits, values *rawColumn, low, high float64)
}

// genericScans returns the portable Go kernels.
func genericScans() scanKernels {
	return scanKernels{scanCodes[uint8], scanCodes[uint16], scanCodes[uint32], scanRaw}
}

// scanCodes compares without branching, so that the CPU can overlap memory loads.
func scanCodes[T uint8 | uint16 | uint32](w *columnBits, codes *[pageDocs]T, low, span T) {
	for i, rest := range w {
		chunk := (*[64]T)(codes[i*64:])
		for out := rest; out != 0; out &= out - 1 {
			at := bits.TrailingZeros64(out) & 63
			outside := (uint64(span) - uint64(chunk[at]-low)) >> 63
			rest &^= outside << at
		}
		w[i] = rest
	}
}

func scanRaw(w *columnBits, values *rawColumn, low, high float64) {
	for i, rest := range w {
		chunk := (*[64]float64)(values[i*64:])
		for out := rest; out != 0; out &= out - 1 {
			at := bits.TrailingZeros64(out) & 63
			outside := uint64(1)
			if chunk[at] >= low {
				outside = 0
			}
			if chunk[at] > high {
				outside = 1
			}
			rest &^= outside << at
		}
		w[i] = rest
	}
}
