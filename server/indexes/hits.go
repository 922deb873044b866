package indexes

import (
	"slices"

	"github.com/vedette-ha/vedette/internal/resp"
	"github.com/vedette-ha/vedette/internal/text/bit"
	"github.com/vedette-ha/vedette/server/keyspace"
	"github.com/vedette-ha/vedette/server/keyspace/json"
	"github.com/vedette-ha/vedette/server/search"
)

// sortText returns a document's sort key for a non-numeric field.
func (s *Set) sortText(ix *index, name string, key []byte) (string, bool) {
	e, exists := s.space.DB(DB).Stored(key)
	if !exists {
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

// textForm selects how JSONPath matches are formatted.
type textForm byte

const (
	plainText textForm = iota // first match, with strings unquoted
	firstJSON                 // first match as JSON
	listJSON                  // JSON array of all matches
)

// form returns the format for field values in the reply.
func (a *searchReply) form() textForm {
	switch {
	case a.ix.JSON && a.r.Dialect >= 3:
		return listJSON
	case a.r.Expand:
		return firstJSON
	}
	return plainText
}

// fieldText returns the value of a hash field or JSONPath as text.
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

// hit is a result document with its key and the fields to return.
type hit struct {
	*search.Hit
	key    []byte
	fields []replyField
}

// replyField is a returned field. With FORMAT EXPAND its value is JSON.
type replyField struct {
	name  string
	value []byte
	json  bool
}

// writeHit writes a document as a map in RESP3, or as consecutive array elements in RESP2.
func (a *searchReply) writeHit(h *hit) {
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

// writeJSON writes a JSON value using native RESP3 types.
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
		v.Each(func(_ int, name []byte, elem json.Value) bool {
			if isObject {
				o.Bulk(json.Text(name).AppendString(nil))
			}
			writeJSON(o, elem)
			return true
		})
	}
}

func (a *searchReply) writeScore(h *hit) {
	if a.r.ExplainScore {
		a.out.Array(2)
		a.out.Double(h.Score)
		a.out.BulkString("sum of the term scores, multiplied by the document score")
		return
	}
	a.out.Double(h.Score)
}

func (a *searchReply) writePayload(h *hit) {
	if e, exists := a.s.space.DB(DB).Stored(h.key); exists && a.ix.PayloadField != "" {
		if text, ok := a.s.fieldText(a.ix, e, a.ix.PayloadField, plainText); ok {
			a.out.Bulk(text)
			return
		}
	}
	a.out.Null()
}

func (a *searchReply) writeSortKey(h *hit) {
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

// fields loads the fields of a document that the reply includes.
func (a *searchReply) fields(e keyspace.Entry, h *search.Hit) (all []replyField) {
	r, ix := a.r, a.ix
	add := func(name string, value []byte) {
		all = append(all, replyField{name: name, value: value})
		a.size += len(name) + len(value)
	}
	addPath := func(name, path string) {
		if text, ok := a.s.fieldText(ix, e, path, a.form()); ok {
			if !r.Expand {
				text = a.highlighter.Text(path, text)
			}
			add(name, text)
			all[len(all)-1].json = r.Expand
		}
	}
	distances := a.found.Distances(h)
	if r.HasReturns {
		for _, out := range r.Returns {
			if a.size > maxReplyBytes {
				break
			}
			if i := slices.IndexFunc(distances, func(d search.Distance) bool { return d.Name == out.Path }); i >= 0 {
				add(out.Name, []byte(search.FormatNumber(distances[i].Far)))
			} else if i := ix.Field(out.Path); i >= 0 {
				addPath(out.Name, ix.Fields[i].Path)
			} else {
				addPath(out.Name, out.Path)
			}
		}
		return all
	}
	for _, d := range distances {
		add(d.Name, []byte(search.FormatNumber(d.Far)))
	}
	if !ix.JSON {
		if e.Kind() == keyspace.Hash {
			a.s.eachField(e, func(name, value []byte) { add(string(name), a.highlighter.Text(string(name), value)) })
		}
		return all
	}
	if i := ix.Field(trimAt(r.SortBy)); i >= 0 {
		addPath(ix.Fields[i].Name, ix.Fields[i].Path)
	}
	addPath("$", "$")
	return all
}
