package vector

import "slices"

// insertNode links node p, which has no links yet, into each of its layers.
func (d *Dense) insertNode(p uint32, layer, ef int) {
	if d.Flat {
		return
	}
	if d.linked == 1 {
		d.entry, d.top = p, layer
		return
	}
	if ef == 0 {
		ef = d.BuildEF
	}
	row := d.bytes.at(p)
	from := []candidate{d.descend(d.scratch, row, layer)}
	for l := min(layer, d.top); l >= 0; l-- {
		maxVisits := max(d.scratch.budget, 0)/(d.width+compareBytes) + 1
		from = d.searchLayer(row, from, l, ef, maxVisits/2+1)
		d.scratch.budget -= d.scratch.lastVisited * (d.width + compareBytes)
		d.selectNeighbors(p, l, from)
	}
	if layer > d.top || layer == d.top && p < d.entry {
		d.entry, d.top = p, layer
	}
}

// selectNeighbors links p to a subset of the candidates, which are sorted nearest first. It uses the
// HNSW diversity heuristic, which links to few members of a dense cluster so that other regions stay
// reachable.
func (d *Dense) selectNeighbors(p uint32, layer int, others []candidate) {
	links := 0
	chosen := d.scratch.chosen[:0]
	for _, o := range others {
		if len(chosen) == d.Room(1) {
			break
		}
		if o.slot() != p && !d.dominated(o, chosen) {
			chosen = append(chosen, o)
		}
	}
	d.scratch.chosen = chosen
	for _, c := range chosen {
		if d.link(p, c, layer, links == 0) {
			links++
		}
	}
}

// dominated reports whether candidate n is closer to one of others than to the node being linked.
func (d *Dense) dominated(n candidate, others []candidate) bool {
	row := d.bytes.at(n.slot())
	for group := range slices.Chunk(others, batchRows) {
		if d.overBudget() {
			return false
		}
		slots := d.scratch.slots[:0]
		for _, o := range group {
			slots = append(slots, o.slot())
		}
		d.scratch.slots = slots
		for _, dist := range d.budgetedDistances(row, slots) {
			if makeCandidate(dist, 0)>>32 < n>>32 {
				return true
			}
		}
	}
	return false
}

// link links p and other, and reports whether it did. If other's adjacency list is full, its farthest
// redundant link is evicted. The evicted link may be the new one, unless force is set.
func (d *Dense) link(p uint32, other candidate, layer int, force bool) bool {
	q := other.slot()
	links := d.links(q, layer)
	if free := slices.Index(links, 0); free >= 0 {
		d.mutableLinks(q, layer)[free] = p + 1
		d.addLink(p, q, layer)
		return true
	}
	if d.overBudget() && !force {
		return false
	}
	row := d.bytes.at(q)
	all := append(d.scratch.linked[:0], other>>32<<32|candidate(p))
	slots := d.scratch.slots[:0]
	for _, l := range links {
		slots = append(slots, l-1)
	}
	for i, dist := range d.budgetedDistances(row, slots) {
		all = append(all, makeCandidate(dist, slots[i]))
	}
	d.scratch.linked, d.scratch.slots = all, slots
	slices.Sort(all)
	evicted := d.linkToEvict(all, layer, p, force)
	if evicted == p {
		return false
	}
	d.unlink(evicted, q, layer)
	i := slices.Index(d.links(q, layer), evicted+1)
	d.mutableLinks(q, layer)[i] = p + 1
	d.addLink(p, q, layer)
	return true
}

// linkToEvict chooses which neighbor to drop from a full adjacency list. Returning p rejects the new
// link.
func (d *Dense) linkToEvict(all []candidate, layer int, p uint32, force bool) uint32 {
	const minDegree = 4 // never evict a neighbor with this few links
	fallback := p
	for i := len(all) - 1; i >= 0; i-- {
		q := all[i].slot()
		if q == p && force || q != p && len(usedLinks(d.links(q, layer))) <= minDegree {
			continue
		}
		if d.dominated(all[i], all[:i]) {
			return q
		}
		if fallback == p {
			fallback = q
		}
	}
	return fallback
}

// addLink appends q to p's adjacency list, which must not be full.
func (d *Dense) addLink(p, q uint32, layer int) {
	links := d.mutableLinks(p, layer)
	links[slices.Index(links, 0)] = q + 1
}

// unlink removes q from p's adjacency list.
func (d *Dense) unlink(p, q uint32, layer int) {
	links := d.mutableLinks(p, layer)
	i, n := slices.Index(links, q+1), len(usedLinks(links))
	links[i] = links[n-1]
	links[n-1] = 0
}
