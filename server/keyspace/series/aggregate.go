package series

import (
	"fmt"
	"math"
	"slices"
)

// Aggregator is a function that reduces the samples in a time bucket to one value.
type Aggregator byte

// Aggregators. The numeric values are stored in RDB files.
const (
	AggMin Aggregator = iota + 1
	AggMax
	AggSum
	AggAvg
	AggCount
	AggFirst
	AggLast
	AggRange
	AggStdP
	AggStdS
	AggVarP
	AggVarS
	AggTWA
	AggCountNaN
	AggCountAll
)

// AggregatorNames maps aggregators to their names in commands.
var AggregatorNames = [...]string{AggMin: "min", AggMax: "max", AggSum: "sum", AggAvg: "avg", AggCount: "count",
	AggFirst: "first", AggLast: "last", AggRange: "range", AggStdP: "std.p", AggStdS: "std.s", AggVarP: "var.p",
	AggVarS: "var.s", AggTWA: "twa", AggCountNaN: "countnan", AggCountAll: "countall"}

// bucket accumulates the running statistics of a time bucket for all aggregators.
type bucket struct {
	n, nan      int
	min, max    float64
	sum         float64
	first, last float64
	mean, m2    float64 // state of Welford's variance algorithm
}

func (b *bucket) add(v float64) {
	if math.IsNaN(v) {
		b.nan++
		return
	}
	if b.n == 0 {
		b.min, b.max, b.first = v, v, v
	}
	b.n++
	b.min, b.max, b.last = min(b.min, v), max(b.max, v), v
	b.sum += v
	d := v - b.mean
	b.mean += d / float64(b.n)
	b.m2 += d * (v - b.mean)
}

// join merges o into b. The samples of o must be later than those of b.
func (b *bucket) join(o *bucket) {
	nan := b.nan + o.nan
	switch {
	case b.n == 0:
		*b = *o
	case o.n > 0:
		d, share := o.mean-b.mean, float64(o.n)/float64(b.n+o.n)
		b.m2 += o.m2 + d*d*float64(b.n)*share
		b.mean += d * share
		b.n, b.sum = b.n+o.n, b.sum+o.sum
		b.min, b.max, b.last = min(b.min, o.min), max(b.max, o.max), o.last
	}
	b.nan = nan
}

// value returns the result of an aggregator for the bucket; false if it has none.
func (b *bucket) value(a Aggregator) (float64, bool) {
	switch a {
	case AggCount:
		return float64(b.n), b.n > 0
	case AggCountNaN:
		return float64(b.nan), b.n+b.nan > 0
	case AggCountAll:
		return float64(b.n + b.nan), b.n+b.nan > 0
	}
	if b.n == 0 {
		return math.NaN(), b.nan > 0
	}
	n := float64(b.n)
	switch a {
	case AggMin:
		return b.min, true
	case AggMax:
		return b.max, true
	case AggSum:
		return b.sum, true
	case AggAvg:
		return b.sum / n, true
	case AggFirst:
		return b.first, true
	case AggLast:
		return b.last, true
	case AggRange:
		return b.max - b.min, true
	case AggStdP:
		return math.Sqrt(b.m2 / n), true
	case AggVarP:
		return b.m2 / n, true
	case AggStdS:
		return math.Sqrt(b.m2 / max(n-1, 1)), true
	case AggVarS:
		return b.m2 / max(n-1, 1), true
	}
	return math.NaN(), true
}

// Query holds the parameters of TS.RANGE.
type Query struct {
	From, To  int64
	Times     []int64 // FILTER_BY_TS timestamps, sorted; nil means all
	Low, High float64 // inclusive FILTER_BY_VALUE bounds, used if ByValue is set
	ByValue   bool

	Aggregators []Aggregator // empty for raw samples
	Bucket      int64        // bucket duration in ms
	Align       int64
	Stamp       Stamp // timestamp reported for each bucket
	Empty       bool  // also report empty buckets

	// Newest, if non-zero, is the number of trailing points that the caller needs. Earlier points may
	// be omitted.
	Newest int64
}

// Stamp selects the timestamp reported for a bucket (BUCKETTIMESTAMP).
type Stamp byte

// Bucket timestamp options.
const (
	StampStart Stamp = iota
	StampMiddle
	StampEnd
)

// Point is one row of a query result: a timestamp and one value per aggregator.
type Point struct {
	Time   int64
	Values []float64
}

// BucketOf returns the start of the bucket that contains t, clamped to zero.
func BucketOf(t, size, align int64) int64 {
	into := (t - align) % size
	if into < 0 {
		into += size
	}
	return max(t-into, 0)
}

