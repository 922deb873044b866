package command

import (
	"maps"
	"math"
	"slices"
	"strings"

	"github.com/vedette-ha/vedette/internal/resp"
	"github.com/vedette-ha/vedette/server/internal/fanout"
	"github.com/vedette-ha/vedette/server/keyspace"
	"github.com/vedette-ha/vedette/server/keyspace/series"
)

// labelFilter matches series whose label has one of the values or, if negated, none of them. The value
// "" matches a series without the label.
type labelFilter struct {
	name    string
	values  []string // sorted
	negated bool
}

// maxLabelFilters limits the filters per command, because every candidate series is tested against
// every filter.
const maxLabelFilters = 1000

var errTSLabels = resp.NewError("ERR TSDB: failed parsing labels")

func parseLabelFilters(args [][]byte) ([]labelFilter, error) {
	if len(args) > maxLabelFilters {
		return nil, resp.Errorf("ERR TSDB: more than %d filters: a single filter can list several values, as in host=(a,b,c)", maxLabelFilters)
	}
	filters := make([]labelFilter, 0, len(args))
	positive := false
	for _, arg := range args {
		name, value, ok := strings.Cut(string(arg), "=")
		f := labelFilter{name: name, values: []string{value}}
		if f.name, f.negated = strings.CutSuffix(name, "!"); !ok || f.name == "" {
			return nil, errTSLabels
		}
		if list, isList := strings.CutPrefix(value, "("); isList {
			if list, ok = strings.CutSuffix(list, ")"); !ok {
				return nil, errTSLabels
			}
			f.values = slices.Compact(slices.Sorted(strings.SplitSeq(list, ",")))
		}
		positive = positive || f.positive()
		filters = append(filters, f)
	}
	if !positive {
		return nil, resp.Errorf("ERR TSDB: please provide at least one matcher")
	}
	return filters, nil
}

// positive reports whether the filter requires specific label values, so that the label index can be
// used.
func (f *labelFilter) positive() bool { return !f.negated && !slices.Contains(f.values, "") }

// namedSeries is a series with its key.
type namedSeries struct {
	key string
	*series.Series

	// source is the series that is compacted into this one, if any, and rule is its compaction rule.
	// The LATEST option reads the incomplete bucket from them.
	source *series.Series
	rule   series.Rule

	exported []byte // encoded points received from a shard; see exportMembers
}

// seriesWhere returns the series that match all filters, in the order of their keys.
func (c *Ctx) seriesWhere(filters []labelFilter) ([]namedSeries, error) {
	if err := c.checkReadAllKeys(); err != nil {
		return nil, err
	}
	candidates := c.candidateKeys(filters)
	var found []namedSeries
	for _, key := range slices.Sorted(maps.Keys(candidates)) {
		e, exists := c.DB.Peek([]byte(key))
		if !exists || e.Kind() != keyspace.Series || !c.ownsKey([]byte(key)) {
			continue
		}
		s := e.Object().(*series.Series)
		if !slices.ContainsFunc(filters, func(f labelFilter) bool { return s.Matches(f.name, f.values) == f.negated }) {
			found = append(found, namedSeries{key: key, Series: s})
		}
	}
	return found, nil
}

func (c *Ctx) checkReadAllKeys() error {
	if !c.Host.ReadsAll(c) {
		return resp.Errorf("NOPERM No permissions to read all keys: %s reads the labels of every series", strings.ToUpper(c.Cmd.Full))
	}
	return nil
}

// candidateKeys returns the keys that match the most selective of the filters that require specific
// label values.
func (c *Ctx) candidateKeys(filters []labelFilter) map[string]bool {
	var best *labelFilter
	minCount := math.MaxInt
	for i := range filters {
		f, n := &filters[i], 0
		if !f.positive() {
			continue
		}
		for _, v := range f.values {
			count, _ := c.DB.LabelledBy(f.name + "=" + v)
			n += count
		}
		if n < minCount {
			best, minCount = f, n
		}
	}
	keys := make(map[string]bool, minCount)
	for _, v := range best.values {
		_, all := c.DB.LabelledBy(best.name + "=" + v)
		for key := range all {
			keys[key] = true
		}
	}
	return keys
}

