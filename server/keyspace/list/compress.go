package list

import "github.com/vedette-ha/vedette/internal/encoding/lzf"

// Interior nodes may be compressed. Readers decompress into their own buffer. Writers decompress the
// node itself and recompress it afterwards.

const (
	// minCompressBytes is the size in bytes of the smallest node that is compressed.
	minCompressBytes = 48
	// minCompressGain is how many bytes compression must save.
	minCompressGain = 8
)

// size returns the uncompressed size of the node in bytes.
func (n *node) size() int {
	if n.rawSize > 0 {
		return n.rawSize
	}
	return len(n.data)
}

// contents returns the node's listpack or plain element, decompressing into buf if necessary.
func (n *node) contents(buf *[]byte) []byte {
	if n.rawSize == 0 {
		return n.data
	}
	*buf = n.decompress((*buf)[:0])
	return *buf
}

// decompress appends the decompressed contents of n to dst.
func (n *node) decompress(dst []byte) []byte {
	dst, err := lzf.AppendDecompress(dst, n.data, n.rawSize)
	if err != nil {
		panic("list: a compressed node is corrupt")
	}
	return dst
}

// compressionActive reports whether compression is enabled and the list has interior nodes.
func (l *List) compressionActive() bool {
	return l.Depth > 0 && l.nodes > 2*l.Depth && l.Compressor != nil
}

// compressAt compresses the node of element i, if it exists and is at least Depth nodes from both ends.
func (l *List) compressAt(i int) {
	if !l.compressionActive() || i < 0 || i >= l.count {
		return
	}
	var p path
	offset := l.seek(i, &p)
	n := p.node()
	if n.rawSize > 0 || n.plain || len(n.data) < minCompressBytes || l.nearEnd(i-offset, n.count) {
		return
	}
	small, ok := l.Compressor.Append(make([]byte, 0, len(n.data)/2), n.data, len(n.data)-minCompressGain-1)
	if !ok {
		return
	}
	n = l.mutableNode(&p)
	n.rawSize, n.data = len(n.data), append([]byte(nil), small...)
	l.saved += n.rawSize - len(small)
}

// nearEnd reports whether the node holding elements [first, first+count) is among the first or last
// l.Depth nodes, which stay uncompressed.
func (l *List) nearEnd(first, count int) bool {
	after := first + count
	for range l.Depth {
		before, at := l.nodeOf(first - 1)
		next, _ := l.nodeOf(after)
		if before == nil || next == nil {
			return true
		}
		first, after = at, after+next.count
	}
	return false
}

// compressAround applies compressAt to the node of element i and its neighbors.
func (l *List) compressAround(i int) {
	if !l.compressionActive() {
		return
	}
	n, first := l.nodeOf(min(i, l.count-1))
	after := first + n.count
	l.compressAt(first)
	l.compressAt(first - 1)
	l.compressAt(after)
}

// compressAfterPush compresses the node that became interior when a node was added at the front or
// back.
func (l *List) compressAfterPush(front bool) {
	if !l.compressionActive() {
		return
	}
	i := 0
	if !front {
		i = l.count - 1
	}
	for range l.Depth {
		n, first := l.nodeOf(i)
		if front {
			i = first + n.count
		} else {
			i = first - 1
		}
	}
	l.compressAt(i)
}
