package vector

import (
	"encoding/binary"
	"hash/crc32"
	"iter"
	"slices"
)

// A saved graph contains an index's links but not its vectors. Each node is identified by a fingerprint
// of its vector, so the graph can be applied to whichever vectors are present later. It is a sequence
// of chunks:
//
//	chunk  version, max links per upper layer, index of first node (uvarints); nodes; CRC-32C
//	node   fingerprint (8 bytes), top layer (1 byte); for each layer starting at 0: the link
//	       count and the indexes of the linked nodes (uvarints)
const (
	savedVersion = 1
	chunkBytes   = 64 << 10
)

// fingerprint hashes a stored vector, to match it to its saved graph node in another process. A
// collision only lowers search recall.
func fingerprint(row []byte) uint64 {
	return uint64(checksum(row))<<32 | uint64(crc32.ChecksumIEEE(row))
}

func checksum(b []byte) uint32 { return crc32.Checksum(b, crc32.MakeTable(crc32.Castagnoli)) }

// SaveGraph snapshots the graph in constant time and returns it as chunks for [Index.LoadGraph]. The
// sequence may be read on another goroutine. Each chunk is valid until the next is read.
func (x *Index) SaveGraph() iter.Seq[[]byte] {
	if x.saved != nil {
		return slices.Values(x.saved.chunks)
	}
	d := x.d.Freeze()
	return func(yield func([]byte) bool) {
		var b []byte
		for p := uint32(0); int(p) < d.linked && !d.Flat; {
			b = binary.AppendUvarint(binary.AppendUvarint(append(b[:0], savedVersion), uint64(d.Room(1))), uint64(p))
			for ; int(p) < d.linked && len(b) < chunkBytes; p++ {
				b = d.appendNode(b, p)
			}
			if b = le.AppendUint32(b, checksum(b)); !yield(b) {
				return
			}
		}
	}
}

func (d *Dense) appendNode(b []byte, p uint32) []byte {
	top := d.Layer(p)
	b = append(le.AppendUint64(b, fingerprint(d.bytes.at(p))), byte(top))
	for layer := range top + 1 {
		links := usedLinks(d.links(p, layer))
		b = binary.AppendUvarint(b, uint64(len(links)))
		for _, l := range links {
			b = binary.AppendUvarint(b, uint64(l-1))
		}
	}
	return b
}

// savedGraph is a graph that is being restored.
type savedGraph struct {
	chunks  [][]byte
	bytes   int64
	decoded int // number of chunks decoded
	nodes   []savedNode
	// first maps a vector's fingerprint to 1 + the index of its first saved node that is not yet
	// matched to a vector.
	first   map[uint64]uint32
	limit   int // slots >= limit have no saved node; -1 until restoring starts
	adopted int // number of nodes matched to a vector
	checked int // number of nodes examined by repair
}

type savedNode struct {
	links   []byte // encoded node, starting at its top layer byte
	nextDup uint32 // 1 + index of the next node with the same fingerprint
	id      uint32 // ID of the matched vector
	slot    uint32 // the vector's slot when it was matched
	adopted bool
}

// LoadGraph buffers the next chunk of a saved graph without copying it. The caller must [Index.Add] all
// vectors before calling [Index.Link]. Links that are corrupt or do not match the vectors are rebuilt.
func (x *Index) LoadGraph(chunk []byte) {
	if x.d.Flat || x.d.linked > 0 {
		return
	}
	if x.saved == nil {
		x.saved = &savedGraph{first: map[uint64]uint32{}, limit: -1}
	}
	x.saved.chunks = append(x.saved.chunks, chunk)
	x.saved.bytes += int64(len(chunk))
}

// Restoring reports whether a graph was loaded that [Index.Link] has not applied completely.
func (x *Index) Restoring() bool { return x.saved != nil }

func (s *savedGraph) memory() int64 {
	const perNode = 64 // one savedNode and one map entry
	return s.bytes + int64(len(s.nodes))*perNode
}

// restore does one step of applying the saved graph, and returns its cost in bytes compared.
func (x *Index) restore() (cost int) {
	s, d := x.saved, x.d
	if s.limit < 0 || s.limit > d.n {
		s.limit = d.n
	}
	switch {
	case s.decoded < len(s.chunks):
		if s.decoded++; !s.decode(s.chunks[s.decoded-1], d.Room(1)) {
			x.saved = nil
		}
		return yieldBytes
	case s.checked == 0 && d.linked < s.limit:
		x.adopt()
		return d.width + d.Room(0)*compareBytes
	case s.adopted < len(s.nodes)-len(s.nodes)/staleRatio:
		d.unlinkAll()
		x.saved = nil
	case s.checked < len(s.nodes):
		s.checked++
		return x.repair(&s.nodes[s.checked-1])
	default:
		x.saved = nil
	}
	return 0
}

