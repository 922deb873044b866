package command

import (
	"maps"
	"slices"

	"github.com/vedette-ha/vedette/internal/resp"
	"github.com/vedette-ha/vedette/server/keyspace"
	"github.com/vedette-ha/vedette/server/keyspace/series"
)

// TS.QUERYLABELS LABELS | VALUES label [FILTER filter [filter ...]]
func cmdTSQueryLabels(c *Ctx) error {
	rest, found := c.Args[2:], make(map[string]bool)
	note := func(l series.Label) { found[l.Name] = true }
	if resp.Is(c.Args[1], "VALUES") && len(rest) > 0 {
		name := string(rest[0])
		rest = rest[1:]
		note = func(l series.Label) {
			if l.Name == name {
				found[l.Value] = true
			}
		}
	} else if !resp.Is(c.Args[1], "LABELS") {
		return resp.ErrSyntax
	}
	if len(rest) > 0 && !resp.Is(rest[0], "FILTER") {
		return resp.ErrSyntax
	}
	if err := c.eachLabel(rest, note); err != nil {
		return err
	}
	c.Out.Set(len(found))
	for _, text := range slices.Sorted(maps.Keys(found)) {
		c.Out.BulkString(text)
	}
	return nil
}

// eachLabel visits the labels of the series that match filter, which starts with the FILTER keyword. An
// empty filter matches all series.
func (c *Ctx) eachLabel(filter [][]byte, visit func(series.Label)) error {
	if len(filter) > 0 {
		filters, err := parseLabelFilters(filter[1:])
		if err != nil {
			return err
		}
		all, err := c.seriesWhere(filters)
		for _, s := range all {
			for _, l := range s.Labels {
				visit(l)
			}
		}
		return err
	}
	if err := c.checkReadAllKeys(); err != nil {
		return err
	}
	for term := range c.DB.Terms() {
		if l, ok := c.labelOf(term); ok {
			visit(l)
		}
	}
	return nil
}

// labelOf returns the label for a "name=value" index term, if a series on this node has that label.
func (c *Ctx) labelOf(term string) (series.Label, bool) {
	_, keys := c.DB.LabelledBy(term)
	for key := range keys {
		e, exists := c.DB.Peek([]byte(key))
		if !exists || e.Kind() != keyspace.Series || !c.ownsKey([]byte(key)) {
			continue
		}
		for _, l := range e.Object().(*series.Series).Labels {
			if l.Name+"="+l.Value == term {
				return l, true
			}
		}
	}
	return series.Label{}, false
}
