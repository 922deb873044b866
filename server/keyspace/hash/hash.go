package hash

import (
	"iter"
	"math/rand/v2"
	"unsafe"

	"github.com/vedette-ha/vedette/internal/encoding/listpack"
	"github.com/vedette-ha/vedette/server/keyspace"
	"github.com/vedette-ha/vedette/server/keyspace/dict"
)

// Hash is a Redis hash. It implements [keyspace.Object]. Fields and values passed in are copied and
// must not alias the Hash. Returned slices are valid until the next modification.
type Hash struct {
	fields   *dict.Dict
	expiries times
	packed   bool // report the listpackex encoding, as Redis would
}

// New returns an empty hash.
func New() *Hash { return &Hash{fields: dict.New(), expiries: noExpiries()} }

// Of builds a hash from alternating fields and values. It returns false if a field is duplicated.
func Of(pairs [][]byte) (h *Hash, ok bool) {
	h = New()
	h.fields.Expect(len(pairs)/2, func(yield func(field, val []byte) bool) {
		for i := 0; i < len(pairs); i += 2 {
			if !yield(pairs[i], pairs[i+1]) {
				return
			}
		}
	})
	for i := 0; i < len(pairs); i += 2 {
		if !h.Set(pairs[i], pairs[i+1]) {
			return nil, false
		}
	}
	return h, true
}

// FromListpack converts a listpack of alternating fields and values to a Hash.
func FromListpack(lp []byte) *Hash {
	h := New()
	var buf [2][20]byte
	for at := listpack.First(lp); at >= 0; at = listpack.Next(lp, at) {
		field := listpack.Get(lp, at).Bytes(buf[0][:])
		at = listpack.Next(lp, at)
		h.fields.Set(field, listpack.Get(lp, at).Bytes(buf[1][:]))
	}
	return h
}

// Kind returns [keyspace.Hash].
func (h *Hash) Kind() keyspace.Kind { return keyspace.Hash }

// Encoding returns the encoding that Redis would report: listpackex for a small hash with field TTLs,
// otherwise hashtable.
func (h *Hash) Encoding() keyspace.Encoding {
	if h.packed {
		return keyspace.ListpackEx
	}
	return keyspace.Hashtable
}

// SetPacked sets whether Encoding reports listpackex. It does not affect storage.
func (h *Hash) SetPacked(packed bool) { h.packed = packed }

// Len returns the number of fields, including expired fields that are not yet deleted.
func (h *Hash) Len() int { return h.fields.Len() }

// Shape returns hash table statistics; see [dict.Dict.Shape].
func (h *Hash) Shape() (pages, capacity, depth int) { return h.fields.Shape() }

// Warm implements [keyspace.Warmer].
func (h *Hash) Warm(fields [][]byte) byte { return h.fields.Warm(fields) }

// Get returns the value of a field, expired or not.
func (h *Hash) Get(field []byte) (val []byte, ok bool) { return h.fields.Get(field) }

// Set sets the value of field, keeping its TTL, and reports whether the field is new.
func (h *Hash) Set(field, val []byte) (isNew bool) { return h.fields.Set(field, val) }

// Delete removes field and reports whether it existed.
func (h *Hash) Delete(field []byte) bool {
	h.expiries.drop(field)
	return h.fields.Delete(field)
}

// All iterates over the fields and values in unspecified order. The hash must not be modified during
// the iteration.
func (h *Hash) All() iter.Seq2[[]byte, []byte] { return h.fields.All() }

// Scan visits some fields; see [dict.Dict.Scan].
func (h *Hash) Scan(cursor uint64, visit func(field, val []byte)) (next uint64) {
	return h.fields.Scan(cursor, visit)
}

// Random returns a uniformly random field and its value.
func (h *Hash) Random(r rand.Source) (field, val []byte) { return h.fields.Random(r) }

// Freeze returns a copy-on-write snapshot in constant time.
func (h *Hash) Freeze() keyspace.Object {
	f := *h
	f.fields = h.fields.Freeze()
	f.expiries = h.expiries.freeze()
	return &f
}

// MemoryUsage returns the exact size of the hash in bytes, without sampling.
func (h *Hash) MemoryUsage(samples int) int64 {
	n := int64(unsafe.Sizeof(*h)) + h.fields.MemoryUsage(samples)
	if h.expiries.at != nil {
		n += h.expiries.at.MemoryUsage(samples)
	}
	return n
}

// FreeEffort implements [keyspace.Object].
func (h *Hash) FreeEffort() int { return h.fields.FreeEffort() }