// labelSelection specifies which labels a reply includes: none, all (WITHLABELS), or the named ones
// (SELECTED_LABELS).
type labelSelection struct {
	all   bool
	names []string
}

func parseLabelSelection(args [][]byte) (l labelSelection, err error) {
	_, l.all = findOption(args, "WITHLABELS")
	for i, arg := range args {
		if !resp.Is(arg, "SELECTED_LABELS") {
			continue
		}
		for _, name := range args[i+1:] {
			if isRangeKeyword(name) {
				break
			}
			l.names = append(l.names, string(name))
		}
		if len(l.names) == 0 || len(l.names) > maxSelectedLabels {
			return l, resp.Errorf("ERR TSDB: SELECTED_LABELS takes 1 to %d labels", maxSelectedLabels)
		}
		if l.all {
			return l, resp.Errorf("ERR TSDB: cannot accept WITHLABELS and SELECTED_LABELS together")
		}
	}
	return l, nil
}

// isRangeKeyword reports whether arg is an option keyword of TS.MRANGE.
func isRangeKeyword(arg []byte) bool {
	for _, w := range []string{"FILTER", "WITHLABELS", "SELECTED_LABELS", "LATEST", "COUNT", "ALIGN", "AGGREGATION", "FILTER_BY_TS", "FILTER_BY_VALUE", "EXCLUDEEMPTY", "GROUPBY"} {
		if resp.Is(arg, w) {
			return true
		}
	}
	return false
}

func (c *Ctx) writeAllLabels(s *series.Series) { c.writeLabels(s.Labels, nil) }

// writeLabels writes all labels or, if names is not nil, only the named ones. A missing label has a
// null value.
func (c *Ctx) writeLabels(all []series.Label, names []string) {
	selected := all
	if names != nil {
		selected = make([]series.Label, len(names))
		for i, name := range names {
			selected[i].Name = name
			if at := slices.IndexFunc(all, func(l series.Label) bool { return l.Name == name }); at >= 0 {
				selected[i] = all[at]
			}
		}
	}
	c.beginPairs(len(selected))
	for _, l := range selected {
		if !c.Out.RESP3 {
			c.Out.Array(2)
		}
		c.Out.BulkString(l.Name)
		if l.Value != "" { // stored label values are never empty
			c.Out.BulkString(l.Value)
		} else {
			c.Out.Null()
		}
	}
}

func (c *Ctx) writeSelectedLabels(s *series.Series, l *labelSelection) {
	switch {
	case l.all:
		c.writeLabels(s.Labels, nil)
	case l.names != nil:
		c.writeLabels(s.Labels, l.names)
	default:
		c.beginPairs(0)
	}
}

// TS.QUERYINDEX filter [filter ...]
func cmdTSQueryIndex(c *Ctx) error {
	filters, err := parseLabelFilters(c.Args[1:])
	if err != nil {
		return err
	}
	found, err := c.seriesWhere(filters)
	if err != nil {
		return err
	}
	c.Out.Set(len(found))
	for _, s := range found {
		c.Out.BulkString(s.key)
	}
	return nil
}

// TS.MGET [LATEST] [WITHLABELS | SELECTED_LABELS label ...] FILTER filter [filter ...]
func cmdTSMGet(c *Ctx) error {
	i := slices.IndexFunc(c.Args, func(a []byte) bool { return resp.Is(a, "FILTER") })
	if i < 0 {
		return resp.Errorf("ERR TSDB: missing FILTER argument")
	}
	selected, err := parseLabelSelection(c.Args[1:i])
	if err != nil {
		return err
	}
	filters, err := parseLabelFilters(c.Args[i+1:])
	if err != nil {
		return err
	}
	found, err := c.seriesWhere(filters)
	if err != nil {
		return err
	}
	_, latest := findOption(c.Args[1:i], "LATEST")
	c.beginPairs(len(found))
	for _, s := range found {
		if !c.Out.RESP3 {
			c.Out.Array(3)
		}
		c.Out.BulkString(s.key)
		if c.Out.RESP3 {
			c.Out.Array(2)
		}
		c.writeSelectedLabels(s.Series, &selected)
		c.replyLastSample(s.key, s.Series, latest)
	}
	return nil
}

