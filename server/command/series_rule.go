package command

import (
	"math"
	"slices"
	"strings"

	"github.com/vedette-ha/vedette/internal/resp"
	"github.com/vedette-ha/vedette/server/keyspace"
	"github.com/vedette-ha/vedette/server/keyspace/series"
)

// A rule is in effect only while its source and its destination name each other. Either key can be
// deleted, expire, be evicted or be overwritten without the other one being told, so every use of a
// rule checks both ends.

// peekSeries returns the series at key, to read it; nil if there is none.
func (c *Ctx) peekSeries(key string) *series.Series {
	if e, there := c.DB.Peek([]byte(key)); there && e.Kind() == keyspace.Series {
		return e.Object().(*series.Series)
	}
	return nil
}

// inEffect reports whether the destination of a rule of the series at key still belongs to it.
func (c *Ctx) inEffect(key []byte, r *series.Rule) bool {
	to := c.peekSeries(r.To)
	return to != nil && to.Source == string(key) && r.To != string(key)
}

// rulesOf returns a copy of the rules of the series at key that are in effect.
func (c *Ctx) rulesOf(key []byte, s *series.Series) []series.Rule {
	return slices.DeleteFunc(slices.Clone(s.Rules), func(r series.Rule) bool { return !c.inEffect(key, &r) })
}

// sourceOf returns the series and the rule that write to the series at key; nil if none is in effect.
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

// target returns the destination of a rule of the series at key, to change it; nil if the rule is not
// in effect.
func (c *Ctx) target(key []byte, r *series.Rule) *series.Series {
	if !c.inEffect(key, r) {
		return nil
	}
	s, _ := c.seriesToChange([]byte(r.To))
	return s
}

// compact applies the rules after samples were stored at some times, which are all late, or one. A
// bucket is written when the first sample of a later one arrives, and again when it changes.
func (c *Ctx) compact(key []byte, s *series.Series, times ...int64) {
	for i := 0; i < len(s.Rules); i++ {
		r := &s.Rules[i]
		open := r.Open
		closed, again := advance(s, r, times)
		if closed < 0 && len(again) == 0 {
			continue
		}
		to := c.target(key, r)
		if to == nil && c.Opt.Cluster && c.peekSeries(r.To) == nil {
			r.Open = open // the destination may be on the other node of a key-by-key migration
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
		c.writeBuckets(to, r, again, s.Rebucket)
	}
}

// bucketsFrom returns the closed buckets with samples, beginning with first. There are several only if the rule
// has waited for its destination.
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

// advance moves the open bucket of a rule. It returns the bucket that this closed, or -1, and the
// buckets that were already closed and have changed.
func advance(s *series.Series, r *series.Rule, times []int64) (closed int64, again []int64) {
	closed = -1
	for _, t := range times {
		start := series.BucketOf(t, r.Bucket, r.Align)
		switch {
		case start > r.Open:
			if closed >= 0 {
				again = append(again, closed)
			}
			closed, r.Open = r.Open, start
			continue
		case start < r.Open:
			again = append(again, start)
		}
		if r.Aggregator == series.AggTWA && s.Late(t) {
			again = append(again, neighbours(s, r, t, t)...)
		}
	}
	return closed, again
}

// neighbours returns the closed buckets of the samples before from and after to: their time-weighted
// means depend on what lies between.
func neighbours(s *series.Series, r *series.Rule, from, to int64) (starts []int64) {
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
	late, gone := to.Backfill(), []int64(nil)
	for _, start := range slices.Compact(starts) {
		var err error
		switch x, some := value(r, start); {
		case !some:
			gone = append(gone, start)
		case to.Late(start) && late.Held() < backfillMax:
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
	for _, start := range gone {
		to.Delete(start, start)
	}
}

// compactAgain updates the closed buckets from which samples were deleted. Only the first and the
// last can have samples left.
func (c *Ctx) compactAgain(key []byte, s *series.Series, from, to int64) {
	for i := range s.Rules {
		r := &s.Rules[i]
		target := c.target(key, r)
		if target == nil || r.Open <= 0 {
			continue
		}
		first, last := series.BucketOf(from, r.Bucket, r.Align), series.BucketOf(min(to, r.Open), r.Bucket, r.Align)
		if first < last-1 && target.Delete(first+1, last-1) > 0 {
			c.Changed(ModuleEvent, "ts.add:dest", []byte(r.To))
		}
		starts := []int64{first, last}
		if r.Aggregator == series.AggTWA {
			starts = append(starts, neighbours(s, r, from, to)...)
		}
		c.writeBuckets(target, r, slices.DeleteFunc(starts, func(start int64) bool {
			_, x, _, has := target.Around(start)
			return start >= r.Open || !has || x.Time != start
		}), s.Rebucket)
	}
}

// seriesRenamed tells the partners of a series its new name. Rules that were no longer in effect are
// dropped, so that the new name cannot revive them.
func (c *Ctx) seriesRenamed(from, to []byte) {
	if c.peekSeries(string(to)) == nil {
		return
	}
	s, _ := c.seriesToChange(to)
	s.Rules = c.rulesOf(from, s)
	for i := range s.Rules {
		if t := c.target(from, &s.Rules[i]); t != nil {
			t.Source = string(to)
		}
	}
	if source, _ := c.sourceOf(string(from), s); source == nil {
		s.Source = ""
		return
	}
	source, _ := c.seriesToChange([]byte(s.Source))
	source.Rules = slices.DeleteFunc(source.Rules, func(r series.Rule) bool { return r.To == string(to) })
	for i := range source.Rules {
		if source.Rules[i].To == string(from) {
			source.Rules[i].To = string(to)
		}
	}
}

// seriesCopied leaves the rules to the series that was copied.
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
		if r.Align, err = number(c.Args[6], 0, math.MaxInt64, "ERR TSDB: Couldn't parse alignTimestamp"); err != nil {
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
	if feeds, _ := c.sourceOf(string(c.Args[1]), source); feeds != nil {
		return resp.Errorf("ERR TSDB: the source key already has a source rule")
	}
	to, err := c.seriesToRead(c.Args[2])
	if err != nil {
		return err
	}
	if feeds, _ := c.sourceOf(r.To, to); feeds != nil {
		return resp.Errorf("ERR TSDB: the destination key already has a src rule")
	}
	if len(c.rulesOf(c.Args[2], to)) > 0 {
		return resp.Errorf("ERR TSDB: the destination key already has a dst rule")
	}
	source, _ = c.seriesToChange(c.Args[1])
	to, _ = c.seriesToChange(c.Args[2])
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
		if c.Obey { // an older master deletes rules that are no longer in effect
			c.Out.Status("OK")
			return nil
		}
		return resp.Errorf("ERR TSDB: compaction rule does not exist")
	}
	if source, err = c.seriesToChange(c.Args[1]); err != nil {
		return err
	}
	source.Rules = slices.Delete(slices.Clone(source.Rules), i, i+1)
	if to, err := c.seriesToChange(c.Args[2]); err == nil && to != nil {
		to.Source = ""
	}
	c.Changed(ModuleEvent, "ts.deleterule:src", c.Args[1])
	c.Changed(ModuleEvent, "ts.deleterule:dest", c.Args[2])
	c.Out.Status("OK")
	return nil
}
