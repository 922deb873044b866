package rdb

import (
	"strconv"

	"github.com/vedette-ha/vedette/internal/encoding/intset"
	"github.com/vedette-ha/vedette/internal/encoding/listpack"
)

// Words returns what the value holds, one element after the other, whatever its layout: the
// string; a list's elements; a set's members; a hash's fields and values in turn; a sorted
// set's members and scores in turn. Of a stream there are none. They are valid as long as the
// value is.
func (v *Value) Words() [][]byte {
	switch {
	case v.Kind == KindString:
		return [][]byte{v.String}
	case v.Kind == KindList && v.Nodes != nil:
		var all [][]byte
		for _, n := range v.Nodes {
			if n.Plain {
				all = append(all, n.Bytes)
			} else {
				all = appendWords(all, n.Bytes)
			}
		}
		return all
	case v.Type == TypeSetIntset:
		all := make([][]byte, intset.Len(v.Blob))
		for i := range all {
			all[i] = strconv.AppendInt(nil, intset.At(v.Blob, i), 10)
		}
		return all
	case v.Blob != nil:
		return appendWords(nil, v.Blob)
	case v.Kind == KindZSet:
		all := make([][]byte, 0, 2*len(v.Elements))
		for i, m := range v.Elements {
			all = append(all, m, strconv.AppendFloat(nil, v.Scores[i], 'g', 17, 64))
		}
		return all
	}
	return v.Elements
}

func appendWords(all [][]byte, lp []byte) [][]byte {
	for i := listpack.First(lp); i >= 0; i = listpack.Next(lp, i) {
		all = append(all, listpack.Get(lp, i).Bytes(nil))
	}
	return all
}
