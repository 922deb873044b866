package vector

import (
	"slices"
)

const (
	rowPage  = 256 << 10 // bytes
	linkPage = 16 << 10  // a change may copy one for each vector it links
)

// A change costs at most changeMax: the bytes of the vectors that are compared, and
// compareBytes for each comparison. From then on links are made without looking much. Only
// vectors with thousands of links, or tens of thousands of numbers, come that far.
const (
	changeMax    = 48 << 20 // some 4 ms
	compareBytes = 512
	// linksKept is how many links a vector has in a layer at most, whatever Links says: each
	// change of one looks through them.
	linksKept = 512
)

// Dense holds vectors in the places 0 to Len−1.
type Dense struct {
	*rows
	n int
	// linked is how many places, from 0 on, are in the graph. It is below n only in an [Index].
	linked int
	bytes  pages[byte]
	// base has the links of each vector in layer 0, as places + 1, the unused ones zero, and
	// last its first record in upper, + 1. Such a record has the links in one layer above, and
	// last the record of the next layer, + 1.
	base  pages[uint32]
	upper pages[uint32]
	free  uint32 // the first free record of upper, + 1. It names the next one
	used  int    // records of upper that were ever used
	entry uint32 // the place where every search begins
	top   int    // its layer
	work  *work
	// changes counts the changes that a suspended [Query] must adapt to, and swaps those among them that
	// can move a vector to a higher place.
	changes, swaps int
}

// NewDense returns an empty one.
func NewDense(o Options) (*Dense, error) {
	if err := o.complete(); err != nil {
		return nil, err
	}
	d := &Dense{rows: newRows(o, fastKernels())}
	d.bytes = newPages[byte](d.width, rowPage)
	d.unlinkAll()
	return d, nil
}

// Len returns the number of vectors.
func (d *Dense) Len() int { return d.n }

// Append adds a vector in the place Len. layer is the highest one it is in: as a rule 0, and
// each higher one with a quarter of the probability. ef is BuildEF for this vector; 0: the usual.
func (d *Dense) Append(vector []byte, layer, ef int) {
	d.store(vector)
	d.linkNext(layer, ef)
}

// store adds a vector in the place Len, outside the graph.
func (d *Dense) store(vector []byte) {
	d.bytes.resize(d.n + 1)
	d.put(d.bytes.own(uint32(d.n)), vector)
	d.n++
	d.changes++
}

// linkNext adds the first unlinked vector to the graph.
func (d *Dense) linkNext(layer, ef int) {
	d.begin()
	d.place(layer)
	d.enter(uint32(d.linked-1), layer, ef)
}

// unlinkAll discards the graph.
func (d *Dense) unlinkAll() {
	d.base, d.upper = newPages[uint32](d.Room(0)+1, linkPage/4), newPages[uint32](d.Room(1)+1, linkPage/4)
	d.linked, d.free, d.used, d.entry, d.top = 0, 0, 0, 0, 0
}

// begin allows a change its share of work.
func (d *Dense) begin() {
	d.lend().left = changeMax
	d.changes++
}

// measureFor is distances for a change, which pays for them.
func (d *Dense) measureFor(row []byte, places []uint32) []float32 {
	d.work.left -= len(places) * (d.width + compareBytes)
	return d.distances(d.work, row, places)
}

// tired reports whether a change has done its share of work.
func (d *Dense) tired() bool { return d.work.left < 0 }

// place makes the first unlinked vector a node of the graph, without links.
func (d *Dense) place(layer int) {
	p := uint32(d.linked)
	d.linked++
	d.changes++
	if d.Flat {
		return
	}
	d.base.resize(d.linked)
	below := uint32(0)
	for i := range layer {
		record := d.newUpper() // may move the others
		r := d.base.own(p)
		if i > 0 {
			r = d.upper.own(below)
		}
		r[len(r)-1], below = record+1, record
	}
}

// newUpper returns a record of upper that is zero.
func (d *Dense) newUpper() uint32 {
	if d.free == 0 {
		d.used++
		d.upper.resize(d.used)
		return uint32(d.used - 1)
	}
	record := d.free - 1
	r := d.upper.own(record)
	d.free = r[len(r)-1]
	clear(r)
	return record
}

