package vector

import "golang.org/x/sys/cpu"

// fastKernels returns the assembly kernels if the CPU has AVX2 and FMA. Every such CPU also supports
// float16 conversion (F16C).
func fastKernels() kernels {
	if !cpu.X86.HasAVX2 || !cpu.X86.HasFMA {
		return plainKernels()
	}
	return kernels{
		dotFloat32:  inBlocks(32, dotFloat32AVX2, plainDotFloat32),
		l2Float32:   inBlocks(32, l2Float32AVX2, plainL2Float32),
		dotFloat64:  inBlocks(32, dotFloat64AVX2, plainDotFloat64),
		l2Float64:   inBlocks(32, l2Float64AVX2, plainL2Float64),
		dotFloat16:  inBlocks(16, dotFloat16AVX2, plainDotFloat16),
		l2Float16:   inBlocks(16, l2Float16AVX2, plainL2Float16),
		dotBFloat16: inBlocks(16, dotBFloat16AVX2, plainDotBFloat16),
		l2BFloat16:  inBlocks(16, l2BFloat16AVX2, plainL2BFloat16),
		dotInt8:     inBlocks(16, dotInt8AVX2, plainDotInt8),
		hamming:     plainHamming,

		dotFloat32Batch: dotFloat32BatchAVX2,
		l2Float32Batch:  l2Float32BatchAVX2,
		dotInt8Batch:    dotInt8BatchAVX2,
	}
}

//go:noescape
func dotFloat32AVX2(a, b []byte) float32

//go:noescape
func l2Float32AVX2(a, b []byte) float32

//go:noescape
func dotFloat64AVX2(a, b []byte) float64

//go:noescape
func l2Float64AVX2(a, b []byte) float64

//go:noescape
func dotFloat16AVX2(a, b []byte) float32

//go:noescape
func l2Float16AVX2(a, b []byte) float32

//go:noescape
func dotBFloat16AVX2(a, b []byte) float32

//go:noescape
func l2BFloat16AVX2(a, b []byte) float32

//go:noescape
func dotInt8AVX2(a, b []byte) int32

//go:noescape
func dotFloat32BatchAVX2(query []byte, rows **byte, out *float32, n int)

//go:noescape
func l2Float32BatchAVX2(query []byte, rows **byte, out *float32, n int)

//go:noescape
func dotInt8BatchAVX2(query []byte, rows **byte, out *float32, n int)

// prefetch asks the CPU to load row into its cache.
//
//go:noescape
func prefetch(row []byte)
