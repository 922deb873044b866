package rdb

import (
	"math"

	"github.com/vedette-ha/vedette/internal/encoding/listpack"
)

// Hashes whose fields expire are of Redis 7.4 and later, in two forms. Both begin
// with the earliest time, in Unix ms. Unpacked, the number of fields follows, and
// for each its time, the field, the value; a time is counted from the earliest one,
// plus one, and zero if there is none. Packed, it is a listpack of field, value and
// time, as it is, in the order of the times.

// Valkey has the number of fields, and for each the field, the value and its time, -1 for none.

// timeMax bounds a time in Unix ms. Redis takes 46 bits, Valkey all.
const timeMax = math.MaxInt64

// timedHash reads a hash whose fields expire.
func (in *input) timedHash(at int64, t Type, v *Value) {
	v.Kind = KindHash
	first := in.uint64()
	if first > timeMax {
		in.fail(at, "a hash whose fields expire too late")
		return
	}
	if t == TypeHashListpackEx {
		in.packedTimes(at, v)
		return
	}
	in.collection(rest{t: t, n: in.count(), first: first}, v)
}

// timedPairs reads n fields of such a hash, the earliest of which expires at first.
func (in *input) timedPairs(first, n uint64, v *Value) {
	v.Elements = in.room(n)
	v.Times = make([]int64, 0, in.atFirst(n))
	for ; n > 0 && in.err == nil; n-- {
		at, expire := in.offset(), int64(-1)
		if ms := in.count(); ms > timeMax-first+1 {
			in.fail(at, "a field that expires too late")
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
	v.Elements = in.room(n)
	v.Times = make([]int64, 0, in.atFirst(n))
	for ; n > 0 && in.err == nil; n-- {
		v.Elements = append(v.Elements, in.element(), in.element())
		at, expire := in.offset(), int64(in.uint64())
		if expire < -1 {
			in.fail(at, "a field with a negative expiry time")
		} else if expire == 0 {
			expire = 1
		}
		v.Times = append(v.Times, expire)
	}
	in.elems.all = v.Elements
}

// packedTimes reads the listpack of a hash whose fields expire, and unpacks it.
func (in *input) packedTimes(at int64, v *Value) {
	lp := in.listpack(nil)
	if in.err != nil {
		return
	}
	n := listpack.Len(lp)
	if n%3 != 0 {
		in.fail(at, "a hash whose fields expire with a field that is not complete")
		return
	}
	if !in.distinct(lp, n, 3) {
		in.fail(at, "a hash whose fields expire with the same element twice")
		return
	}
	for i := listpack.First(lp); i >= 0; i = listpack.Next(lp, i) {
		v.Elements = append(v.Elements, listpack.Get(lp, i).Bytes(nil))
		i = listpack.Next(lp, i)
		v.Elements = append(v.Elements, listpack.Get(lp, i).Bytes(nil))
		i = listpack.Next(lp, i)
		ms := listpack.Get(lp, i)
		if !ms.IsInt || ms.Int < 0 {
			in.fail(at, "a field whose time is none")
			return
		}
		if ms.Int == 0 {
			ms.Int = -1
		}
		v.Times = append(v.Times, ms.Int)
	}
}

// PutFieldTime writes the time a field expires at in a hash of TypeHashMetadata, -1
// for never; first is the earliest.
func (w *Writer) PutFieldTime(ms, first int64) {
	if ms < 0 {
		w.PutLen(0)
		return
	}
	w.PutLen(uint64(ms-first) + 1)
}

// PutFirstTime begins a hash whose fields expire.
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

// putTimedHash writes the layout of TypeHashMetadata.
func (w *Writer) putTimedHash(v *Value) {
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
