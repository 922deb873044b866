package search

import (
	"fmt"
	"math"
	"strconv"
	"strings"

	"github.com/vedette-ha/vedette/internal/encoding/geohash"
)

// Request is what FT.SEARCH asks for.
type Request struct {
	Text []byte

	NoContent, WithScores, WithPayloads, WithSortKeys, ExplainScore bool
	Returns                                                         []Output // nil: everything
	HasReturns                                                      bool
	Expand                                                          bool // FORMAT EXPAND: JSON as types of RESP3
	Summary, Highlight                                              *Marking

	Offset, Count int
	SortBy        string // "": by score
	Desc          bool
	Timeout       int64 // ms; 0: none, DefaultTimeout: the server's
	Dialect       int

	countMost int // largest LIMIT

	options  QueryOptions
	scorer   Scorer
	keys     map[string]bool
	inFields []string
	filters  []filter
}

// Output is a field of the reply.
type Output struct{ Path, Name string }

// Marking is how texts are shortened (SUMMARIZE) or words marked (HIGHLIGHT).
type Marking struct {
	Fields           []string // nil: all
	Fragments, Words int
	Separator        string
	Open, Close      string
}

// filter is FILTER or GEOFILTER.
type filter struct {
	field     string
	low, high float64
	area      *geohash.Shape
}

// Settings are the defaults and limits of requests.
type Settings struct {
	Dialect       int
	MinPrefix     int // see QueryOptions
	MaxExpansions int
	MaxResults    int   // largest LIMIT
	MaxIdle       int64 // of a cursor, in ms
}

// DefaultTimeout is the Timeout of a request that names none.
const DefaultTimeout = -1

func (set *Settings) request(text []byte) Request {
	return Request{Text: text, Timeout: DefaultTimeout, Dialect: set.Dialect, countMost: set.MaxResults,
		options: QueryOptions{Slop: -1, MinPrefix: set.MinPrefix, MaxExpansions: set.MaxExpansions}}
}

// ParseRequest reads what follows the name of the index in FT.SEARCH.
func ParseRequest(args [][]byte, set *Settings) (*Request, error) {
	one := set.request(args[0])
	r := &one
	r.Count = min(10, r.countMost)
	a := &words{args[1:]}
	for len(a.left) > 0 {
		if r.flag(a) {
			continue
		}
		known, err := r.option(a)
		if err == nil && !known {
			known, err = r.query(a)
		}
		if err != nil {
			return nil, err
		}
		if !known {
			return nil, fmt.Errorf("Unknown argument `%.64s` at position %d for <main>", a.left[0], len(args)-len(a.left))
		}
	}
	r.options.Dialect = r.Dialect
	return r, nil
}

func (r *Request) flag(a *words) bool {
	for _, f := range [...]struct {
		name string
		on   *bool
	}{{"NOCONTENT", &r.NoContent}, {"VERBATIM", &r.options.Verbatim}, {"NOSTOPWORDS", &r.options.KeepStop},
		{"WITHSCORES", &r.WithScores}, {"WITHPAYLOADS", &r.WithPayloads}, {"WITHSORTKEYS", &r.WithSortKeys},
		{"EXPLAINSCORE", &r.ExplainScore}, {"INORDER", &r.options.InOrder}} {
		if a.take(f.name) {
			*f.on = true
			return true
		}
	}
	return a.take("WITHCOUNT") || a.take("WITHOUTCOUNT")
}

// option reads an option about the reply.
func (r *Request) option(a *words) (known bool, err error) {
	switch {
	case a.take("LIMIT"):
		var offset, count float64
		if offset, err = a.number("LIMIT", 0, math.MaxInt32); err == nil {
			count, err = a.number("LIMIT", 0, math.MaxInt32)
		}
		if err == nil && (count > float64(r.countMost) || offset > float64(r.countMost)) {
			err = fmt.Errorf("LIMIT exceeds maximum of %d", r.countMost)
		}
		r.Offset, r.Count = int(offset), int(count)
	case a.take("SORTBY"):
		if r.SortBy, err = a.value("SORTBY"); err == nil && !a.take("ASC") {
			r.Desc = a.take("DESC")
		}
	case a.take("RETURN"):
		var all []string
		if all, err = a.list("RETURN"); err == nil {
			r.HasReturns = true
			r.Returns, err = outputs(all)
		}
		r.NoContent = r.NoContent || len(all) == 0
	case a.take("SUMMARIZE"):
		r.Summary, err = parseMarking(a, "SUMMARIZE")
	case a.take("HIGHLIGHT"):
		r.Highlight, err = parseMarking(a, "HIGHLIGHT")
	case a.take("TIMEOUT"):
		var ms float64
		ms, err = a.number("TIMEOUT", 0, math.MaxInt32)
		r.Timeout = int64(ms)
	case a.take("FORMAT"):
		var f string
		if f, err = a.value("FORMAT"); err == nil && !strings.EqualFold(f, "STRING") && !strings.EqualFold(f, "EXPAND") {
			err = fmt.Errorf("FORMAT %.32s is not supported: it is STRING or EXPAND", f)
		}
		r.Expand = strings.EqualFold(f, "EXPAND")
	default:
		return false, nil
	}
	return true, err
}

