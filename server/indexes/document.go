package indexes

import (
	"strconv"

	"github.com/vedette-ha/vedette/internal/encoding/listpack"
	"github.com/vedette-ha/vedette/server/keyspace"
	"github.com/vedette-ha/vedette/server/keyspace/hash"
	"github.com/vedette-ha/vedette/server/keyspace/json"
	"github.com/vedette-ha/vedette/server/search"
)

// readDocument extracts the indexed fields of e into s.doc. It returns false if e does not belong in
// the index.
func (s *Set) readDocument(ix *index, e keyspace.Entry) bool {
	if !ix.Passes(e.Key(), func(path string) search.Cell { return s.cellOf(ix, e, path) }) {
		return false
	}
	d := &s.doc
	if len(d.Values) != len(ix.Fields) {
		d.Values = make([]search.Value, len(ix.Fields))
	}
	*d = search.Document{Values: d.Values, Score: ix.Score, ExpireAt: max(e.ExpireAt(), 0)}
	switch {
	case ix.JSON && e.Kind() == keyspace.JSON:
		s.readJSONDocument(ix, e)
	case !ix.JSON && e.Kind() == keyspace.Hash && hasLiveFields(e, s.space.Now()):
		s.readHashDocument(ix, e)
	default:
		return false
	}
	return true
}

// hashField returns the value of a field of a hash.
func (s *Set) hashField(e keyspace.Entry, name string) (val []byte, ok bool) {
	if o := e.Object(); o != nil {
		h := o.(*hash.Hash)
		val, ok = h.Get([]byte(name))
		return val, ok && !h.Expired([]byte(name), s.space.Now())
	}
	lp := e.Bytes()
	at := listpack.Find(lp, listpack.First(lp), []byte(name), 1)
	if at < 0 {
		return nil, false
	}
	return elementText(listpack.Get(lp, listpack.Next(lp, at))), true
}

// eachField visits the fields of a hash that have not expired.
func (s *Set) eachField(e keyspace.Entry, visit func(name, value []byte)) {
	if o := e.Object(); o != nil {
		h := o.(*hash.Hash)
		for name, value := range h.All() {
			if !h.Expired(name, s.space.Now()) {
				visit(name, value)
			}
		}
		return
	}
	lp := e.Bytes()
	for at := listpack.First(lp); at >= 0; at = listpack.Next(lp, at) {
		name := listpack.Get(lp, at)
		at = listpack.Next(lp, at)
		visit(elementText(name), elementText(listpack.Get(lp, at)))
	}
}

func elementText(e listpack.Element) []byte {
	if e.IsInt {
		return strconv.AppendInt(nil, e.Int, 10)
	}
	return e.Str
}

func (s *Set) readHashDocument(ix *index, e keyspace.Entry) {
	d := &s.doc
	for i := range ix.Fields {
		v := &d.Values[i]
		val, ok := s.hashField(e, ix.Fields[i].Path)
		*v = search.Value{There: ok, Texts: v.Texts[:0], Vectors: v.Vectors[:0]}
		if !ok {
			continue
		}
		if ix.Fields[i].Type == search.Vector {
			v.Vectors = append(v.Vectors, val)
		} else {
			v.Texts = append(v.Texts, val)
		}
	}
	if ix.ScoreField != "" {
		if val, ok := s.hashField(e, ix.ScoreField); ok {
			d.Score = parseScore(val, ix.Score)
		}
	}
	if ix.LanguageField != "" {
		if val, ok := s.hashField(e, ix.LanguageField); ok && search.IsLanguage(string(val)) {
			d.Language = string(val)
		}
	}
}

func parseScore(val []byte, fallback float64) float64 {
	if f, err := strconv.ParseFloat(string(val), 64); err == nil && f >= 0 && f <= 1 {
		return f
	}
	return fallback
}

func jsonRoot(e keyspace.Entry) json.Value {
	if o := e.Object(); o != nil {
		return o.(*json.Doc).Root()
	}
	return json.Text(e.Bytes())
}

func (s *Set) readJSONDocument(ix *index, e keyspace.Entry) {
	d, root := &s.doc, jsonRoot(e)
	for i := range ix.Fields {
		v := &d.Values[i]
		*v = search.Value{Texts: v.Texts[:0], Vectors: v.Vectors[:0], Numbers: v.Numbers[:0]}
		err := ix.paths[i].Each(root, func(_ json.Place, found json.Value) bool {
			v.There = true
			addJSON(&ix.Fields[i], v, found, true)
			return v.Wrong == ""
		})
		if err != nil {
			v.Wrong = err.Error()
		}
	}
	firstMatch := func(path string) (json.Value, bool) {
		p, err := json.ParsePath([]byte(path))
		if path == "" || err != nil {
			return json.Value{}, false
		}
		v, ok, err := p.First(root)
		return v, ok && err == nil
	}
	if v, ok := firstMatch(ix.ScoreField); ok && (v.Type() == json.Number || v.Type() == json.Integer) {
		d.Score = parseScore(v.AppendTo(nil), ix.Score)
	}
	if v, ok := firstMatch(ix.LanguageField); ok && v.Type() == json.String {
		if l := string(v.AppendString(nil)); search.IsLanguage(l) {
			d.Language = l
		}
	}
}

// addJSON appends a JSON value to v, flattening a top-level array.
func addJSON(f *search.Field, v *search.Value, found json.Value, topLevel bool) {
	t := found.Type()
	number := t == json.Number || t == json.Integer
	switch {
	case t == json.Null:
	case f.Type == search.Vector && t == json.Array && topLevel:
		addJSONVector(f, v, found)
	case t == json.Array && topLevel:
		found.Each(func(_ int, _ []byte, elem json.Value) bool {
			addJSON(f, v, elem, false)
			return v.Wrong == ""
		})
	case f.Type == search.Numeric && number:
		v.Numbers = append(v.Numbers, found.Float())
	case t == json.String && f.Type != search.Numeric && f.Type != search.Vector:
		v.Texts = append(v.Texts, found.AppendString(nil))
	case t == json.Boolean && f.Type == search.Tag:
		v.Texts = append(v.Texts, found.AppendTo(nil))
	default:
		v.Wrong = "Invalid JSON type: " + t.String() + " type can't be represented as " + f.Type.String()
	}
}

// addJSONVector appends one vector (an array of numbers) or an array of vectors.
func addJSONVector(f *search.Field, v *search.Value, list json.Value) {
	var vector []byte
	list.Each(func(_ int, _ []byte, elem json.Value) bool {
		switch t := elem.Type(); t {
		case json.Array:
			addJSONVector(f, v, elem)
		case json.Number, json.Integer:
			vector = f.AppendNumber(vector, elem.Float())
		default:
			v.Wrong = "Invalid vector: " + t.String() + " element is not a number"
		}
		return v.Wrong == ""
	})
	if len(vector) > 0 {
		v.Vectors = append(v.Vectors, vector)
	}
}
