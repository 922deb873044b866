package wasm

import (
	"encoding/binary"
	"fmt"
)

// Fault is a format error in a module binary.
type Fault struct {
	Offset int // byte offset in the file
	What   string
}

func (f *Fault) Error() string { return fmt.Sprintf("%s, at byte %d", f.What, f.Offset) }

// reader parses the WebAssembly binary format. Errors are sticky: after the first one, reads return
// zeros. Callers must check err before looping or retaining a result.
//
// https://webassembly.github.io/spec/core/binary/
type reader struct {
	data []byte
	pos  int
	base int // offset of data in the file, for err
	err  *Fault
}

func (r *reader) fail(what string) {
	if r.err == nil {
		r.err = &Fault{r.base + r.pos, what}
	}
	r.pos = len(r.data)
}

func (r *reader) left() int { return len(r.data) - r.pos }

const truncated = "unexpected end of file"

func (r *reader) byte() byte {
	if r.pos >= len(r.data) {
		r.fail(truncated)
		return 0
	}
	r.pos++
	return r.data[r.pos-1]
}

// bytes returns the next n bytes without copying.
func (r *reader) bytes(n int) []byte {
	if n < 0 || n > r.left() {
		r.fail(truncated)
		return nil
	}
	r.pos += n
	return r.data[r.pos-n : r.pos : r.pos]
}

// u32 reads an unsigned 32-bit LEB128 integer.
func (r *reader) u32() uint32 {
	var v uint64
	for shift := 0; shift < 35; shift += 7 {
		b := r.byte()
		v |= uint64(b&0x7f) << shift
		if b < 0x80 {
			if v > 1<<32-1 {
				break
			}
			return uint32(v)
		}
	}
	r.fail("a number has more than 32 bits")
	return 0
}

// skipSigned skips a signed LEB128 integer of at most limit bytes.
func (r *reader) skipSigned(limit int) {
	for range limit {
		if r.byte() < 0x80 {
			return
		}
	}
	r.fail("a number is too long")
}

// count reads a vector length and checks it against the remaining input, at one byte or more per
// element.
func (r *reader) count() int {
	n := r.u32()
	if int64(n) > int64(r.left()) {
		r.fail("declared length exceeds the remaining input")
		return 0
	}
	return int(n)
}

// name reads a string.
func (r *reader) name() string { return string(r.bytes(r.count())) }

// section is a section of a WebAssembly binary.
type section struct {
	id   byte
	from int // offset of body in the file
	body []byte
}

func (s *section) reader() *reader { return &reader{data: s.body, base: s.from} }

// Section IDs.
const (
	customSection byte = iota
	typeSection
	importSection
	functionSection
	tableSection
	memorySection
	globalSection
	exportSection
	startSection
	elementSection
	codeSection
	dataSection
	dataCountSection
)

// preamble is the magic number and format version.
const preamble = "\x00asm\x01\x00\x00\x00"

// sections splits a binary into its sections.
func sections(file []byte) ([]section, error) {
	if len(file) < len(preamble) || string(file[:4]) != preamble[:4] {
		return nil, &Fault{0, "not a WebAssembly module"}
	}
	if string(file[:len(preamble)]) != preamble {
		return nil, &Fault{4, "not a version 1 WebAssembly module"}
	}
	var all []section
	r := reader{data: file, pos: len(preamble)}
	for r.left() > 0 && r.err == nil {
		id := r.byte()
		if id > dataCountSection {
			r.pos--
			r.fail(fmt.Sprintf("unknown section %d", id))
			break
		}
		body := r.bytes(int(r.u32()))
		all = append(all, section{id, r.pos - len(body), body})
	}
	if r.err != nil {
		return nil, r.err
	}
	return all, nil
}

func appendU32(b []byte, v uint32) []byte { return binary.AppendUvarint(b, uint64(v)) }

func appendSection(b []byte, id byte, body []byte) []byte {
	return append(appendU32(append(b, id), uint32(len(body))), body...)
}

func appendName(b []byte, name string) []byte {
	return append(appendU32(b, uint32(len(name))), name...)
}
