package series

import "math"

// Rule says that buckets of a series are kept in another one.
type Rule struct {
	To         string // the key of the other series
	Aggregator Aggregator
	Bucket     int64
	Align      int64
	// Open is the beginning of the bucket that is not complete yet; -1 before the first sample.
	Open int64
}

// Bucket returns what a rule makes of the bucket that begins at start, if it has samples. Samples
// past the retention count: see forget.
func (s *Series) Bucket(r *Rule, start int64) (Sample, bool) { return s.bucket(r, start, false) }

// Rebucket is Bucket for a bucket that is computed repeatedly, because samples arrive late. It caches
// a summary of each chunk, so s must be mutable, and sums may differ from Bucket's in the last digit.
func (s *Series) Rebucket(r *Rule, start int64) (Sample, bool) { return s.bucket(r, start, true) }

func (s *Series) bucket(r *Rule, start int64, cached bool) (Sample, bool) {
	end := (&Query{Bucket: r.Bucket, Align: r.Align}).last(start)
	var sum summary
	for i := s.chunkOf(start); i < len(s.chunks) && s.chunks[i].first.Time <= end; i++ {
		c := s.chunks[i]
		if cached && c.first.Time >= start && c.last.Time <= end {
			sum.join(s.summaryOf(c))
			continue
		}
		c.each(func(x Sample) bool {
			if x.Time >= start && x.Time <= end {
				sum.add(x)
			}
			return x.Time < end
		})
	}
	if sum.count() > 0 && r.Aggregator == AggTWA {
		return Sample{start, s.weightedMean(&sum, start, end)}, true
	}
	v, some := sum.values.value(r.Aggregator)
	return Sample{start, v}, some
}

// weightedMean is the time-weighted mean of a bucket, interpolated up to its edges.
func (s *Series) weightedMean(in *summary, start, end int64) float64 {
	var all summary
	if before, _, has, _ := s.around(start); has && in.head.Time > start {
		all.add(at(before, in.head, start))
	}
	all.join(in)
	if end < math.MaxInt64 {
		if _, after, _, has := s.around(end + 1); has {
			all.add(at(in.tail, after, end+1))
		}
	}
	if span := all.tail.Time - all.head.Time; span > 0 {
		return all.area / float64(span)
	}
	return all.head.Value
}

// summary is what the aggregators need of a run of samples.
type summary struct {
	values     bucket
	head, tail Sample
	area       float64 // below the line through the samples
}

func (m *summary) count() int { return m.values.n + m.values.nan }

// extend continues the line to the next sample.
func (m *summary) extend(x Sample) {
	if m.count() == 0 {
		m.head = x
	} else {
		m.area += (m.tail.Value + x.Value) / 2 * float64(x.Time-m.tail.Time)
	}
	m.tail = x
}

func (m *summary) add(x Sample) {
	m.extend(x)
	m.values.add(x.Value)
}

// join adds the run that follows, which is not empty.
func (m *summary) join(o *summary) {
	m.extend(o.head)
	m.tail, m.area = o.tail, m.area+o.area
	m.values.join(&o.values)
}

// summaryOf returns the summary of a chunk. A chunk changes in place only at its end.
func (s *Series) summaryOf(c *chunk) *summary {
	m := s.summaries[c]
	if m != nil && m.count() == int(c.n) && math.Float64bits(m.tail.Value) == math.Float64bits(c.last.Value) {
		return m
	}
	if s.summaries == nil || len(s.summaries) > len(s.chunks) { // some are of chunks that were copied on write
		s.summaries = make(map[*chunk]*summary)
	}
	m = new(summary)
	c.each(func(x Sample) bool {
		m.add(x)
		return true
	})
	s.summaries[c] = m
	return m
}
