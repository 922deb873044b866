package search

import (
	"fmt"
	"math"
	"strconv"
	"strings"

	"github.com/vedette-ha/vedette/internal/encoding/geohash"
)

// Request holds the parsed arguments of FT.SEARCH.
type Request struct {
	Text []byte

	NoContent, WithScores, WithPayloads, WithSortKeys, ExplainScore bool
	Returns                                                         []Output // nil returns all fields
	HasReturns                                                      bool
	Expand                                                          bool // FORMAT EXPAND: return JSON as native RESP3 types
	Summary, Highlight                                              *Marking

	Offset, Count int
	SortBy        string // "" sorts by score
	Desc          bool
	Timeout       int64 // in ms; 0 disables it, DefaultTimeout uses the server setting
	Dialect       int

	maxResults int // maximum LIMIT

	options  QueryOptions
	scorer   Scorer
	keys     map[string]bool
	inFields []string
	filters  []filter
}

// Output is a field of the reply.
type Output struct{ Path, Name string }

// Marking holds the options of SUMMARIZE or HIGHLIGHT.
type Marking struct {
	Fields           []string // nil for all fields
	Fragments, Words int
	Separator        string
	Open, Close      string
}

// filter is a FILTER or GEOFILTER argument.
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
	MaxResults    int   // maximum LIMIT
	MaxIdle       int64 // cursor idle timeout in ms
}

// DefaultTimeout is the Timeout of a request without a TIMEOUT argument.
const DefaultTimeout = -1

func (set *Settings) request(text []byte) Request {
	return Request{Text: text, Timeout: DefaultTimeout, Dialect: set.Dialect, maxResults: set.MaxResults,
		options: QueryOptions{Slop: -1, MinPrefix: set.MinPrefix, MaxExpansions: set.MaxExpansions}}
}

// ParseRequest parses the FT.SEARCH arguments after the index name.
func ParseRequest(args [][]byte, set *Settings) (*Request, error) {
	one := set.request(args[0])
	r := &one
	r.Count = min(10, r.maxResults)
	a := &argReader{args[1:]}
	for len(a.rest) > 0 {
		if r.parseFlag(a) {
			continue
		}
		known, err := r.parseReplyOption(a)
		if err == nil && !known {
			known, err = r.parseQueryOption(a)
		}
		if err != nil {
			return nil, err
		}
		if !known {
			return nil, fmt.Errorf("Unknown argument `%.64s` at position %d for <main>", a.rest[0], len(args)-len(a.rest))
		}
	}
	r.options.Dialect = r.Dialect
	return r, nil
}

func (r *Request) parseFlag(a *argReader) bool {
	for _, f := range [...]struct {
		name string
		on   *bool
	}{{"NOCONTENT", &r.NoContent}, {"VERBATIM", &r.options.Verbatim}, {"NOSTOPWORDS", &r.options.KeepStop},
		{"WITHSCORES", &r.WithScores}, {"WITHPAYLOADS", &r.WithPayloads}, {"WITHSORTKEYS", &r.WithSortKeys},
		{"EXPLAINSCORE", &r.ExplainScore}, {"INORDER", &r.options.InOrder}} {
		if a.accept(f.name) {
			*f.on = true
			return true
		}
	}
	return a.accept("WITHCOUNT") || a.accept("WITHOUTCOUNT")
}

// parseReplyOption parses an option that shapes the reply.
func (r *Request) parseReplyOption(a *argReader) (known bool, err error) {
	switch {
	case a.accept("LIMIT"):
		var offset, count float64
		if offset, err = a.number("LIMIT", 0, math.MaxInt32); err == nil {
			count, err = a.number("LIMIT", 0, math.MaxInt32)
		}
		if err == nil && (count > float64(r.maxResults) || offset > float64(r.maxResults)) {
			err = fmt.Errorf("LIMIT exceeds maximum of %d", r.maxResults)
		}
		r.Offset, r.Count = int(offset), int(count)
	case a.accept("SORTBY"):
		if r.SortBy, err = a.value("SORTBY"); err == nil && !a.accept("ASC") {
			r.Desc = a.accept("DESC")
		}
	case a.accept("RETURN"):
		var all []string
		if all, err = a.list("RETURN"); err == nil {
			r.HasReturns = true
			r.Returns, err = parseOutputs(all)
		}
		r.NoContent = r.NoContent || len(all) == 0
	case a.accept("SUMMARIZE"):
		r.Summary, err = parseMarking(a, "SUMMARIZE")
	case a.accept("HIGHLIGHT"):
		r.Highlight, err = parseMarking(a, "HIGHLIGHT")
	case a.accept("TIMEOUT"):
		var ms float64
		ms, err = a.number("TIMEOUT", 0, math.MaxInt32)
		r.Timeout = int64(ms)
	case a.accept("FORMAT"):
		var f string
		if f, err = a.value("FORMAT"); err == nil && !strings.EqualFold(f, "STRING") && !strings.EqualFold(f, "EXPAND") {
			err = fmt.Errorf("FORMAT %.32s is not supported: use STRING or EXPAND", f)
		}
		r.Expand = strings.EqualFold(f, "EXPAND")
	default:
		return false, nil
	}
	return true, err
}

