package vector

import (
	"encoding/binary"
	"math"
)

var le = binary.LittleEndian

// Append encodes components as type t and appends them to dst. Out-of-range values saturate.
func Append(dst []byte, t Type, components ...float64) []byte {
	for _, x := range components {
		switch t {
		case Float32:
			dst = le.AppendUint32(dst, math.Float32bits(float32(x)))
		case Float64:
			dst = le.AppendUint64(dst, math.Float64bits(x))
		case BFloat16:
			dst = le.AppendUint16(dst, toBFloat16(float32(x)))
		case Float16:
			dst = le.AppendUint16(dst, toFloat16(float32(x)))
		case Int8:
			dst = append(dst, byte(int8(min(max(math.RoundToEven(x), -128), 127))))
		case Uint8:
			dst = append(dst, byte(min(max(math.RoundToEven(x), 0), 255)))
		}
	}
	return dst
}

// component decodes component i of an encoded vector.
func (t Type) component(v []byte, i int) float64 {
	switch t {
	case Float32:
		return float64(math.Float32frombits(le.Uint32(v[i*4:])))
	case Float64:
		return math.Float64frombits(le.Uint64(v[i*8:]))
	case BFloat16:
		return float64(fromBFloat16(le.Uint16(v[i*2:])))
	case Float16:
		return float64(fromFloat16(le.Uint16(v[i*2:])))
	case Int8:
		return float64(int8(v[i]))
	}
	return float64(v[i])
}

func fromBFloat16(h uint16) float32 { return math.Float32frombits(uint32(h) << 16) }

// toBFloat16 rounds to the nearest, ties to even.
func toBFloat16(x float32) uint16 {
	b := math.Float32bits(x)
	if x != x {
		return uint16(b>>16) | 0x40 // keep it a NaN
	}
	return uint16((b + 0x7fff + b>>16&1) >> 16)
}

// A float16 has 1 sign bit, 5 exponent bits and 10 fraction bits.
const (
	halfInf      = 0x7c00
	halfFraction = 0x3ff
)

func fromFloat16(h uint16) float32 {
	sign, rest := uint32(h&0x8000)<<16, uint32(h&0x7fff)
	switch {
	case rest >= halfInf:
		return math.Float32frombits(sign | 0x7f800000 | rest<<13)
	case rest > halfFraction:
		return math.Float32frombits(sign | (rest<<13 + (127-15)<<23))
	}
	return math.Float32frombits(sign | math.Float32bits(float32(rest)*(1.0/(1<<24)))) // subnormal
}

// toFloat16 rounds to the nearest, ties to even.
func toFloat16(x float32) uint16 {
	b := math.Float32bits(x)
	sign, rest := uint16(b>>16&0x8000), b&0x7fffffff
	switch {
	case rest > 0x7f800000:
		return sign | halfInf | 0x200
	case rest >= 0x477ff000: // 65520 and above overflow
		return sign | halfInf
	case rest >= (127-14)<<23:
		rest -= (127 - 15) << 23
		return sign | uint16((rest+0xfff+rest>>13&1)>>13)
	}
	return sign | uint16(math.RoundToEven(float64(math.Float32frombits(rest))*(1<<24)))
}
