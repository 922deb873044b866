package command

import (
	"math"
	"slices"
	"strings"

	"github.com/vedette-ha/vedette/internal/resp"
	"github.com/vedette-ha/vedette/server/keyspace"
	"github.com/vedette-ha/vedette/server/keyspace/series"
)

// target finds the series that a rule of the one at key writes to; nil if it has gone, or
// belongs to another one.
func (c *Ctx) target(key []byte, r *series.Rule) *series.Series {
	s, err := c.seriesToChange([]byte(r.To))
	if err != nil || s == nil || s.Source != string(key) {
		return nil
	}
	return s
}

// compact keeps the rules after a sample at t: a bucket is written when the first sample of a
// later one comes, and again when a sample comes late.
func (c *Ctx) compact(key []byte, s *series.Series, t int64) error {
	for i := 0; i < len(s.Rules); i++ {
		r := &s.Rules[i]
		start := series.BucketOf(t, r.Bucket, r.Align)
		if r.Open < 0 {
			r.Open = start
		}
		if start == r.Open {
			continue
		}
		to := c.target(key, r)
		if to == nil {
			s.Rules = slices.Delete(s.Rules, i, i+1)
			i--
			continue
		}
		write := start
		if start > r.Open {
			write, r.Open = r.Open, start
		}
		if err := c.writeBucket(to, s, r, write); err != nil {
			return err
		}
	}
	return nil
}

// writeBucket writes what a rule makes of a bucket, or deletes it if no sample is left.
func (c *Ctx) writeBucket(to, s *series.Series, r *series.Rule, start int64) error {
	x, some := s.Bucket(r, start)
	if !some {
		to.Delete(start, start)
	} else if _, err := to.Add(x, series.Last); err != nil {
		return nil // past the retention of the target: it is not kept there
	}
	c.Changed(ModuleEvent, "ts.add:dest", []byte(r.To))
	return nil
}

// compactAgain writes those buckets anew from which samples were deleted.
func (c *Ctx) compactAgain(key []byte, s *series.Series, from, to int64) error {
	for i := range s.Rules {
		r := &s.Rules[i]
		target := c.target(key, r)
		if target == nil || r.Open < 0 {
			continue
		}
		var starts []int64
		first, last := series.BucketOf(from, r.Bucket, r.Align), min(to, r.Open-1)
		target.Each(first, last, func(x series.Sample) bool {
			starts = append(starts, x.Time)
			return true
		})
		for _, start := range starts {
			if err := c.writeBucket(target, s, r, start); err != nil {
				return err
			}
		}
	}
	return nil
}

// seriesRenamed tells the partners of a series its new name.
func (c *Ctx) seriesRenamed(from, to []byte) {
	e, _ := c.DB.Peek(to)
	if e.Kind() != keyspace.Series {
		return
	}
	s, _ := c.seriesToChange(to)
	for i := range s.Rules {
		if t, err := c.seriesToChange([]byte(s.Rules[i].To)); err == nil && t != nil && t.Source == string(from) {
			t.Source = string(to)
		}
	}
	if s.Source == "" {
		return
	}
	if source, err := c.seriesToChange([]byte(s.Source)); err == nil && source != nil {
		for i := range source.Rules {
			if source.Rules[i].To == string(from) {
				source.Rules[i].To = string(to)
			}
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
	if source.Source != "" {
		return resp.Errorf("ERR TSDB: the source key already has a source rule")
	}
	to, err := c.seriesToRead(c.Args[2])
	if err != nil {
		return err
	}
	if to.Source != "" {
		return resp.Errorf("ERR TSDB: the destination key already has a src rule")
	}
	if len(to.Rules) > 0 {
		return resp.Errorf("ERR TSDB: the destination key already has a dst rule")
	}
	source, _ = c.seriesToChange(c.Args[1])
	to, _ = c.seriesToChange(c.Args[2])
	source.Rules = append(source.Rules, r)
	to.Source = string(c.Args[1])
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
	if i < 0 {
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
