package fanout

import (
	"bytes"
	"cmp"
	"slices"
	"strconv"
	"strings"

	"github.com/vedette-ha/vedette/internal/resp"
)

// Merge combines the shards' replies, which use the client's RESP version, into one. It may modify
// them.
type Merge func([]Reply) resp.Value

// Write re-encodes a received value with its original RESP type.
func Write(o *resp.Writer, v resp.Value) {
	switch {
	case v.Null && v.Kind == resp.KindArray:
		o.NullArray()
	case v.Null:
		o.Null()
	case v.Kind == resp.KindBulk:
		o.Bulk(v.Str)
	case v.Kind == resp.KindInt:
		o.Int(v.Int)
	case v.Kind == resp.KindBool:
		o.Bool(v.Int != 0)
	case v.Kind == resp.KindArray:
		o.Array(len(v.Array))
	case v.Kind == resp.KindSet:
		o.Set(len(v.Array))
	case v.Kind == resp.KindMap:
		o.Map(len(v.Array) / 2)
	default:
		o.Buf = append(append(append(o.Buf, byte(v.Kind)), v.Str...), "\r\n"...)
	}
	for _, e := range v.Array {
		Write(o, e)
	}
}

// Union merges sets of strings.
func Union(replies []Reply) resp.Value {
	v := replies[0].Value
	for _, r := range replies[1:] {
		v.Array = append(v.Array, r.Value.Array...)
	}
	slices.SortFunc(v.Array, func(a, b resp.Value) int { return bytes.Compare(a.Str, b.Str) })
	v.Array = slices.CompactFunc(v.Array, func(a, b resp.Value) bool { return bytes.Equal(a.Str, b.Str) })
	return v
}

// ByKey merges replies with an entry for each key: a map, or an array of arrays that begin with the key.
func ByKey(replies []Reply) resp.Value {
	v, width := replies[0].Value, 1
	key := func(entry []resp.Value) []byte { return entry[0].Array[0].Str }
	if v.Kind == resp.KindMap {
		width, key = 2, func(entry []resp.Value) []byte { return entry[0].Str }
	}
	var entries [][]resp.Value
	for _, r := range replies {
		entries = slices.AppendSeq(entries, slices.Chunk(r.Value.Array, width))
	}
	slices.SortFunc(entries, func(a, b []resp.Value) int { return bytes.Compare(key(a), key(b)) })
	v.Array = slices.Concat(entries...)
	return v
}

// field looks up name in a map or a flat name-value array. It returns nil if name is missing.
func field(v resp.Value, name string) *resp.Value {
	for i := 0; i+1 < len(v.Array); i += 2 {
		if string(v.Array[i].Str) == name {
			return &v.Array[i+1]
		}
	}
	return nil
}

func number(v resp.Value) float64 {
	f, _ := strconv.ParseFloat(string(v.Str), 64)
	return f
}

// setNumber sets v to f, preserving its RESP type.
func setNumber(v *resp.Value, f float64) {
	v.Int, v.Str = int64(f), strconv.AppendFloat(nil, f, 'f', -1, 64)
}

// MergeInfo merges FT.INFO replies, summing counts and sizes.
func MergeInfo(replies []Reply) resp.Value {
	all := make([]resp.Value, len(replies))
	for i, r := range replies {
		all[i] = r.Value
	}
	mergeFields(all)
	return all[0]
}

// mergeFields merges maps field by field into maps[0].
func mergeFields(maps []resp.Value) {
	for pair := range slices.Chunk(maps[0].Array, 2) {
		name := pair[0].Text()
		var all []resp.Value
		for _, m := range maps {
			if v := field(m, name); v != nil {
				all = append(all, *v)
			}
		}
		switch name {
		case "index_name", "index_options", "index_definition", "attributes", "stopwords_list", "index_capacity":
		case "last indexing error", "last indexing error key":
			pair[1] = all[max(slices.IndexFunc(all, func(v resp.Value) bool { return v.Text() != "N/A" }), 0)]
		case "field statistics":
			mergeFieldStatistics(all)
		case "identifier", "attribute":
		default:
			if len(pair[1].Array) > 0 {
				mergeFields(all)
			} else if _, err := strconv.ParseFloat(pair[1].Text(), 64); err == nil {
				setNumber(&pair[1], mergeNumbers(name, all))
			}
		}
	}
}

func mergeFieldStatistics(lists []resp.Value) {
	for i := range lists[0].Array {
		var maps []resp.Value
		for _, l := range lists {
			if i < len(l.Array) {
				maps = append(maps, l.Array[i])
			}
		}
		mergeFields(maps)
	}
}

func mergeNumbers(name string, all []resp.Value) float64 {
	byNumber := func(a, b resp.Value) int { return cmp.Compare(number(a), number(b)) }
	sum := 0.0
	for _, v := range all {
		sum += number(v)
	}
	switch {
	case name == "percent_indexed":
		return number(slices.MinFunc(all, byNumber))
	case name == "indexing", name == "cleaning", name == "number_of_uses", name == "last_run_time_ms", strings.HasPrefix(name, "dialect_"):
		return number(slices.MaxFunc(all, byNumber))
	case strings.HasSuffix(name, "_avg"), strings.HasPrefix(name, "average_"):
		return sum / float64(len(all))
	}
	return sum
}
