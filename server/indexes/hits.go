package indexes

import (
	"slices"

	"github.com/vedette-ha/vedette/internal/resp"
	"github.com/vedette-ha/vedette/internal/text/bit"
	"github.com/vedette-ha/vedette/server/keyspace"
	"github.com/vedette-ha/vedette/server/keyspace/json"
	"github.com/vedette-ha/vedette/server/search"
)

// sortText returns what a document is sorted by, if that is no number.
func (s *Set) sortText(ix *index, name string, key []byte) (string, bool) {
	e, there := s.space.DB(DB).Stored(key)
	if !there {
		return "", false
	}
	i := ix.Field(trimAt(name))
	text, ok := s.fieldText(ix, e, ix.Fields[i].Path, plainText)
	if !ix.Fields[i].Unnormalized && !ix.JSON {
		text = search.Normalize(text)
	}
	return string(text), ok
}

func trimAt(name string) string {
	if name != "" && name[0] == '@' {
		return name[1:]
	}
	return name
}

// textForm is how a value of a JSON document becomes text.
type textForm byte

const (
	plainText textForm = iota // the first that a path finds; strings without quotes
	firstJSON                 // the same, as JSON
	listJSON                  // the list of all that a path finds
)

// form is that of the fields of a reply.
func (a *answer) form() textForm {
	switch {
	case a.ix.JSON && a.r.Dialect >= 3:
		return listJSON
	case a.r.Expand:
		return firstJSON
	}
	return plainText
}

// fieldText returns the value of a hash's field, or what a path finds in a document.
func (s *Set) fieldText(ix *index, e keyspace.Entry, path string, form textForm) (text []byte, ok bool) {
	if !ix.JSON {
		if e.Kind() != keyspace.Hash {
			return nil, false
		}
		return s.hashField(e, path)
	}
	if e.Kind() != keyspace.JSON {
		return nil, false
	}
	p, err := json.ParsePath([]byte(path))
	if err != nil {
		return nil, false
	}
	_ = p.Each(jsonRoot(e), func(_ json.Place, v json.Value) bool {
		switch {
		case form == listJSON && ok:
			text = v.AppendTo(append(text, ','))
		case form == listJSON:
			text = v.AppendTo(append(text, '['))
		case form == plainText && v.Type() == json.String:
			text = v.AppendString(nil)
		default:
			text = v.AppendTo(nil)
		}
		ok = true
		return form == listJSON
	})
	if form == listJSON && ok {
		text = append(text, ']')
	}
	return text, ok
}

// hit is a document of the reply: its key and the fields that are shown.
type hit struct {
	*search.Hit
	key    []byte
	fields []shown
}

// shown is a field of the reply. With FORMAT EXPAND its value is JSON.
type shown struct {
	name  string
	value []byte
	json  bool
}

// writeHit writes a document: with RESP3 a map, else its parts one behind the other.
func (a *answer) writeHit(h *hit) {
	o, r := &a.out.Writer, a.r
	name := func(string) {}
	if o.RESP3 {
		name = o.BulkString
		o.Map(2 + bit.Of(r.WithScores) + bit.Of(r.WithPayloads) + bit.Of(r.WithSortKeys) + bit.Of(!r.NoContent))
	}
	name("id")
	o.Bulk(h.key)
	if r.WithScores {
		name("score")
		a.writeScore(h)
	}
	if r.WithPayloads {
		name("payload")
		a.writePayload(h)
	}
	if r.WithSortKeys {
		name("sortkey")
		a.writeSortKey(h)
	}
	if !r.NoContent {
		name("extra_attributes")
		o.Map(len(h.fields))
		for _, f := range h.fields {
			a.s.host.Extend(&a.out)
			o.BulkString(f.name)
			if f.json {
				writeJSON(o, json.Text(f.value))
			} else {
				o.Bulk(f.value)
			}
		}
	}
	if o.RESP3 {
		name("values")
		o.Array(0)
	}
}

// writeJSON writes a value as RESP3 has it: objects as maps, numbers as numbers.
func writeJSON(o *resp.Writer, v json.Value) {
	switch v.Type() {
	case json.Null:
		o.Null()
	case json.Boolean:
		o.Bool(v.IsTrue())
	case json.Integer:
		if n, ok := resp.ParseInt(v.AppendTo(nil)); ok {
			o.Int(n)
			return
		}
		o.Double(v.Float())
	case json.Number:
		o.Double(v.Float())
	case json.String:
		o.Bulk(v.AppendString(nil))
	default:
		isObject := v.Type() == json.Object
		if isObject {
			o.Map(v.Len())
		} else {
			o.Array(v.Len())
		}
		v.Each(func(_ int, name []byte, one json.Value) bool {
			if isObject {
				o.Bulk(json.Text(name).AppendString(nil))
			}
			writeJSON(o, one)
			return true
		})
	}
}

func (a *answer) writeScore(h *hit) {
	if a.r.ExplainScore {
		a.out.Array(2)
		a.out.Double(h.Score)
		a.out.BulkString("the sum of what its words add, times the score of the document")
		return
	}
	a.out.Double(h.Score)
}

func (a *answer) writePayload(h *hit) {
	if e, there := a.s.space.DB(DB).Stored(h.key); there && a.ix.PayloadField != "" {
		if text, ok := a.s.fieldText(a.ix, e, a.ix.PayloadField, plainText); ok {
			a.out.Bulk(text)
			return
		}
	}
	a.out.Null()
}

func (a *answer) writeSortKey(h *hit) {
	o := &a.out
	switch {
	case !h.Sort.There:
		o.Null()
	case h.Sort.IsText:
		o.BulkString("$" + h.Sort.Text)
	default:
		o.BulkString("#" + search.FormatNumber(h.Sort.Number))
	}
}

// fields returns what is shown of a document.
func (a *answer) fields(e keyspace.Entry, h *search.Hit) (all []shown) {
	r, ix := a.r, a.ix
	add := func(name string, value []byte) {
		all = append(all, shown{name: name, value: value})
		a.size += len(name) + len(value)
	}
	addPath := func(name, path string) {
		if text, ok := a.s.fieldText(ix, e, path, a.form()); ok {
			if !r.Expand {
				text = a.marks.Text(path, text)
			}
			add(name, text)
			all[len(all)-1].json = r.Expand
		}
	}
	far := a.found.Distances(h)
	if r.HasReturns {
		for _, out := range r.Returns {
			if a.size > answerMost {
				break
			}
			if i := slices.IndexFunc(far, func(d search.Distance) bool { return d.Name == out.Path }); i >= 0 {
				add(out.Name, []byte(search.FormatNumber(far[i].Far)))
			} else if i := ix.Field(out.Path); i >= 0 {
				addPath(out.Name, ix.Fields[i].Path)
			} else {
				addPath(out.Name, out.Path)
			}
		}
		return all
	}
	for _, d := range far {
		add(d.Name, []byte(search.FormatNumber(d.Far)))
	}
	if !ix.JSON {
		if e.Kind() == keyspace.Hash {
			a.s.eachField(e, func(name, value []byte) { add(string(name), a.marks.Text(string(name), value)) })
		}
		return all
	}
	if i := ix.Field(trimAt(r.SortBy)); i >= 0 {
		addPath(ix.Fields[i].Name, ix.Fields[i].Path)
	}
	addPath("$", "$")
	return all
}
