package vector

import (
	"slices"
)

const (
	rowPage = 256 << 10 // page size in bytes
	// linkPage is the page size for links. It is small because, with copy-on-write, an update may copy
	// one page per neighbor.
	linkPage = 16 << 10
)

// updateBudget bounds the cost of one graph update, counted as vector bytes compared plus compareBytes
// per comparison. Past the budget, links are chosen with minimal searching. Only vectors with thousands
// of links or tens of thousands of dimensions reach it.
const (
	updateBudget = 48 << 20 // about 4 ms
	compareBytes = 512
	// maxEffectiveLinks caps Options.Links, because every link update scans the adjacency list.
	maxEffectiveLinks = 512
)

// Dense stores vectors in the contiguous slots 0 to Len−1.
type Dense struct {
	*rows
	n int
	// Slots [0, linked) are in the graph. linked can be less than n only in an [Index].
	linked int
	bytes  pages[byte]
	// base holds each vector's layer-0 adjacency list as slot+1, padded with zeros. A record's last
	// element is 1 + the index of the vector's layer-1 record in upper, or 0. Records in upper have the
	// same layout and chain to the next layer.
	base    pages[uint32]
	upper   pages[uint32]
	free    uint32 // 1 + head of the free list of upper records
	used    int    // number of upper records ever allocated
	entry   uint32 // slot of the HNSW entry point
	top     int    // top layer of the entry point
	scratch *scratch
	// changes counts the mutations that a suspended [Query] must handle. swaps counts those that can
	// move a vector to a higher slot, where the query's downward scan would miss it.
	changes, swaps int
}

// NewDense returns an empty Dense.
func NewDense(o Options) (*Dense, error) {
	if err := o.normalize(); err != nil {
		return nil, err
	}
	d := &Dense{rows: newRows(o, fastKernels())}
	d.bytes = newPages[byte](d.width, rowPage)
	d.unlinkAll()
	return d, nil
}

// Len returns the number of vectors.
func (d *Dense) Len() int { return d.n }

// Append inserts a vector at slot Len. layer is its top layer: usually 0, with each higher layer a
// quarter as likely. A nonzero ef overrides BuildEF.
func (d *Dense) Append(vector []byte, layer, ef int) {
	d.store(vector)
	d.linkNext(layer, ef)
}

// store appends a vector without inserting it into the graph.
func (d *Dense) store(vector []byte) {
	d.bytes.resize(d.n + 1)
	d.encode(d.bytes.mutable(uint32(d.n)), vector)
	d.n++
	d.changes++
}

// linkNext adds the first unlinked vector to the graph.
func (d *Dense) linkNext(layer, ef int) {
	d.beginUpdate()
	d.addNode(layer)
	d.insertNode(uint32(d.linked-1), layer, ef)
}

// unlinkAll discards the graph.
func (d *Dense) unlinkAll() {
	d.base, d.upper = newPages[uint32](d.Room(0)+1, linkPage/4), newPages[uint32](d.Room(1)+1, linkPage/4)
	d.linked, d.free, d.used, d.entry, d.top = 0, 0, 0, 0, 0
}

// beginUpdate starts a graph update with a full work budget.
func (d *Dense) beginUpdate() {
	d.getScratch().budget = updateBudget
	d.changes++
}

// budgetedDistances is like distances, but counts the work against the current graph update's
// updateBudget.
func (d *Dense) budgetedDistances(row []byte, slots []uint32) []float32 {
	d.scratch.budget -= len(slots) * (d.width + compareBytes)
	return d.distances(d.scratch, row, slots)
}

// overBudget reports whether the current graph update has done more work than updateBudget allows.
func (d *Dense) overBudget() bool { return d.scratch.budget < 0 }

// addNode allocates empty adjacency lists for the first vector that is not in the graph yet.
func (d *Dense) addNode(layer int) {
	p := uint32(d.linked)
	d.linked++
	d.changes++
	if d.Flat {
		return
	}
	d.base.resize(d.linked)
	below := uint32(0)
	for i := range layer {
		record := d.newUpper() // may reallocate existing records
		r := d.base.mutable(p)
		if i > 0 {
			r = d.upper.mutable(below)
		}
		r[len(r)-1], below = record+1, record
	}
}

// newUpper allocates a zeroed record in upper and returns its index.
func (d *Dense) newUpper() uint32 {
	if d.free == 0 {
		d.used++
		d.upper.resize(d.used)
		return uint32(d.used - 1)
	}
	record := d.free - 1
	r := d.upper.mutable(record)
	d.free = r[len(r)-1]
	clear(r)
	return record
}

