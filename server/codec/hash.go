package codec

import (
	"bytes"
	"cmp"
	"math"
	"slices"

	"github.com/vedette-ha/vedette/internal/encoding/listpack"
	"github.com/vedette-ha/vedette/internal/encoding/rdb"
	"github.com/vedette-ha/vedette/server/keyspace"
	"github.com/vedette-ha/vedette/server/keyspace/hash"
)

func hashType(v keyspace.Value, version int) rdb.Type {
	switch h, _ := v.Object.(*hash.Hash); {
	case h == nil:
		return rdb.TypeHashListpack
	case h.Expiring() == 0:
		return rdb.TypeHash
	case version >= rdb.VersionValkey:
		return rdb.TypeValkeyHash
	case useListpackEx(h):
		return rdb.TypeHashListpackEx
	}
	return rdb.TypeHashMetadata
}

func writeHash(w *rdb.Writer, v keyspace.Value) {
	if v.Object == nil {
		w.PutString(v.Bytes)
		return
	}
	writeHashObject(w, v.Object)
}

// readHash decodes a hash, as a listpack if it is within the limits. For input that is already a
// listpack, only the entry count is checked.
func readHash(v *rdb.Value, l *Limits) (keyspace.Value, error) {
	switch v.Type {
	case rdb.TypeHashMetadata, rdb.TypeHashListpackEx:
		return readHashWithTTLs(v, l)
	case rdb.TypeHashListpack:
		pairs := listpack.Len(v.Blob) / 2
		switch {
		case pairs == 0:
			return keyspace.Value{}, ErrEmpty
		case pairs > l.HashMaxEntries:
			return objectValue(hash.FromListpack(v.Blob), nil)
		}
		return listpackValue(keyspace.Hash, v.Blob), nil
	}
	pairs := len(v.Elements) / 2
	if pairs == 0 {
		return keyspace.Value{}, ErrEmpty
	}
	if pairs > l.HashMaxEntries || longest(v.Elements) > l.HashMaxValue || maxListpackSize(v.Elements) > listpack.SizeMax {
		h, err := hashOfElements(v.Elements)
		return objectValue(h, err)
	}
	lp := listpackOf(v.Elements)
	if hasDuplicate(lp, 2) {
		return keyspace.Value{}, errDuplicate
	}
	return listpackValue(keyspace.Hash, lp), nil
}

// writeHashObject serializes a hash Object as the RDB type that hashType returns.
func writeHashObject(w *rdb.Writer, o keyspace.Object) {
	h := o.(*hash.Hash)
	if h.Expiring() > 0 {
		writeHashWithTTLs(w, h)
		return
	}
	w.PutLen(uint64(h.Len()))
	for field, val := range h.All() {
		w.PutString(field)
		w.PutString(val)
	}
}

// eachOfHashObject visits the pairs in any order.
func eachOfHashObject(o keyspace.Object, visit func(field, value []byte)) {
	for field, val := range o.(*hash.Hash).All() {
		visit(field, val)
	}
}

func writeHashWithTTLs(w *rdb.Writer, h *hash.Hash) {
	if w.Version() >= rdb.VersionValkey {
		w.PutLen(uint64(h.Len()))
		for field, val := range h.All() {
			w.PutValkeyField(field, val, h.ExpireAt(field))
		}
		return
	}
	first := int64(math.MaxInt64)
	for field := range h.All() {
		if ms := h.ExpireAt(field); ms != keyspace.NoExpire {
			first = min(first, ms)
		}
	}
	w.PutFirstTime(first)
	if useListpackEx(h) {
		w.PutString(encodeListpackEx(h))
		return
	}
	w.PutLen(uint64(h.Len()))
	for field, val := range h.All() {
		w.PutFieldTime(h.ExpireAt(field), first)
		w.PutString(field)
		w.PutString(val)
	}
}

// useListpackEx reports whether a hash with field TTLs is serialized as a listpack. It must have the
// listpackex encoding and fit in a listpack, which very high configured limits do not guarantee.
func useListpackEx(h *hash.Hash) bool {
	return h.Encoding() == keyspace.ListpackEx && maxListpackExSize(h) <= listpack.SizeMax
}

// maxListpackExSize returns an upper bound on the size of encodeListpackEx(h), in bytes.
func maxListpackExSize(h *hash.Hash) int {
	n := listpack.Empty
	for field, val := range h.All() {
		n += len(field) + len(val) + 3*elementOverhead
	}
	return n
}

// encodeListpackEx returns a listpack of (field, value, expiry time) triples, sorted by expiry. Fields
// without a TTL come last, with time 0.
func encodeListpackEx(h *hash.Hash) []byte {
	type entry struct {
		field, val []byte
		at         int64
	}
	all := make([]entry, 0, h.Len())
	for field, val := range h.All() {
		all = append(all, entry{field, val, h.ExpireAt(field)})
	}
	sortKey := func(t entry) uint64 { return uint64(t.at) } // unsigned, so NoExpire sorts last
	slices.SortFunc(all, func(a, b entry) int {
		return cmp.Or(cmp.Compare(sortKey(a), sortKey(b)), bytes.Compare(a.field, b.field))
	})
	lp := listpack.New()
	for _, t := range all {
		lp = listpack.Append(listpack.Append(lp, t.field), t.val)
		lp = listpack.AppendInt(lp, max(t.at, 0))
	}
	return lp
}

// readHashWithTTLs decodes a hash with field TTLs into an Object.
func readHashWithTTLs(v *rdb.Value, l *Limits) (keyspace.Value, error) {
	if len(v.Times) == 0 {
		return keyspace.Value{}, ErrEmpty
	}
	h, err := hashOfElements(v.Elements)
	if err != nil {
		return keyspace.Value{}, err
	}
	for i, ms := range v.Times {
		if ms >= 0 {
			h.SetExpire(v.Elements[2*i], ms)
		}
	}
	h.SetPacked(v.Type == rdb.TypeHashListpackEx && len(v.Times) <= l.HashMaxEntries)
	return objectValue(h, nil)
}

// hashOfElements builds a hash from alternating fields and values, which it copies. It returns
// errDuplicate for a repeated field.
func hashOfElements(elements [][]byte) (*hash.Hash, error) {
	h, ok := hash.Of(elements)
	if !ok {
		return nil, errDuplicate
	}
	return h, nil
}
