package rdb

import (
	"encoding/binary"
	"errors"
	"fmt"
	"hash/maphash"
	"io"
	"strconv"

	"github.com/vedette-ha/vedette/internal/encoding/lzf"
	"github.com/vedette-ha/vedette/internal/rope"
)

// inputBuffer is the size of the read buffer in bytes. Longer strings are read directly into their
// destination.
const inputBuffer = 64 << 10

// maxPrealloc caps the bytes allocated for a declared length before the data arrives.
const maxPrealloc = 1 << 20

// stringMax is a sanity limit on string lengths, in bytes.
const stringMax = 1 << 40

// input decodes the RDB primitives: bytes, lengths and strings. Its first error is sticky and later
// reads return zero values, so loops over a declared count must check err.
type input struct {
	src      io.Reader // nil if buf holds the entire input
	buf      []byte
	pos, end int   // buf[pos:end] is still to be consumed
	base     int64 // offset in the snapshot of buf[0]
	size     int64 // snapshot size in bytes, or 0 if unknown

	maxString int64 // see ReaderOptions.MaxString

	version int // RDB version, or 0 until the header is read

	trustLengths bool   // this process wrote the input; see ReaderOptions.Own
	chunkSize    uint64 // maximum collection elements per Record; 0 means no limit
	remaining    collectionState
	computeCRC   bool
	crc          uint64 // checksum of all input before buf[crcPos]
	crcPos       int

	lzf          []byte // the compressed form of the string last read
	elems        elementArena
	fingerprints []fingerprint
	hashSeed     maphash.Seed // zero until it is needed

	err error
}

// offset returns how many bytes were consumed.
func (in *input) offset() int64 { return in.base + int64(in.pos) }

// fail records an error at the given offset, unless an error is already set.
func (in *input) fail(at int64, reason string) {
	if in.err == nil {
		in.err = &Error{Offset: at, Reason: reason}
	}
}

func (in *input) failf(at int64, format string, args ...any) {
	in.fail(at, fmt.Sprintf(format, args...))
}

// failRead records an I/O error from the source.
func (in *input) failRead(err error) {
	if in.err != nil {
		return
	}
	e := &Error{Offset: in.base + int64(in.end), Reason: err.Error(), Err: err}
	if err == io.EOF || errors.Is(err, io.ErrUnexpectedEOF) {
		e.Reason, e.Err = "Unexpected EOF reading RDB file", io.ErrUnexpectedEOF
	}
	in.err = e
}

// checksum returns the CRC of everything consumed.
func (in *input) checksum() uint64 {
	if in.computeCRC {
		in.crc = CRC64(in.crc, in.buf[in.crcPos:in.pos])
	}
	in.crcPos = in.pos
	return in.crc
}

// need ensures that n unread bytes are buffered, and reports success. n must be small.
func (in *input) need(n int) bool {
	if in.end-in.pos >= n {
		return true
	}
	return in.fill(n)
}

func (in *input) fill(n int) bool {
	if in.err != nil {
		return false
	}
	if in.src == nil {
		in.failRead(io.ErrUnexpectedEOF)
		return false
	}
	in.checksum()
	copy(in.buf, in.buf[in.pos:in.end])
	in.base += int64(in.pos)
	in.end -= in.pos
	in.pos, in.crcPos = 0, 0
	got, err := io.ReadAtLeast(in.src, in.buf[in.end:], n-in.end)
	in.end += got
	if err != nil {
		in.failRead(err)
		return false
	}
	return true
}

func (in *input) byte() byte {
	if !in.need(1) {
		return 0
	}
	b := in.buf[in.pos]
	in.pos++
	return b
}

// take returns the next n bytes, valid until the next call; nil after an error. n
// is at most a few dozen.
func (in *input) take(n int) []byte {
	if !in.need(n) {
		return nil
	}
	p := in.buf[in.pos : in.pos+n]
	in.pos += n
	return p
}

func (in *input) uint64() uint64 {
	if p := in.take(8); p != nil {
		return binary.LittleEndian.Uint64(p)
	}
	return 0
}

