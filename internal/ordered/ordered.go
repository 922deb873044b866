// Package ordered implements an insertion-ordered map with amortized O(1) insertion, lookup and
// deletion. It holds sets of clients, which need a deterministic order and cheap removal. [Groups]
// divides a list in a deterministic order.
package ordered

import (
	"iter"
	"maps"
	"slices"
)

// maxLinearScan is the size up to which a Map has no hash index. Most maps, such as the subscribers of
// a channel, are this small, and an index would only cost memory.
const maxLinearScan = 8

// Map is an insertion-ordered map. The zero value is empty. It is not safe for concurrent use.
type Map[K comparable, V any] struct {
	entries    []entry[K, V] // in insertion order, including tombstones
	tombstones int
	index      map[K]int // position of each key in entries; nil for small maps
}

type entry[K comparable, V any] struct {
	key   K
	value V
	live  bool
}

// Len returns the number of entries.
func (m *Map[K, V]) Len() int { return len(m.entries) - m.tombstones }

// find returns the position of key in entries, or -1.
func (m *Map[K, V]) find(key K) int {
	if m.index != nil {
		if i, ok := m.index[key]; ok {
			return i
		}
		return -1
	}
	for i := range m.entries {
		if e := &m.entries[i]; e.live && e.key == key {
			return i
		}
	}
	return -1
}

// Has reports whether key is present.
func (m *Map[K, V]) Has(key K) bool { return m.find(key) >= 0 }

// Get returns the value of key, or the zero value if key is absent.
func (m *Map[K, V]) Get(key K) (value V) {
	if i := m.find(key); i >= 0 {
		value = m.entries[i].value
	}
	return value
}

// Set inserts or updates key. A new key is appended.
func (m *Map[K, V]) Set(key K, value V) {
	if i := m.find(key); i >= 0 {
		m.entries[i].value = value
		return
	}
	m.entries = append(m.entries, entry[K, V]{key, value, true})
	if m.index != nil {
		m.index[key] = len(m.entries) - 1
	} else if len(m.entries) > maxLinearScan {
		m.compact()
	}
}

// Delete removes key and reports whether it was present.
func (m *Map[K, V]) Delete(key K) bool {
	i := m.find(key)
	if i < 0 {
		return false
	}
	delete(m.index, key)
	m.entries[i] = entry[K, V]{}
	if m.tombstones++; m.tombstones > len(m.entries)/2 {
		m.compact()
	}
	return true
}

// Clone returns an independent shallow copy.
func (m *Map[K, V]) Clone() Map[K, V] {
	return Map[K, V]{slices.Clone(m.entries), m.tombstones, maps.Clone(m.index)}
}

// compact removes tombstones and rebuilds the index. It allocates a new slice, so that running
// iterations keep their view of the entries.
func (m *Map[K, V]) compact() {
	n := m.Len()
	old := m.entries
	m.entries, m.tombstones, m.index = nil, 0, nil
	if n == 0 {
		return
	}
	m.entries = make([]entry[K, V], 0, n+n/4)
	if n > maxLinearScan {
		m.index = make(map[K]int, n)
	}
	for _, e := range old {
		if !e.live {
			continue
		}
		if m.index != nil {
			m.index[e.key] = len(m.entries)
		}
		m.entries = append(m.entries, e)
	}
}

// Keys returns the keys in insertion order.
func (m *Map[K, V]) Keys() []K {
	keys := make([]K, 0, m.Len())
	for key := range m.All() {
		keys = append(keys, key)
	}
	return keys
}

// All iterates in insertion order. The map may be modified during the iteration: new entries are not
// visited, and deleted entries may still be.
func (m *Map[K, V]) All() iter.Seq2[K, V] {
	return func(yield func(K, V) bool) {
		entries := m.entries
		for i := range entries {
			if e := &entries[i]; e.live && !yield(e.key, e.value) {
				return
			}
		}
	}
}

// After returns the first entry after pos and its position, wrapping around at the end, for incremental
// round-robin scans. The map must not be empty.
func (m *Map[K, V]) After(pos int) (next int, value V) {
	for {
		if pos++; pos < 0 || pos >= len(m.entries) {
			pos = 0
		}
		if e := &m.entries[pos]; e.live {
			return pos, e.value
		}
	}
}