// parseOutputs parses a list of "path [AS name]" items.
func parseOutputs(all []string) (out []Output, err error) {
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

func parseMarking(a *argReader, option string) (m *Marking, err error) {
	m = &Marking{Fragments: 3, Words: 20, Separator: "... ", Open: "<b>", Close: "</b>"}
	for err == nil {
		switch {
		case a.accept("FIELDS"):
			m.Fields, err = a.list("FIELDS")
		case option == "SUMMARIZE" && a.accept("FRAGS"):
			m.Fragments, err = a.integer("FRAGS", 1, 1000)
		case option == "SUMMARIZE" && a.accept("LEN"):
			m.Words, err = a.integer("LEN", 1, 100000)
		case option == "SUMMARIZE" && a.accept("SEPARATOR"):
			m.Separator, err = a.value("SEPARATOR")
		case option == "HIGHLIGHT" && a.accept("TAGS"):
			if m.Open, err = a.value("TAGS"); err == nil {
				m.Close, err = a.value("TAGS")
			}
		default:
			return m, nil
		}
		if max(len(m.Open), len(m.Close), len(m.Separator)) > maxMarkup {
			err = fmt.Errorf("Bad arguments for %s: a tag or separator can have at most %d bytes", option, maxMarkup)
		}
	}
	return m, err
}

func (a *argReader) integer(option string, lo, hi float64) (int, error) {
	n, err := a.number(option, lo, hi)
	return int(n), err
}

// parseQueryOption parses an option that affects matching or scoring.
func (r *Request) parseQueryOption(a *argReader) (known bool, err error) {
	o := &r.options
	switch {
	case a.accept("PARAMS"):
		o.Params, err = parseParams(a)
	case a.accept("DIALECT"):
		if r.Dialect, err = a.integer("DIALECT", 1, 4); err != nil {
			err = fmt.Errorf("DIALECT requires a non negative integer >=1 and <= 4")
		}
	case a.accept("SCORER"):
		var name string
		if name, err = a.value("SCORER"); err == nil {
			var ok bool
			if r.scorer, ok = ParseScorer(name); !ok {
				err = fmt.Errorf("No such scorer %s", name)
			}
		}
	case a.accept("SLOP"):
		o.Slop, err = a.integer("SLOP", -1, math.MaxInt32)
	case a.accept("LANGUAGE"):
		if o.Language, err = a.value("LANGUAGE"); err == nil && !IsLanguage(o.Language) {
			err = fmt.Errorf("No such language %s", o.Language)
		}
	case a.accept("EXPANDER"), a.accept("PAYLOAD"):
		_, err = a.value("EXPANDER")
	case a.accept("INKEYS"):
		var keys []string
		keys, err = a.list("INKEYS")
		r.keys = map[string]bool{}
		for _, k := range keys {
			r.keys[k] = true
		}
	case a.accept("INFIELDS"):
		r.inFields, err = a.list("INFIELDS")
	default:
		geo := a.accept("GEOFILTER")
		if !geo && !a.accept("FILTER") {
			return false, nil
		}
		var f filter
		f, err = parseFilter(a, geo)
		if r.filters = append(r.filters, f); len(r.filters) > maxFields { // each filter deepens the query tree
			err = fmt.Errorf("A query can have at most %d filters", maxFields)
		}
	}
	return true, err
}

// parseParams parses the name-value pairs of PARAMS.
func parseParams(a *argReader) (map[string][]byte, error) {
	n, err := a.number("PARAMS", 0, float64(len(a.rest)-1))
	if err != nil {
		return nil, err
	}
	if math.Mod(n, 2) != 0 {
		return nil, fmt.Errorf("Parameters must be specified in PARAM VALUE pairs")
	}
	params := make(map[string][]byte)
	for ; n > 0; n -= 2 {
		name := string(a.rest[0])
		if _, dup := params[name]; dup {
			return nil, fmt.Errorf("Duplicate parameter `%s`", name)
		}
		params[name], a.rest = a.rest[1], a.rest[2:]
	}
	return params, nil
}

// parseFilter parses "field min max" or, if geo is set, "field lon lat radius unit".
func parseFilter(a *argReader, geo bool) (f filter, err error) {
	if f.field, err = a.value("FILTER"); err != nil {
		return f, err
	}
	if !geo {
		if f.low, err = a.bound(math.Inf(1)); err == nil {
			f.high, err = a.bound(math.Inf(-1))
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

func (a *argReader) bound(inward float64) (float64, error) {
	w, err := a.value("FILTER")
	if err != nil {
		return 0, err
	}
	text, exclusive := strings.CutPrefix(w, "(")
	n, err := strconv.ParseFloat(text, 64)
	if err != nil || n != n {
		return 0, fmt.Errorf("Bad range in FILTER: %.32s", w)
	}
	if exclusive {
		n = math.Nextafter(n, inward)
	}
	return n, nil
}

// Search parses the query and returns a Search ready to run. It overrides the fields of o that the
// request specifies.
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
		if err := q.addFilter(ix, &f); err != nil {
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
		o.near = q.nearest // KNN results sort by distance by default
	} else if o.near == nil {
		if o.By = ix.Field(strings.TrimPrefix(r.SortBy, "@")); o.By < 0 {
			return nil, fmt.Errorf("Property `%s` not loaded nor in schema", r.SortBy)
		}
	}
	return ix.Search(q, o), nil
}

// Explain returns the parsed query tree as text, for FT.EXPLAIN.
func (r *Request) Explain(ix *Index) (string, error) {
	q, err := ParseQuery(r.Text, ix, &r.options)
	if err != nil {
		return "", err
	}
	return q.String(), nil
}

// addFilter intersects the query with f.
func (q *Query) addFilter(ix *Index, f *filter) error {
	i := ix.Field(f.field)
	want, n := Numeric, &node{op: opRange, low: f.low, high: f.high, slop: -1, weight: 1}
	if f.area != nil {
		want, n.op, n.area = Geo, opGeo, f.area
	}
	if i < 0 || ix.Fields[i].Type != want {
		return fmt.Errorf("Unknown or non-%s field: %.64s", want, f.field)
	}
	n.fields = []int{i}
	q.root = &node{op: opAnd, children: []*node{n, q.root}, slop: -1, weight: 1}
	return nil
}
