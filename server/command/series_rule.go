package command

import (
	"math"
	"slices"
	"strings"

	"github.com/vedette-ha/vedette/internal/resp"
	"github.com/vedette-ha/vedette/server/keyspace"
	"github.com/vedette-ha/vedette/server/keyspace/series"
)

// A compaction rule is in effect only while its source and destination refer to each other. Either key
// can be deleted, expired, evicted or overwritten without the other being updated, so every use of a
// rule checks both.

// peekSeries returns the series at key for reading, or nil.
func (c *Ctx) peekSeries(key string) *series.Series {
	if e, exists := c.DB.Peek([]byte(key)); exists && e.Kind() == keyspace.Series {
		return e.Object().(*series.Series)
	}
	return nil
}

// inEffect reports whether the destination of rule r exists and still has key as its source.
func (c *Ctx) inEffect(key []byte, r *series.Rule) bool {
	to := c.peekSeries(r.To)
	return to != nil && to.Source == string(key) && r.To != string(key)
}

// rulesOf returns a copy of the compaction rules of the series at key, omitting those whose destination
// is missing or has another source.
func (c *Ctx) rulesOf(key []byte, s *series.Series) []series.Rule {
	return slices.DeleteFunc(slices.Clone(s.Rules), func(r series.Rule) bool { return !c.inEffect(key, &r) })
}

// sourceOf returns the source series and the compaction rule that write to the series at key, or nil
// unless the two series still refer to each other.
func (c *Ctx) sourceOf(key string, s *series.Series) (*series.Series, *series.Rule) {
	if s.Source == "" || s.Source == key {
		return nil, nil
	}
	if source := c.peekSeries(s.Source); source != nil {
		if i := slices.IndexFunc(source.Rules, func(r series.Rule) bool { return r.To == key }); i >= 0 {
			return source, &source.Rules[i]
		}
	}
	return nil, nil
}

// ruleDestination returns the destination series of compaction rule r for modification, or nil if it is
// missing or its source is no longer key.
func (c *Ctx) ruleDestination(key []byte, r *series.Rule) *series.Series {
	if !c.inEffect(key, r) {
		return nil
	}
	s, _ := c.mutableSeries([]byte(r.To))
	return s
}

// compact applies the compaction rules after samples were stored at times, which is a single timestamp
// or a batch of out-of-order ones. A bucket is written to the destination when a later bucket gets its
// first sample, and is rewritten if it changes.
func (c *Ctx) compact(key []byte, s *series.Series, times ...int64) {
	for i := 0; i < len(s.Rules); i++ {
		r := &s.Rules[i]
		open := r.Open
		closed, modified := advanceOpenBucket(s, r, times)
		if closed < 0 && len(modified) == 0 {
			continue
		}
		to := c.ruleDestination(key, r)
		if to == nil && c.Opt.Cluster && c.peekSeries(r.To) == nil {
			// Keep the rule and leave its bucket open: during a key-by-key slot migration, the
			// destination may be on the other node.
			r.Open = open
			continue
		}
		if to == nil {
			s.Rules = slices.Delete(s.Rules, i, i+1)
			i--
			continue
		}
		if closed >= 0 {
			c.writeBuckets(to, r, bucketsFrom(s, r, closed), s.Bucket)
		}
		c.writeBuckets(to, r, modified, s.Rebucket)
	}
}

// bucketsFrom returns the start times of the closed, non-empty buckets from first on. There is more
// than one only if the destination was temporarily missing.
func bucketsFrom(s *series.Series, r *series.Rule, first int64) []int64 {
	starts := []int64{first}
	for last := first; r.Open-last > r.Bucket; starts = append(starts, last) {
		_, next, _, has := s.Around(last + r.Bucket)
		start := series.BucketOf(next.Time, r.Bucket, r.Align)
		if !has || start >= r.Open || start <= last {
			break
		}
		last = start
	}
	return starts
}

