package caches

import (
	"cmp"
	"maps"
	"slices"

	"github.com/vedette-ha/vedette/internal/ordered"
)

// Prefixes holds the prefixes registered with CLIENT TRACKING BCAST. C identifies a client. The zero
// value is empty.
type Prefixes[C comparable] struct {
	all     map[string]*broadcast[C]
	lengths []prefixLength  // sorted by length
	pending []*broadcast[C] // prefixes with unsent invalidations
}

// prefixLength counts the prefixes of one length. There are few distinct lengths, so a key needs one
// map lookup per length instead of a comparison with every prefix.
type prefixLength struct{ length, count int }

// broadcast holds the subscribers and pending invalidations of one prefix.
type broadcast[C comparable] struct {
	prefix      string
	subscribers ordered.Map[C, struct{}]
	keys        map[string]C // modified key → writer; zero for several writers or the server
}

// Add subscribes c to prefix. It is idempotent.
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
	b.subscribers.Set(c, struct{}{})
}

// Len returns the number of prefixes.
func (p *Prefixes[C]) Len() int { return len(p.all) }

// Remove unsubscribes c from prefix.
func (p *Prefixes[C]) Remove(prefix string, c C) {
	b := p.all[prefix]
	if b.subscribers.Delete(c); b.subscribers.Len() == 0 {
		delete(p.all, prefix)
		p.count(len(prefix), -1)
	}
}

// count adjusts the number of prefixes of the given length by delta.
func (p *Prefixes[C]) count(length, delta int) {
	i, ok := slices.BinarySearchFunc(p.lengths, length, func(l prefixLength, n int) int { return cmp.Compare(l.length, n) })
	if !ok {
		p.lengths = slices.Insert(p.lengths, i, prefixLength{length: length})
	}
	if p.lengths[i].count += delta; p.lengths[i].count == 0 {
		p.lengths = slices.Delete(p.lengths, i, i+1)
	}
}

// Changed queues an invalidation of key for every matching prefix.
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
			p.pending = append(p.pending, b)
		}
		writer := by
		if first, already := b.keys[string(key)]; already && first != by {
			writer = *new(C)
		}
		b.keys[string(key)] = writer
	}
}

// Tell drains the pending invalidations, calling notify once per prefix and subscriber, in prefix
// order. Clients for which noLoop returns true are not notified of their own writes.
func (p *Prefixes[C]) Tell(noLoop func(C) bool, notify func(c C, keys []string)) {
	pending := p.pending
	if len(pending) == 0 {
		return
	}
	p.pending = nil
	slices.SortFunc(pending, func(a, b *broadcast[C]) int { return cmp.Compare(a.prefix, b.prefix) })
	for _, b := range pending {
		keys := slices.Sorted(maps.Keys(b.keys))
		for c := range b.subscribers.All() {
			clientKeys := keys
			if noLoop(c) {
				clientKeys = slices.DeleteFunc(slices.Clone(keys), func(key string) bool { return b.keys[key] == c })
			}
			if len(clientKeys) > 0 {
				notify(c, clientKeys)
			}
		}
		clear(b.keys)
	}
}
