package caches

import (
	"cmp"
	"maps"
	"slices"

	"github.com/vedette-ha/vedette/internal/ordered"
)

// Prefixes are those that clients gave with BCAST. C is a client. The zero value has none.
type Prefixes[C comparable] struct {
	all     map[string]*broadcast[C]
	lengths []prefixLength  // the shortest first
	news    []*broadcast[C] // those with keys to tell of
}

// prefixLength is how many prefixes have a length. There are few lengths, however many
// prefixes: so a key is looked up once for each, and not compared with all prefixes.
type prefixLength struct{ length, count int }

// broadcast has the clients that hear of every change of the keys with a prefix.
type broadcast[C comparable] struct {
	prefix string
	to     ordered.Map[C, struct{}]
	keys   map[string]C // changed in this turn, and by whom; the zero value: several, or the server
}

// Add has a client hear of a prefix. It may do so already.
func (p *Prefixes[C]) Add(prefix string, c C) {
	b := p.all[prefix]
	if b == nil {
		if p.all == nil {
			p.all = make(map[string]*broadcast[C])
		}
		b = &broadcast[C]{prefix: prefix, keys: make(map[string]C)}
		p.all[prefix] = b
		p.count(len(prefix), 1)
	}
	b.to.Set(c, struct{}{})
}

// Len is how many prefixes there are.
func (p *Prefixes[C]) Len() int { return len(p.all) }

// Remove ends what Add began.
func (p *Prefixes[C]) Remove(prefix string, c C) {
	b := p.all[prefix]
	if b.to.Delete(c); b.to.Len() == 0 {
		delete(p.all, prefix)
		p.count(len(prefix), -1)
	}
}

// count notes that there are more prefixes of a length, or fewer.
func (p *Prefixes[C]) count(length, more int) {
	i, there := slices.BinarySearchFunc(p.lengths, length, func(l prefixLength, n int) int { return cmp.Compare(l.length, n) })
	if !there {
		p.lengths = slices.Insert(p.lengths, i, prefixLength{length: length})
	}
	if p.lengths[i].count += more; p.lengths[i].count == 0 {
		p.lengths = slices.Delete(p.lengths, i, i+1)
	}
}

// Changed notes a key that has changed, for those who hear of its prefixes.
func (p *Prefixes[C]) Changed(key []byte, by C) {
	for _, l := range p.lengths {
		if l.length > len(key) {
			return
		}
		b := p.all[string(key[:l.length])]
		if b == nil {
			continue
		}
		if len(b.keys) == 0 {
			p.news = append(p.news, b)
		}
		who := by
		if first, already := b.keys[string(key)]; already && first != by {
			who = *new(C)
		}
		b.keys[string(key)] = who
	}
}

// Tell visits those who hear of what has changed since the last time: once for each prefix, in their
// order. Those for whom noLoop is true do not hear of their own changes.
func (p *Prefixes[C]) Tell(noLoop func(C) bool, tell func(c C, keys []string)) {
	news := p.news
	if len(news) == 0 {
		return
	}
	p.news = nil
	slices.SortFunc(news, func(a, b *broadcast[C]) int { return cmp.Compare(a.prefix, b.prefix) })
	for _, b := range news {
		keys := slices.Sorted(maps.Keys(b.keys))
		for c := range b.to.All() {
			theirs := keys
			if noLoop(c) {
				theirs = slices.DeleteFunc(slices.Clone(keys), func(key string) bool { return b.keys[key] == c })
			}
			if len(theirs) > 0 {
				tell(c, theirs)
			}
		}
		clear(b.keys)
	}
}
