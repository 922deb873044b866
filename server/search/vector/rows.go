package vector

import "math"

// kernels is a set of distance functions, selected for the host CPU.
type kernels struct {
	dotFloat32, l2Float32   func(a, b []byte) float32
	dotFloat64, l2Float64   func(a, b []byte) float64
	dotFloat16, l2Float16   func(a, b []byte) float32
	dotBFloat16, l2BFloat16 func(a, b []byte) float32
	dotInt8, hamming        func(a, b []byte) int32

	dotFloat32Batch, l2Float32Batch, dotInt8Batch batchKernel // nil if unavailable
}

func plainKernels() kernels {
	return kernels{
		dotFloat32: plainDotFloat32, l2Float32: plainL2Float32,
		dotFloat64: plainDotFloat64, l2Float64: plainL2Float64,
		dotFloat16: plainDotFloat16, l2Float16: plainL2Float16,
		dotBFloat16: plainDotBFloat16, l2BFloat16: plainL2BFloat16,
		dotInt8: plainDotInt8, hamming: plainHamming,
	}
}

// rows describes the stored format of a vector: its components, followed by up to two 4-byte scalars.
//
//	Cosine            the norm; float components are normalized, Int8 and Uint8 are not
//	Q8                the norm (Cosine) or the quantized sum of squares (L2), then the
//	                  largest magnitude, which is quantized to 127
//	L2, Int8 or Uint8 the sum of squares
type rows struct {
	Options
	size  int // bytes of components
	width int // bytes per row, including scalars
	// distance compares two rows. exact is its double-precision version, set only for Float64.
	distance func(a, b []byte) float32
	exact    func(a, b []byte) float64
	kernels  kernels
	batch    batchKernel // nil if unavailable
}

const scalarBytes = 4

func newRows(o Options, k kernels) *rows {
	r := &rows{Options: o, size: o.Dim * o.Type.Size()}
	scalars := 0
	if o.Metric == Cosine || o.Metric == L2 && o.Type >= Int8 {
		scalars = 1
	}
	switch o.Storage {
	case Q8:
		r.size, scalars = o.Dim, 2
	case Binary:
		r.size = (o.Dim + 63) / 64 * 8
	}
	r.width = r.size + scalars*scalarBytes
	r.distance, r.kernels, r.batch = r.distanceFunc(k), k, r.batchKernel(k)
	return r
}

// distanceFunc returns the distance function for this row format.
func (r *rows) distanceFunc(k kernels) func(a, b []byte) float32 {
	n := r.size
	switch {
	case r.Storage == Q8:
		dot := func(a, b []byte) float32 {
			return float32(k.dotInt8(a[:n], b[:n])) * (scalar(a[n+4:]) / 127) * (scalar(b[n+4:]) / 127)
		}
		if r.Metric == L2 {
			return func(a, b []byte) float32 { return max(0, scalar(a[n:])+scalar(b[n:])-2*dot(a, b)) }
		}
		return func(a, b []byte) float32 { return 1 - dot(a, b) }
	case r.Storage == Binary:
		unit := 2 / float32(r.Dim)
		return func(a, b []byte) float32 { return float32(k.hamming(a[:n], b[:n])) * unit }
	case r.Type == Float64:
		r.exact = func(a, b []byte) float64 { return 1 - k.dotFloat64(a[:n], b[:n]) }
		if r.Metric == L2 {
			r.exact = func(a, b []byte) float64 { return k.l2Float64(a[:n], b[:n]) }
		}
		return func(a, b []byte) float32 { return float32(r.exact(a, b)) }
	case r.Type == Int8:
		return r.byteDistanceFunc(func(a, b []byte) float64 { return float64(k.dotInt8(a, b)) })
	case r.Type == Uint8:
		return r.byteDistanceFunc(func(a, b []byte) float64 { return float64(dotUint8(a, b)) })
	}
	dot, l2 := k.dotFloat32, k.l2Float32
	switch r.Type {
	case Float16:
		dot, l2 = k.dotFloat16, k.l2Float16
	case BFloat16:
		dot, l2 = k.dotBFloat16, k.l2BFloat16
	}
	if r.Metric == L2 {
		return func(a, b []byte) float32 { return l2(a[:n], b[:n]) }
	}
	return func(a, b []byte) float32 { return 1 - dot(a[:n], b[:n]) }
}

