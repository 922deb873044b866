package search

import (
	"cmp"
	"fmt"
	"math"
	"slices"
	"strings"

	"github.com/vedette-ha/vedette/server/search/vector"
)

// Hybrid is an FT.HYBRID: a search for words and one for vectors, whose results are joined. What was found
// then goes through the steps of an aggregation.
type Hybrid struct {
	*Aggregation // its text is that of the search for words

	field, vector string // of VSIM; the vector is the name of a parameter
	near          near
	filter        string    // which documents are looked at for their vectors
	names         [3]string // of the scores in the rows: of words, of vectors, and joined; "": none

	linear           bool // add the scores, weighted; else the ranks count
	alpha, beta      float64
	constant, window float64

	Found int // documents in both lists

	ix       *Index
	searches []*Search
	searched int                           // how many of them have ended
	export   func(search int, c candidate) // replaces the fusion on a shard
}

// The names of the columns that each row has.
const (
	keyColumn   = "__key"
	scoreColumn = "__score"
)

// ParseHybrid reads what follows the name of the index in FT.HYBRID.
func ParseHybrid(args [][]byte, set *Settings) (*Hybrid, error) {
	w := &words{args}
	if !w.take("SEARCH") || len(w.left) == 0 {
		return nil, fmt.Errorf("FT.HYBRID begins with SEARCH and a query")
	}
	h := &Hybrid{Aggregation: newAggregation(w.left[0], set), near: near{k: 10}, alpha: 0.3, beta: 0.7, constant: 60, window: 20}
	h.names[2], h.Dialect = scoreColumn, max(h.Dialect, 2)
	h.column(keyColumn)
	w.left = w.left[1:]
	for _, read := range []func(w *words) (known bool, err error){h.search, h.vsim, h.rest} {
		for len(w.left) > 0 {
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
	case len(w.left) > 0:
		return nil, fmt.Errorf("Unknown argument `%.64s` at position %d for <main>", w.left[0], len(args)-len(w.left))
	case h.Cursor:
		return nil, fmt.Errorf("FT.HYBRID has no cursors: use LIMIT")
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

// hideDefaults lets LOAD replace the key and the score in the reply. The steps can still read both.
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

// search reads an option of SEARCH.
func (h *Hybrid) search(w *words) (known bool, err error) {
	if w.take("YIELD_SCORE_AS") {
		h.names[0], err = w.value("YIELD_SCORE_AS")
		return true, err
	}
	if !strings.EqualFold(string(w.left[0]), "SCORER") {
		return false, nil
	}
	return h.Request.query(w)
}

// vsim reads VSIM @field $vector, or an option of it.
func (h *Hybrid) vsim(w *words) (known bool, err error) {
	switch {
	case h.field == "":
		if !w.take("VSIM") {
			return false, nil
		}
		field, _ := w.next()
		vector, _ := w.next()
		if !strings.HasPrefix(field, "@") || !strings.HasPrefix(vector, "$") {
			return true, fmt.Errorf("VSIM takes @field and $vector, whose value is in PARAMS")
		}
		h.field, h.vector = field[1:], vector[1:]
	case w.take("KNN"), w.take("RANGE"):
		err = h.pairs(w, "VSIM")
	case w.take("YIELD_SCORE_AS"):
		h.names[1], err = w.value("YIELD_SCORE_AS")
	case w.take("FILTER"):
		h.filter, err = w.value("FILTER")
	default:
		return false, nil
	}
	return true, err
}

// pairs reads a count, and as many names and values.
func (h *Hybrid) pairs(w *words, of string) error {
	all, err := w.list(of)
	if err == nil && len(all)%2 != 0 {
		err = fmt.Errorf("Bad arguments for %s: names and values come in pairs", of)
	}
	for i := 0; i+1 < len(all) && err == nil; i += 2 {
		err = h.set(strings.ToUpper(all[i]), &words{[][]byte{[]byte(all[i+1])}}, of)
	}
	return err
}

func (h *Hybrid) set(name string, value *words, of string) (err error) {
	isNear := of == "VSIM"
	switch {
	case isNear && name == "K":
		h.near.k, err = value.whole(name, 1, 1e6)
	case isNear && name == "EF_RUNTIME":
		h.near.ef, err = value.whole(name, 1, 1e6)
	case isNear && name == "RADIUS":
		h.near.k = 0
		h.near.radius, err = value.number(name, 0, math.MaxFloat64)
	case isNear && name == "EPSILON":
		h.near.epsilon, err = value.number(name, 0, math.MaxFloat64)
	case isNear && name == "SHARD_K_RATIO": // there are no shards to ask
		_, err = value.number(name, 0, 1)
	case name == "YIELD_SCORE_AS":
		i := 2
		if isNear {
			i = 1
		}
		h.names[i], err = value.value(name)
	case !isNear && name == "CONSTANT":
		h.constant, err = value.number(name, 0, math.MaxFloat64)
	case !isNear && name == "WINDOW":
		h.window, err = value.number(name, 1, 1e6)
	case !isNear && name == "ALPHA":
		h.alpha, err = value.number(name, 0, math.MaxFloat64)
	case !isNear && name == "BETA":
		h.beta, err = value.number(name, 0, math.MaxFloat64)
	default:
		err = fmt.Errorf("Bad arguments for %s: Unknown argument `%.32s`", of, name)
	}
	return err
}

// rest reads what follows: how to join the results, the steps, and PARAMS.
func (h *Hybrid) rest(w *words) (known bool, err error) {
	switch {
	case w.take("COMBINE"):
		if h.linear = w.take("LINEAR"); !h.linear && !w.take("RRF") {
			return true, fmt.Errorf("COMBINE takes RRF or LINEAR")
		}
		return true, h.pairs(w, "COMBINE")
	case w.take("EXPLAINSCORE"), w.take("NOSORT"):
		return true, nil
	}
	if known, err = h.clause(w); !known && err == nil {
		return h.general(w)
	}
	return known, err
}

// Begin begins both searches. read is as for [Aggregation.Begin].
func (h *Hybrid) Begin(ix *Index, o Order, read func(key []byte, path string) Cell) error {
	h.ix = ix
	h.Request.Count = int(h.window)
	text, err := h.Request.Search(ix, o)
	if err == nil && text.q.nearest != nil {
		err = fmt.Errorf("SEARCH of FT.HYBRID takes no KNN: that is for VSIM")
	}
	if err != nil {
		return err
	}
	q, near, err := h.nearest(ix)
	if err != nil {
		return err
	}
	o.Count, o.By, o.near = int(h.window), -1, near
	h.findPaths(ix, read)
	h.paths[h.column(keyColumn)] = keyColumn
	h.searches = []*Search{text, ix.Search(q, o)}
	h.source, h.steps = h.look, append([]step{&joinStep{fusion: fusion{h: h}}}, h.steps...)
	return h.knowAll(ix, h.names[:]...)
}

// nearest makes the query for vectors.
func (h *Hybrid) nearest(ix *Index) (*Query, *near, error) {
	q, err := ParseQuery([]byte(cmp.Or(h.filter, "*")), ix, &h.options)
	if err != nil {
		return nil, nil, err
	}
	i, v := ix.Field(h.field), h.options.Params[h.vector]
	switch {
	case q.nearest != nil:
		return nil, nil, fmt.Errorf("FILTER of VSIM takes no KNN")
	case i < 0 || ix.Fields[i].Type != Vector:
		return nil, nil, fmt.Errorf("Unknown field or no VECTOR: %.64s", h.field)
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
		q.root = &node{op: opAnd, kids: []*node{{op: opNear, fields: []int{i}, near: n, slop: -1, weight: 1}, q.root}, slop: -1, weight: 1}
	}
	return q, n, nil
}

// look goes on with the searches.
func (h *Hybrid) look(more func() bool) (done bool) {
	for ; h.searched < len(h.searches); h.searched++ {
		if !h.searches[h.searched].Step(more) {
			return false
		}
	}
	return true
}

// likeness makes a score of a distance: the nearer, the higher, at most 1.
func (h *Hybrid) likeness(far float64) float64 {
	if h.ix.Fields[h.near.field].Vector.Metric == vector.L2 {
		return 1 / (1 + far)
	}
	return 1 - far/2
}

// Searches returns both, for FT.PROFILE.
func (h *Hybrid) Searches() []*Search { return h.searches }
