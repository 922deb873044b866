package command

import (
	"math"
	"slices"

	"github.com/vedette-ha/vedette/internal/resp"
	"github.com/vedette-ha/vedette/server/keyspace/series"
)

// TS.NRANGE numkeys key [key ...] fromTimestamp toTimestamp [options]
func cmdTSNRange(c *Ctx) error { return c.seriesJoined(false) }

// TS.NREVRANGE numkeys key [key ...] fromTimestamp toTimestamp [options]
func cmdTSNRevRange(c *Ctx) error { return c.seriesJoined(true) }

// seriesJoined replies with the answers of several series side by side: a row for each time that
// one of them has, and NaN for those that have none.
func (c *Ctx) seriesJoined(back bool) error {
	n, err := number(c.Args[1], 1, int64(len(c.Args)-4), "ERR TSDB: numkeys must be the number of keys, and at least 1")
	if err != nil {
		return err
	}
	keys, args := c.Args[2:2+n], c.Args[2+n:]
	queries, err := parseJoin(args, len(keys), back)
	if err != nil {
		return err
	}
	found := make([]namedSeries, len(keys))
	for i, key := range keys {
		s, err := c.seriesToRead(key)
		if err != nil {
			return err
		}
		if err := s.Check(&queries[i].Query); err != nil {
			return resp.Errorf("ERR TSDB: %s: %v", key, err)
		}
		found[i] = namedSeries{key: string(key), Series: s}
	}
	return c.replySeries(found, func(i int) *seriesRange { return &queries[i] }, func(c *Ctx) (err error) {
		answers, left := make([][]series.Point, len(found)), answerMax
		for i := range found {
			if answers[i], err = queries[i].points(&found[i], &left); err != nil {
				return err
			}
		}
		return c.replyJoined(queries, answers)
	})
}

// parseJoin reads the ends and the words that follow, once for each key: AGGREGATION names an
// aggregator, or several with commas, for each of them.
func parseJoin(args [][]byte, keys int, back bool) ([]seriesRange, error) {
	queries := make([]seriesRange, keys)
	at := slices.IndexFunc(args, func(w []byte) bool { return resp.Is(w, "AGGREGATION") }) + 1
	if at == 0 {
		q, err := parseRange(args, back)
		for i := range queries {
			queries[i] = q
		}
		return queries, err
	}
	if len(args) < at+keys+1 {
		return nil, resp.Errorf("ERR TSDB: AGGREGATION takes an aggregator for each key, and bucketDuration")
	}
	own := append(slices.Clone(args[:at+1]), args[at+keys:]...)
	for i := range queries {
		own[at] = args[at+i]
		var err error
		if queries[i], err = parseRange(own, back); err != nil {
			return nil, err
		}
	}
	return queries, nil
}

// width is how many values a point has.
func (q *seriesRange) width() int { return max(len(q.Aggregators), 1) }

// replyJoined replies with a row for each time, as many as COUNT says.
func (c *Ctx) replyJoined(queries []seriesRange, answers [][]series.Point) error {
	var times []int64
	width := 0
	for i, points := range answers {
		width += queries[i].width()
		for _, p := range points {
			times = append(times, p.Time)
		}
	}
	slices.Sort(times)
	times = slices.Compact(times)
	if queries[0].back {
		slices.Reverse(times)
	}
	if count := queries[0].count; count >= 0 && int64(len(times)) > count {
		times = times[:count]
	}
	if len(times) > answerMax/width {
		return errTSAnswer
	}
	c.Out.Array(len(times))
	for _, t := range times {
		c.Out.Array(2)
		c.Out.Int(t)
		c.Out.Array(width)
		for i := range answers {
			if len(answers[i]) == 0 || answers[i][0].Time != t {
				for range queries[i].width() {
					c.seriesValue(math.NaN())
				}
				continue
			}
			for _, v := range answers[i][0].Values {
				c.seriesValue(v)
			}
			for len(answers[i]) > 0 && answers[i][0].Time == t {
				answers[i] = answers[i][1:]
			}
		}
	}
	return nil
}
