package hll

import (
	"encoding/binary"
	"errors"
	"math/bits"
)

// ErrCorrupt reports that a sketch's registers cannot be decoded.
var ErrCorrupt = errors.New("hll: corrupt sketch")

const (
	indexBits = 14             // hash bits that select the register
	rankBits  = 64 - indexBits // hash bits scanned for trailing zeros
	// Registers is how many registers a sketch has.
	Registers = 1 << indexBits
	indexMask = Registers - 1

	registerBits = 6
	registerMax  = 1<<registerBits - 1

	headerBytes = 16
	offEncoding = 4
	offCount    = 8
	staleBit    = 0x80 // in the last byte of the cached count; marks the count as invalid

	dense  = 0
	sparse = 1

	// DenseSize is the length of every dense sketch in bytes.
	DenseSize = headerBytes + Registers*registerBits/8
)

var magic = [4]byte{'H', 'Y', 'L', 'L'}

// New returns an empty sparse sketch.
func New() []byte {
	b := make([]byte, headerBytes, 64)
	copy(b, magic[:])
	b[offEncoding] = sparse
	return appendZeros(b, Registers)
}

// Valid reports whether b has a valid header and length. All other functions require this.
func Valid(b []byte) bool {
	if len(b) < headerBytes || [4]byte(b) != magic {
		return false
	}
	return b[offEncoding] == sparse || IsDense(b) && len(b) == DenseSize
}

// IsDense reports whether a sketch is dense.
func IsDense(b []byte) bool { return b[offEncoding] == dense }

// Cached returns the count stored by [Cache], and false if it has been invalidated.
func Cached(b []byte) (uint64, bool) {
	return binary.LittleEndian.Uint64(b[offCount:]), b[headerBytes-1]&staleBit == 0
}

// Cache stores n as the sketch's cached count.
func Cache(b []byte, n uint64) { binary.LittleEndian.PutUint64(b[offCount:], n) }

// Invalidate marks the cached count as stale.
func Invalidate(b []byte) { b[headerBytes-1] |= staleBit }

// Update is the effect of adding an element: Register is raised to at least Rank.
type Update struct {
	Register int
	Rank     uint8
}

// UpdateFor hashes an element and returns its register update.
func UpdateFor(element []byte) Update {
	const seed = 0xadc83b19
	h := murmur64A(element, seed)
	rank := bits.TrailingZeros64(h>>indexBits | 1<<rankBits)
	return Update{Register: int(h & indexMask), Rank: uint8(rank + 1)}
}

// Set applies p, unless the register is already at least p.Rank. A sparse sketch that would exceed
// sparseMax bytes is promoted to dense. Like append, Set works in place if capacity allows and returns
// the sketch. The caller must invalidate the cached count.
func Set(b []byte, p Update, sparseMax int) (_ []byte, changed bool, err error) {
	if IsDense(b) {
		return b, setDense(b, p), nil
	}
	var c cursor
	return c.set(b, p, sparseMax)
}

// Raises reports whether a dense sketch would be changed by [Set].
func Raises(b []byte, p Update) bool { return denseRegister(b, p.Register) < p.Rank }

// Register returns a register of a dense sketch.
func Register(b []byte, i int) uint8 { return denseRegister(b, i) }

// denseRegister reads the 6-bit register i, which is stored LSB first and may span two bytes.
func denseRegister(b []byte, i int) uint8 {
	at := i * registerBits
	first, shift := headerBytes+at/8, uint(at%8)
	v := uint(b[first]) >> shift
	if shift > 8-registerBits {
		v |= uint(b[first+1]) << (8 - shift)
	}
	return uint8(v & registerMax)
}

func setDense(b []byte, p Update) bool {
	if !Raises(b, p) {
		return false
	}
	at := p.Register * registerBits
	first, shift := headerBytes+at/8, uint(at%8)
	b[first] = b[first]&^byte(registerMax<<shift) | p.Rank<<shift
	if shift > 8-registerBits {
		b[first+1] = b[first+1]&^byte(registerMax>>(8-shift)) | p.Rank>>(8-shift)
	}
	return true
}

// ToDense converts a sketch to the dense encoding. A dense sketch is returned unchanged.
func ToDense(b []byte) ([]byte, error) {
	if IsDense(b) {
		return b, nil
	}
	d := make([]byte, DenseSize)
	copy(d, b[:headerBytes])
	d[offEncoding] = dense
	err := eachRun(b, func(at int, r run) {
		for i := at; r.value > 0 && i < at+r.length; i++ {
			setDense(d, Update{i, r.value})
		}
	})
	if err != nil {
		return nil, err
	}
	return d, nil
}