// outputs reads paths with their names.
func outputs(all []string) (out []Output, err error) {
	for i := 0; i < len(all); i++ {
		o := Output{all[i], all[i]}
		if i+1 < len(all) && strings.EqualFold(all[i+1], "AS") {
			if i+2 == len(all) {
				return nil, fmt.Errorf("RETURN path AS name - must be accompanied with NAME")
			}
			o.Name, i = all[i+2], i+2
		}
		out = append(out, o)
	}
	return out, nil
}

// maxMarkup limits the bytes of a tag or separator, which may be repeated for every word of a text.
const maxMarkup = 1024

func parseMarking(a *words, option string) (m *Marking, err error) {
	m = &Marking{Fragments: 3, Words: 20, Separator: "... ", Open: "<b>", Close: "</b>"}
	for err == nil {
		switch {
		case a.take("FIELDS"):
			m.Fields, err = a.list("FIELDS")
		case option == "SUMMARIZE" && a.take("FRAGS"):
			m.Fragments, err = a.whole("FRAGS", 1, 1000)
		case option == "SUMMARIZE" && a.take("LEN"):
			m.Words, err = a.whole("LEN", 1, 100000)
		case option == "SUMMARIZE" && a.take("SEPARATOR"):
			m.Separator, err = a.value("SEPARATOR")
		case option == "HIGHLIGHT" && a.take("TAGS"):
			if m.Open, err = a.value("TAGS"); err == nil {
				m.Close, err = a.value("TAGS")
			}
		default:
			return m, nil
		}
		if max(len(m.Open), len(m.Close), len(m.Separator)) > maxMarkup {
			err = fmt.Errorf("Bad arguments for %s: a tag or separator has at most %d bytes", option, maxMarkup)
		}
	}
	return m, err
}

func (a *words) whole(option string, least, most float64) (int, error) {
	n, err := a.number(option, least, most)
	return int(n), err
}

// query reads an option about the documents to search for.
func (r *Request) query(a *words) (known bool, err error) {
	o := &r.options
	switch {
	case a.take("PARAMS"):
		o.Params, err = parseParams(a)
	case a.take("DIALECT"):
		if r.Dialect, err = a.whole("DIALECT", 1, 4); err != nil {
			err = fmt.Errorf("DIALECT requires a non negative integer >=1 and <= 4")
		}
	case a.take("SCORER"):
		var name string
		if name, err = a.value("SCORER"); err == nil {
			var ok bool
			if r.scorer, ok = ParseScorer(name); !ok {
				err = fmt.Errorf("No such scorer %s", name)
			}
		}
	case a.take("SLOP"):
		o.Slop, err = a.whole("SLOP", -1, math.MaxInt32)
	case a.take("LANGUAGE"):
		if o.Language, err = a.value("LANGUAGE"); err == nil && !IsLanguage(o.Language) {
			err = fmt.Errorf("No such language %s", o.Language)
		}
	case a.take("EXPANDER"), a.take("PAYLOAD"):
		_, err = a.value("EXPANDER")
	case a.take("INKEYS"):
		var keys []string
		keys, err = a.list("INKEYS")
		r.keys = map[string]bool{}
		for _, k := range keys {
			r.keys[k] = true
		}
	case a.take("INFIELDS"):
		r.inFields, err = a.list("INFIELDS")
	default:
		geo := a.take("GEOFILTER")
		if !geo && !a.take("FILTER") {
			return false, nil
		}
		var f filter
		f, err = parseFilter(a, geo)
		if r.filters = append(r.filters, f); len(r.filters) > maxFields { // each one nests the query deeper
			err = fmt.Errorf("A query has at most %d filters", maxFields)
		}
	}
	return true, err
}

