package command

import (
	"math"
	"slices"
	"strings"

	"github.com/vedette-ha/vedette/internal/resp"
	"github.com/vedette-ha/vedette/server/keyspace/series"
)

// seriesRange is a parsed query of TS.RANGE or one of its variants.
type seriesRange struct {
	series.Query
	count   int64 // COUNT limit; -1 returns all points
	latest  bool
	reverse bool // newest first

	excludeEmpty bool // EXCLUDEEMPTY: omit series with no results
}

// Per-query limits for FILTER_BY_TS and SELECTED_LABELS.
const (
	maxFilterTimestamps = 128
	maxSelectedLabels   = 50
)

// parseRangeBound parses a timestamp; "-" and "+" mean the minimum and maximum.
func parseRangeBound(arg []byte, which string) (int64, error) {
	switch string(arg) {
	case "-":
		return 0, nil
	case "+":
		return math.MaxInt64, nil
	}
	t, ok := resp.ParseInt(arg)
	if !ok || t < 0 {
		return 0, resp.Errorf("ERR TSDB: wrong %sTimestamp", map[string]string{"start": "from", "end": "to"}[which])
	}
	return t, nil
}

// parseRange parses fromTimestamp, toTimestamp and the options that follow.
func parseRange(args [][]byte, reverse bool) (q seriesRange, err error) {
	q.count, q.reverse = -1, reverse
	if q.From, err = parseRangeBound(args[0], "start"); err != nil {
		return q, err
	}
	if q.To, err = parseRangeBound(args[1], "end"); err != nil {
		return q, err
	}
	options := args[2:]
	_, q.latest = findOption(options, "LATEST")
	_, q.excludeEmpty = findOption(options, "EXCLUDEEMPTY")
	if v, exists := findOption(options, "COUNT"); exists {
		// Do not mistake the aggregator in "AGGREGATION count" for the COUNT option.
		if i := slices.IndexFunc(options, func(w []byte) bool { return resp.Is(w, "COUNT") }); i > 0 && resp.Is(options[i-1], "AGGREGATION") {
			v, exists = findOption(options[i+1:], "COUNT")
		}
		if exists {
			if q.count, err = parseIntInRange(v, 1, math.MaxInt64, "ERR TSDB: Invalid COUNT value"); err != nil {
				return q, err
			}
		}
	}
	if err := q.parseFilters(options); err != nil {
		return q, err
	}
	return q, q.parseAggregation(options, args)
}

func (q *seriesRange) parseFilters(options [][]byte) error {
	for i, w := range options {
		rest := options[i+1:]
		switch {
		case resp.Is(w, "FILTER_BY_TS"):
			for _, arg := range rest {
				t, ok := resp.ParseInt(arg)
				if !ok {
					break
				}
				q.Times = append(q.Times, t)
			}
			if len(q.Times) == 0 || len(q.Times) > maxFilterTimestamps {
				return resp.Errorf("ERR TSDB: FILTER_BY_TS takes 1 to %d timestamps", maxFilterTimestamps)
			}
			slices.Sort(q.Times)
		case resp.Is(w, "FILTER_BY_VALUE"):
			if len(rest) < 2 {
				return resp.Errorf("ERR TSDB: FILTER_BY_VALUE one or more arguments are missing")
			}
			var ok, ok2 bool
			q.Low, ok = resp.ParseFloat(rest[0])
			q.High, ok2 = resp.ParseFloat(rest[1])
			if !ok || !ok2 {
				return resp.Errorf("ERR TSDB: Couldn't parse MIN or MAX")
			}
			q.ByValue = true
		}
	}
	return nil
}

