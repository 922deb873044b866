package rdb

import (
	"math"

	"github.com/vedette-ha/vedette/internal/encoding/listpack"
)

// Redis 7.4 and later encode a hash with field TTLs in two ways. Both start with the earliest expiry
// time, in Unix ms. TypeHashMetadata continues with the field count and an (expiry, field, value)
// triple for each field, where expiry is the offset from the earliest time plus one, or zero for no
// TTL. TypeHashListpackEx continues with a listpack of (field, value, absolute expiry) triples, ordered
// by expiry.

// Valkey writes the field count and (field, value, expiry) triples, with -1 for no TTL.

// timeMax is the maximum expiry time in Unix ms. Redis allows 46 bits, but Valkey allows the full int64
// range.
const timeMax = math.MaxInt64

// hashWithTTLs reads a Redis hash with field TTLs.
func (in *input) hashWithTTLs(at int64, t Type, v *Value) {
	v.Kind = KindHash
	first := in.uint64()
	if first > timeMax {
		in.fail(at, "a hash's earliest field expiry time is out of range")
		return
	}
	if t == TypeHashListpackEx {
		in.listpackWithTTLs(at, v)
		return
	}
	in.collection(collectionState{t: t, n: in.count(), first: first}, v)
}

// fieldsWithTTLs reads n fields of a TypeHashMetadata hash. first is the hash's earliest expiry time.
func (in *input) fieldsWithTTLs(first, n uint64, v *Value) {
	v.Elements = in.elementSlice(n)
	v.Times = make([]int64, 0, in.initialCap(n))
	for ; n > 0 && in.err == nil; n-- {
		at, expire := in.offset(), int64(-1)
		if ms := in.count(); ms > timeMax-first+1 {
			in.fail(at, "a hash field's expiry time is out of range")
		} else if ms > 0 {
			expire = max(int64(first+ms-1), 1)
		}
		v.Times = append(v.Times, expire)
		v.Elements = append(v.Elements, in.element(), in.element())
	}
	in.elems.all = v.Elements
}

// valkeyPairs reads n fields of a hash of TypeValkeyHash.
func (in *input) valkeyPairs(n uint64, v *Value) {
	v.Elements = in.elementSlice(n)
	v.Times = make([]int64, 0, in.initialCap(n))
	for ; n > 0 && in.err == nil; n-- {
		v.Elements = append(v.Elements, in.element(), in.element())
		at, expire := in.offset(), int64(in.uint64())
		if expire < -1 {
			in.fail(at, "a hash field has a negative expiry time")
		} else if expire == 0 {
			expire = 1
		}
		v.Times = append(v.Times, expire)
	}
	in.elems.all = v.Elements
}

// listpackWithTTLs reads a TypeHashListpackEx listpack into v.Elements and v.Times.
func (in *input) listpackWithTTLs(at int64, v *Value) {
	lp := in.listpack(nil)
	if in.err != nil {
		return
	}
	n := listpack.Len(lp)
	if n%3 != 0 {
		in.fail(at, "a hash with field TTLs has an incomplete field")
		return
	}
	if !in.distinct(lp, n, 3) {
		in.fail(at, "a hash with field TTLs has a duplicate field")
		return
	}
	for i := listpack.First(lp); i >= 0; i = listpack.Next(lp, i) {
		v.Elements = append(v.Elements, listpack.Get(lp, i).Bytes(nil))
		i = listpack.Next(lp, i)
		v.Elements = append(v.Elements, listpack.Get(lp, i).Bytes(nil))
		i = listpack.Next(lp, i)
		ms := listpack.Get(lp, i)
		if !ms.IsInt || ms.Int < 0 {
			in.fail(at, "a hash field has an invalid expiry time")
			return
		}
		if ms.Int == 0 {
			ms.Int = -1
		}
		v.Times = append(v.Times, ms.Int)
	}
}

// PutFieldTime writes a field's expiry time ms (-1 for none) in a TypeHashMetadata hash. first is the
// hash's earliest expiry time.
func (w *Writer) PutFieldTime(ms, first int64) {
	if ms < 0 {
		w.PutLen(0)
		return
	}
	w.PutLen(uint64(ms-first) + 1)
}

// PutFirstTime writes the earliest field expiry time, which starts a TypeHashMetadata hash.
func (w *Writer) PutFirstTime(ms int64) { w.PutTime(ms) }

// PutValkeyField writes a field of a hash of TypeValkeyHash. ms is -1 if it has no TTL.
func (w *Writer) PutValkeyField(field, value []byte, ms int64) {
	w.PutString(field)
	w.PutString(value)
	w.PutTime(ms)
}

func (w *Writer) putValkeyHash(v *Value) {
	w.PutLen(uint64(len(v.Times)))
	for i, ms := range v.Times {
		w.PutValkeyField(v.Elements[2*i], v.Elements[2*i+1], ms)
	}
}

// putHashWithTTLs writes the layout of TypeHashMetadata.
func (w *Writer) putHashWithTTLs(v *Value) {
	first := int64(timeMax)
	for _, ms := range v.Times {
		if ms >= 0 {
			first = min(first, ms)
		}
	}
	w.PutFirstTime(first)
	w.PutLen(uint64(len(v.Times)))
	for i, ms := range v.Times {
		w.PutFieldTime(ms, first)
		w.PutString(v.Elements[2*i])
		w.PutString(v.Elements[2*i+1])
	}
}