// advanceOpenBucket advances the open bucket of rule r for samples stored at times. It returns the
// start of the bucket it closed, or -1, and the starts of earlier closed buckets that must be
// recomputed.
func advanceOpenBucket(s *series.Series, r *series.Rule, times []int64) (closed int64, modified []int64) {
	closed = -1
	for _, t := range times {
		start := series.BucketOf(t, r.Bucket, r.Align)
		switch {
		case start > r.Open:
			if closed >= 0 {
				modified = append(modified, closed)
			}
			closed, r.Open = r.Open, start
			continue
		case start < r.Open:
			modified = append(modified, start)
		}
		if r.Aggregator == series.AggTWA && s.Late(t) {
			modified = append(modified, neighborBuckets(s, r, t, t)...)
		}
	}
	return closed, modified
}

// neighborBuckets returns the closed buckets that hold the samples just before and just after [from,
// to]. Their time-weighted averages depend on the samples in that range.
func neighborBuckets(s *series.Series, r *series.Rule, from, to int64) (starts []int64) {
	if before, _, has, _ := s.Around(from); has {
		starts = append(starts, series.BucketOf(before.Time, r.Bucket, r.Align))
	}
	if _, after, _, has := s.Around(min(to, math.MaxInt64-1) + 1); has {
		starts = append(starts, series.BucketOf(after.Time, r.Bucket, r.Align))
	}
	return slices.DeleteFunc(starts, func(start int64) bool { return start >= r.Open })
}

// writeBuckets writes the values of a rule's buckets, and deletes those that have no samples left. A
// bucket past the retention of the destination is left out.
func (c *Ctx) writeBuckets(to *series.Series, r *series.Rule, starts []int64, value func(*series.Rule, int64) (series.Sample, bool)) {
	if len(starts) == 0 {
		return
	}
	slices.Sort(starts)
	late, removed := to.Backfill(), []int64(nil)
	for _, start := range slices.Compact(starts) {
		var err error
		switch x, hasSamples := value(r, start); {
		case !hasSamples:
			removed = append(removed, start)
		case to.Late(start) && late.Held() < maxBackfillSamples:
			err = late.Add(x, series.Last)
		default:
			late.Flush()
			_, err = to.Add(x, series.Last)
		}
		if err == nil {
			c.Changed(ModuleEvent, "ts.add:dest", []byte(r.To))
		}
	}
	late.Flush()
	for _, start := range removed {
		to.Delete(start, start)
	}
}

// recompact updates the closed buckets after the samples in [from, to] were deleted. Only the first and
// last bucket of the range can still have samples.
func (c *Ctx) recompact(key []byte, s *series.Series, from, to int64) {
	for i := range s.Rules {
		r := &s.Rules[i]
		target := c.ruleDestination(key, r)
		if target == nil || r.Open <= 0 {
			continue
		}
		first, last := series.BucketOf(from, r.Bucket, r.Align), series.BucketOf(min(to, r.Open), r.Bucket, r.Align)
		if first < last-1 && target.Delete(first+1, last-1) > 0 {
			c.Changed(ModuleEvent, "ts.add:dest", []byte(r.To))
		}
		starts := []int64{first, last}
		if r.Aggregator == series.AggTWA {
			starts = append(starts, neighborBuckets(s, r, from, to)...)
		}
		c.writeBuckets(target, r, slices.DeleteFunc(starts, func(start int64) bool {
			_, x, _, has := target.Around(start)
			return start >= r.Open || !has || x.Time != start
		}), s.Rebucket)
	}
}

// seriesRenamed updates the compaction source and destinations of a renamed series to refer to its new
// key. Stale rules are dropped so that the new name cannot reactivate them.
func (c *Ctx) seriesRenamed(from, to []byte) {
	if c.peekSeries(string(to)) == nil {
		return
	}
	s, _ := c.mutableSeries(to)
	s.Rules = c.rulesOf(from, s)
	for i := range s.Rules {
		if t := c.ruleDestination(from, &s.Rules[i]); t != nil {
			t.Source = string(to)
		}
	}
	if source, _ := c.sourceOf(string(from), s); source == nil {
		s.Source = ""
		return
	}
	source, _ := c.mutableSeries([]byte(s.Source))
	source.Rules = slices.DeleteFunc(source.Rules, func(r series.Rule) bool { return r.To == string(to) })
	for i := range source.Rules {
		if source.Rules[i].To == string(from) {
			source.Rules[i].To = string(to)
		}
	}
}