// TS.MRANGE fromTimestamp toTimestamp [options] FILTER filter [filter ...] [GROUPBY label REDUCE reducer]
func cmdTSMRange(c *Ctx) error { return c.seriesRanges(false) }

// TS.MREVRANGE fromTimestamp toTimestamp [options] FILTER filter [filter ...] [GROUPBY label REDUCE reducer]
func cmdTSMRevRange(c *Ctx) error { return c.seriesRanges(true) }

func (c *Ctx) seriesRanges(reverse bool) error {
	i := slices.IndexFunc(c.Args, func(a []byte) bool { return resp.Is(a, "FILTER") })
	if i < 3 {
		return resp.Errorf("ERR TSDB: missing FILTER argument")
	}
	q, err := parseRange(c.Args[1:i], reverse)
	if err != nil {
		return err
	}
	selected, err := parseLabelSelection(c.Args[3:i])
	if err != nil {
		return err
	}
	conditions, group := c.Args[i+1:], seriesGroup{}
	if g := slices.IndexFunc(conditions, func(a []byte) bool { return resp.Is(a, "GROUPBY") }); g >= 0 {
		if group, err = parseSeriesGroup(conditions[g+1:]); err != nil {
			return err
		}
		conditions = conditions[:g]
		if len(q.Aggregators) > 1 {
			return resp.Errorf("ERR TSDB: GROUPBY takes one aggregator")
		}
	}
	filters, err := parseLabelFilters(conditions)
	if err != nil {
		return err
	}
	part := fanout.PartOf(c.Session)
	if part.Merging() {
		return c.mergeGroups(part.Gathered, &group, &q, &selected)
	}
	found, err := c.seriesWhere(filters)
	if err != nil {
		return err
	}
	for _, s := range found {
		if err := s.Check(&q.Query); err != nil {
			return resp.Errorf("ERR TSDB: %s: %v", s.key, err)
		}
	}
	each := q
	if group.label != "" {
		each.count = -1
	}
	return c.replySeries(found, func(int) *seriesRange { return &each }, func(c *Ctx) error {
		remaining := maxResultValues
		switch {
		case group.label != "" && part.OnShard():
			return c.exportMembers(found, &group, &q, &remaining)
		case group.label != "":
			return c.seriesGroups(found, &group, &q, &selected, &remaining)
		}
		return c.replyPerSeries(found, &q, &selected, &remaining)
	})
}

// replyPerSeries writes the TS.MRANGE reply without GROUPBY: one result per series.
func (c *Ctx) replyPerSeries(found []namedSeries, q *seriesRange, selected *labelSelection, remaining *int) error {
	mark, n := c.beginArray(), 0
	for _, s := range found {
		from := len(c.Out.Buf)
		if !c.Out.RESP3 {
			c.Out.Array(3)
		}
		c.Out.BulkString(s.key)
		if c.Out.RESP3 {
			c.Out.Array(3)
		}
		c.writeSelectedLabels(s.Series, selected)
		if c.Out.RESP3 {
			c.Out.Map(1)
			c.Out.Status("aggregators")
			c.Out.Array(len(q.Aggregators))
			for _, a := range q.Aggregators {
				c.Out.Status(series.AggregatorNames[a])
			}
		}
		all, err := q.points(&s, remaining)
		if err != nil {
			return err
		}
		if q.excludeEmpty && len(all) == 0 {
			c.Out.Buf = c.Out.Buf[:from]
			continue
		}
		c.replyPoints(all)
		n++
	}
	c.endPairs(mark, n)
	return nil
}

