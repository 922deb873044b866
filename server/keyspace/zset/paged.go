package zset

// pageSlots is the maximum number of elements per page.
const pageSlots = 128

// paged is an array of slices with page-level copy-on-write. The zero value is empty.
type paged[T any] struct {
	gen uint64 // copy-on-write generation that may modify dir in place
	dir []*page[T]
	n   int
}

type page[T any] struct {
	gen uint64
	at  [][]T // pageSlots elements, except in the last page
}

// get returns element i.
func (p *paged[T]) get(i int) []T { return p.dir[uint(i)/pageSlots].at[uint(i)%pageSlots] }

// set replaces element i, first copying its page unless copy-on-write generation gen owns it.
func (p *paged[T]) set(i int, v []T, gen uint64) {
	p.mutable(i/pageSlots, gen).at[uint(i)%pageSlots] = v
}

// mutable returns page n for writing, copying it first if it is shared.
func (p *paged[T]) mutable(n int, gen uint64) *page[T] {
	pg := p.dir[n]
	if pg.gen == gen {
		return pg
	}
	pg = &page[T]{gen: gen, at: append([][]T(nil), pg.at...)}
	p.own(gen)
	p.dir[n] = pg
	return pg
}

func (p *paged[T]) own(gen uint64) {
	if p.gen != gen {
		p.dir = append(make([]*page[T], 0, len(p.dir)+1), p.dir...)
		p.gen = gen
	}
}

// push adds an element.
func (p *paged[T]) push(v []T, gen uint64) {
	if p.n == len(p.dir)*pageSlots {
		p.own(gen)
		p.dir = append(p.dir, &page[T]{gen: gen})
	}
	pg := p.mutable(p.n/pageSlots, gen)
	pg.at = append(pg.at, v)
	p.n++
}

// pop drops the last element.
func (p *paged[T]) pop(gen uint64) {
	p.n--
	n := p.n / pageSlots
	if p.n%pageSlots == 0 {
		p.own(gen)
		p.dir[n] = nil
		p.dir = p.dir[:n]
		return
	}
	pg := p.mutable(n, gen)
	pg.at[p.n%pageSlots] = nil
	pg.at = pg.at[:p.n%pageSlots]
}

// bytes returns the size of the pages, excluding the elements' backing arrays.
func (p *paged[T]) bytes() int64 {
	const header, pointer = 24, 8
	return int64(p.n)*header + int64(cap(p.dir))*pointer
}
