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

// labelFilter is a condition on a label: one of some values, or none of them. "" stands for a
// series without the label.
type labelFilter struct {
	name   string
	values []string // sorted
	not    bool
}

// filtersMax is how many filters a command may have: each series is compared with each.
const filtersMax = 1000

var errTSLabels = resp.NewError("ERR TSDB: failed parsing labels")

func parseLabelFilters(args [][]byte) ([]labelFilter, error) {
	if len(args) > filtersMax {
		return nil, resp.Errorf("ERR TSDB: more than %d filters: one of them can list many values, as in host=(a,b,c)", filtersMax)
	}
	filters := make([]labelFilter, 0, len(args))
	positive := false
	for _, arg := range args {
		name, value, ok := strings.Cut(string(arg), "=")
		f := labelFilter{name: name, values: []string{value}}
		if f.name, f.not = strings.CutSuffix(name, "!"); !ok || f.name == "" {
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

// positive reports whether a filter names values that a label must have.
func (f *labelFilter) positive() bool { return !f.not && !slices.Contains(f.values, "") }

// namedSeries is a series with its key.
type namedSeries struct {
	key string
	*series.Series

	// For LATEST: the series that is compacted into this one, if any, and its rule.
	source *series.Series
	rule   series.Rule

	exported []byte // the points of a series of another shard: see exportMembers
}

// seriesWhere returns the series that match all filters, in the order of their keys.
func (c *Ctx) seriesWhere(filters []labelFilter) ([]namedSeries, error) {
	if err := c.mayLookAtAll(); err != nil {
		return nil, err
	}
	candidates := c.rarest(filters)
	var found []namedSeries
	for _, key := range slices.Sorted(maps.Keys(candidates)) {
		e, there := c.DB.Peek([]byte(key))
		if !there || e.Kind() != keyspace.Series || !c.owned([]byte(key)) {
			continue
		}
		s := e.Object().(*series.Series)
		if !slices.ContainsFunc(filters, func(f labelFilter) bool { return s.Matches(f.name, f.values) == f.not }) {
			found = append(found, namedSeries{key: key, Series: s})
		}
	}
	return found, nil
}

func (c *Ctx) mayLookAtAll() error {
	if !c.Host.ReadsAll(c) {
		return resp.Errorf("NOPERM No permissions to read all keys: %s looks at the labels of every series", strings.ToUpper(c.Cmd.Full))
	}
	return nil
}

// rarest returns the keys that match the positive filter with the fewest.
func (c *Ctx) rarest(filters []labelFilter) map[string]bool {
	var best *labelFilter
	least := math.MaxInt
	for i := range filters {
		f, n := &filters[i], 0
		if !f.positive() {
			continue
		}
		for _, v := range f.values {
			count, _ := c.DB.LabelledBy(f.name + "=" + v)
			n += count
		}
		if n < least {
			best, least = f, n
		}
	}
	keys := make(map[string]bool, least)
	for _, v := range best.values {
		_, all := c.DB.LabelledBy(best.name + "=" + v)
		for key := range all {
			keys[key] = true
		}
	}
	return keys
}

// shownLabels says which labels an answer has: none, all, or some.
type shownLabels struct {
	all  bool
	some []string
}

func parseShownLabels(args [][]byte) (l shownLabels, err error) {
	_, l.all = word(args, "WITHLABELS")
	for i, arg := range args {
		if !resp.Is(arg, "SELECTED_LABELS") {
			continue
		}
		for _, name := range args[i+1:] {
			if isSeriesWord(name) {
				break
			}
			l.some = append(l.some, string(name))
		}
		if len(l.some) == 0 || len(l.some) > selectedLabelsMax {
			return l, resp.Errorf("ERR TSDB: SELECTED_LABELS takes 1 to %d labels", selectedLabelsMax)
		}
		if l.all {
			return l, resp.Errorf("ERR TSDB: cannot accept WITHLABELS and SELECTED_LABELS together")
		}
	}
	return l, nil
}

// isSeriesWord reports whether an argument begins another option of MRANGE.
func isSeriesWord(arg []byte) bool {
	for _, w := range []string{"FILTER", "WITHLABELS", "SELECTED_LABELS", "LATEST", "COUNT", "ALIGN", "AGGREGATION", "FILTER_BY_TS", "FILTER_BY_VALUE", "EXCLUDEEMPTY", "GROUPBY"} {
		if resp.Is(arg, w) {
			return true
		}
	}
	return false
}

func (c *Ctx) allLabels(s *series.Series) { c.labels(s.Labels, nil) }

// labels replies with labels, or with some of them: nil stands for one that is not there.
func (c *Ctx) labels(all []series.Label, some []string) {
	shown := all
	if some != nil {
		shown = make([]series.Label, len(some))
		for i, name := range some {
			shown[i].Name = name
			if at := slices.IndexFunc(all, func(l series.Label) bool { return l.Name == name }); at >= 0 {
				shown[i] = all[at]
			}
		}
	}
	c.pairsOf(len(shown))
	for _, l := range shown {
		if !c.Out.RESP3 {
			c.Out.Array(2)
		}
		c.Out.BulkString(l.Name)
		if l.Value != "" { // no label has an empty one
			c.Out.BulkString(l.Value)
		} else {
			c.Out.Null()
		}
	}
}

func (c *Ctx) shown(s *series.Series, l *shownLabels) {
	switch {
	case l.all:
		c.labels(s.Labels, nil)
	case l.some != nil:
		c.labels(s.Labels, l.some)
	default:
		c.pairsOf(0)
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
	shown, err := parseShownLabels(c.Args[1:i])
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
	_, latest := word(c.Args[1:i], "LATEST")
	c.pairsOf(len(found))
	for _, s := range found {
		if !c.Out.RESP3 {
			c.Out.Array(3)
		}
		c.Out.BulkString(s.key)
		if c.Out.RESP3 {
			c.Out.Array(2)
		}
		c.shown(s.Series, &shown)
		c.newest(s.key, s.Series, latest)
	}
	return nil
}

// TS.MRANGE fromTimestamp toTimestamp [options] FILTER filter [filter ...] [GROUPBY label REDUCE reducer]
func cmdTSMRange(c *Ctx) error { return c.seriesRanges(false) }

// TS.MREVRANGE fromTimestamp toTimestamp [options] FILTER filter [filter ...] [GROUPBY label REDUCE reducer]
func cmdTSMRevRange(c *Ctx) error { return c.seriesRanges(true) }

func (c *Ctx) seriesRanges(back bool) error {
	i := slices.IndexFunc(c.Args, func(a []byte) bool { return resp.Is(a, "FILTER") })
	if i < 3 {
		return resp.Errorf("ERR TSDB: missing FILTER argument")
	}
	q, err := parseRange(c.Args[1:i], back)
	if err != nil {
		return err
	}
	shown, err := parseShownLabels(c.Args[3:i])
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
		return c.mergeGroups(part.Gathered, &group, &q, &shown)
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
		left := answerMax
		switch {
		case group.label != "" && part.OnShard():
			return c.exportMembers(found, &group, &q, &left)
		case group.label != "":
			return c.seriesGroups(found, &group, &q, &shown, &left)
		}
		return c.seriesAnswers(found, &q, &shown, &left)
	})
}

// seriesAnswers replies with one answer for each series.
func (c *Ctx) seriesAnswers(found []namedSeries, q *seriesRange, shown *shownLabels, left *int) error {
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
		c.shown(s.Series, shown)
		if c.Out.RESP3 {
			c.Out.Map(1)
			c.Out.Status("aggregators")
			c.Out.Array(len(q.Aggregators))
			for _, a := range q.Aggregators {
				c.Out.Status(series.AggregatorNames[a])
			}
		}
		all, err := q.points(&s, left)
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

// seriesGroup joins the series that have one value of a label.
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

// seriesGroups replies with one answer for each value of the label.
func (c *Ctx) seriesGroups(found []namedSeries, g *seriesGroup, q *seriesRange, shown *shownLabels, left *int) error {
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
		if !shown.all && shown.some == nil {
			labels = nil
		}
		c.labels(labels, nil)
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
		all, err := q.reduced(members, g.reducer, left)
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

// reduced joins the answers of several series: one point for each time that any of them has.
func (q *seriesRange) reduced(members []namedSeries, by series.Aggregator, left *int) ([]series.Point, error) {
	var sum series.Reduction
	for _, s := range members {
		if err := q.eachOfMember(&s, left, sum.Add); err != nil {
			return nil, err
		}
	}
	all := sum.Points(by)
	if q.back {
		slices.Reverse(all)
	}
	if q.count >= 0 && int64(len(all)) > q.count {
		all = all[:q.count]
	}
	return all, nil
}

// pairsOf begins a reply of n pairs: a map in RESP3, an array of pairs in RESP2.
func (c *Ctx) pairsOf(n int) {
	if c.Out.RESP3 {
		c.Out.Map(n)
	} else {
		c.Out.Array(n)
	}
}

// endPairs is pairsOf for an array that began at mark, when the number of pairs is known.
func (c *Ctx) endPairs(mark, n int) {
	c.endArray(mark, n)
	if c.Out.RESP3 {
		c.Out.Buf[mark] = '%'
	}
}
