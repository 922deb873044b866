package vector

import "slices"

// enter links the vector in a place, which has no links yet, in its layers.
func (d *Dense) enter(p uint32, layer, ef int) {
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
	from := []near{d.descend(d.work, row, layer)}
	for l := min(layer, d.top); l >= 0; l-- {
		most := max(d.work.left, 0)/(d.width+compareBytes) + 1
		from = d.walk(row, from, l, ef, most/2+1)
		d.work.left -= d.work.looked * (d.width + compareBytes)
		d.join(p, l, from)
	}
	if layer > d.top || layer == d.top && p < d.entry {
		d.entry, d.top = p, layer
	}
}

// join links a place with the best of some others, the nearest first. A place that many others
// are near to is linked to few of them, so that the rest stays within reach.
func (d *Dense) join(p uint32, layer int, others []near) {
	links := 0
	chosen := d.work.chosen[:0]
	for _, o := range others {
		if len(chosen) == d.Room(1) {
			break
		}
		if o.place() != p && !d.covered(o, chosen) {
			chosen = append(chosen, o)
		}
	}
	d.work.chosen = chosen
	for _, c := range chosen {
		if d.link(p, c, layer, links == 0) {
			links++
		}
	}
}

// covered reports whether a place is nearer to one of some others than to what its distance is
// from.
func (d *Dense) covered(n near, others []near) bool {
	row := d.bytes.at(n.place())
	for group := range slices.Chunk(others, batchRows) {
		if d.tired() {
			return false
		}
		places := d.work.places[:0]
		for _, o := range group {
			places = append(places, o.place())
		}
		d.work.places = places
		for _, far := range d.measureFor(row, places) {
			if nearAt(far, 0)>>32 < n>>32 {
				return true
			}
		}
	}
	return false
}

// link links p with another place. If that one has no room, it gives up the farthest link that
// others make up for, which may be the new one, unless it must.
func (d *Dense) link(p uint32, other near, layer int, must bool) bool {
	q := other.place()
	links := d.links(q, layer)
	if room := slices.Index(links, 0); room >= 0 {
		d.ownLinks(q, layer)[room] = p + 1
		d.add(p, q, layer)
		return true
	}
	if d.tired() && !must {
		return false
	}
	row := d.bytes.at(q)
	all := append(d.work.linked[:0], other>>32<<32|near(p))
	places := d.work.places[:0]
	for _, l := range links {
		places = append(places, l-1)
	}
	for i, far := range d.measureFor(row, places) {
		all = append(all, nearAt(far, places[i]))
	}
	d.work.linked, d.work.places = all, places
	slices.Sort(all)
	gone := d.dispensable(all, layer, p, must)
	if gone == p {
		return false
	}
	d.unlink(gone, q, layer)
	i := slices.Index(d.links(q, layer), gone+1)
	d.ownLinks(q, layer)[i] = p + 1
	d.add(p, q, layer)
	return true
}

// dispensable returns which of the places that are linked with one is given up.
func (d *Dense) dispensable(all []near, layer int, p uint32, must bool) uint32 {
	const few = 4 // links that a vector keeps
	spare := p
	for i := len(all) - 1; i >= 0; i-- {
		q := all[i].place()
		if q == p && must || q != p && len(linked(d.links(q, layer))) <= few {
			continue
		}
		if d.covered(all[i], all[:i]) {
			return q
		}
		if spare == p {
			spare = q
		}
	}
	return spare
}

// add writes q into the links of p, which has room.
func (d *Dense) add(p, q uint32, layer int) {
	links := d.ownLinks(p, layer)
	links[slices.Index(links, 0)] = q + 1
}

// unlink takes q out of the links of p.
func (d *Dense) unlink(p, q uint32, layer int) {
	links := d.ownLinks(p, layer)
	i, n := slices.Index(links, q+1), len(linked(links))
	links[i] = links[n-1]
	links[n-1] = 0
}