// seriesGroup is a "GROUPBY label REDUCE reducer" clause.
type seriesGroup struct {
	label   string
	reducer series.Aggregator
}

func parseSeriesGroup(args [][]byte) (g seriesGroup, err error) {
	if len(args) != 3 || len(args[0]) == 0 || !resp.Is(args[1], "REDUCE") {
		return g, resp.Errorf("ERR TSDB: wrong number of arguments for GROUPBY label REDUCE reducer")
	}
	g.label = string(args[0])
	g.reducer, err = aggregatorOf(args[2])
	switch g.reducer {
	case series.AggFirst, series.AggLast, series.AggTWA:
		err = resp.Errorf("ERR TSDB: failed parsing reducer")
	}
	return g, err
}

// seriesGroups replies with one reduced series per value of the GROUPBY label.
func (c *Ctx) seriesGroups(found []namedSeries, g *seriesGroup, q *seriesRange, selected *labelSelection, remaining *int) error {
	groups := make(map[string][]namedSeries)
	for _, s := range found {
		if v, has := s.Value(g.label); has {
			groups[v] = append(groups[v], s)
		}
	}
	reducer := series.AggregatorNames[g.reducer]
	mark, n := c.beginArray(), 0
	for _, value := range slices.Sorted(maps.Keys(groups)) {
		members, from := groups[value], len(c.Out.Buf)
		keys := make([]string, len(members))
		for i := range members {
			keys[i] = members[i].key
		}
		if !c.Out.RESP3 {
			c.Out.Array(3)
		}
		c.Out.BulkString(g.label + "=" + value)
		labels := []series.Label{{Name: g.label, Value: value}}
		if c.Out.RESP3 {
			c.Out.Array(4)
		} else {
			labels = append(labels, series.Label{Name: "__reducer__", Value: reducer}, series.Label{Name: "__source__", Value: strings.Join(keys, ",")})
		}
		if !selected.all && selected.names == nil {
			labels = nil
		}
		c.writeLabels(labels, nil)
		if c.Out.RESP3 {
			c.Out.Map(1)
			c.Out.Status("reducers")
			c.Out.Array(1)
			c.Out.Status(reducer)
			c.Out.Map(1)
			c.Out.Status("sources")
			c.Out.Array(len(keys))
			for _, key := range keys {
				c.Out.BulkString(key)
			}
		}
		all, err := q.reduced(members, g.reducer, remaining)
		if err != nil {
			return err
		}
		if q.excludeEmpty && len(all) == 0 {
			c.Out.Buf = c.Out.Buf[:from]
			continue
		}
		c.replyPoints(all)
		n++
	}
	c.endPairs(mark, n)
	return nil
}

// reduced combines the query results of members with the given reducer, producing one point per
// distinct timestamp.
func (q *seriesRange) reduced(members []namedSeries, by series.Aggregator, remaining *int) ([]series.Point, error) {
	var sum series.Reduction
	for _, s := range members {
		if err := q.eachMemberPoint(&s, remaining, sum.Add); err != nil {
			return nil, err
		}
	}
	all := sum.Points(by)
	if q.reverse {
		slices.Reverse(all)
	}
	if q.count >= 0 && int64(len(all)) > q.count {
		all = all[:q.count]
	}
	return all, nil
}

// beginPairs begins a reply of n pairs: a map in RESP3, an array of pairs in RESP2.
func (c *Ctx) beginPairs(n int) {
	if c.Out.RESP3 {
		c.Out.Map(n)
	} else {
		c.Out.Array(n)
	}
}

// endPairs is like endArray for a reply of n pairs: in RESP3 it turns the array at mark into a map.
func (c *Ctx) endPairs(mark, n int) {
	c.endArray(mark, n)
	if c.Out.RESP3 {
		c.Out.Buf[mark] = '%'
	}
}