func (r *rows) byteDistanceFunc(dot func(a, b []byte) float64) func(a, b []byte) float32 {
	n := r.size
	switch r.Metric {
	case L2:
		return func(a, b []byte) float32 {
			return float32(float64(le.Uint32(a[n:])) + float64(le.Uint32(b[n:])) - 2*dot(a[:n], b[:n]))
		}
	case Cosine:
		return func(a, b []byte) float32 {
			return float32(1 - dot(a[:n], b[:n])/(float64(scalar(a[n:]))*float64(scalar(b[n:]))))
		}
	}
	return func(a, b []byte) float32 { return float32(1 - dot(a[:n], b[:n])) }
}

// clamp removes the rounding errors that put a cosine distance outside its range.
func (r *rows) clamp(distance float64) float64 {
	if r.Metric == Cosine {
		return min(max(distance, 0), 2)
	}
	return distance
}

func scalar(b []byte) float32           { return math.Float32frombits(le.Uint32(b)) }
func putScalar(b []byte, x float32)     { le.PutUint32(b, math.Float32bits(x)) }
func (r *rows) norm(row []byte) float32 { return scalar(row[r.size:]) }

// encode converts an input vector of Dim components into its stored form in row.
func (r *rows) encode(row, vector []byte) {
	squares := 0.0
	if r.width > r.size {
		squares = r.sumSquares(vector)
	}
	if r.Metric != Cosine && r.Storage != Q8 {
		if copy(row, vector); r.width > r.size {
			le.PutUint32(row[r.size:], uint32(squares))
		}
		return
	}
	norm := math.Sqrt(squares)
	if norm == 0 || r.Metric != Cosine {
		norm = 1
	}
	putScalar(row[r.size:], float32(norm))
	switch {
	case r.Storage == Q8:
		r.encodeQ8(row, vector, norm)
	case r.Storage == Binary:
		clear(row[:r.size])
		for i := range r.Dim {
			if r.Type.component(vector, i) > 0 {
				row[i/8] |= 1 << (i % 8)
			}
		}
	case r.Type >= Int8:
		copy(row, vector)
	case r.Type == Float32:
		for i := 0; i < r.size; i += 4 {
			putScalar(row[i:i+4], float32(float64(scalar(vector[i:i+4]))/norm))
		}
	default:
		for i := range r.Dim {
			Append(row[:i*r.Type.Size()], r.Type, r.Type.component(vector, i)/norm)
		}
	}
}

func (r *rows) sumSquares(vector []byte) (sum float64) {
	if r.Type == Float32 { // fast path that avoids a call per component
		for v := vector[:r.Dim*4]; len(v) >= 4; v = v[4:] {
			x := float64(scalar(v))
			sum += x * x
		}
		return sum
	}
	for i := range r.Dim {
		x := r.Type.component(vector, i)
		sum += x * x
	}
	return sum
}

func (r *rows) encodeQ8(row, vector []byte, norm float64) {
	var magnitude uint64 // non-negative floats sort like their bit patterns, with NaN last
	for i := range r.Dim {
		magnitude = max(magnitude, math.Float64bits(r.Type.component(vector, i))&^(1<<63))
	}
	largest := math.Float64frombits(magnitude) / norm
	putScalar(row[r.size+scalarBytes:], float32(largest))
	if largest == 0 || largest != largest {
		clear(row[:r.size])
	} else {
		for i := range r.Dim {
			row[i] = byte(int8(math.Round(r.Type.component(vector, i) / norm * 127 / largest)))
		}
	}
	if r.Metric == L2 {
		unit := largest / 127
		putScalar(row[r.size:], float32(float64(plainDotInt8(row[:r.size], row[:r.size]))*unit*unit))
	}
}

// decode appends the original components of row, subject to quantization and rounding error.
func (r *rows) decode(dst []float64, row []byte) []float64 {
	norm := 1.0
	if r.Metric == Cosine && r.Type < Int8 {
		norm = float64(r.norm(row))
	}
	for i := range r.Dim {
		switch r.Storage {
		case Q8:
			dst = append(dst, float64(int8(row[i]))*float64(scalar(row[r.size+scalarBytes:]))/127*norm)
		case Binary:
			dst = append(dst, float64(row[i/8]>>(i%8)&1)*2-1)
		default:
			dst = append(dst, r.Type.component(row, i)*norm)
		}
	}
	return dst
}
