package search

import (
	"unsafe"

	"golang.org/x/sys/cpu"
)

// fastScans returns those in assembler if the processor has what they need.
func fastScans() scans {
	if !cpu.X86.HasAVX2 {
		return plainScans()
	}
	return scans{
		codes1: func(w *columnBits, codes *[pageDocs]uint8, low, span uint8) {
			scan1AVX2(w, unsafe.Pointer(codes), uint32(low), uint32(span))
		},
		codes2: func(w *columnBits, codes *[pageDocs]uint16, low, span uint16) {
			scan2AVX2(w, unsafe.Pointer(codes), uint32(low), uint32(span))
		},
		codes4: func(w *columnBits, codes *[pageDocs]uint32, low, span uint32) {
			scan4AVX2(w, unsafe.Pointer(codes), low, span)
		},
		loose: scan8AVX2,
	}
}

//go:noescape
func scan1AVX2(w *columnBits, codes unsafe.Pointer, low, span uint32)

//go:noescape
func scan2AVX2(w *columnBits, codes unsafe.Pointer, low, span uint32)

//go:noescape
func scan4AVX2(w *columnBits, codes unsafe.Pointer, low, span uint32)

//go:noescape
func scan8AVX2(w *columnBits, values *loose, low, high float64)
