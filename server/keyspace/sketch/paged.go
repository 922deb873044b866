package sketch

import (
	"bytes"
	"encoding/binary"
	"slices"
)

// pageBytes is the granularity of allocation and copy-on-write.
const pageBytes = 1 << 15

// MemoryMax is the maximum size of one array in bytes. It fits a Bloom filter for a billion items at a
// 0.1% false positive rate.
const MemoryMax = 2 << 30

// pagedBytes is a zero-initialized, copy-on-write byte array whose pages are allocated on first write.
// Memory accounting uses its full size.
type pagedBytes struct {
	size  int
	pages [][]byte // nil until the first write
	// tableShared is set while a snapshot shares the pages slice. After the slice is copied, shared
	// marks the pages that are still shared.
	tableShared bool
	shared      []bool
}

func newMemory(size int) pagedBytes { return pagedBytes{size: size} }

// freeze returns a copy-on-write snapshot.
func (m *pagedBytes) freeze() pagedBytes {
	m.tableShared, m.shared = true, nil
	return *m
}

// read returns the page that contains byte i, or nil if it is unallocated.
func (m *pagedBytes) read(i int) []byte {
	if m.pages == nil {
		return nil
	}
	return m.pages[i/pageBytes]
}

// at returns the byte at i.
func (m *pagedBytes) at(i int) byte {
	if p := m.read(i); p != nil {
		return p[i%pageBytes]
	}
	return 0
}

// mutablePage returns the page that contains byte i, allocating or copying it as needed.
func (m *pagedBytes) mutablePage(i int) []byte {
	n := i / pageBytes
	if m.pages == nil {
		m.pages, m.tableShared = make([][]byte, (m.size+pageBytes-1)/pageBytes), false
	}
	if m.tableShared {
		m.pages, m.tableShared = slices.Clone(m.pages), false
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
func (m *pagedBytes) uint32(i int) uint32 {
	if p := m.read(i); p != nil {
		return binary.LittleEndian.Uint32(p[i%pageBytes:])
	}
	return 0
}

func (m *pagedBytes) setUint32(i int, n uint32) {
	binary.LittleEndian.PutUint32(m.mutablePage(i)[i%pageBytes:], n)
}

// appendTo appends bytes [from, to) to dst.
func (m *pagedBytes) appendTo(dst []byte, from, to int) []byte {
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

// zeros stands in for unallocated pages.
var zeros [pageBytes]byte

// pieces returns the contents as read-only pages, valid until the next modification.
func (m *pagedBytes) pieces() [][]byte {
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

// write copies data to offset i. It does not allocate a page just to store zeros.
func (m *pagedBytes) write(i int, data []byte) {
	for len(data) > 0 {
		n := min(len(data), pageBytes-i%pageBytes)
		if m.read(i) != nil || len(bytes.TrimLeft(data[:n], "\x00")) > 0 {
			copy(m.mutablePage(i)[i%pageBytes:], data[:n])
		}
		data, i = data[n:], i+n
	}
}

func (m *pagedBytes) bytes() int { return m.size + cap(m.pages)*24 }
