package rdb

import (
	"strconv"

	"github.com/vedette-ha/vedette/internal/encoding/intset"
	"github.com/vedette-ha/vedette/internal/encoding/listpack"
)

// Words returns the contents of v as strings, regardless of encoding: the string itself, list
// elements, set members, alternating hash fields and values, or alternating sorted set members and
// scores. It returns nil for a stream. The result may alias v.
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
				all = appendListpackElements(all, n.Bytes)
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
		return appendListpackElements(nil, v.Blob)
	case v.Kind == KindZSet:
		all := make([][]byte, 0, 2*len(v.Elements))
		for i, m := range v.Elements {
			all = append(all, m, strconv.AppendFloat(nil, v.Scores[i], 'g', 17, 64))
		}
		return all
	}
	return v.Elements
}

func appendListpackElements(all [][]byte, lp []byte) [][]byte {
	for i := listpack.First(lp); i >= 0; i = listpack.Next(lp, i) {
		all = append(all, listpack.Get(lp, i).Bytes(nil))
	}
	return all
}
