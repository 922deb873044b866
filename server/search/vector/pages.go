package vector

import "slices"

// pages is a copy-on-write array of fixed-width records, stored in pointer-free pages.
type pages[T any] struct {
	width int // elements per record
	shift int // log2 of the records per page
	all   [][]T
	// tableShared is set while the page table (all) is shared with a snapshot. Once the table is
	// copied, shared marks the pages that are still shared.
	tableShared bool
	shared      []bool
}

// newPages returns an empty array with about size elements per page.
func newPages[T any](width, size int) pages[T] {
	p := pages[T]{width: width}
	for width<<(p.shift+1) <= size {
		p.shift++
	}
	return p
}

// at returns record i, read-only and valid until the next mutation.
func (p *pages[T]) at(i uint32) []T {
	shift := p.shift & 31
	from := int(i&(1<<shift-1)) * p.width
	return p.all[i>>shift][from : from+p.width : from+p.width]
}

// first returns the first element of record i, read-only and valid until the next mutation.
func (p *pages[T]) first(i uint32) *T {
	shift := p.shift & 31
	return &p.all[i>>shift][int(i&(1<<shift-1))*p.width]
}

// mutable returns record i for writing, first copying its page if it is shared.
func (p *pages[T]) mutable(i uint32) []T {
	p.unshareTable()
	if k := i >> p.shift; p.shared != nil && p.shared[k] {
		p.all[k], p.shared[k] = slices.Clone(p.all[k]), false
	}
	return p.at(i)
}

func (p *pages[T]) unshareTable() {
	if p.tableShared {
		p.all, p.tableShared = slices.Clone(p.all), false
		p.shared = slices.Repeat([]bool{true}, len(p.all))
	}
}

// The first smallPages pages grow on demand. Later pages are allocated at full size.
const smallPages = 8

// resize grows or shrinks the array to hold n records. Newly allocated records are zero.
func (p *pages[T]) resize(n int) {
	p.unshareTable()
	full := 1 << p.shift
	need := (n + full - 1) >> p.shift
	for len(p.all) > need {
		last := len(p.all) - 1
		p.all[last] = nil
		p.all = p.all[:last]
		if p.shared != nil {
			p.shared = p.shared[:last]
		}
	}
	if len(p.all) < need {
		p.all = append(p.all, nil)
		if p.shared != nil {
			p.shared = append(p.shared, false)
		}
	}
	if need == 0 {
		return
	}
	last := &p.all[need-1]
	if have, want := len(*last)/p.width, n-(need-1)<<p.shift; have < want {
		if need > smallPages {
			want = full
		}
		grown := make([]T, min(max(want, 2*have), full)*p.width)
		copy(grown, *last)
		*last = grown
		if p.shared != nil {
			p.shared[need-1] = false
		}
	}
}

// freeze returns a copy-on-write snapshot.
func (p *pages[T]) freeze() pages[T] {
	p.tableShared, p.shared = true, nil
	return *p
}

// bytes returns the memory used by all pages, given the size of a T.
func (p *pages[T]) bytes(size int) int64 {
	const header = 24
	total := int64(cap(p.all)) * header
	if n := len(p.all); n > 0 {
		total += int64(n-1) * int64(p.width) << p.shift * int64(size)
		total += int64(len(p.all[n-1]) * size)
	}
	return total
}