func (q *Query) matches(s Sample) bool {
	if q.ByValue && !(s.Value >= q.Low && s.Value <= q.High) {
		return false
	}
	if q.Times == nil {
		return true
	}
	_, found := slices.BinarySearch(q.Times, s.Time)
	return found
}

// Range calls visit for each result point in time order, until visit returns false. A point's Values
// are valid only during the call.
func (s *Series) Range(q *Query, visit func(Point) bool) {
	if len(q.Aggregators) == 0 {
		values := make([]float64, 1)
		s.Each(q.From, q.To, func(x Sample) bool {
			if !q.matches(x) {
				return true
			}
			values[0] = x.Value
			return visit(Point{x.Time, values})
		})
		return
	}
	if slices.Contains(q.Aggregators, AggTWA) {
		s.rangeWeighted(q, visit)
		return
	}
	r := rangeAggregator{q: q, visit: visit, values: make([]float64, len(q.Aggregators))}
	s.Each(q.From, q.To, func(x Sample) bool { return !q.matches(x) || r.add(x) })
	r.finish()
}

// rangeAggregator groups a stream of samples into buckets and emits one point per bucket.
type rangeAggregator struct {
	q      *Query
	visit  func(Point) bool
	values []float64
	open   bool
	start  int64
	bucket bucket
	ended  bool
}

func (r *rangeAggregator) add(x Sample) bool {
	start := BucketOf(x.Time, r.q.Bucket, r.q.Align)
	if r.open && start != r.start {
		last := r.bucket.last
		if !r.emit() || r.q.Empty && !r.emitEmpty(r.next(r.start), start, last) {
			r.ended = true
			return false
		}
		r.bucket = bucket{}
	}
	r.open, r.start = true, start
	r.bucket.add(x.Value)
	return true
}

// next returns the start of the following bucket. The first bucket may be truncated at time zero.
func (r *rangeAggregator) next(start int64) int64 {
	return BucketOf(start, r.q.Bucket, r.q.Align) + r.q.width(start)
}

// width returns the duration of the bucket that begins at start.
func (q *Query) width(start int64) int64 {
	if start > 0 {
		return q.Bucket
	}
	into := (0 - q.Align) % q.Bucket
	if into < 0 {
		into += q.Bucket
	}
	return q.Bucket - into
}

// last returns the last timestamp in the bucket that begins at start.
func (q *Query) last(start int64) int64 {
	if more := q.width(start) - 1; more <= math.MaxInt64-start {
		return start + more
	}
	return math.MaxInt64
}

func (r *rangeAggregator) finish() {
	if r.open && !r.ended {
		r.emit()
	}
}

func (r *rangeAggregator) emit() bool {
	hasValue := false
	for i, a := range r.q.Aggregators {
		var ok bool
		r.values[i], ok = r.bucket.value(a)
		hasValue = hasValue || ok
	}
	return !hasValue || r.visit(Point{r.q.stamp(r.start), r.values})
}

func (r *rangeAggregator) emitEmpty(from, to int64, last float64) bool {
	if skip := (to-from)/r.q.Bucket - r.q.Newest; r.q.Newest > 0 && skip > 0 {
		from += skip * r.q.Bucket
	}
	for start := from; start < to; start += r.q.width(start) {
		for i, a := range r.q.Aggregators {
			switch a {
			case AggSum, AggCount, AggCountNaN, AggCountAll:
				r.values[i] = 0
			case AggLast:
				r.values[i] = last
			default:
				r.values[i] = math.NaN()
			}
		}
		if !r.visit(Point{r.q.stamp(start), r.values}) {
			return false
		}
	}
	return true
}

func (q *Query) stamp(start int64) int64 {
	switch q.Stamp {
	case StampMiddle:
		return start + min(q.Bucket/2, math.MaxInt64-max(start, 0))
	case StampEnd:
		return start + min(q.Bucket, math.MaxInt64-max(start, 0))
	}
	return start
}

// EmptyMax limits the number of buckets in a query with EMPTY.
const EmptyMax = 1 << 20

// ErrEmpty is returned when a query with EMPTY would exceed EmptyMax buckets.
var ErrEmpty = fmt.Errorf("EMPTY would give more than %d buckets: use a shorter range or a longer bucket duration", EmptyMax)

// Check returns ErrEmpty if q would produce too many buckets.
func (s *Series) Check(q *Query) error {
	if s.emptyBuckets(q) >= EmptyMax {
		return ErrEmpty
	}
	return nil
}