// seriesCopied clears the compaction links of a series created by COPY; only the original keeps them.
func seriesCopied(db *keyspace.DB, to []byte) {
	if o, _ := db.MutableObject(to); o != nil && o.Kind() == keyspace.Series {
		s := o.(*series.Series)
		s.Source, s.Rules = "", nil
	}
}

func aggregatorOf(name []byte) (series.Aggregator, error) {
	for a, known := range series.AggregatorNames {
		if known != "" && strings.EqualFold(string(name), known) {
			return series.Aggregator(a), nil
		}
	}
	return 0, resp.Errorf("ERR TSDB: Unknown aggregation type")
}

func bucketSize(arg []byte) (int64, error) {
	n, ok := resp.ParseInt(arg)
	if !ok {
		return 0, resp.Errorf("ERR TSDB: Couldn't parse bucketDuration")
	}
	if n <= 0 {
		return 0, resp.Errorf("ERR TSDB: bucketDuration must be greater than zero")
	}
	return n, nil
}

// TS.CREATERULE sourceKey destKey AGGREGATION aggregator bucketDuration [alignTimestamp]
func cmdTSCreateRule(c *Ctx) error {
	if len(c.Args) > 7 || !resp.Is(c.Args[3], "AGGREGATION") {
		return resp.Errorf("ERR wrong number of arguments for 'ts.createrule' command")
	}
	r := series.Rule{To: string(c.Args[2]), Open: -1}
	var err error
	if r.Aggregator, err = aggregatorOf(c.Args[4]); err != nil {
		return err
	}
	if r.Bucket, err = bucketSize(c.Args[5]); err != nil {
		return err
	}
	if len(c.Args) == 7 {
		if r.Align, err = parseIntInRange(c.Args[6], 0, math.MaxInt64, "ERR TSDB: Couldn't parse alignTimestamp"); err != nil {
			return err
		}
	}
	if string(c.Args[1]) == r.To {
		return resp.Errorf("ERR TSDB: the source key and destination key should be different")
	}
	source, err := c.seriesToRead(c.Args[1])
	if err != nil {
		return err
	}
	if upstream, _ := c.sourceOf(string(c.Args[1]), source); upstream != nil {
		return resp.Errorf("ERR TSDB: the source key already has a source rule")
	}
	to, err := c.seriesToRead(c.Args[2])
	if err != nil {
		return err
	}
	if upstream, _ := c.sourceOf(r.To, to); upstream != nil {
		return resp.Errorf("ERR TSDB: the destination key already has a src rule")
	}
	if len(c.rulesOf(c.Args[2], to)) > 0 {
		return resp.Errorf("ERR TSDB: the destination key already has a dst rule")
	}
	source, _ = c.mutableSeries(c.Args[1])
	to, _ = c.mutableSeries(c.Args[2])
	source.Rules = append(slices.DeleteFunc(c.rulesOf(c.Args[1], source), func(o series.Rule) bool { return o.To == r.To }), r)
	source.Source, to.Source, to.Rules = "", string(c.Args[1]), nil
	c.Changed(ModuleEvent, "ts.createrule:src", c.Args[1])
	c.Changed(ModuleEvent, "ts.createrule:dest", c.Args[2])
	c.Out.Status("OK")
	return nil
}

// TS.DELETERULE sourceKey destKey
func cmdTSDeleteRule(c *Ctx) error {
	source, err := c.seriesToRead(c.Args[1])
	if err != nil {
		return err
	}
	i := slices.IndexFunc(source.Rules, func(r series.Rule) bool { return r.To == string(c.Args[2]) })
	if i < 0 || !c.inEffect(c.Args[1], &source.Rules[i]) {
		// Not an error on a replica: a master of an older version also propagates the deletion of stale
		// rules.
		if c.Obey {
			c.Out.Status("OK")
			return nil
		}
		return resp.Errorf("ERR TSDB: compaction rule does not exist")
	}
	if source, err = c.mutableSeries(c.Args[1]); err != nil {
		return err
	}
	source.Rules = slices.Delete(slices.Clone(source.Rules), i, i+1)
	if to, err := c.mutableSeries(c.Args[2]); err == nil && to != nil {
		to.Source = ""
	}
	c.Changed(ModuleEvent, "ts.deleterule:src", c.Args[1])
	c.Changed(ModuleEvent, "ts.deleterule:dest", c.Args[2])
	c.Out.Status("OK")
	return nil
}
