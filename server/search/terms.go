package search

import (
	"bytes"
	"cmp"
	"hash/maphash"
	"slices"
	"unsafe"
)

// term is the dictionary entry, with posting list, for a word, stem or tag in one field. The term's
// text follows it in memory.
type term struct {
	postingList
	// stem is, for a word, its stem's term (0 if none); for a stem, the first word indexed with that
	// stem.
	stem      uint32
	fieldKind uint16 // field index and termKind; see fieldKindOf
	size      uint16 // length of the text in bytes
}

const (
	termHeaderSize = int(unsafe.Sizeof(term{}))
	// Words and tags are truncated to maxTermBytes.
	maxTermBytes = 4096
)

type termKind uint16

const (
	kindWord termKind = iota
	kindStem
	kindTag
	kindMarker // pseudo-term that lists documents whose field is missing or empty
)

// Names of the pseudo-terms that list the documents whose field is missing or empty.
var (
	markerMissing = []byte("missing")
	markerEmpty   = []byte("empty")
)

func fieldKindOf(field int, k termKind) uint16 { return uint16(field)<<2 | uint16(k) }

// termDict is the term dictionary: a hash table of all terms, plus a sorted index of words and tags.
type termDict struct {
	mem    *arena
	seed   maphash.Seed
	byName hashTable
	leaves [][]uint32            // sorted term references, up to maxLeafTerms per leaf
	cache  []termCacheEntry      // direct-mapped by hash; most lookups are for frequent words
	bytes  [kindMarker + 1]int64 // size of the terms of each kind, excluding posting lists
}

// termCacheEntry caches a recent lookup.
type termCacheEntry struct{ hash, ref uint32 }

const (
	maxLeafTerms = 512
	// The lookup cache grows to a quarter of the number of terms, within these bounds.
	minTermCache, maxTermCache = 64, 8192
)

func newTerms(m *arena, seed maphash.Seed) *termDict {
	t := &termDict{mem: m, seed: seed, cache: make([]termCacheEntry, minTermCache)}
	t.byName = hashTable{mem: m, hash: func(ref uint32) uint32 { return t.hash(t.at(ref).fieldKind, t.name(ref)) }}
	return t
}

func (t *termDict) at(ref uint32) *term { return (*term)(t.mem.at(ref)) }

func (t *termDict) name(ref uint32) []byte {
	return t.mem.bytes(ref, termHeaderSize+int(t.at(ref).size))[termHeaderSize:]
}

// termSize returns the size of a term in bytes. A stem ends with an aligned reference count; see
// stemRefCount.
func termSize(fieldKind uint16, name int) int {
	if termKind(fieldKind&3) == kindStem {
		return termHeaderSize + (name+3)&^3 + 4
	}
	return termHeaderSize + name
}

// stemRefCount returns a pointer to the number of words that refer to a stem.
func (t *termDict) stemRefCount(ref uint32) *uint32 {
	e := t.at(ref)
	return (*uint32)(unsafe.Add(t.mem.at(ref), termSize(e.fieldKind, int(e.size))-4))
}

func (t *termDict) hash(fieldKind uint16, name []byte) uint32 {
	return uint32(maphash.Bytes(t.seed, name)) ^ uint32(fieldKind)*0x9e3779b1
}

// find returns a term's reference, or 0 if the term does not exist.
func (t *termDict) find(fieldKind uint16, name []byte) uint32 {
	return t.lookup(t.hash(fieldKind, name), fieldKind, name)
}

func (t *termDict) cacheSlot(hash uint32) *termCacheEntry {
	return &t.cache[int(hash)&(len(t.cache)-1)]
}

func (t *termDict) lookup(hash uint32, fieldKind uint16, name []byte) uint32 {
	equal := func(ref uint32) bool { return t.at(ref).fieldKind == fieldKind && bytes.Equal(t.name(ref), name) }
	cached := t.cacheSlot(hash)
	if cached.hash != hash || cached.ref == 0 || !equal(cached.ref) {
		*cached = termCacheEntry{hash, t.byName.find(hash, equal)}
	}
	return cached.ref
}