// parseParams reads names and values for $name in the query.
func parseParams(a *words) (map[string][]byte, error) {
	n, err := a.number("PARAMS", 0, float64(len(a.left)-1))
	if err != nil {
		return nil, err
	}
	if math.Mod(n, 2) != 0 {
		return nil, fmt.Errorf("Parameters must be specified in PARAM VALUE pairs")
	}
	params := make(map[string][]byte)
	for ; n > 0; n -= 2 {
		name := string(a.left[0])
		if _, twice := params[name]; twice {
			return nil, fmt.Errorf("Duplicate parameter `%s`", name)
		}
		params[name], a.left = a.left[1], a.left[2:]
	}
	return params, nil
}

// parseFilter reads f min max, or f lon lat radius unit.
func parseFilter(a *words, geo bool) (f filter, err error) {
	if f.field, err = a.value("FILTER"); err != nil {
		return f, err
	}
	if !geo {
		if f.low, err = a.limit(math.Inf(1)); err == nil {
			f.high, err = a.limit(math.Inf(-1))
		}
		return f, err
	}
	var n [3]float64
	for i := range n {
		if n[i], err = a.number("GEOFILTER", math.Inf(-1), math.Inf(1)); err != nil {
			return f, err
		}
	}
	unit, err := a.value("GEOFILTER")
	meters, ok := Meters(unit)
	f.area = &geohash.Shape{Center: geohash.Point{Lon: n[0], Lat: n[1]}, Radius: n[2] * meters}
	if err == nil && (!ok || !f.area.Center.Valid() || n[2] < 0) {
		err = fmt.Errorf("Bad arguments for GEOFILTER: Invalid GeoFilter")
	}
	return f, err
}

func (a *words) limit(inward float64) (float64, error) {
	w, err := a.value("FILTER")
	if err != nil {
		return 0, err
	}
	text, outside := strings.CutPrefix(w, "(")
	n, err := strconv.ParseFloat(text, 64)
	if err != nil || n != n {
		return 0, fmt.Errorf("Bad range in FILTER: %.32s", w)
	}
	if outside {
		n = math.Nextafter(n, inward)
	}
	return n, nil
}

// Search parses the query and begins to answer it. It sets those fields of o that the request determines.
func (r *Request) Search(ix *Index, o Order) (*Search, error) {
	for _, name := range r.inFields {
		if i := ix.Field(name); i >= 0 && ix.Fields[i].Type == Text {
			r.options.Fields = append(r.options.Fields, i)
		}
	}
	if r.inFields != nil && r.options.Fields == nil {
		r.options.Fields = []int{}
	}
	q, err := ParseQuery(r.Text, ix, &r.options)
	if err != nil {
		return nil, err
	}
	for _, f := range r.filters {
		if err := q.restrict(ix, &f); err != nil {
			return nil, err
		}
	}
	o.Offset, o.Count, o.Desc, o.Scorer, o.Keys, o.By = r.Offset, r.Count, r.Desc, r.scorer, r.keys, -1
	o.withScores = r.WithScores
	for _, n := range q.yields {
		if n.name != "" && n.name == strings.TrimPrefix(r.SortBy, "@") {
			o.near = n
		}
	}
	if r.SortBy == "" {
		o.near = q.nearest // the nearest first
	} else if o.near == nil {
		if o.By = ix.Field(strings.TrimPrefix(r.SortBy, "@")); o.By < 0 {
			return nil, fmt.Errorf("Property `%s` not loaded nor in schema", r.SortBy)
		}
	}
	return ix.Search(q, o), nil
}

// Explain returns how the query is understood.
func (r *Request) Explain(ix *Index) (string, error) {
	q, err := ParseQuery(r.Text, ix, &r.options)
	if err != nil {
		return "", err
	}
	return q.String(), nil
}

// restrict adds a filter to the query.
func (q *Query) restrict(ix *Index, f *filter) error {
	i := ix.Field(f.field)
	want, n := Numeric, &node{op: opRange, low: f.low, high: f.high, slop: -1, weight: 1}
	if f.area != nil {
		want, n.op, n.area = Geo, opGeo, f.area
	}
	if i < 0 || ix.Fields[i].Type != want {
		return fmt.Errorf("Unknown field or no %s: %.64s", want, f.field)
	}
	n.fields = []int{i}
	q.root = &node{op: opAnd, kids: []*node{n, q.root}, slop: -1, weight: 1}
	return nil
}
