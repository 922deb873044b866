package series

import "math"

// Rule is a compaction rule, which downsamples a series into another series.
type Rule struct {
	To         string // destination key
	Aggregator Aggregator
	Bucket     int64
	Align      int64
	// Open is the start of the current, incomplete bucket, or -1 before the first sample.
	Open int64
}

// Bucket returns r's aggregate for the bucket that begins at start, or false if it is empty. It
// includes samples older than the retention period; see dropExpiredChunks.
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
	v, hasValue := sum.values.value(r.Aggregator)
	return Sample{start, v}, hasValue
}

// weightedMean is the time-weighted mean of a bucket, interpolated up to its edges.
func (s *Series) weightedMean(in *summary, start, end int64) float64 {
	var all summary
	if before, _, has, _ := s.around(start); has && in.head.Time > start {
		all.add(interpolate(before, in.head, start))
	}
	all.join(in)
	if end < math.MaxInt64 {
		if _, after, _, has := s.around(end + 1); has {
			all.add(interpolate(in.tail, after, end+1))
		}
	}
	if span := all.tail.Time - all.head.Time; span > 0 {
		return all.area / float64(span)
	}
	return all.head.Value
}

// summary holds the mergeable aggregation state of a run of samples.
type summary struct {
	values     bucket
	head, tail Sample
	area       float64 // trapezoidal integral of the samples over time
}

func (m *summary) count() int { return m.values.n + m.values.nan }

// extend adds the interval from the last sample to x to the integral, and makes x the last sample.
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

// join merges o into m. o must be non-empty and later than m.
func (m *summary) join(o *summary) {
	m.extend(o.head)
	m.tail, m.area = o.tail, m.area+o.area
	m.values.join(&o.values)
}

// summaryOf returns the cached summary of c. A chunk is modified in place only at its end, so the count
// and the last value suffice to detect staleness.
func (s *Series) summaryOf(c *chunk) *summary {
	m := s.summaries[c]
	if m != nil && m.count() == int(c.n) && math.Float64bits(m.tail.Value) == math.Float64bits(c.last.Value) {
		return m
	}
	// Reset the cache when it outgrows the series: it then has entries for chunks that copy-on-write
	// replaced.
	if s.summaries == nil || len(s.summaries) > len(s.chunks) {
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
