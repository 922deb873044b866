package codec

import (
	"bytes"

	"github.com/vedette-ha/vedette/internal/encoding/rdb"
	"github.com/vedette-ha/vedette/server/keyspace"
	"github.com/vedette-ha/vedette/server/keyspace/suggest"
)

// suggestionsWithPayloads is the encoding version that we write, and the first with payloads.
const suggestionsWithPayloads = 1

// writeSuggestions streams a suggestion dictionary to w without buffering, since it can have millions
// of entries. Texts and payloads are NUL-terminated.
func writeSuggestions(w *rdb.Writer, v keyspace.Value) {
	s := v.Object.(*suggest.Set)
	w.PutValue(rdb.Value{Kind: rdb.KindSuggestions, Type: rdb.TypeModule2, ModuleVersion: suggestionsWithPayloads, EachPart: func(put func(*rdb.ModulePart)) {
		put(&rdb.ModulePart{Code: rdb.ModuleUint, Int: uint64(s.Len())})
		var text []byte
		for e := range s.All() {
			text = append(append(text[:0], e.Text...), 0)
			put(&rdb.ModulePart{Code: rdb.ModuleString, String: text})
			put(&rdb.ModulePart{Code: rdb.ModuleDouble, Float: e.Score})
			text = append(append(text[:0], e.Payload...), 0)
			put(&rdb.ModulePart{Code: rdb.ModuleString, String: text})
		}
	}})
}

func readSuggestions(v *rdb.Value) (keyspace.Value, error) {
	if v.ModuleVersion > suggestionsWithPayloads || v.Packed == nil {
		return keyspace.Value{}, errCorruptModule
	}
	bad := false
	next := func(code byte) rdb.ModulePart {
		p, ok := v.Packed.Next()
		bad = bad || !ok || p.Code != code
		return p
	}
	text := func() string { return string(bytes.TrimSuffix(next(rdb.ModuleString).String, []byte{0})) }
	var l suggest.Loader
	for n := next(rdb.ModuleUint).Int; n > 0 && !bad; n-- {
		e := suggest.Entry{Text: text(), Score: next(rdb.ModuleDouble).Float}
		if v.ModuleVersion == suggestionsWithPayloads {
			e.Payload = text()
		}
		if !bad {
			l.Add(e)
		}
	}
	if _, more := v.Packed.Next(); more || bad {
		return keyspace.Value{}, errCorruptModule
	}
	s := l.Set()
	if s.Len() == 0 {
		return keyspace.Value{}, ErrEmpty
	}
	return objectValue(s, nil)
}
