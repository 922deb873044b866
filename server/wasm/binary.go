package wasm

import (
	"encoding/binary"
	"fmt"
)

// Fault is what is wrong with a file, and where.
type Fault struct {
	Offset int // in bytes, from the beginning of the file
	What   string
}

func (f *Fault) Error() string { return fmt.Sprintf("%s, at byte %d", f.What, f.Offset) }

// reader reads the binary format of WebAssembly. After the first fault it returns zeros, and
// err says what was wrong: callers look at it where they would loop or keep something.
//
// https://webassembly.github.io/spec/core/binary/
type reader struct {
	data []byte
	at   int
	from int // offset of data in the file, for err
	err  *Fault
}

func (r *reader) fail(what string) {
	if r.err == nil {
		r.err = &Fault{r.from + r.at, what}
	}
	r.at = len(r.data)
}

func (r *reader) left() int { return len(r.data) - r.at }

const truncated = "the file ends too early"

func (r *reader) byte() byte {
	if r.at >= len(r.data) {
		r.fail(truncated)
		return 0
	}
	r.at++
	return r.data[r.at-1]
}

// bytes returns the next n bytes, which are part of the file.
func (r *reader) bytes(n int) []byte {
	if n < 0 || n > r.left() {
		r.fail(truncated)
		return nil
	}
	r.at += n
	return r.data[r.at-n : r.at : r.at]
}

// u32 reads a number of at most 32 bits; each byte has seven of them, the lowest first.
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

// signed passes over a signed number, which has at most that many bytes.
func (r *reader) signed(most int) {
	for range most {
		if r.byte() < 0x80 {
			return
		}
	}
	r.fail("a number is too long")
}

// count reads how many things follow, each of at least one byte.
func (r *reader) count() int {
	n := r.u32()
	if int64(n) > int64(r.left()) {
		r.fail("more is announced than the file has")
		return 0
	}
	return int(n)
}

// name reads a string.
func (r *reader) name() string { return string(r.bytes(r.count())) }

// section is a part of the file.
type section struct {
	id   byte
	from int // offset of body in the file
	body []byte
}

func (s *section) reader() *reader { return &reader{data: s.body, from: s.from} }

// The sections, by the numbers they have in a file.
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

// preamble begins every file: a name and the version of the format.
const preamble = "\x00asm\x01\x00\x00\x00"

// sections takes a file apart.
func sections(file []byte) ([]section, error) {
	if len(file) < len(preamble) || string(file[:4]) != preamble[:4] {
		return nil, &Fault{0, "this is no WebAssembly module"}
	}
	if string(file[:len(preamble)]) != preamble {
		return nil, &Fault{4, "this is no WebAssembly module of version 1"}
	}
	var all []section
	r := reader{data: file, at: len(preamble)}
	for r.left() > 0 && r.err == nil {
		id := r.byte()
		if id > dataCountSection {
			r.at--
			r.fail(fmt.Sprintf("unknown section %d", id))
			break
		}
		body := r.bytes(int(r.u32()))
		all = append(all, section{id, r.at - len(body), body})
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
