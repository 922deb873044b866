package vectors

import (
	"encoding/binary"
	"math"
	"math/bits"
)

// MatrixMax is the maximum number of entries in a REDUCE projection matrix.
const MatrixMax = 16 << 20

// reduce projects vec from Input to Dim dimensions. A vector that needs no projection is returned
// unchanged.
func (s *Set) reduce(vec []byte) []byte {
	const size = 4
	if s.Input == 0 || len(vec) == s.Dim*size && s.Dim != s.Input {
		return vec
	}
	in := make([]float64, 1<<bits.Len(uint(s.Input-1)))
	for i := range s.Input {
		in[i] = float64(math.Float32frombits(binary.LittleEndian.Uint32(vec[i*size:])))
	}
	out := make([]byte, 0, s.Dim*size)
	if s.matrix != nil {
		for i := range s.Dim {
			sum := 0.0
			for j, m := range s.matrix[i*s.Input:][:s.Input] {
				sum += float64(m) * in[j]
			}
			out = binary.LittleEndian.AppendUint32(out, math.Float32bits(float32(sum)))
		}
		return out
	}
	// The default matrix is a truncated Hadamard matrix, so multiply with the fast Walsh–Hadamard
	// transform.
	for step := 1; step < len(in); step *= 2 {
		for i := 0; i < len(in); i += 2 * step {
			for j := i; j < i+step; j++ {
				in[j], in[j+step] = in[j]+in[j+step], in[j]-in[j+step]
			}
		}
	}
	unit := 1 / math.Sqrt(float64(s.Input))
	for i := range s.Dim {
		out = binary.LittleEndian.AppendUint32(out, math.Float32bits(float32(in[i]*unit)))
	}
	return out
}

// matrixAt returns an entry of the default projection matrix, a scaled Hadamard matrix.
func matrixAt(row, column, input int) float32 {
	unit := float32(1 / math.Sqrt(float64(input)))
	if bits.OnesCount(uint(row&column))%2 == 1 {
		return -unit
	}
	return unit
}

// Matrix returns the projection matrix as row-major little-endian float32 values, or nil without
// REDUCE.
func (s *Set) Matrix() []byte {
	if s.Input == 0 {
		return nil
	}
	b := make([]byte, 0, s.Dim*s.Input*4)
	for i := range s.Dim {
		for j := range s.Input {
			m := matrixAt(i, j, s.Input)
			if s.matrix != nil {
				m = s.matrix[i*s.Input+j]
			}
			b = binary.LittleEndian.AppendUint32(b, math.Float32bits(m))
		}
	}
	return b
}

// setMatrix loads a projection matrix and reports whether its size is valid. The matrix is stored only
// if it differs from the default.
func (s *Set) setMatrix(b []byte) bool {
	if s.Input < s.Dim || s.Input*s.Dim > MatrixMax || len(b) != s.Input*s.Dim*4 {
		return false
	}
	isDefault := true
	matrix := make([]float32, s.Input*s.Dim)
	for i := range matrix {
		matrix[i] = math.Float32frombits(binary.LittleEndian.Uint32(b[i*4:]))
		isDefault = isDefault && math.Abs(float64(matrix[i]-matrixAt(i/s.Input, i%s.Input, s.Input))) < 1e-5
	}
	if !isDefault {
		s.matrix = matrix
	}
	return true
}