// getOrCreate returns a term's reference and reports whether it created the term.
func (t *termDict) getOrCreate(fieldKind uint16, name []byte) (ref uint32, isNew bool) {
	hash := t.hash(fieldKind, name)
	if ref := t.lookup(hash, fieldKind, name); ref != 0 {
		return ref, false
	}
	ref, size := t.mem.alloc(termSize(fieldKind, len(name)))
	t.bytes[fieldKind&3] += int64(size)
	*t.at(ref) = term{fieldKind: fieldKind, size: uint16(len(name))}
	copy(t.name(ref), name)
	t.byName.insert(ref, hash)
	if n := len(t.cache); n < maxTermCache && int(t.byName.count) > 4*n {
		t.cache = make([]termCacheEntry, 2*n)
	}
	if ordered(fieldKind) {
		t.insertSorted(ref)
	}
	return ref, true
}

// ordered reports whether terms of this kind are kept in the sorted index.
func ordered(fieldKind uint16) bool {
	return termKind(fieldKind&3) == kindWord || termKind(fieldKind&3) == kindTag
}

func (t *termDict) compare(ref uint32, fieldKind uint16, name []byte) int {
	if d := cmp.Compare(t.at(ref).fieldKind, fieldKind); d != 0 {
		return d
	}
	return bytes.Compare(t.name(ref), name)
}

// search returns a term's position, or insertion point, in the sorted index.
func (t *termDict) search(fieldKind uint16, name []byte) (leaf, at int) {
	leaf, ok := slices.BinarySearchFunc(t.leaves, fieldKind, func(l []uint32, _ uint16) int {
		return t.compare(l[0], fieldKind, name)
	})
	if ok {
		return leaf, 0
	}
	if leaf == 0 {
		return 0, 0
	}
	at, _ = slices.BinarySearchFunc(t.leaves[leaf-1], fieldKind, func(ref uint32, _ uint16) int {
		return t.compare(ref, fieldKind, name)
	})
	return leaf - 1, at
}

func (t *termDict) insertSorted(ref uint32) {
	if len(t.leaves) == 0 {
		t.leaves = append(t.leaves, append(make([]uint32, 0, 4), ref))
		return
	}
	i, at := t.search(t.at(ref).fieldKind, t.name(ref))
	if leaf := t.leaves[i]; len(leaf) == maxLeafTerms { // split, cloning both halves to drop spare capacity
		t.leaves[i] = slices.Clone(leaf[:maxLeafTerms/2])
		t.leaves = slices.Insert(t.leaves, i+1, slices.Clone(leaf[maxLeafTerms/2:]))
		if at > maxLeafTerms/2 {
			i, at = i+1, at-maxLeafTerms/2
		}
	}
	t.leaves[i] = slices.Insert(t.leaves[i], at, ref)
}

// remove deletes and frees a term that occurs in no document.
func (t *termDict) remove(ref uint32) {
	e := t.at(ref)
	if ordered(e.fieldKind) {
		i, at := t.search(e.fieldKind, t.name(ref))
		if t.leaves[i] = slices.Delete(t.leaves[i], at, at+1); len(t.leaves[i]) == 0 {
			t.leaves = slices.Delete(t.leaves, i, i+1)
		}
	}
	*t.cacheSlot(t.hash(e.fieldKind, t.name(ref))) = termCacheEntry{}
	t.byName.remove(ref)
	t.mem.freeList(&e.postingList)
	size := termSize(e.fieldKind, int(e.size))
	t.bytes[e.fieldKind&3] -= int64(allocSize(size))
	t.mem.release(ref, size)
}

// ascend visits a field's words or tags >= name in sorted order until visit returns false.
func (t *termDict) ascend(fieldKind uint16, name []byte, visit func(ref uint32) bool) {
	if len(t.leaves) == 0 {
		return
	}
	i, at := t.search(fieldKind, name)
	for ; i < len(t.leaves); i, at = i+1, 0 {
		for _, ref := range t.leaves[i][at:] {
			if t.at(ref).fieldKind != fieldKind || !visit(ref) {
				return
			}
		}
	}
}

// heapBytes estimates the Go heap usage of the sorted index and the cache.
func (t *termDict) heapBytes() int64 {
	return int64(t.byName.count)*6 + int64(len(t.leaves))*24 + int64(len(t.cache))*int64(unsafe.Sizeof(termCacheEntry{}))
}