// emptyBuckets returns an upper bound on the buckets that EMPTY adds, capped at EmptyMax.
func (s *Series) emptyBuckets(q *Query) int64 {
	if len(q.Aggregators) == 0 || !q.Empty || s.n == 0 {
		return 0
	}
	from, to := max(q.From, s.chunks[0].first.Time, s.retentionStart()), min(q.To, s.last.Time)
	return min(max(to-from, 0)/q.Bucket, EmptyMax)
}

// rangeWeighted implements Range for time-weighted averages (TWA), which also depend on the samples
// adjacent to each bucket.
func (s *Series) rangeWeighted(q *Query, visit func(Point) bool) {
	w := twaAggregator{q: q, values: make([]float64, len(q.Aggregators))}
	before, _, hasBefore, _ := s.Around(q.From)
	if hasBefore {
		w.all = append(w.all, before)
	}
	w.begin = len(w.all)
	s.Each(q.From, q.To, func(x Sample) bool {
		if q.matches(x) {
			w.all = append(w.all, x)
		}
		return true
	})
	w.end = len(w.all)
	hasAfter := false
	if q.To < math.MaxInt64 {
		var after Sample
		if _, after, _, hasAfter = s.Around(q.To + 1); hasAfter {
			w.all = append(w.all, after)
		}
	}
	if !q.Empty {
		for w.begin < w.end && visit(w.bucket(BucketOf(w.all[w.begin].Time, q.Bucket, q.Align))) {
		}
		return
	}
	if len(w.all) == 0 || !hasBefore && w.begin == w.end || !hasAfter && w.begin == w.end {
		return // no samples in the range, and none to interpolate between
	}
	from, to := q.From, q.To
	if !hasBefore {
		from = w.all[0].Time
	}
	if !hasAfter {
		to = w.all[len(w.all)-1].Time
	}
	for start := BucketOf(from, q.Bucket, q.Align); start <= to && visit(w.bucket(start)); start = q.last(start) + 1 {
		if q.last(start) >= to {
			return
		}
	}
}

// twaAggregator computes the buckets of a time-weighted average query in time order.
type twaAggregator struct {
	q          *Query
	all        []Sample // samples in the range, plus the nearest on each side if any
	begin, end int      // all[begin:end] is not yet aggregated
	values     []float64
}

// bucket returns the result for the bucket that begins at start.
func (w *twaAggregator) bucket(start int64) Point {
	last := w.q.last(start)
	from := w.begin
	var b bucket
	for ; w.begin < w.end && w.all[w.begin].Time <= last; w.begin++ {
		b.add(w.all[w.begin].Value)
	}
	end := w.q.To
	if last < end {
		end = last + 1
	}
	for i, a := range w.q.Aggregators {
		if a == AggTWA {
			w.values[i] = w.mean(from, w.begin, max(start, w.q.From), end)
		} else {
			w.values[i], _ = b.value(a)
		}
	}
	return Point{w.q.stamp(start), w.values}
}

// mean returns the time-weighted average from start to end, interpolating linearly between samples.
// w.all[i:k] are the samples in that interval.
func (w *twaAggregator) mean(i, k int, start, end int64) float64 {
	points := w.all[i:k:k]
	if i > 0 && i < len(w.all) && w.all[i].Time > start {
		points = append([]Sample{interpolate(w.all[i-1], w.all[i], start)}, points...)
	}
	if n := len(points); n > 0 && k < len(w.all) && points[n-1].Time < end {
		points = append(points, interpolate(points[n-1], w.all[k], end))
	}
	if len(points) == 0 {
		return math.NaN()
	}
	area := 0.0
	for i := 1; i < len(points); i++ {
		area += (points[i-1].Value + points[i].Value) / 2 * float64(points[i].Time-points[i-1].Time)
	}
	if span := points[len(points)-1].Time - points[0].Time; span > 0 {
		return area / float64(span)
	}
	return points[0].Value
}

// interpolate returns the sample at time t on the line through a and b.
func interpolate(a, b Sample, t int64) Sample {
	if b.Time == a.Time {
		return Sample{t, a.Value}
	}
	return Sample{t, a.Value + (b.Value-a.Value)*float64(t-a.Time)/float64(b.Time-a.Time)}
}

// Of applies the aggregator to values. It returns false if there is no result.
func (a Aggregator) Of(values []float64) (float64, bool) {
	var b bucket
	for _, v := range values {
		b.add(v)
	}
	return b.value(a)
}
