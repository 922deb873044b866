package search

import (
	"cmp"
	"fmt"
	"math"
	"slices"
	"strings"

	"github.com/vedette-ha/vedette/server/search/vector"
)

// Hybrid executes FT.HYBRID. It runs a text search and a vector search, fuses their results, and feeds
// them through an aggregation pipeline.
type Hybrid struct {
	*Aggregation // its Text is the SEARCH query

	field, vector string // VSIM arguments; vector is a parameter name
	near          vectorClause
	filter        string    // pre-filter query for the vector search
	scoreNames    [3]string // column names of the text, vector and combined scores; "" to omit

	linear           bool // use a weighted sum rather than reciprocal rank fusion
	alpha, beta      float64
	constant, window float64

	Found int // distinct documents found by either search

	ix       *Index
	searches []*Search
	searched int // number of completed searches
	// export is set on a shard. It receives each hit for the coordinator, which combines the two
	// searches.
	export func(search int, c candidate)
}

// Names of the default columns.
const (
	keyColumn   = "__key"
	scoreColumn = "__score"
)

// ParseHybrid parses the FT.HYBRID arguments after the index name.
func ParseHybrid(args [][]byte, set *Settings) (*Hybrid, error) {
	w := &argReader{args}
	if !w.accept("SEARCH") || len(w.rest) == 0 {
		return nil, fmt.Errorf("FT.HYBRID must begin with SEARCH and a query")
	}
	h := &Hybrid{Aggregation: newAggregation(w.rest[0], set), near: vectorClause{k: 10}, alpha: 0.3, beta: 0.7, constant: 60, window: 20}
	h.scoreNames[2], h.Dialect = scoreColumn, max(h.Dialect, 2)
	h.column(keyColumn)
	w.rest = w.rest[1:]
	for _, read := range []func(w *argReader) (known bool, err error){h.parseSearchOption, h.parseVSIM, h.parseTail} {
		for len(w.rest) > 0 {
			known, err := read(w)
			if err != nil {
				return nil, err
			}
			if !known {
				break
			}
		}
	}
	switch {
	case h.field == "":
		return nil, fmt.Errorf("FT.HYBRID needs VSIM, a field and a vector")
	case len(w.rest) > 0:
		return nil, fmt.Errorf("Unknown argument `%.64s` at position %d for <main>", w.rest[0], len(args)-len(w.rest))
	case h.Cursor:
		return nil, fmt.Errorf("FT.HYBRID does not support cursors: use LIMIT")
	}
	h.options.Dialect = h.Dialect
	h.addLimit()
	h.hideDefaults()
	return h, nil
}

// addLimit limits the rows to ten unless there is a LIMIT.
func (h *Hybrid) addLimit() {
	if !hasStep[*limitStep](h.steps) {
		h.steps = append(h.steps, &limitStep{count: 10})
	}
}

func hasStep[T step](steps []step) bool {
	return slices.ContainsFunc(steps, func(s step) bool { _, ok := s.(T); return ok })
}

// hideDefaults omits the key and score from the reply if a LOAD clause does not list them. Pipeline
// steps can still read both.
func (h *Hybrid) hideDefaults() {
	if h.Load == nil || hasStep[*groupStep](h.steps) {
		return
	}
	for _, name := range []string{keyColumn, scoreColumn} {
		if !slices.ContainsFunc(h.Load, func(l Output) bool { return l.Name == name }) {
			h.hidden = append(h.hidden, h.column(name))
		}
	}
}

// parseSearchOption parses an option of the SEARCH clause.
func (h *Hybrid) parseSearchOption(w *argReader) (known bool, err error) {
	if w.accept("YIELD_SCORE_AS") {
		h.scoreNames[0], err = w.value("YIELD_SCORE_AS")
		return true, err
	}
	if !strings.EqualFold(string(w.rest[0]), "SCORER") {
		return false, nil
	}
	return h.Request.parseQueryOption(w)
}

// parseVSIM parses "VSIM @field $vector" or one of its options.
func (h *Hybrid) parseVSIM(w *argReader) (known bool, err error) {
	switch {
	case h.field == "":
		if !w.accept("VSIM") {
			return false, nil
		}
		field, _ := w.next()
		vector, _ := w.next()
		if !strings.HasPrefix(field, "@") || !strings.HasPrefix(vector, "$") {
			return true, fmt.Errorf("VSIM takes @field and $vector, whose value is in PARAMS")
		}
		h.field, h.vector = field[1:], vector[1:]
	case w.accept("KNN"), w.accept("RANGE"):
		err = h.parsePairs(w, "VSIM")
	case w.accept("YIELD_SCORE_AS"):
		h.scoreNames[1], err = w.value("YIELD_SCORE_AS")
	case w.accept("FILTER"):
		h.filter, err = w.value("FILTER")
	default:
		return false, nil
	}
	return true, err
}

// parsePairs parses an argument count followed by name-value pairs.
func (h *Hybrid) parsePairs(w *argReader, option string) error {
	all, err := w.list(option)
	if err == nil && len(all)%2 != 0 {
		err = fmt.Errorf("Bad arguments for %s: expected name-value pairs", option)
	}
	for i := 0; i+1 < len(all) && err == nil; i += 2 {
		err = h.set(strings.ToUpper(all[i]), &argReader{[][]byte{[]byte(all[i+1])}}, option)
	}
	return err
}

