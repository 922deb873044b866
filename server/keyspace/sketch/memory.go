package sketch

import (
	"bytes"
	"encoding/binary"
	"slices"
)

// pageBytes is how much is copied when a shared page is written to.
const pageBytes = 1 << 15

// MemoryMax is how many bytes one array may have: a Bloom filter for a billion items, of which one
// in a thousand is mistaken, fits.
const MemoryMax = 2 << 30

// memory is an array of bytes, zero at first, in pages that have memory once something is
// written to them. It counts as if all of them had.
type memory struct {
	size  int
	pages [][]byte // nil: nothing was written yet
	// lent tells that a frozen copy has the list pages, too, and shared which of the pages it has.
	lent   bool
	shared []bool
}

func newMemory(size int) memory { return memory{size: size} }

// freeze returns the memory as it is now.
func (m *memory) freeze() memory {
	m.lent, m.shared = true, nil
	return *m
}

// read returns the page of byte i; nil if it is all zeros.
func (m *memory) read(i int) []byte {
	if m.pages == nil {
		return nil
	}
	return m.pages[i/pageBytes]
}

// at returns the byte at i.
func (m *memory) at(i int) byte {
	if p := m.read(i); p != nil {
		return p[i%pageBytes]
	}
	return 0
}

// page returns the page of byte i, to write to.
func (m *memory) page(i int) []byte {
	n := i / pageBytes
	if m.pages == nil {
		m.pages, m.lent = make([][]byte, (m.size+pageBytes-1)/pageBytes), false
	}
	if m.lent {
		m.pages, m.lent = slices.Clone(m.pages), false
		m.shared = slices.Repeat([]bool{true}, len(m.pages))
	}
	p := m.pages[n]
	switch {
	case p == nil:
		p = make([]byte, min(pageBytes, m.size-n*pageBytes))
	case m.shared == nil || !m.shared[n]:
		return p
	default:
		p = bytes.Clone(p)
	}
	if m.shared != nil {
		m.shared[n] = false
	}
	m.pages[n] = p
	return p
}

// uint32 returns the number at i, which is a multiple of 4.
func (m *memory) uint32(i int) uint32 {
	if p := m.read(i); p != nil {
		return binary.LittleEndian.Uint32(p[i%pageBytes:])
	}
	return 0
}

func (m *memory) setUint32(i int, n uint32) {
	binary.LittleEndian.PutUint32(m.page(i)[i%pageBytes:], n)
}

// appendTo appends the bytes from from up to to.
func (m *memory) appendTo(dst []byte, from, to int) []byte {
	for from < to {
		n := min(to, (from/pageBytes+1)*pageBytes) - from
		if p := m.read(from); p != nil {
			dst = append(dst, p[from%pageBytes:][:n]...)
		} else {
			dst = append(dst, make([]byte, n)...)
		}
		from += n
	}
	return dst
}

// zeros is what a page without memory holds.
var zeros [pageBytes]byte

// pieces returns all bytes, to be read before the next change.
func (m *memory) pieces() [][]byte {
	all := make([][]byte, 0, (m.size+pageBytes-1)/pageBytes)
	for i := 0; i < m.size; i += pageBytes {
		p := m.read(i)
		if p == nil {
			p = zeros[:min(pageBytes, m.size-i)]
		}
		all = append(all, p)
	}
	return all
}

// write puts data at i. Zeros take no memory where there is none yet.
func (m *memory) write(i int, data []byte) {
	for len(data) > 0 {
		n := min(len(data), pageBytes-i%pageBytes)
		if m.read(i) != nil || len(bytes.TrimLeft(data[:n], "\x00")) > 0 {
			copy(m.page(i)[i%pageBytes:], data[:n])
		}
		data, i = data[n:], i+n
	}
}

func (m *memory) bytes() int { return m.size + cap(m.pages)*24 }
