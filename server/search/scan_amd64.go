package search

import (
	"unsafe"

	"golang.org/x/sys/cpu"
)

// fastScans returns the AVX2 kernels if the CPU supports them, and the portable kernels otherwise.
func fastScans() scanKernels {
	if !cpu.X86.HasAVX2 {
		return genericScans()
	}
	return scanKernels{
		codes1: func(w *columnBits, codes *[pageDocs]uint8, low, span uint8) {
			scan1AVX2(w, unsafe.Pointer(codes), uint32(low), uint32(span))
		},
		codes2: func(w *columnBits, codes *[pageDocs]uint16, low, span uint16) {
			scan2AVX2(w, unsafe.Pointer(codes), uint32(low), uint32(span))
		},
		codes4: func(w *columnBits, codes *[pageDocs]uint32, low, span uint32) {
			scan4AVX2(w, unsafe.Pointer(codes), low, span)
		},
		raw: scan8AVX2,
	}
}

//go:noescape
func scan1AVX2(w *columnBits, codes unsafe.Pointer, low, span uint32)

//go:noescape
func scan2AVX2(w *columnBits, codes unsafe.Pointer, low, span uint32)

//go:noescape
func scan4AVX2(w *columnBits, codes unsafe.Pointer, low, span uint32)

//go:noescape
func scan8AVX2(w *columnBits, values *rawColumn, low, high float64)
