package search

import (
	"fmt"
	"math"
	"strings"
)

// These limits bound latency, because a row passes through the whole pipeline without yielding to other
// clients.
const maxSteps, maxColumns = 256, 2048

// ParseAggregation parses the FT.AGGREGATE arguments after the index name.
func ParseAggregation(args [][]byte, set *Settings) (*Aggregation, error) {
	a := newAggregation(args[0], set)
	w := &argReader{args[1:]}
	for len(w.rest) > 0 {
		known, err := a.parseClause(w)
		if err == nil && !known {
			known, err = a.parseCommonOption(w)
		}
		if err != nil {
			return nil, err
		}
		if !known {
			return nil, fmt.Errorf("Unknown argument `%.64s` at position %d for <main>", w.rest[0], len(args)-len(w.rest))
		}
	}
	a.options.Dialect = a.Dialect
	return a, nil
}

func newAggregation(text []byte, set *Settings) *Aggregation {
	return &Aggregation{Request: set.request(text), columnIndex: map[string]int{}, inputs: map[string]bool{}, ReadCount: 1000, MaxIdle: set.MaxIdle, Budget: maxBufferedBytes}
}

// parseCommonOption parses an option shared with FT.SEARCH.
func (a *Aggregation) parseCommonOption(w *argReader) (known bool, err error) {
	for _, name := range []string{"TIMEOUT", "FORMAT"} {
		if strings.EqualFold(string(w.rest[0]), name) {
			return a.Request.parseReplyOption(w)
		}
	}
	if w.accept("VERBATIM") {
		a.options.Verbatim = true
		return true, nil
	}
	return a.Request.parseQueryOption(w)
}

// parseClause parses a pipeline step, LOAD, ADDSCORES or WITHCURSOR.
func (a *Aggregation) parseClause(w *argReader) (known bool, err error) {
	switch {
	case w.accept("LOAD"):
		err = a.parseLoad(w)
	case w.accept("ADDSCORES"):
		a.WithScores = true
		a.column("__score")
	case w.accept("WITHCURSOR"):
		a.Cursor = true
		for err == nil {
			if w.accept("COUNT") {
				a.ReadCount, err = w.integer("COUNT", 1, math.MaxInt32)
			} else if w.accept("MAXIDLE") {
				var ms int
				ms, err = w.integer("MAXIDLE", 1, math.MaxInt32)
				a.MaxIdle = min(a.MaxIdle, int64(ms))
			} else {
				break
			}
		}
	case w.accept("APPLY"):
		err = a.parseApply(w)
	case w.accept("FILTER"):
		var text string
		if text, err = w.value("FILTER"); err == nil {
			err = a.addExpressionStep(text, -1)
		}
	case w.accept("GROUPBY"):
		err = a.parseGroupBy(w)
	case w.accept("SORTBY"):
		err = a.parseSortBy(w)
	case w.accept("LIMIT"):
		s := &limitStep{}
		if s.offset, err = w.integer("LIMIT", 0, math.MaxInt32); err == nil {
			s.count, err = w.integer("LIMIT", 0, math.MaxInt32)
		}
		if n := len(a.steps); n > 0 { // push the limit down into a directly preceding SORTBY
			if before, ok := a.steps[n-1].(*sortStep); ok {
				before.limit = s.offset + s.count
			}
		}
		a.steps = append(a.steps, s)
	default:
		return false, nil
	}
	if err == nil && (len(a.steps) > maxSteps || len(a.columns) > maxColumns) {
		err = fmt.Errorf("An aggregation can have at most %d steps and %d properties", maxSteps, maxColumns)
	}
	return true, err
}

func (a *Aggregation) parseLoad(w *argReader) error {
	if w.accept("*") {
		a.Load = append(a.Load, Output{"*", "*"})
		return nil
	}
	all, err := w.list("LOAD")
	if err != nil {
		return err
	}
	out, err := parseOutputs(all)
	for _, o := range out {
		o.Path, o.Name = strings.TrimPrefix(o.Path, "@"), strings.TrimPrefix(o.Name, "@")
		a.Load = append(a.Load, o)
		a.column(o.Name)
	}
	return err
}

// addExpressionStep adds an APPLY step that writes to column into, or a FILTER step if into is -1.
func (a *Aggregation) addExpressionStep(text string, into int) error {
	e, err := ParseExpression(text)
	if err != nil {
		return err
	}
	for _, name := range e.names {
		a.input(name)
	}
	a.steps = append(a.steps, &applyStep{a: a, e: e, into: into})
	return nil
}

func (a *Aggregation) parseApply(w *argReader) error {
	text, err := w.value("APPLY")
	if err != nil {
		return err
	}
	name := text
	if w.accept("AS") {
		if name, err = w.value("AS"); err != nil {
			return err
		}
	}
	return a.addExpressionStep(text, a.column(name))
}

func (a *Aggregation) parseGroupBy(w *argReader) error {
	names, err := w.list("GROUPBY")
	if err != nil {
		return err
	}
	s := &groupStep{a: a, groups: map[string]*group{}}
	for _, name := range names {
		if !strings.HasPrefix(name, "@") {
			return fmt.Errorf("Bad arguments for GROUPBY: Unknown property `%s`. Did you mean `@%s`?", name, name)
		}
		s.by = append(s.by, a.input(name[1:]))
	}
	for w.accept("REDUCE") {
		r, alias, err := a.parseReducer(w)
		if err == nil && w.accept("AS") {
			alias, err = w.value("AS")
		}
		if err != nil {
			return err
		}
		s.reducers, s.into = append(s.reducers, r), append(s.into, a.column(alias))
	}
	a.steps = append(a.steps, s)
	return nil
}

// defaultSortLimit is the number of rows SORTBY keeps without MAX or LIMIT.
const defaultSortLimit = 10

func (a *Aggregation) parseSortBy(w *argReader) error {
	names, err := w.list("SORTBY")
	if err != nil {
		return err
	}
	s := &sortStep{a: a, limit: defaultSortLimit}
	for _, name := range names {
		switch {
		case strings.HasPrefix(name, "@"):
			s.by, s.desc = append(s.by, a.input(name[1:])), append(s.desc, false)
		case len(s.by) > 0 && (strings.EqualFold(name, "ASC") || strings.EqualFold(name, "DESC")):
			s.desc[len(s.desc)-1] = strings.EqualFold(name, "DESC")
		default:
			return fmt.Errorf("MISSING ASC or DESC after sort field (%s)", name)
		}
	}
	if w.accept("MAX") {
		if s.limit, err = w.integer("MAX", 0, math.MaxInt32); s.limit == 0 {
			s.limit = math.MaxInt32 / 4
		}
	}
	a.steps = append(a.steps, s)
	return err
}
