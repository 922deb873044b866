package rdb

// blockBytes is the size of an elementArena block.
const blockBytes = 64 << 10

// elementArena stores the elements of a non-packed value in shared blocks. A Reader reuses it for each
// value.
type elementArena struct {
	all   [][]byte
	block []byte
}

// maxRetainedElements caps the slice capacity kept after a large value.
const maxRetainedElements = 16 << 10

// reuse resets the arena for the next value.
func (m *elementArena) reuse() {
	if cap(m.all) > maxRetainedElements {
		m.all = nil
	}
	clear(m.all)
	m.all, m.block = m.all[:0], m.block[:0]
}

// detach transfers ownership of the current elements to the caller, so that the next value does not
// overwrite them.
func (m *elementArena) detach() {
	m.all, m.block = nil, m.block[len(m.block):]
}

// initialCap returns the capacity to preallocate for an untrusted element count n.
func (in *input) initialCap(n uint64) int { return int(min(n, 1024)) }

// elementSlice returns an empty, reused slice to collect n elements in.
func (in *input) elementSlice(n uint64) [][]byte {
	if cap(in.elems.all) < in.initialCap(n) {
		in.elems.all = make([][]byte, 0, in.initialCap(n))
	}
	return in.elems.all[:0]
}

// elements reads n groups of stride strings each.
func (in *input) elements(n uint64, stride int) [][]byte {
	all := in.elementSlice(n)
	for ; n > 0 && in.err == nil; n-- {
		for range stride {
			all = append(all, in.element())
		}
	}
	in.elems.all = all
	return all
}

// element reads a string into the arena, or into a separate allocation if it does not fit.
func (in *input) element() []byte {
	m := &in.elems
	if cap(m.block)-len(m.block) < blockBytes/16 {
		m.block = make([]byte, 0, blockBytes)
	}
	from := len(m.block)
	s := in.string(m.block[from:from])
	if len(s) <= cap(m.block)-from {
		m.block = m.block[:from+len(s)]
	}
	return s[:len(s):len(s)]
}