// append appends the next n bytes to dst. It allocates n bytes up front only if the input is trusted or
// n fits in the known snapshot size. Otherwise it allocates at most about twice the bytes received,
// plus maxPrealloc.
func (in *input) append(dst []byte, n int) []byte {
	if in.trustLengths || in.size > 0 && int64(n) <= in.size-in.offset() {
		dst = rope.GrowExactly(dst, n)
	}
	for n > 0 && in.err == nil {
		if in.pos == in.end && n >= inputBuffer {
			step := min(n, max(maxPrealloc, len(dst)))
			dst = in.readDirect(dst, step)
			n -= step
			continue
		}
		if !in.need(1) {
			break
		}
		step := min(n, in.end-in.pos)
		dst = rope.Append(dst, in.buf[in.pos:in.pos+step])
		in.pos += step
		n -= step
	}
	return dst
}

// readDirect appends the next n bytes to dst, bypassing the read buffer, which must be empty.
func (in *input) readDirect(dst []byte, n int) []byte {
	if in.src == nil {
		in.failRead(io.ErrUnexpectedEOF)
		return dst
	}
	in.checksum()
	in.base += int64(in.pos)
	in.pos, in.end, in.crcPos = 0, 0, 0
	dst = rope.Grow(dst, n)
	fresh := dst[len(dst) : len(dst)+n]
	got, err := io.ReadFull(in.src, fresh)
	if in.computeCRC {
		in.crc = CRC64(in.crc, fresh[:got])
	}
	in.base += int64(got)
	if err != nil {
		in.failRead(err)
		return dst
	}
	return dst[:len(dst)+n]
}

// length reads a length. If special is true, n identifies a special string encoding instead.
func (in *input) length() (n uint64, special bool) {
	at := in.offset()
	first := in.byte()
	switch first >> 6 {
	case 0:
		return uint64(first), false
	case 1:
		return uint64(first&0x3f)<<8 | uint64(in.byte()), false
	case 3:
		return uint64(first & 0x3f), true
	}
	switch first {
	case len32Bit:
		if p := in.take(4); p != nil {
			return uint64(binary.BigEndian.Uint32(p)), false
		}
	case len64Bit:
		if p := in.take(8); p != nil {
			return binary.BigEndian.Uint64(p), false
		}
	default:
		in.failf(at, "unknown length form 0x%02x", first)
	}
	return 0, false
}

// count reads a length, rejecting the special string encodings.
func (in *input) count() uint64 {
	at := in.offset()
	n, special := in.length()
	if special {
		in.fail(at, "expected a length, found a special string encoding")
		return 0
	}
	return n
}

// string appends the next string to dst.
func (in *input) string(dst []byte) []byte {
	at := in.offset()
	n, special := in.length()
	if !special {
		if in.tooLong(at, n) {
			return dst
		}
		return in.append(dst, int(n))
	}
	switch n {
	case encInt8:
		return in.appendInt(dst, int64(int8(in.byte())))
	case encInt16:
		if p := in.take(2); p != nil {
			return in.appendInt(dst, int64(int16(binary.LittleEndian.Uint16(p))))
		}
	case encInt32:
		if p := in.take(4); p != nil {
			return in.appendInt(dst, int64(int32(binary.LittleEndian.Uint32(p))))
		}
	case encLZF:
		return in.compressed(dst, at)
	default:
		in.failf(at, "unknown string encoding %d", n)
	}
	return dst
}

func (in *input) appendInt(dst []byte, n int64) []byte {
	if in.err != nil {
		return dst
	}
	return strconv.AppendInt(dst, n, 10)
}

// compressed reads an LZF-compressed string and appends the decompressed bytes to dst.
func (in *input) compressed(dst []byte, at int64) []byte {
	packed, raw := in.count(), in.count()
	if in.tooLong(at, packed) {
		return dst
	}
	if raw > packed*lzf.MaxRatio {
		in.failf(at, "%d compressed bytes cannot expand to the declared length %d", packed, raw)
		return dst
	}
	if cap(in.lzf) > maxRetainedScratch {
		in.lzf = nil
	}
	in.lzf = in.append(in.lzf[:0], int(packed))
	if in.err != nil {
		return dst
	}
	dst, err := lzf.AppendDecompress(dst, in.lzf, int(raw))
	if err != nil {
		in.fail(at, "a compressed string is corrupt")
	}
	return dst
}

// tooLong records an error and returns true if the declared string length n is impossible.
func (in *input) tooLong(at int64, n uint64) bool {
	if in.err != nil {
		return true
	}
	if n > stringMax || in.maxString > 0 && n > uint64(in.maxString) {
		in.failf(at, "a string of %d bytes exceeds the maximum length", n)
		return true
	}
	if in.size > 0 && n > uint64(in.size) {
		in.failf(at, "a string of %d bytes is longer than the whole snapshot", n)
		return true
	}
	return false
}
