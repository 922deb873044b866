// Package bitpack compresses runs of similar integers by bit packing. It uses frame-of-reference
// encoding (offsets from the minimum) or delta encoding, whichever is smaller.
//
// Decoding trusts its input: data not written by [Append] causes a panic or wrong values.
package bitpack

import (
	"encoding/binary"
	"math/bits"
)

// An encoded run starts with a byte that holds the bit width and deltaFlag. Varints follow: the first
// value and the minimum delta if deltaFlag is set, otherwise the minimum value. The packed values come
// last, least significant bit first.
const deltaFlag = 0x80

// Append appends the encoded run to dst. The length of the run is not stored; the caller must record
// it.
func Append(dst []byte, run []int64) []byte {
	if len(run) == 0 {
		return dst
	}
	minValue, step := run[0], int64(0)
	if len(run) > 1 {
		step = run[1] - run[0] // overflow is harmless: decoding wraps around too
	}
	last := run[0]
	for _, n := range run[1:] {
		minValue, step = min(minValue, n), min(step, n-last)
		last = n
	}
	over, stepOver := uint64(run[0]-minValue), uint64(0)
	last = run[0]
	for _, n := range run[1:] {
		over |= uint64(n - minValue)
		stepOver |= uint64(n - last - step)
		last = n
	}
	width, stepWidth := widthOf(over), widthOf(stepOver)
	const deltaOverhead = 9 // bytes allowed for the extra varint in a delta header
	if sizeOf(len(run)-1, stepWidth)+deltaOverhead >= sizeOf(len(run), width) {
		dst = binary.AppendVarint(append(dst, byte(width)), minValue)
		return pack(dst, run, width, minValue, nil)
	}
	dst = binary.AppendVarint(append(dst, deltaFlag|byte(stepWidth)), run[0])
	dst = binary.AppendVarint(dst, step)
	return pack(dst, run[1:], stepWidth, run[0]+step, &step)
}

// widthOf returns the bit width for values whose bitwise OR is n. Up to 57 bits fit in one 8-byte load
// at any bit offset; larger widths are rounded up to 64.
func widthOf(n uint64) int {
	if width := bits.Len64(n); width <= 57 {
		return width
	}
	return 64
}

// sizeOf returns the packed size of n values, in bytes.
func sizeOf(n, width int) int { return (n*width + 7) / 8 }

// pack appends each value minus base, in width bits. If step is not nil, the base for each later value
// is the previous value plus *step.
func pack(dst []byte, run []int64, width int, base int64, step *int64) []byte {
	if width == 0 {
		return dst
	}
	acc, accBits := uint64(0), 0 // bits not yet flushed to dst, and their count
	for _, n := range run {
		over := uint64(n - base)
		acc |= over << accBits
		if accBits += width; accBits >= 64 {
			dst = binary.LittleEndian.AppendUint64(dst, acc)
			accBits -= 64
			acc = over >> (width - accBits)
		}
		if step != nil {
			base = n + *step
		}
	}
	for ; accBits > 0; accBits -= 8 {
		dst = append(dst, byte(acc))
		acc >>= 8
	}
	return dst
}

// Decode decodes a run of exactly len(run) values from src into run, and returns the rest of src.
func Decode(run []int64, src []byte) (rest []byte) {
	if len(run) == 0 {
		return src
	}
	form := src[0]
	base, src := varint(src[1:])
	if form&deltaFlag == 0 {
		src = unpack(run, src, int(form))
		for i := range run {
			run[i] += base
		}
		return src
	}
	step, src := varint(src)
	src = unpack(run[1:], src, int(form&^deltaFlag))
	run[0] = base
	for i := range run[1:] {
		base += run[i+1] + step
		run[i+1] = base
	}
	return src
}

func varint(src []byte) (int64, []byte) {
	n, size := binary.Varint(src)
	return n, src[size:]
}

// unpack undoes pack.
func unpack(run []int64, src []byte, width int) (rest []byte) {
	if width == 0 {
		clear(run)
		return src
	}
	size := sizeOf(len(run), width)
	rest = src[size:]
	mask := uint64(1)<<width - 1
	i, bit := 0, 0
	for ; i < len(run) && bit/8+8 <= len(src); i, bit = i+1, bit+width {
		run[i] = int64(binary.LittleEndian.Uint64(src[bit/8:]) >> (bit % 8) & mask)
	}
	if i == len(run) {
		return rest
	}
	var tail [16]byte // fewer than eight bytes are left
	copy(tail[:], src[bit/8:])
	for bit %= 8; i < len(run); i, bit = i+1, bit+width {
		run[i] = int64(binary.LittleEndian.Uint64(tail[bit/8:]) >> (bit % 8) & mask)
	}
	return rest
}
