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

// seriesJoined replies with an outer join of several series on timestamp: one row per timestamp, with
// NaN where a series has no sample.
func (c *Ctx) seriesJoined(reverse bool) error {
	n, err := parseIntInRange(c.Args[1], 1, int64(len(c.Args)-4), "ERR TSDB: numkeys must be the number of keys, and at least 1")
	if err != nil {
		return err
	}
	keys, args := c.Args[2:2+n], c.Args[2+n:]
	queries, err := parseJoin(args, len(keys), reverse)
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
		results, remaining := make([][]series.Point, len(found)), maxResultValues
		for i := range found {
			if results[i], err = queries[i].points(&found[i], &remaining); err != nil {
				return err
			}
		}
		return c.replyJoined(queries, results)
	})
}

// parseJoin parses the time range and options into one query per key. AGGREGATION takes one argument
// per key, each a comma-separated list of aggregators.
func parseJoin(args [][]byte, keys int, reverse bool) ([]seriesRange, error) {
	queries := make([]seriesRange, keys)
	at := slices.IndexFunc(args, func(w []byte) bool { return resp.Is(w, "AGGREGATION") }) + 1
	if at == 0 {
		q, err := parseRange(args, reverse)
		for i := range queries {
			queries[i] = q
		}
		return queries, err
	}
	if len(args) < at+keys+1 {
		return nil, resp.Errorf("ERR TSDB: AGGREGATION takes an aggregator for each key, and bucketDuration")
	}
	keyArgs := append(slices.Clone(args[:at+1]), args[at+keys:]...)
	for i := range queries {
		keyArgs[at] = args[at+i]
		var err error
		if queries[i], err = parseRange(keyArgs, reverse); err != nil {
			return nil, err
		}
	}
	return queries, nil
}

// width returns the number of values in each result point.
func (q *seriesRange) width() int { return max(len(q.Aggregators), 1) }

// replyJoined writes one row per timestamp, limited by COUNT.
func (c *Ctx) replyJoined(queries []seriesRange, results [][]series.Point) error {
	var times []int64
	width := 0
	for i, points := range results {
		width += queries[i].width()
		for _, p := range points {
			times = append(times, p.Time)
		}
	}
	slices.Sort(times)
	times = slices.Compact(times)
	if queries[0].reverse {
		slices.Reverse(times)
	}
	if count := queries[0].count; count >= 0 && int64(len(times)) > count {
		times = times[:count]
	}
	if len(times) > maxResultValues/width {
		return errTSResultTooLarge
	}
	c.Out.Array(len(times))
	for _, t := range times {
		c.Out.Array(2)
		c.Out.Int(t)
		c.Out.Array(width)
		for i := range results {
			if len(results[i]) == 0 || results[i][0].Time != t {
				for range queries[i].width() {
					c.writeSampleValue(math.NaN())
				}
				continue
			}
			for _, v := range results[i][0].Values {
				c.writeSampleValue(v)
			}
			for len(results[i]) > 0 && results[i][0].Time == t {
				results[i] = results[i][1:]
			}
		}
	}
	return nil
}
