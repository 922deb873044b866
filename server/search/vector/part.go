package vector

import "slices"

// leave takes all links of a place away, and links those who lose one with each other.
func (d *Dense) leave(p uint32) {
	if d.Flat {
		return
	}
	layers := d.Layer(p)
	if d.entry == p {
		d.newEntry(p, layers)
	}
	for layer := layers; layer >= 0; layer-- {
		left := slices.Clone(linked(d.links(p, layer)))
		clear(d.ownLinks(p, layer))
		for _, l := range left {
			d.unlink(l-1, p, layer)
		}
		d.mend(left, layer)
	}
}

// newEntry makes a neighbour of the entry, which goes, the entry. Of all places in the highest
// layer it is the lowest, so that it need not be stored.
func (d *Dense) newEntry(p uint32, layer int) {
	d.entry = 0
	if p == 0 && d.linked > 1 {
		d.entry = 1
	}
	for ; layer >= 0; layer-- {
		if l := linked(d.links(p, layer)); len(l) > 0 {
			d.entry = slices.Min(l) - 1
			break
		}
	}
	d.top = d.Layer(d.entry)
}

// mend gives each of some places, which have lost a link, a link to the nearest of the others
// that has room, too.
func (d *Dense) mend(places []uint32, layer int) {
	for i, l := range places {
		p := l - 1
		links := linked(d.links(p, layer))
		others := d.work.places[:0]
		for j, o := range places {
			if len(others) > 0 && d.tired() {
				break
			}
			if theirs := d.links(o-1, layer); j != i && theirs[len(theirs)-1] == 0 && !slices.Contains(links, o) {
				others = append(others, o-1)
			}
		}
		d.work.places = others
		best := near(farthest)
		for j, far := range d.measureFor(d.bytes.at(p), others) {
			best = min(best, nearAt(far, others[j]))
		}
		if best != farthest && d.links(p, layer)[len(d.links(p, layer))-1] == 0 {
			d.add(p, best.place(), layer)
			d.add(best.place(), p, layer)
		}
	}
}
