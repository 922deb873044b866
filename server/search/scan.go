package search

import "math/bits"

// columnBits has a bit for each document of a column.
type columnBits [pageDocs / 64]uint64

// scans look at all values of a column, and clear the bits of those that are not in a range. That of codes begins
// with low, and the last is span behind it.
type scans struct {
	codes1 func(w *columnBits, codes *[pageDocs]uint8, low, span uint8)
	codes2 func(w *columnBits, codes *[pageDocs]uint16, low, span uint16)
	codes4 func(w *columnBits, codes *[pageDocs]uint32, low, span uint32)
	loose  func(w *columnBits, values *loose, low, high float64)
}

// plainScans returns those in plain Go.
func plainScans() scans {
	return scans{scanCodes[uint8], scanCodes[uint16], scanCodes[uint32], scanLoose}
}

// scanCodes has no branches, so that the processor gets the next codes while it waits for this one.
func scanCodes[T uint8 | uint16 | uint32](w *columnBits, codes *[pageDocs]T, low, span T) {
	for i, rest := range w {
		some := (*[64]T)(codes[i*64:])
		for out := rest; out != 0; out &= out - 1 {
			at := bits.TrailingZeros64(out) & 63
			beyond := (uint64(span) - uint64(some[at]-low)) >> 63
			rest &^= beyond << at
		}
		w[i] = rest
	}
}

func scanLoose(w *columnBits, values *loose, low, high float64) {
	for i, rest := range w {
		some := (*[64]float64)(values[i*64:])
		for out := rest; out != 0; out &= out - 1 {
			at := bits.TrailingZeros64(out) & 63
			beyond := uint64(1)
			if some[at] >= low {
				beyond = 0
			}
			if some[at] > high {
				beyond = 1
			}
			rest &^= beyond << at
		}
		w[i] = rest
	}
}