// A graph that has lost more than 1/staleRatio of its nodes is rebuilt. A node that has lost more than
// 1/staleRatio of its links is reinserted.
const staleRatio = 4

// decode appends the nodes of a chunk and reports whether the chunk is valid.
func (s *savedGraph) decode(chunk []byte, maxLinks int) bool {
	end := len(chunk) - crc32.Size
	if end < 0 || checksum(chunk[:end]) != le.Uint32(chunk[end:]) {
		return false
	}
	r := varints{rest: chunk[:end]}
	if r.next() != savedVersion || r.next() != uint64(maxLinks) || r.next() != uint64(len(s.nodes)) {
		return false
	}
	for len(r.rest) > 8 {
		fp := le.Uint64(r.rest)
		r.rest = r.rest[8:]
		if len(s.nodes) == cap(s.nodes) { // double the capacity; append's slower growth would copy more often
			s.nodes = slices.Grow(s.nodes, len(s.nodes))
		}
		s.nodes = append(s.nodes, savedNode{links: r.rest, nextDup: s.first[fp]})
		s.first[fp] = uint32(len(s.nodes))
		top := r.next()
		if top > LayersMax {
			return false
		}
		for range top + 1 {
			n := r.next()
			if n > uint64(2*maxLinks) {
				return false
			}
			for range n {
				r.next()
			}
		}
	}
	return len(r.rest) == 0 && !r.failed
}

// varints reads unsigned varints. After a failure it returns zeros.
type varints struct {
	rest   []byte
	failed bool
}

func (r *varints) next() uint64 {
	v, n := binary.Uvarint(r.rest)
	if n <= 0 {
		r.rest, r.failed = nil, true
		return 0
	}
	r.rest = r.rest[n:]
	return v
}

// adopt matches the first unlinked vector to its saved node and restores its links to previously
// matched vectors. Each link is validated, so corrupt input cannot make the graph inconsistent. A
// vector without a saved node is swapped to the end.
func (x *Index) adopt() {
	s, d := x.saved, x.d
	p := uint32(d.linked)
	fp := fingerprint(d.bytes.at(p))
	at := s.first[fp]
	if at == 0 {
		s.limit--
		x.swap(p, uint32(s.limit))
		return
	}
	node := &s.nodes[at-1]
	s.first[fp] = node.nextDup
	r := varints{rest: node.links}
	top := int(r.next())
	d.addNode(top)
	if p == 0 || top > d.top {
		d.entry, d.top = p, top
	}
	for layer := range top + 1 {
		for range r.next() {
			if other := r.next(); other < uint64(len(s.nodes)) && s.nodes[other].adopted {
				if q, ok := x.slotOf(&s.nodes[other]); ok {
					d.connect(p, q, layer)
				}
			}
		}
	}
	node.id, node.slot, node.adopted = *x.ids.first(p), p, true
	s.adopted++
}

// slotOf returns the current slot of the vector that was matched to a saved node. Only a deletion can
// have moved the vector since.
func (x *Index) slotOf(node *savedNode) (p uint32, ok bool) {
	if int(node.slot) < x.d.n && *x.ids.first(node.slot) == node.id {
		return node.slot, true
	}
	p, ok = x.slots[node.id]
	return p, ok
}

// connect links the newest node p with an earlier node q, if the link is valid and both have capacity.
func (d *Dense) connect(p, q uint32, layer int) {
	if q >= p || layer > 0 && d.Layer(q) < layer {
		return
	}
	mine, theirs := d.links(p, layer), d.links(q, layer)
	if mine[len(mine)-1] == 0 && theirs[len(theirs)-1] == 0 && !slices.Contains(mine, q+1) {
		d.addLink(p, q, layer)
		d.addLink(q, p, layer)
	}
}

// repair reinserts a vector that has lost too many of its saved neighbors, and returns the cost.
func (x *Index) repair(node *savedNode) (cost int) {
	d := x.d
	p, ok := x.slotOf(node)
	if !node.adopted || !ok || int(p) >= d.linked {
		return compareBytes
	}
	r := varints{rest: node.links}
	r.next()
	if savedDegree, degree := int(r.next()), len(usedLinks(d.links(p, 0))); degree > 0 && degree >= savedDegree-savedDegree/staleRatio {
		return compareBytes
	}
	d.beginUpdate()
	layer := d.Layer(p)
	d.detachNode(p)
	d.insertNode(p, layer, 0)
	return yieldBytes
}
