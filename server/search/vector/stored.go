package vector

import (
	"errors"
	"math"
	"slices"
)

// How a graph goes into files and comes back.

// ErrGraph means that the links of a graph that was read are damaged, or too many.
var ErrGraph = errors.New("the graph of vectors is damaged")

// Stored returns the numbers of a vector as they are stored, its norm, and the largest number
// for Q8. It is for Cosine.
func (d *Dense) Stored(p uint32) (numbers []byte, norm, largest float32) {
	row := d.bytes.at(p)
	if d.Storage == Q8 {
		largest = scalar(row[d.size+scalarBytes:])
	}
	return row[:d.size:d.size], d.norm(row), largest
}

// Linked returns the places that one is linked with in a layer.
func (d *Dense) Linked(p uint32, layer int) []uint32 {
	all := slices.Clone(linked(d.links(p, layer)))
	for i := range all {
		all[i]--
	}
	return all
}

// AppendStored adds what Stored returned, without links. It reports false if it cannot be.
// Once all are there, SetLinks and Linked complete the graph.
func (d *Dense) AppendStored(numbers []byte, norm, largest float32, layer int) bool {
	bad := func(x float32) bool { return !(x >= 0) || math.IsInf(float64(x), 0) }
	if len(numbers) != d.size || layer < 0 || layer > LayersMax || bad(norm) || bad(largest) || d.Metric != Cosine {
		return false
	}
	d.bytes.resize(d.n + 1)
	row := d.bytes.own(uint32(d.n))
	copy(row, numbers)
	putScalar(row[d.size:], norm)
	if d.Storage == Q8 {
		putScalar(row[d.size+scalarBytes:], largest)
	}
	d.n++
	d.place(layer)
	return true
}

// SetLinks gives a place its links in a layer.
func (d *Dense) SetLinks(p uint32, layer int, places []uint32) error {
	links := d.ownLinks(p, layer)
	if len(places) > len(links) {
		return ErrGraph
	}
	for i, q := range places {
		if q == p || int(q) >= d.n || slices.Contains(links[:i], q+1) {
			return ErrGraph
		}
		links[i] = q + 1
	}
	return nil
}

// Complete makes a graph whose links were all set ready for use, with an entry in the highest
// layer.
func (d *Dense) Complete(entry uint32) error {
	if d.n == 0 {
		return nil
	}
	if int(entry) >= d.n {
		return ErrGraph
	}
	d.entry, d.top = entry, d.Layer(entry)
	for p := range uint32(d.n) {
		for layer := range d.Layer(p) + 1 {
			for _, l := range linked(d.links(p, layer)) {
				if d.Layer(l-1) < layer || !slices.Contains(linked(d.links(l-1, layer)), p+1) {
					return ErrGraph
				}
			}
		}
	}
	return nil
}

// Build makes the graph anew, for vectors that have none.
func (d *Dense) Build() {
	layers := make([]int, d.n)
	for p := range layers {
		layers[p] = d.Layer(uint32(p))
		for layer := range layers[p] + 1 {
			clear(d.ownLinks(uint32(p), layer))
		}
	}
	for p, layer := range layers {
		d.begin()
		d.linked = p + 1
		d.enter(uint32(p), layer, 0)
	}
}

// Room returns how many links a place may have in a layer.
func (d *Dense) Room(layer int) int {
	if layer == 0 {
		return 2 * min(d.Options.Links, linksKept)
	}
	return min(d.Options.Links, linksKept)
}