func (q *seriesRange) parseAggregation(options, args [][]byte) error {
	i := slices.IndexFunc(options, func(w []byte) bool { return resp.Is(w, "AGGREGATION") })
	if i < 0 {
		if _, exists := findOption(options, "ALIGN"); exists {
			return resp.Errorf("ERR TSDB: ALIGN parameter can only be used with AGGREGATION")
		}
		return nil
	}
	if len(options) < i+3 {
		return resp.Errorf("ERR TSDB: Couldn't parse AGGREGATION")
	}
	names := strings.Split(string(options[i+1]), ",")
	if len(names) >= len(series.AggregatorNames) {
		return resp.Errorf("ERR TSDB: Couldn't parse AGGREGATION: too many aggregators")
	}
	for _, name := range names {
		a, err := aggregatorOf([]byte(name))
		if err != nil {
			return err
		}
		q.Aggregators = append(q.Aggregators, a)
	}
	var err error
	if q.Bucket, err = bucketSize(options[i+2]); err != nil {
		return err
	}
	_, q.Empty = findOption(options[i+3:], "EMPTY")
	if v, exists := findOption(options[i+3:], "BUCKETTIMESTAMP"); exists {
		switch strings.ToLower(string(v)) {
		case "-", "start", "low":
		case "+", "end", "high":
			q.Stamp = series.StampEnd
		case "~", "mid":
			q.Stamp = series.StampMiddle
		default:
			return resp.Errorf("ERR TSDB: unknown BUCKETTIMESTAMP parameter")
		}
	}
	if v, exists := findOption(options, "ALIGN"); exists {
		return q.parseAlign(string(v), args)
	}
	return nil
}

func (q *seriesRange) parseAlign(at string, args [][]byte) error {
	switch at {
	case "-", "start":
		if string(args[0]) == "-" {
			return resp.Errorf("ERR TSDB: start alignment can only be used with explicit start timestamp")
		}
		q.Align = q.From
	case "+", "end":
		if string(args[1]) == "+" {
			return resp.Errorf("ERR TSDB: end alignment can only be used with explicit end timestamp")
		}
		q.Align = q.To
	default:
		t, ok := resp.ParseInt([]byte(at))
		if !ok || t < 0 {
			return resp.Errorf("ERR TSDB: unknown ALIGN parameter")
		}
		q.Align = t
	}
	return nil
}

// maxResultValues limits the number of values that one command may produce, across all series.
const maxResultValues = 1 << 24

var errTSResultTooLarge = resp.Errorf("ERR TSDB: the result has more than %d values: reduce it with COUNT, AGGREGATION or a shorter time range", maxResultValues)

// points runs the query on one series. It subtracts the number of result values from *remaining, and
// fails if that limit is exceeded.
func (q *seriesRange) points(s *namedSeries, remaining *int) ([]series.Point, error) {
	all := q.pointsOf(s.Series, int64(*remaining/q.width()))
	if p, open := q.latestPoint(s); open {
		all = append(all, p)
	}
	if q.reverse {
		slices.Reverse(all)
	}
	if q.count >= 0 && int64(len(all)) > q.count {
		all = all[:q.count]
	}
	if *remaining -= len(all) * q.width(); *remaining < 0 {
		return nil, errTSResultTooLarge
	}
	return all, nil
}

// latestPoint returns the point that the LATEST option adds: the incomplete compaction bucket of s, if
// it is within the query's range.
func (q *seriesRange) latestPoint(s *namedSeries) (series.Point, bool) {
	if s.source == nil || len(q.Aggregators) > 0 {
		return series.Point{}, false
	}
	x, open := s.source.Bucket(&s.rule, s.rule.Open)
	return series.Point{Time: x.Time, Values: []float64{x.Value}}, open && x.Time >= q.From && x.Time <= q.To
}

// maxInlineSamples is the number of samples that a query may scan on the event loop, about 2 ms of
// work.
const maxInlineSamples = 1 << 14

// cost estimates how many samples the query visits in s.
func (q *seriesRange) cost(s *namedSeries) int64 {
	const perSeries = 8
	cost := s.Cost(&q.Query)
	if q.count >= 0 && len(q.Aggregators) == 0 && !q.ByValue && q.Times == nil {
		cost = min(cost, q.count)
	}
	if s.source != nil {
		cost += s.source.Cost(&series.Query{From: s.rule.Open, To: math.MaxInt64})
	}
	return cost*int64(q.width()) + perSeries
}

// replySeries calls reply to produce the result of a query. An expensive query runs in the background
// on copy-on-write snapshots, so that it does not stall other clients. reply may use only Ctx.Out and
// must not reference the command's arguments.
func (c *Ctx) replySeries(found []namedSeries, query func(i int) *seriesRange, reply func(*Ctx) error) error {
	cost := int64(0)
	for i := range found {
		s, q := &found[i], query(i)
		if q.latest {
			if source, r := c.sourceOf(s.key, s.Series); source != nil && r.Open >= 0 {
				s.source, s.rule = source, *r
			}
		}
		cost += q.cost(s)
	}
	if cost <= maxInlineSamples || c.Session == nil || !c.Session.MayWait() {
		return reply(c)
	}
	for i := range found {
		s := &found[i]
		if s.Series = s.Freeze().(*series.Series); s.source != nil {
			s.source = s.source.Freeze().(*series.Series)
		}
	}
	return c.replyInBackground(reply)
}

