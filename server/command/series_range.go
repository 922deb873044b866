package command

import (
	"math"
	"slices"
	"strings"

	"github.com/vedette-ha/vedette/internal/resp"
	"github.com/vedette-ha/vedette/server/keyspace/series"
)

// seriesRange is what the RANGE commands ask for.
type seriesRange struct {
	series.Query
	count  int64 // -1: all
	latest bool
	back   bool // the last first

	excludeEmpty bool // of several series, leave out those without an answer
}

// The most that one query may name.
const (
	filteredTimesMax  = 128
	selectedLabelsMax = 50
)

// rangeEnd reads a time; "-" and "+" are the ends.
func rangeEnd(arg []byte, which string) (int64, error) {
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

// parseRange reads the ends and the words that follow.
func parseRange(args [][]byte, back bool) (q seriesRange, err error) {
	q.count, q.back = -1, back
	if q.From, err = rangeEnd(args[0], "start"); err != nil {
		return q, err
	}
	if q.To, err = rangeEnd(args[1], "end"); err != nil {
		return q, err
	}
	words := args[2:]
	_, q.latest = word(words, "LATEST")
	_, q.excludeEmpty = word(words, "EXCLUDEEMPTY")
	if v, there := word(words, "COUNT"); there {
		// AGGREGATION count is no COUNT.
		if i := slices.IndexFunc(words, func(w []byte) bool { return resp.Is(w, "COUNT") }); i > 0 && resp.Is(words[i-1], "AGGREGATION") {
			v, there = word(words[i+1:], "COUNT")
		}
		if there {
			if q.count, err = number(v, 1, math.MaxInt64, "ERR TSDB: Invalid COUNT value"); err != nil {
				return q, err
			}
		}
	}
	if err := q.parseFilters(words); err != nil {
		return q, err
	}
	return q, q.parseAggregation(words, args)
}

func (q *seriesRange) parseFilters(words [][]byte) error {
	for i, w := range words {
		rest := words[i+1:]
		switch {
		case resp.Is(w, "FILTER_BY_TS"):
			for _, arg := range rest {
				t, ok := resp.ParseInt(arg)
				if !ok {
					break
				}
				q.Times = append(q.Times, t)
			}
			if len(q.Times) == 0 || len(q.Times) > filteredTimesMax {
				return resp.Errorf("ERR TSDB: FILTER_BY_TS takes 1 to %d times", filteredTimesMax)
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

func (q *seriesRange) parseAggregation(words, args [][]byte) error {
	i := slices.IndexFunc(words, func(w []byte) bool { return resp.Is(w, "AGGREGATION") })
	if i < 0 {
		if _, there := word(words, "ALIGN"); there {
			return resp.Errorf("ERR TSDB: ALIGN parameter can only be used with AGGREGATION")
		}
		return nil
	}
	if len(words) < i+3 {
		return resp.Errorf("ERR TSDB: Couldn't parse AGGREGATION")
	}
	names := strings.Split(string(words[i+1]), ",")
	if len(names) >= len(series.AggregatorNames) {
		return resp.Errorf("ERR TSDB: Couldn't parse AGGREGATION: more aggregators than there are")
	}
	for _, name := range names {
		a, err := aggregatorOf([]byte(name))
		if err != nil {
			return err
		}
		q.Aggregators = append(q.Aggregators, a)
	}
	var err error
	if q.Bucket, err = bucketSize(words[i+2]); err != nil {
		return err
	}
	_, q.Empty = word(words[i+3:], "EMPTY")
	if v, there := word(words[i+3:], "BUCKETTIMESTAMP"); there {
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
	if v, there := word(words, "ALIGN"); there {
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

// answerMax is how many values one command may look at, those of all series together.
const answerMax = 1 << 24

var errTSAnswer = resp.Errorf("ERR TSDB: the answer has more than %d values: ask for fewer with COUNT, AGGREGATION or a shorter time", answerMax)

// points returns the samples that a query finds in a series. left is how many more the reply may
// have, and is reduced by their number.
func (q *seriesRange) points(s *namedSeries, left *int) ([]series.Point, error) {
	all := q.pointsOf(s.Series, int64(*left/q.width()))
	if p, open := q.latestPoint(s); open {
		all = append(all, p)
	}
	if q.back {
		slices.Reverse(all)
	}
	if q.count >= 0 && int64(len(all)) > q.count {
		all = all[:q.count]
	}
	if *left -= len(all) * q.width(); *left < 0 {
		return nil, errTSAnswer
	}
	return all, nil
}

// latestPoint returns the point that LATEST adds.
func (q *seriesRange) latestPoint(s *namedSeries) (series.Point, bool) {
	if s.source == nil || len(q.Aggregators) > 0 {
		return series.Point{}, false
	}
	x, open := s.source.Bucket(&s.rule, s.rule.Open)
	return series.Point{Time: x.Time, Values: []float64{x.Value}}, open && x.Time >= q.From && x.Time <= q.To
}

// inlineMax is how many samples a query may visit on the loop: about two milliseconds.
const inlineMax = 1 << 14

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

// replySeries has reply answer a query about some series: in the background and from frozen copies if
// that takes long, so that other clients are served. reply may use only the Out of its Ctx, and must
// not refer to the arguments.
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
	if cost <= inlineMax || c.Session == nil || !c.Session.MayWait() {
		return reply(c)
	}
	for i := range found {
		s := &found[i]
		if s.Series = s.Freeze().(*series.Series); s.source != nil {
			s.source = s.source.Freeze().(*series.Series)
		}
	}
	return c.replyAside(reply)
}

// replyRange answers a query about the series at key.
func (c *Ctx) replyRange(key []byte, s *series.Series, q *seriesRange) error {
	found := []namedSeries{{key: string(key), Series: s}}
	return c.replySeries(found, func(int) *seriesRange { return q }, func(c *Ctx) error {
		left := answerMax
		all, err := q.points(&found[0], &left)
		if err == nil {
			c.replyPoints(all)
		}
		return err
	})
}

// pointsOf returns the points of the answer in the order of time, up to one more than most. Of
// REVRANGE with COUNT it is the end, for which as few chunks are read as have it.
func (q *seriesRange) pointsOf(s *series.Series, most int64) []series.Point {
	if q.count < 0 || !q.back {
		if q.count >= 0 {
			most = min(most, q.count-1)
		}
		var all []series.Point
		s.Range(&q.Query, func(p series.Point) bool {
			all = append(all, series.Point{Time: p.Time, Values: slices.Clone(p.Values)})
			return int64(len(all)) <= most
		})
		return all
	}
	near := q.Query
	near.Newest = min(most, q.count) + 1
	for chunks := 1; ; chunks *= 4 {
		near.From = s.Near(&q.Query, chunks)
		all := lastPoints(s, &near)
		if int64(len(all)) == near.Newest || near.From == q.From {
			return all
		}
	}
}

// lastPoints returns the last points of an answer, as many as q wants at most.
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

// openBucket is what the source of a series has for it that is not complete yet.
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
			c.seriesValue(v)
		}
	}
}

// TS.RANGE key fromTimestamp toTimestamp [options]
func cmdTSRange(c *Ctx) error { return c.seriesRange(false) }

// TS.REVRANGE key fromTimestamp toTimestamp [options]
func cmdTSRevRange(c *Ctx) error { return c.seriesRange(true) }

func (c *Ctx) seriesRange(back bool) error {
	q, err := parseRange(c.Args[2:], back)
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
	c.newest(string(c.Args[1]), s, len(c.Args) == 3)
	return nil
}

// newest replies with the last sample, or an empty array.
func (c *Ctx) newest(key string, s *series.Series, latest bool) {
	x, some := s.Newest()
	if latest {
		if open, there := c.openBucket(key, s); there {
			x, some = open, true
		}
	}
	if !some {
		c.Out.Array(0)
		return
	}
	c.sample(x)
}
