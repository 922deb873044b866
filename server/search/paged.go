package search

const (
	pagedShift = 10
	pagedItems = 1 << pagedShift
)

// paged is a chunked array that grows without copying. Reallocating a million items would stall other
// clients.
type paged[T any] struct {
	pages [][]T
	n     int
}

func (p *paged[T]) at(i int) *T { return &p.pages[i>>pagedShift][i&(pagedItems-1)] }

func (p *paged[T]) swap(i, j int) { a, b := p.at(i), p.at(j); *a, *b = *b, *a }

func (p *paged[T]) add(item T) {
	page := p.n >> pagedShift
	if page == len(p.pages) {
		p.pages = append(p.pages, make([]T, 0, min(16+page*pagedItems, pagedItems)))
	}
	p.pages[page] = append(p.pages[page][:p.n&(pagedItems-1)], item)
	p.n++
}

// take returns item i and releases its storage. Items must be taken in order.
func (p *paged[T]) take(i int) (item T) {
	item, *p.at(i) = *p.at(i), item
	if i&(pagedItems-1) == pagedItems-1 {
		p.pages[i>>pagedShift] = nil
	}
	return item
}
