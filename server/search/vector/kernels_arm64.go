package vector

// fastKernels returns the NEON kernels, which every arm64 CPU supports.
func fastKernels() kernels {
	return kernels{
		dotFloat32:  inBlocks(64, dotFloat32NEON, plainDotFloat32),
		l2Float32:   inBlocks(64, l2Float32NEON, plainL2Float32),
		dotFloat64:  inBlocks(64, dotFloat64NEON, plainDotFloat64),
		l2Float64:   inBlocks(64, l2Float64NEON, plainL2Float64),
		dotFloat16:  inBlocks(32, dotFloat16NEON, plainDotFloat16),
		l2Float16:   inBlocks(32, l2Float16NEON, plainL2Float16),
		dotBFloat16: inBlocks(32, dotBFloat16NEON, plainDotBFloat16),
		l2BFloat16:  inBlocks(32, l2BFloat16NEON, plainL2BFloat16),
		dotInt8:     inBlocks(32, dotInt8NEON, plainDotInt8),
		hamming:     plainHamming,
	}
}

//go:noescape
func dotFloat32NEON(a, b []byte) float32

//go:noescape
func l2Float32NEON(a, b []byte) float32

//go:noescape
func dotFloat64NEON(a, b []byte) float64

//go:noescape
func l2Float64NEON(a, b []byte) float64

//go:noescape
func dotFloat16NEON(a, b []byte) float32

//go:noescape
func l2Float16NEON(a, b []byte) float32

//go:noescape
func dotBFloat16NEON(a, b []byte) float32

//go:noescape
func l2BFloat16NEON(a, b []byte) float32

//go:noescape
func dotInt8NEON(a, b []byte) int32

// prefetch asks the CPU to load row into its cache.
//
//go:noescape
func prefetch(row []byte)