// replyRange replies with the result of query q on the series at key.
func (c *Ctx) replyRange(key []byte, s *series.Series, q *seriesRange) error {
	found := []namedSeries{{key: string(key), Series: s}}
	return c.replySeries(found, func(int) *seriesRange { return q }, func(c *Ctx) error {
		remaining := maxResultValues
		all, err := q.points(&found[0], &remaining)
		if err == nil {
			c.replyPoints(all)
		}
		return err
	})
}

// pointsOf returns up to limit+1 result points, oldest first. For a reverse query with COUNT it returns
// the newest points, widening the scan from the last chunk until it has enough.
func (q *seriesRange) pointsOf(s *series.Series, limit int64) []series.Point {
	if q.count < 0 || !q.reverse {
		if q.count >= 0 {
			limit = min(limit, q.count-1)
		}
		var all []series.Point
		s.Range(&q.Query, func(p series.Point) bool {
			all = append(all, series.Point{Time: p.Time, Values: slices.Clone(p.Values)})
			return int64(len(all)) <= limit
		})
		return all
	}
	window := q.Query
	window.Newest = min(limit, q.count) + 1
	for chunks := 1; ; chunks *= 4 {
		window.From = s.Near(&q.Query, chunks)
		all := lastPoints(s, &window)
		if int64(len(all)) == window.Newest || window.From == q.From {
			return all
		}
	}
}

// lastPoints returns at most the last q.Newest points of the query result.
func lastPoints(s *series.Series, q *series.Query) []series.Point {
	var all []series.Point
	s.Range(q, func(p series.Point) bool {
		if int64(len(all))/2 >= q.Newest {
			all = append(all[:0], all[int64(len(all))-q.Newest:]...)
		}
		all = append(all, series.Point{Time: p.Time, Values: slices.Clone(p.Values)})
		return true
	})
	return all[max(int64(len(all))-q.Newest, 0):]
}

// openBucket returns the current, incomplete compaction bucket of destination series s, for LATEST.
func (c *Ctx) openBucket(key string, s *series.Series) (series.Sample, bool) {
	if source, r := c.sourceOf(key, s); source != nil && r.Open >= 0 {
		return source.Bucket(r, r.Open)
	}
	return series.Sample{}, false
}

func (c *Ctx) replyPoints(all []series.Point) {
	c.Out.Array(len(all))
	for _, p := range all {
		c.Out.Array(1 + len(p.Values))
		c.Out.Int(p.Time)
		for _, v := range p.Values {
			c.writeSampleValue(v)
		}
	}
}

// TS.RANGE key fromTimestamp toTimestamp [options]
func cmdTSRange(c *Ctx) error { return c.seriesRange(false) }

// TS.REVRANGE key fromTimestamp toTimestamp [options]
func cmdTSRevRange(c *Ctx) error { return c.seriesRange(true) }

func (c *Ctx) seriesRange(reverse bool) error {
	q, err := parseRange(c.Args[2:], reverse)
	if err != nil {
		return err
	}
	s, err := c.seriesToRead(c.Args[1])
	if err != nil {
		return err
	}
	if err := s.Check(&q.Query); err != nil {
		return resp.Errorf("ERR TSDB: %v", err)
	}
	return c.replyRange(c.Args[1], s, &q)
}

// TS.GET key [LATEST]
func cmdTSGet(c *Ctx) error {
	if len(c.Args) > 3 || len(c.Args) == 3 && !resp.Is(c.Args[2], "LATEST") {
		return resp.Errorf("ERR wrong number of arguments for 'ts.get' command")
	}
	s, err := c.seriesToRead(c.Args[1])
	if err != nil {
		return err
	}
	c.replyLastSample(string(c.Args[1]), s, len(c.Args) == 3)
	return nil
}

// replyLastSample replies with the newest sample, or with an empty array if there is none.
func (c *Ctx) replyLastSample(key string, s *series.Series, latest bool) {
	x, found := s.Newest()
	if latest {
		if open, exists := c.openBucket(key, s); exists {
			x, found = open, true
		}
	}
	if !found {
		c.Out.Array(0)
		return
	}
	c.writeSample(x)
}
