package keyspace

import (
	"iter"
	"maps"
)

// Labelled is an [Object] that is also found by terms, which never change: to give it others,
// store another object.
type Labelled interface {
	Object
	Terms(visit func(term string))
}

// labels are the keys of Labelled objects by their terms. A key may be there twice for a
// moment, while its cell is replaced.
type labels map[string]map[string]int

// What the index takes besides the texts, in bytes: for each term an entry and the smallest map, and
// for each of its keys an entry in that map.
const (
	termBytes    = 320
	postingBytes = 48
)

// label adds what is stored, or takes away what is not. The index counts as memory of the objects.
func (ds *dataset) label(key []byte, o Object, n int) {
	l, ok := o.(Labelled)
	if !ok {
		return
	}
	name := string(key) // a copy, so that the keys of all callers can stay on the stack
	if ds.labels == nil {
		ds.labels = make(labels)
	}
	size, terms := 0, 0
	l.Terms(func(term string) {
		keys := ds.labels[term]
		if terms++; keys == nil {
			keys = make(map[string]int)
			ds.labels[term] = keys
			size += termBytes + len(term)
		}
		if keys[name] += n; keys[name] == 0 {
			delete(keys, name)
		}
		if len(keys) == 0 {
			delete(ds.labels, term)
			size -= termBytes + len(term)
		}
	})
	if terms > 0 {
		size += n * (terms*postingBytes + len(name))
	}
	ds.arena.side.objects += int64(size)
	if len(ds.labels) == 0 {
		ds.labels = nil // maps do not shrink
	}
}

// LabelledBy returns the number of keys with a term, and the keys, in no order. Those whose
// time has come are among them.
func (db *DB) LabelledBy(term string) (int, iter.Seq[string]) {
	keys := db.ds.labels[term]
	return len(keys), func(yield func(string) bool) {
		for key := range keys {
			if !yield(key) {
				return
			}
		}
	}
}

// Terms returns all terms that keys have, in no order.
func (db *DB) Terms() iter.Seq[string] { return maps.Keys(db.ds.labels) }