// Replace overwrites the vector in slot p and relinks it, keeping its top layer.
func (d *Dense) Replace(p uint32, vector []byte, ef int) {
	d.beginUpdate()
	layer := d.Layer(p)
	d.detachNode(p)
	d.encode(d.bytes.mutable(p), vector)
	d.insertNode(p, layer, ef)
}

// Remove removes the vector in slot p and moves the last vector into that slot.
func (d *Dense) Remove(p uint32) { d.remove(p, func(_, _ uint32) {}) }

// remove removes the vector in slot p. It calls moved for each vector relocated to fill a gap: the last
// linked vector, then the last unlinked one.
func (d *Dense) remove(p uint32, moved func(from, to uint32)) {
	d.beginUpdate()
	fill := func(last int) {
		if from := uint32(last); from != p {
			copy(d.bytes.mutable(p), d.bytes.at(from))
			moved(from, p)
			p = from
		}
	}
	if int(p) < d.linked {
		d.detachNode(p)
		d.linked--
		if !d.Flat {
			if d.freeUpper(p); int(p) != d.linked {
				d.move(uint32(d.linked), p)
			}
			d.base.resize(d.linked)
		}
		fill(d.linked)
	}
	d.n--
	fill(d.n)
	d.bytes.resize(d.n)
	clear(d.scratch.rows) // these pointers could keep a dropped page alive
}

func (d *Dense) freeUpper(p uint32) {
	links := d.base.mutable(p)
	record := links[len(links)-1]
	links[len(links)-1] = 0
	for record != 0 {
		r := d.upper.mutable(record - 1)
		next := r[len(r)-1]
		r[len(r)-1], d.free = d.free, record
		record = next
	}
}

// move transfers a node's links to another slot and updates its neighbors.
func (d *Dense) move(from, to uint32) {
	for layer := range d.Layer(from) + 1 {
		for _, l := range usedLinks(d.links(from, layer)) {
			links := d.mutableLinks(l-1, layer)
			links[slices.Index(links, from+1)] = to + 1
		}
	}
	copy(d.base.mutable(to), d.base.at(from))
	clear(d.base.mutable(from))
	if d.entry == from || to < d.entry && d.Layer(to) == d.top {
		d.entry = to
	}
}

// links returns p's zero-padded adjacency list in a layer. It is read-only and valid until the next
// mutation.
func (d *Dense) links(p uint32, layer int) []uint32 {
	r := d.base.at(p)
	for range layer {
		r = d.upper.at(r[len(r)-1] - 1)
	}
	return r[:len(r)-1]
}

// mutableLinks is like links, but returns a writable list, copying a shared page if needed.
func (d *Dense) mutableLinks(p uint32, layer int) []uint32 {
	if layer == 0 {
		r := d.base.mutable(p)
		return r[:len(r)-1]
	}
	r := d.base.at(p)
	for range layer - 1 {
		r = d.upper.at(r[len(r)-1] - 1)
	}
	r = d.upper.mutable(r[len(r)-1] - 1)
	return r[:len(r)-1]
}

// usedLinks strips the zero padding from an adjacency list.
func usedLinks(links []uint32) []uint32 {
	if n := slices.Index(links, 0); n >= 0 {
		return links[:n]
	}
	return links
}

// Layer returns the top layer of the vector in slot p.
func (d *Dense) Layer(p uint32) int {
	if d.Flat {
		return 0
	}
	layer := 0
	for r := d.base.at(p); r[len(r)-1] != 0; r = d.upper.at(r[len(r)-1] - 1) {
		layer++
	}
	return layer
}

// Numbers appends the components of the vector in slot p, at their stored precision.
func (d *Dense) Numbers(dst []float64, p uint32) []float64 { return d.decode(dst, d.bytes.at(p)) }

// Distance returns the distance between the vectors in slots p and q.
func (d *Dense) Distance(p, q uint32) float64 { return d.distanceTo(d.bytes.at(p), q) }

// Width returns the stored size of one vector in bytes, excluding links.
func (d *Dense) Width() int { return d.width }

// Top returns the graph's top layer.
func (d *Dense) Top() int { return d.top }

// Memory returns the size of all vectors and links in bytes.
func (d *Dense) Memory() int64 {
	const head = 512
	total := head + d.bytes.bytes(1) + d.base.bytes(4) + d.upper.bytes(4)
	if d.scratch != nil {
		total += d.scratch.bytes()
	}
	return total
}

// Freeze returns a copy-on-write snapshot in constant time. d and the snapshot can then be modified
// independently, and either may be read on another goroutine.
func (d *Dense) Freeze() *Dense {
	f := *d
	f.bytes, f.base, f.upper = d.bytes.freeze(), d.base.freeze(), d.upper.freeze()
	f.scratch = nil
	return &f
}
