package vector

import "slices"

// pages holds records of one width, numbered from 0 on, in pages without pointers. Two values
// may share pages until one of them writes.
type pages[T any] struct {
	width int // of a record
	shift int // 1<<shift records are a page
	all   [][]T
	// lent says that somebody else reads all, and shared which of its pages.
	lent   bool
	shared []bool
}

// newPages makes pages of about size Ts.
func newPages[T any](width, size int) pages[T] {
	p := pages[T]{width: width}
	for width<<(p.shift+1) <= size {
		p.shift++
	}
	return p
}

// at returns record i, to be read before the next change.
func (p *pages[T]) at(i uint32) []T {
	shift := p.shift & 31
	from := int(i&(1<<shift-1)) * p.width
	return p.all[i>>shift][from : from+p.width : from+p.width]
}

// first returns the first element of record i, to be read before the next change.
func (p *pages[T]) first(i uint32) *T {
	shift := p.shift & 31
	return &p.all[i>>shift][int(i&(1<<shift-1))*p.width]
}

// own returns record i, to write to.
func (p *pages[T]) own(i uint32) []T {
	p.ownList()
	if k := i >> p.shift; p.shared != nil && p.shared[k] {
		p.all[k], p.shared[k] = slices.Clone(p.all[k]), false
	}
	return p.at(i)
}

func (p *pages[T]) ownList() {
	if p.lent {
		p.all, p.lent = slices.Clone(p.all), false
		p.shared = slices.Repeat([]bool{true}, len(p.all))
	}
}

// smallPages is up to how many pages the last one grows as it fills. Later ones are allocated whole.
const smallPages = 8

// resize makes room for n records. Those that are new are zero.
func (p *pages[T]) resize(n int) {
	p.ownList()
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

// freeze returns the records as they are now.
func (p *pages[T]) freeze() pages[T] {
	p.lent, p.shared = true, nil
	return *p
}

// bytes returns the memory of all pages; size is that of a T.
func (p *pages[T]) bytes(size int) int64 {
	const header = 24
	total := int64(cap(p.all)) * header
	if n := len(p.all); n > 0 {
		total += int64(n-1) * int64(p.width) << p.shift * int64(size)
		total += int64(len(p.all[n-1]) * size)
	}
	return total
}