// Replace gives a place another vector. It stays in its layers.
func (d *Dense) Replace(p uint32, vector []byte, ef int) {
	d.begin()
	layer := d.Layer(p)
	d.leave(p)
	d.put(d.bytes.own(p), vector)
	d.enter(p, layer, ef)
}

// Remove removes the vector in a place. The last one takes the place.
func (d *Dense) Remove(p uint32) { d.remove(p, func(_, _ uint32) {}) }

// remove removes the vector in a place, and calls moved for each vector that fills a gap: the last
// one of the graph, and then the last one outside it.
func (d *Dense) remove(p uint32, moved func(from, to uint32)) {
	d.begin()
	fill := func(last int) {
		if from := uint32(last); from != p {
			copy(d.bytes.own(p), d.bytes.at(from))
			moved(from, p)
			p = from
		}
	}
	if int(p) < d.linked {
		d.leave(p)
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
	clear(d.work.rows) // they may point into a page that was dropped
}

func (d *Dense) freeUpper(p uint32) {
	links := d.base.own(p)
	record := links[len(links)-1]
	links[len(links)-1] = 0
	for record != 0 {
		r := d.upper.own(record - 1)
		next := r[len(r)-1]
		r[len(r)-1], d.free = d.free, record
		record = next
	}
}

// move gives the links of a vector to another place.
func (d *Dense) move(from, to uint32) {
	for layer := range d.Layer(from) + 1 {
		for _, l := range linked(d.links(from, layer)) {
			links := d.ownLinks(l-1, layer)
			links[slices.Index(links, from+1)] = to + 1
		}
	}
	copy(d.base.own(to), d.base.at(from))
	clear(d.base.own(from))
	if d.entry == from || to < d.entry && d.Layer(to) == d.top {
		d.entry = to
	}
}

// links returns those of a vector in one of its layers, the unused ones last, to be read before
// the next change.
func (d *Dense) links(p uint32, layer int) []uint32 {
	r := d.base.at(p)
	for range layer {
		r = d.upper.at(r[len(r)-1] - 1)
	}
	return r[:len(r)-1]
}

// ownLinks is links, to write to.
func (d *Dense) ownLinks(p uint32, layer int) []uint32 {
	if layer == 0 {
		r := d.base.own(p)
		return r[:len(r)-1]
	}
	r := d.base.at(p)
	for range layer - 1 {
		r = d.upper.at(r[len(r)-1] - 1)
	}
	r = d.upper.own(r[len(r)-1] - 1)
	return r[:len(r)-1]
}

// linked returns the links that are used.
func linked(links []uint32) []uint32 {
	if n := slices.Index(links, 0); n >= 0 {
		return links[:n]
	}
	return links
}

// Layer returns the highest layer that a vector is in.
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

// Numbers appends those of a vector, as exact as they are stored.
func (d *Dense) Numbers(dst []float64, p uint32) []float64 { return d.numbers(dst, d.bytes.at(p)) }

// Distance returns that of two places.
func (d *Dense) Distance(p, q uint32) float64 { return d.far(d.bytes.at(p), q) }

// Width returns how many bytes a vector takes, without its links.
func (d *Dense) Width() int { return d.width }

// Top returns the highest layer there is.
func (d *Dense) Top() int { return d.top }

// Memory returns the bytes that all vectors and their links take.
func (d *Dense) Memory() int64 {
	const head = 512
	total := head + d.bytes.bytes(1) + d.base.bytes(4) + d.upper.bytes(4)
	if d.work != nil {
		total += d.work.bytes()
	}
	return total
}

// Freeze returns the vectors as they are now, in constant time. Both may change from then on
// without the other showing it, and one may be read on another goroutine.
func (d *Dense) Freeze() *Dense {
	f := *d
	f.bytes, f.base, f.upper = d.bytes.freeze(), d.base.freeze(), d.upper.freeze()
	f.work = nil
	return &f
}
