package vector

import "slices"

// detachNode removes all links of p and reconnects its former neighbors with each other.
func (d *Dense) detachNode(p uint32) {
	if d.Flat {
		return
	}
	layers := d.Layer(p)
	if d.entry == p {
		d.replaceEntry(p, layers)
	}
	for layer := layers; layer >= 0; layer-- {
		neighbors := slices.Clone(usedLinks(d.links(p, layer)))
		clear(d.mutableLinks(p, layer))
		for _, l := range neighbors {
			d.unlink(l-1, p, layer)
		}
		d.reconnect(neighbors, layer)
	}
}

// replaceEntry promotes a neighbor of the departing entry point p. It picks the lowest slot in the
// highest layer, so that the entry point need not be persisted.
func (d *Dense) replaceEntry(p uint32, layer int) {
	d.entry = 0
	if p == 0 && d.linked > 1 {
		d.entry = 1
	}
	for ; layer >= 0; layer-- {
		if l := usedLinks(d.links(p, layer)); len(l) > 0 {
			d.entry = slices.Min(l) - 1
			break
		}
	}
	d.top = d.Layer(d.entry)
}

// reconnect links each former neighbor of a removed node to the nearest other former neighbor with
// spare capacity.
func (d *Dense) reconnect(slots []uint32, layer int) {
	for i, l := range slots {
		p := l - 1
		links := usedLinks(d.links(p, layer))
		others := d.scratch.slots[:0]
		for j, o := range slots {
			if len(others) > 0 && d.overBudget() {
				break
			}
			if theirs := d.links(o-1, layer); j != i && theirs[len(theirs)-1] == 0 && !slices.Contains(links, o) {
				others = append(others, o-1)
			}
		}
		d.scratch.slots = others
		best := candidate(farthest)
		for j, dist := range d.budgetedDistances(d.bytes.at(p), others) {
			best = min(best, makeCandidate(dist, others[j]))
		}
		if best != farthest && d.links(p, layer)[len(d.links(p, layer))-1] == 0 {
			d.addLink(p, best.slot(), layer)
			d.addLink(best.slot(), p, layer)
		}
	}
}