func (h *Hybrid) set(name string, value *argReader, option string) (err error) {
	isVSIM := option == "VSIM"
	switch {
	case isVSIM && name == "K":
		h.near.k, err = value.integer(name, 1, 1e6)
	case isVSIM && name == "EF_RUNTIME":
		h.near.ef, err = value.integer(name, 1, 1e6)
	case isVSIM && name == "RADIUS":
		h.near.k = 0
		h.near.radius, err = value.number(name, 0, math.MaxFloat64)
	case isVSIM && name == "EPSILON":
		h.near.epsilon, err = value.number(name, 0, math.MaxFloat64)
	case isVSIM && name == "SHARD_K_RATIO": // validated but ignored
		_, err = value.number(name, 0, 1)
	case name == "YIELD_SCORE_AS":
		i := 2
		if isVSIM {
			i = 1
		}
		h.scoreNames[i], err = value.value(name)
	case !isVSIM && name == "CONSTANT":
		h.constant, err = value.number(name, 0, math.MaxFloat64)
	case !isVSIM && name == "WINDOW":
		h.window, err = value.number(name, 1, 1e6)
	case !isVSIM && name == "ALPHA":
		h.alpha, err = value.number(name, 0, math.MaxFloat64)
	case !isVSIM && name == "BETA":
		h.beta, err = value.number(name, 0, math.MaxFloat64)
	default:
		err = fmt.Errorf("Bad arguments for %s: Unknown argument `%.32s`", option, name)
	}
	return err
}

// parseTail parses one clause after VSIM: COMBINE, a pipeline step or a common option such as PARAMS.
func (h *Hybrid) parseTail(w *argReader) (known bool, err error) {
	switch {
	case w.accept("COMBINE"):
		if h.linear = w.accept("LINEAR"); !h.linear && !w.accept("RRF") {
			return true, fmt.Errorf("COMBINE takes RRF or LINEAR")
		}
		return true, h.parsePairs(w, "COMBINE")
	case w.accept("EXPLAINSCORE"), w.accept("NOSORT"):
		return true, nil
	}
	if known, err = h.parseClause(w); !known && err == nil {
		return h.parseCommonOption(w)
	}
	return known, err
}

// Begin sets up both searches. See [Aggregation.Begin] for read.
func (h *Hybrid) Begin(ix *Index, o Order, read func(key []byte, path string) Cell) error {
	h.ix = ix
	h.Request.Count = int(h.window)
	text, err := h.Request.Search(ix, o)
	if err == nil && text.q.nearest != nil {
		err = fmt.Errorf("KNN is not allowed in the SEARCH clause of FT.HYBRID: use VSIM")
	}
	if err != nil {
		return err
	}
	q, near, err := h.buildVectorQuery(ix)
	if err != nil {
		return err
	}
	o.Count, o.By, o.near = int(h.window), -1, near
	h.findPaths(ix, read)
	h.paths[h.column(keyColumn)] = keyColumn
	h.searches = []*Search{text, ix.Search(q, o)}
	h.source, h.steps = h.stepSearches, append([]step{&joinStep{fusion: fusion{h: h}}}, h.steps...)
	return h.checkProperties(ix, h.scoreNames[:]...)
}

// buildVectorQuery builds the query for the VSIM clause.
func (h *Hybrid) buildVectorQuery(ix *Index) (*Query, *vectorClause, error) {
	q, err := ParseQuery([]byte(cmp.Or(h.filter, "*")), ix, &h.options)
	if err != nil {
		return nil, nil, err
	}
	i, v := ix.Field(h.field), h.options.Params[h.vector]
	switch {
	case q.nearest != nil:
		return nil, nil, fmt.Errorf("KNN is not allowed in the FILTER of VSIM")
	case i < 0 || ix.Fields[i].Type != Vector:
		return nil, nil, fmt.Errorf("Unknown or non-VECTOR field: %.64s", h.field)
	case v == nil:
		return nil, nil, fmt.Errorf("No such parameter `%.64s`", h.vector)
	case len(v) != ix.Fields[i].Vector.Size():
		return nil, nil, fmt.Errorf("Error parsing vector similarity query: query vector blob size (%d) does not match index's expected size (%d).", len(v), ix.Fields[i].Vector.Size())
	}
	n := &h.near
	n.field, n.vector = i, v
	if n.k > 0 {
		n.k = min(n.k, int(h.window))
		q.nearest = n
	} else {
		q.root = &node{op: opAnd, children: []*node{{op: opVectorRange, fields: []int{i}, near: n, slop: -1, weight: 1}, q.root}, slop: -1, weight: 1}
	}
	return q, n, nil
}

// stepSearches advances the searches and reports whether both are complete.
func (h *Hybrid) stepSearches(more func() bool) (done bool) {
	for ; h.searched < len(h.searches); h.searched++ {
		if !h.searches[h.searched].Step(more) {
			return false
		}
	}
	return true
}

// similarity converts a distance to a score that is 1 at distance 0 and decreases with distance.
func (h *Hybrid) similarity(distance float64) float64 {
	if h.ix.Fields[h.near.field].Vector.Metric == vector.L2 {
		return 1 / (1 + distance)
	}
	return 1 - distance/2
}

// Searches returns the text and vector searches, for FT.PROFILE.
func (h *Hybrid) Searches() []*Search { return h.searches }
