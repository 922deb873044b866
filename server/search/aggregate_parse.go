package search

import (
	"fmt"
	"math"
	"strings"
)

// A row goes through all steps, with all its columns, before other clients get their turn.
const stepsMax, columnsMax = 256, 2048

// ParseAggregation reads what follows the name of the index in FT.AGGREGATE.
func ParseAggregation(args [][]byte, set *Settings) (*Aggregation, error) {
	a := newAggregation(args[0], set)
	w := &words{args[1:]}
	for len(w.left) > 0 {
		known, err := a.clause(w)
		if err == nil && !known {
			known, err = a.general(w)
		}
		if err != nil {
			return nil, err
		}
		if !known {
			return nil, fmt.Errorf("Unknown argument `%.64s` at position %d for <main>", w.left[0], len(args)-len(w.left))
		}
	}
	a.options.Dialect = a.Dialect
	return a, nil
}

func newAggregation(text []byte, set *Settings) *Aggregation {
	return &Aggregation{Request: set.request(text), places: map[string]int{}, inputs: map[string]bool{}, ReadCount: 1000, MaxIdle: set.MaxIdle, Budget: heldMost}
}

// general reads options that FT.SEARCH has, too.
func (a *Aggregation) general(w *words) (known bool, err error) {
	for _, name := range []string{"TIMEOUT", "FORMAT"} {
		if strings.EqualFold(string(w.left[0]), name) {
			return a.Request.option(w)
		}
	}
	if w.take("VERBATIM") {
		a.options.Verbatim = true
		return true, nil
	}
	return a.Request.query(w)
}

// clause reads a step, or an option about rows.
func (a *Aggregation) clause(w *words) (known bool, err error) {
	switch {
	case w.take("LOAD"):
		err = a.load(w)
	case w.take("ADDSCORES"):
		a.WithScores = true
		a.column("__score")
	case w.take("WITHCURSOR"):
		a.Cursor = true
		for err == nil {
			if w.take("COUNT") {
				a.ReadCount, err = w.whole("COUNT", 1, math.MaxInt32)
			} else if w.take("MAXIDLE") {
				var ms int
				ms, err = w.whole("MAXIDLE", 1, math.MaxInt32)
				a.MaxIdle = min(a.MaxIdle, int64(ms))
			} else {
				break
			}
		}
	case w.take("APPLY"):
		err = a.apply(w)
	case w.take("FILTER"):
		var text string
		if text, err = w.value("FILTER"); err == nil {
			err = a.expression(text, -1)
		}
	case w.take("GROUPBY"):
		err = a.groupBy(w)
	case w.take("SORTBY"):
		err = a.sortBy(w)
	case w.take("LIMIT"):
		s := &limitStep{}
		if s.offset, err = w.whole("LIMIT", 0, math.MaxInt32); err == nil {
			s.count, err = w.whole("LIMIT", 0, math.MaxInt32)
		}
		if n := len(a.steps); n > 0 { // a SORTBY just before needs to keep no more rows than these
			if before, ok := a.steps[n-1].(*sortStep); ok {
				before.most = s.offset + s.count
			}
		}
		a.steps = append(a.steps, s)
	default:
		return false, nil
	}
	if err == nil && (len(a.steps) > stepsMax || len(a.columns) > columnsMax) {
		err = fmt.Errorf("An aggregation has at most %d steps and %d properties", stepsMax, columnsMax)
	}
	return true, err
}

func (a *Aggregation) load(w *words) error {
	if w.take("*") {
		a.Load = append(a.Load, Output{"*", "*"})
		return nil
	}
	all, err := w.list("LOAD")
	if err != nil {
		return err
	}
	out, err := outputs(all)
	for _, o := range out {
		o.Path, o.Name = strings.TrimPrefix(o.Path, "@"), strings.TrimPrefix(o.Name, "@")
		a.Load = append(a.Load, o)
		a.column(o.Name)
	}
	return err
}

// expression adds a step that computes a value, or with into -1 filters by it.
func (a *Aggregation) expression(text string, into int) error {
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

func (a *Aggregation) apply(w *words) error {
	text, err := w.value("APPLY")
	if err != nil {
		return err
	}
	name := text
	if w.take("AS") {
		if name, err = w.value("AS"); err != nil {
			return err
		}
	}
	return a.expression(text, a.column(name))
}

func (a *Aggregation) groupBy(w *words) error {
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
	for w.take("REDUCE") {
		r, alias, err := a.parseReducer(w)
		if err == nil && w.take("AS") {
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

// sortMost is how many rows SORTBY alone keeps.
const sortMost = 10

func (a *Aggregation) sortBy(w *words) error {
	names, err := w.list("SORTBY")
	if err != nil {
		return err
	}
	s := &sortStep{a: a, most: sortMost}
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
	if w.take("MAX") {
		if s.most, err = w.whole("MAX", 0, math.MaxInt32); s.most == 0 {
			s.most = math.MaxInt32 / 4
		}
	}
	a.steps = append(a.steps, s)
	return err
}
