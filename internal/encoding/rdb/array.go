package rdb

import (
	"bytes"
	"math"
	"strconv"

	"github.com/vedette-ha/vedette/internal/resp"
)

// Array element tags. An array is encoded as its element count; then 0, or 1 and the last index written
// by ARINSERT; then each element's index, tag and value. Clients see all values as strings.
const (
	arrayString = iota
	arrayInt
	arrayFloat
	arrayShortString
)

// array reads an array into v. at is the offset to report in errors.
func (in *input) array(at int64, v *Value) {
	n := in.count()
	switch in.count() {
	case 0:
	case 1:
		v.Next = in.count() + 1
	default:
		in.fail(at, "an array has an invalid cursor")
	}
	v.Kind, v.Elements, v.Indexes = KindArray, in.elementSlice(n), make([]uint64, 0, in.initialCap(n))
	for ; n > 0 && in.err == nil; n-- {
		at, index := in.offset(), in.count()
		if last := len(v.Indexes) - 1; index == math.MaxUint64 || last >= 0 && index <= v.Indexes[last] {
			in.fail(at, "an array has an index that is out of order or out of range")
		}
		v.Indexes, v.Elements = append(v.Indexes, index), append(v.Elements, in.arrayElement())
	}
	in.elems.all = v.Elements
}

func (in *input) arrayElement() []byte {
	at := in.offset()
	switch tag := in.count(); tag {
	case arrayString, arrayShortString:
		return in.element()
	case arrayInt:
		return strconv.AppendInt(nil, int64(in.uint64()), 10)
	case arrayFloat:
		text := resp.AppendDouble(nil, math.Float64frombits(in.uint64()))
		// Restore the ".0" of a whole number. The original text had a decimal point, or it would be
		// tagged arrayInt.
		if !bytes.ContainsAny(text, ".en") {
			text = append(text, ".0"...)
		}
		return text
	default:
		in.failf(at, "an array has an element of unknown kind %d", tag)
		return nil
	}
}

// PutArrayHead begins an array of n elements. next is the index that ARINSERT writes next.
func (w *Writer) PutArrayHead(n int, next uint64) {
	w.PutLen(uint64(n))
	w.PutLen(min(next, 1))
	if next > 0 {
		w.PutLen(next - 1)
	}
}

// PutArrayElement writes an array element. Indexes must be ascending.
func (w *Writer) PutArrayElement(index uint64, value []byte) {
	w.PutLen(index)
	w.PutLen(arrayString)
	w.PutString(value)
}
