package json

import (
	"encoding/binary"
	"errors"
	"math"
	"strconv"
	"unicode/utf8"
)

var errCBOR = errors.New("invalid CBOR")

// FromCBOR converts a CBOR document (RFC 8949) to canonical JSON. It supports typed arrays (RFC 8746).
func FromCBOR(data []byte) ([]byte, error) {
	c := cborReader{data: data}
	text, err := c.value(nil, 0)
	if err != nil {
		return nil, err
	}
	if len(c.data) > 0 {
		return nil, errCBOR
	}
	return Append(nil, text) // removes duplicate keys
}

type cborReader struct{ data []byte }

// The major types of CBOR.
const (
	cborUint = iota
	cborNegative
	cborBytes
	cborText
	cborArray
	cborMap
	cborTag
	cborSimple
)

// head reads the initial byte of a CBOR item and its argument.
func (c *cborReader) head() (major, info byte, n uint64, err error) {
	if len(c.data) == 0 {
		return 0, 0, 0, errCBOR
	}
	major, info = c.data[0]>>5, c.data[0]&31
	c.data = c.data[1:]
	if info < 24 {
		return major, info, uint64(info), nil
	}
	size := 1 << (info - 24)
	if info > 27 || len(c.data) < size {
		return 0, 0, 0, errCBOR
	}
	for _, b := range c.data[:size] {
		n = n<<8 | uint64(b)
	}
	c.data = c.data[size:]
	return major, info, n, nil
}

func (c *cborReader) take(n uint64) ([]byte, error) {
	if n > uint64(len(c.data)) {
		return nil, errCBOR
	}
	taken := c.data[:n]
	c.data = c.data[n:]
	return taken, nil
}

func (c *cborReader) value(dst []byte, depth int) ([]byte, error) {
	major, info, n, err := c.head()
	if err != nil || depth > DepthMax {
		return dst, errCBOR
	}
	switch major {
	case cborUint:
		return strconv.AppendUint(dst, n, 10), nil
	case cborNegative:
		if n > math.MaxInt64 {
			return AppendFloat(dst, -1-float64(n)), nil
		}
		return strconv.AppendInt(dst, -1-int64(n), 10), nil
	case cborText:
		return c.string(dst, n)
	case cborArray, cborMap:
		return c.members(dst, n, major == cborMap, depth)
	case cborTag:
		return c.typed(dst, n)
	case cborSimple:
		return cborSimpleValue(dst, info, n)
	}
	return dst, errCBOR
}

func (c *cborReader) string(dst []byte, n uint64) ([]byte, error) {
	s, err := c.take(n)
	if err != nil || !utf8.Valid(s) {
		return dst, errCBOR
	}
	return Quote(dst, s), nil
}

func (c *cborReader) members(dst []byte, n uint64, isObject bool, depth int) ([]byte, error) {
	open, end := byte('['), byte(']')
	if isObject {
		open, end = '{', '}'
	}
	dst = append(dst, open)
	for i := range n {
		if i > 0 {
			dst = append(dst, ',')
		}
		var err error
		if isObject {
			major, _, size, headErr := c.head()
			if headErr != nil || major != cborText {
				return dst, errCBOR
			}
			if dst, err = c.string(dst, size); err != nil {
				return dst, err
			}
			dst = append(dst, ':')
		}
		if dst, err = c.value(dst, depth+1); err != nil {
			return dst, err
		}
	}
	return append(dst, end), nil
}

func cborSimpleValue(dst []byte, info byte, n uint64) ([]byte, error) {
	f := 0.0
	switch info {
	case 20, 21:
		return strconv.AppendBool(dst, info == 21), nil
	case 22, 23:
		return append(dst, "null"...), nil
	case 25:
		f = decodeFloat16(uint16(n))
	case 26:
		f = float64(math.Float32frombits(uint32(n)))
	case 27:
		f = math.Float64frombits(n)
	default:
		return dst, errCBOR
	}
	return finite(dst, f)
}

func finite(dst []byte, f float64) ([]byte, error) {
	if math.IsNaN(f) || math.IsInf(f, 0) {
		return dst, errCBOR
	}
	return AppendFloat(dst, f), nil
}

// decodeFloat16 decodes an IEEE 754 half-precision float.
func decodeFloat16(b uint16) float64 {
	exponent, fraction := int(b>>10&31), float64(b&1023)
	var f float64
	switch exponent {
	case 0:
		f = math.Ldexp(fraction, -24)
	case 31:
		return math.Inf(1)
	default:
		f = math.Ldexp(1024+fraction, exponent-25)
	}
	if b>>15 == 1 {
		f = -f
	}
	return f
}

// typedArrays maps each typed-array tag to its element size and a function that formats one element as
// JSON.
var typedArrays = map[uint64]struct {
	size  int
	write func(dst, element []byte) ([]byte, error)
}{
	64: {1, func(dst, e []byte) ([]byte, error) { return strconv.AppendUint(dst, uint64(e[0]), 10), nil }},
	72: {1, func(dst, e []byte) ([]byte, error) { return strconv.AppendInt(dst, int64(int8(e[0])), 10), nil }},
	69: {2, func(dst, e []byte) ([]byte, error) {
		return strconv.AppendUint(dst, uint64(binary.LittleEndian.Uint16(e)), 10), nil
	}},
	77: {2, func(dst, e []byte) ([]byte, error) {
		return strconv.AppendInt(dst, int64(int16(binary.LittleEndian.Uint16(e))), 10), nil
	}},
	70: {4, func(dst, e []byte) ([]byte, error) {
		return strconv.AppendUint(dst, uint64(binary.LittleEndian.Uint32(e)), 10), nil
	}},
	78: {4, func(dst, e []byte) ([]byte, error) {
		return strconv.AppendInt(dst, int64(int32(binary.LittleEndian.Uint32(e))), 10), nil
	}},
	71: {8, func(dst, e []byte) ([]byte, error) {
		return strconv.AppendUint(dst, binary.LittleEndian.Uint64(e), 10), nil
	}},
	79: {8, func(dst, e []byte) ([]byte, error) {
		return strconv.AppendInt(dst, int64(binary.LittleEndian.Uint64(e)), 10), nil
	}},
	84: {2, func(dst, e []byte) ([]byte, error) { return finite(dst, decodeFloat16(binary.LittleEndian.Uint16(e))) }},
	85: {4, func(dst, e []byte) ([]byte, error) {
		return finite(dst, float64(math.Float32frombits(binary.LittleEndian.Uint32(e))))
	}},
	86: {8, func(dst, e []byte) ([]byte, error) {
		return finite(dst, math.Float64frombits(binary.LittleEndian.Uint64(e)))
	}},
	0x10000: {2, func(dst, e []byte) ([]byte, error) { // bfloat16
		return finite(dst, float64(math.Float32frombits(uint32(binary.LittleEndian.Uint16(e))<<16)))
	}},
}

func (c *cborReader) typed(dst []byte, tag uint64) ([]byte, error) {
	kind, ok := typedArrays[tag]
	major, _, n, err := c.head()
	if !ok || err != nil || major != cborBytes || n%uint64(kind.size) != 0 {
		return dst, errCBOR
	}
	elements, err := c.take(n)
	if err != nil {
		return dst, err
	}
	dst = append(dst, '[')
	for i := 0; i < len(elements); i += kind.size {
		if i > 0 {
			dst = append(dst, ',')
		}
		if dst, err = kind.write(dst, elements[i:i+kind.size]); err != nil {
			return dst, err
		}
	}
	return append(dst, ']'), nil
}
