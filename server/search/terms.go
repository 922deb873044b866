package search

import (
	"bytes"
	"cmp"
	"hash/maphash"
	"slices"
	"unsafe"
)

// term is a word, a stem or a tag of one field, with the documents that have it. Its name follows.
type term struct {
	list
	stem  uint32 // of a word: the term of its stem, 0: it is its own. Of a stem: its first word
	place uint16 // the field's number and what the term is: see placeOf
	size  uint16 // of its name
}

const (
	termHead = int(unsafe.Sizeof(term{}))
	// nameMost is how many bytes of a word or tag count.
	nameMost = 4096
)

// kind is what a term is.
type kind uint16

const (
	word kind = iota
	stem
	tag
	mark // what is said of a field: see missing and empty
)

// The names of marks.
var (
	missing = []byte("missing")
	empty   = []byte("empty")
)

func placeOf(field int, k kind) uint16 { return uint16(field)<<2 | uint16(k) }

// terms are all terms of an index: by name, and words and tags in order, too.
type terms struct {
	mem    *memory
	seed   maphash.Seed
	byName table
	order  [][]uint32      // leaves, of up to leafMost
	recent []seen          // by hash: most words of a text are frequent ones
	bytes  [mark + 1]int64 // of the terms of each kind, without their lists
}

// seen is a term that was found a short time ago.
type seen struct{ hash, ref uint32 }

const (
	leafMost = 512
	// recentLeast is how many terms are remembered. With many terms, it grows to a quarter of them and recentMost.
	recentLeast, recentMost = 64, 8192
)

func newTerms(m *memory, seed maphash.Seed) *terms {
	t := &terms{mem: m, seed: seed, recent: make([]seen, recentLeast)}
	t.byName = table{mem: m, hash: func(ref uint32) uint32 { return t.hash(t.at(ref).place, t.name(ref)) }}
	return t
}

func (t *terms) at(ref uint32) *term { return (*term)(t.mem.at(ref)) }

func (t *terms) name(ref uint32) []byte {
	return t.mem.bytes(ref, termHead+int(t.at(ref).size))[termHead:]
}

// termSize returns the bytes of a term. A stem ends with an aligned count: see words.
func termSize(place uint16, name int) int {
	if kind(place&3) == stem {
		return termHead + (name+3)&^3 + 4
	}
	return termHead + name
}

// words returns the number of words that refer to a stem.
func (t *terms) words(ref uint32) *uint32 {
	e := t.at(ref)
	return (*uint32)(unsafe.Add(t.mem.at(ref), termSize(e.place, int(e.size))-4))
}

func (t *terms) hash(place uint16, name []byte) uint32 {
	return uint32(maphash.Bytes(t.seed, name)) ^ uint32(place)*0x9e3779b1
}

// find returns a term; 0: there is none.
func (t *terms) find(place uint16, name []byte) uint32 {
	return t.lookup(t.hash(place, name), place, name)
}

func (t *terms) last(hash uint32) *seen { return &t.recent[int(hash)&(len(t.recent)-1)] }

func (t *terms) lookup(hash uint32, place uint16, name []byte) uint32 {
	is := func(ref uint32) bool { return t.at(ref).place == place && bytes.Equal(t.name(ref), name) }
	last := t.last(hash)
	if last.hash != hash || last.ref == 0 || !is(last.ref) {
		*last = seen{hash, t.byName.find(hash, is)}
	}
	return last.ref
}

// get returns a term, which isNew if nobody had it.
func (t *terms) get(place uint16, name []byte) (ref uint32, isNew bool) {
	hash := t.hash(place, name)
	if ref := t.lookup(hash, place, name); ref != 0 {
		return ref, false
	}
	ref, size := t.mem.take(termSize(place, len(name)))
	t.bytes[place&3] += int64(size)
	*t.at(ref) = term{place: place, size: uint16(len(name))}
	copy(t.name(ref), name)
	t.byName.insert(ref, hash)
	if n := len(t.recent); n < recentMost && int(t.byName.count) > 4*n {
		t.recent = make([]seen, 2*n)
	}
	if ordered(place) {
		t.enlist(ref)
	}
	return ref, true
}

// ordered reports whether terms of a place are looked through.
func ordered(place uint16) bool { return kind(place&3) == word || kind(place&3) == tag }

func (t *terms) compare(ref uint32, place uint16, name []byte) int {
	if d := cmp.Compare(t.at(ref).place, place); d != 0 {
		return d
	}
	return bytes.Compare(t.name(ref), name)
}

// search returns where in the order a term is, or would be.
func (t *terms) search(place uint16, name []byte) (leaf, at int) {
	leaf, there := slices.BinarySearchFunc(t.order, place, func(l []uint32, _ uint16) int {
		return t.compare(l[0], place, name)
	})
	if there {
		return leaf, 0
	}
	if leaf == 0 {
		return 0, 0
	}
	at, _ = slices.BinarySearchFunc(t.order[leaf-1], place, func(ref uint32, _ uint16) int {
		return t.compare(ref, place, name)
	})
	return leaf - 1, at
}

func (t *terms) enlist(ref uint32) {
	if len(t.order) == 0 {
		t.order = append(t.order, append(make([]uint32, 0, 4), ref))
		return
	}
	i, at := t.search(t.at(ref).place, t.name(ref))
	if leaf := t.order[i]; len(leaf) == leafMost { // copies have no memory that they do not need
		t.order[i] = slices.Clone(leaf[:leafMost/2])
		t.order = slices.Insert(t.order, i+1, slices.Clone(leaf[leafMost/2:]))
		if at > leafMost/2 {
			i, at = i+1, at-leafMost/2
		}
	}
	t.order[i] = slices.Insert(t.order[i], at, ref)
}

// remove takes a term out that no document has, and gives back its memory.
func (t *terms) remove(ref uint32) {
	e := t.at(ref)
	if ordered(e.place) {
		i, at := t.search(e.place, t.name(ref))
		if t.order[i] = slices.Delete(t.order[i], at, at+1); len(t.order[i]) == 0 {
			t.order = slices.Delete(t.order, i, i+1)
		}
	}
	*t.last(t.hash(e.place, t.name(ref))) = seen{}
	t.byName.remove(ref)
	t.mem.drop(&e.list)
	size := termSize(e.place, int(e.size))
	t.bytes[e.place&3] -= int64(sizeOf(size))
	t.mem.give(ref, size)
}

// from visits the words or tags of a place in order, beginning with the first that is not before
// name, until visit returns false.
func (t *terms) from(place uint16, name []byte, visit func(ref uint32) bool) {
	if len(t.order) == 0 {
		return
	}
	i, at := t.search(place, name)
	for ; i < len(t.order); i, at = i+1, 0 {
		for _, ref := range t.order[i][at:] {
			if t.at(ref).place != place || !visit(ref) {
				return
			}
		}
	}
}

// kept is what the order takes on the heap, in bytes.
func (t *terms) kept() int64 {
	return int64(t.byName.count)*6 + int64(len(t.order))*24 + int64(len(t.recent))*int64(unsafe.Sizeof(seen{}))
}
