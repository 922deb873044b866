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

// points returns the samples that a query finds in the series at key. left is how many more the
// reply may have, and is reduced by their number.
func (c *Ctx) points(key string, s *series.Series, q *seriesRange, left *int) ([]series.Point, error) {
	all := q.pointsOf(s, int64(*left/q.width()))
	if x, open := c.openBucket(key, s); q.latest && open && x.Time >= q.From && x.Time <= q.To && len(q.Aggregators) == 0 {
		all = append(all, series.Point{Time: x.Time, Values: []float64{x.Value}})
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
	if s.Source == "" {
		return series.Sample{}, false
	}
	source, err := c.seriesToRead([]byte(s.Source))
	if err != nil {
		return series.Sample{}, false
	}
	for i := range source.Rules {
		if r := &source.Rules[i]; r.To == key && r.Open >= 0 {
			return source.Bucket(r, r.Open)
		}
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
	left := answerMax
	all, err := c.points(string(c.Args[1]), s, &q, &left)
	if err != nil {
		return err
	}
	c.replyPoints(all)
	return nil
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

// TS.INFO key [DEBUG]
func cmdTSInfo(c *Ctx) error {
	s, err := c.seriesToRead(c.Args[1])
	if err != nil {
		return err
	}
	debug := len(c.Args) > 2 && resp.Is(c.Args[2], "DEBUG")
	chunks := s.Chunks()
	last, _ := s.Newest()
	n := 14
	if debug {
		n += 2
	}
	c.Out.Map(n)
	for _, p := range []pair{{"totalSamples", int64(s.Len())}, {"memoryUsage", s.MemoryUsage(0)}, {"firstTimestamp", s.First()},
		{"lastTimestamp", last.Time}, {"retentionTime", s.Retention}, {"chunkCount", int64(max(len(chunks), 1))}, {"chunkSize", int64(s.ChunkSize)}} {
		c.Out.Status(p.name)
		c.Out.Int(p.value)
	}
	c.Out.Status("chunkType")
	if s.Uncompressed {
		c.Out.Status("uncompressed")
	} else {
		c.Out.Status("compressed")
	}
	c.Out.Status("duplicatePolicy")
	if s.Policy == series.NoPolicy {
		c.Out.Null()
	} else {
		c.Out.Status(series.PolicyNames[s.Policy])
	}
	c.Out.Status("labels")
	c.allLabels(s)
	c.Out.Status("sourceKey")
	if s.Source == "" {
		c.Out.Null()
	} else {
		c.Out.BulkString(s.Source)
	}
	c.Out.Status("rules")
	c.rules(s)
	c.Out.Status("ignoreMaxTimeDiff")
	c.Out.Int(s.IgnoreTime)
	c.Out.Status("ignoreMaxValDiff")
	c.seriesValue(s.IgnoreValue)
	if debug {
		c.debugSeries(chunks)
	}
	return nil
}

func (c *Ctx) rules(s *series.Series) {
	if c.Out.RESP3 {
		c.Out.Map(len(s.Rules))
	} else {
		c.Out.Array(len(s.Rules))
	}
	for _, r := range s.Rules {
		if c.Out.RESP3 {
			c.Out.BulkString(r.To)
			c.Out.Array(3)
		} else {
			c.Out.Array(4)
			c.Out.BulkString(r.To)
		}
		c.Out.Int(r.Bucket)
		c.Out.Status(strings.ToUpper(series.AggregatorNames[r.Aggregator]))
		c.Out.Int(r.Align)
	}
}

func (c *Ctx) debugSeries(chunks []series.ChunkInfo) {
	c.Out.Status("keySelfName")
	c.Out.Bulk(c.Args[1])
	c.Out.Status("Chunks")
	c.Out.Array(len(chunks))
	for _, k := range chunks {
		c.Out.Map(5)
		for _, p := range []pair{{"startTimestamp", k.First}, {"endTimestamp", k.Last}, {"samples", int64(k.Samples)}, {"size", int64(k.Bytes)}} {
			c.Out.Status(p.name)
			c.Out.Int(p.value)
		}
		c.Out.Status("bytesPerSample")
		c.seriesValue(float64(k.Bytes) / float64(k.Samples))
	}
}
