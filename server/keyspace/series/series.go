package series

import (
	"errors"
	"math"
	"slices"
	"sort"
	"strings"
	"unsafe"

	"github.com/vedette-ha/vedette/server/keyspace"
)

// Policy is a DUPLICATE_POLICY: how to handle a sample whose timestamp already exists.
type Policy byte

// Duplicate policies. The numeric values are stored in RDB files.
const (
	NoPolicy Policy = iota
	Block
	Last
	First
	Min
	Max
	Sum
)

// PolicyNames maps policies to their names in commands.
var PolicyNames = [...]string{Block: "block", Last: "last", First: "first", Min: "min", Max: "max", Sum: "sum"}

// Options configures a series.
type Options struct {
	Retention    int64 // maximum age in ms, relative to the newest sample; 0 means unlimited
	ChunkSize    int   // bytes
	Uncompressed bool
	Policy       Policy
	IgnoreTime   int64   // IGNORE time threshold in ms; see Series.Ignores
	IgnoreValue  float64 // IGNORE value threshold
}

// Limits and default for Options.ChunkSize.
const (
	ChunkSizeMin     = 48
	ChunkSizeMax     = 1 << 20
	ChunkSizeDefault = 4096
)

// Label is a name-value pair by which series are indexed.
type Label struct{ Name, Value string }

// Errors returned when adding a sample.
var (
	ErrOld     = errors.New("Timestamp is older than retention")
	ErrBlocked = errors.New("Error at upsert, update is not supported when DUPLICATE_POLICY is set to BLOCK mode")
	ErrNaN     = errors.New(ErrBlocked.Error() + ", or when it is MIN, MAX or SUM and one of the values is NaN")
)

// Series is a time series; a [keyspace.Object].
type Series struct {
	// The fields used by every append are grouped for cache locality.
	Options
	chunks       []*chunk  // non-empty, in time order
	inlineChunks [1]*chunk // initial backing array for chunks
	last         Sample    // newest sample; stale if n == 0
	n            int
	shared       bool // a snapshot shares the chunks slice
	owner        *owner
	Rules        []Rule

	Labels []Label
	Source string // source key of the compaction rule that feeds this series, if any

	summaries map[*chunk]*summary // cached aggregates per chunk; see Rebucket

	_ [8]byte // pads the struct to three CPU cache lines
}

// New returns an empty series.
func New(o Options, labels []Label) *Series {
	s := &Series{Options: o, Labels: labels, owner: new(owner)}
	s.chunks = s.inlineChunks[:0]
	return s
}

// Len implements [keyspace.Object]: the number of samples.
func (s *Series) Len() int { return s.n }

// Newest returns the sample with the highest timestamp, or false if the series is empty.
func (s *Series) Newest() (Sample, bool) {
	if s.n == 0 {
		return Sample{}, false
	}
	return s.last, true
}

// First returns the timestamp of the oldest sample within the retention period, or 0 if there is none.
func (s *Series) First() int64 {
	first := int64(0)
	s.Each(0, math.MaxInt64, func(f Sample) bool {
		first = f.Time
		return false
	})
	return first
}

// retentionStart returns the oldest timestamp within the retention period.
func (s *Series) retentionStart() int64 {
	if s.Retention == 0 || s.n == 0 {
		return 0
	}
	return max(s.last.Time-s.Retention, 0)
}

// Ignores reports whether the IGNORE option drops new because its time and value are too close to the
// newest sample's.
func (s *Series) Ignores(new Sample) bool {
	return s.n > 0 && s.Policy == Last && new.Time >= s.last.Time && new.Time-s.last.Time <= s.IgnoreTime &&
		math.Abs(new.Value-s.last.Value) <= s.IgnoreValue && s.Source == ""
}

// Add inserts a sample, resolving a duplicate timestamp with p, and returns the stored sample.
func (s *Series) Add(new Sample, p Policy) (Sample, error) {
	if s.n > 0 && new.Time < s.retentionStart() {
		return new, ErrOld
	}
	s.unshare()
	if len(s.chunks) == 0 || new.Time > s.chunks[len(s.chunks)-1].last.Time {
		s.append(new)
		return new, nil
	}
	i := s.chunkOf(new.Time)
	if i == len(s.chunks)-1 && new.Time == s.chunks[i].last.Time {
		if replaced, err := s.updateLast(new, p); replaced || err != nil {
			return s.last, err
		}
	}
	all, new, err := upsert(s.chunks[i].samples(), new, p)
	if err != nil {
		return new, err
	}
	s.rewriteChunk(i, all)
	if new.Time == s.last.Time {
		s.last = new
	}
	return new, nil
}

// upsert inserts or updates new in the sorted slice all, and also returns the stored sample. new must
// not be later than the last element.
func upsert(all []Sample, new Sample, p Policy) (_ []Sample, _ Sample, err error) {
	at := sort.Search(len(all), func(k int) bool { return all[k].Time >= new.Time })
	if all[at].Time != new.Time {
		return slices.Insert(all, at, new), new, nil
	}
	if new.Value, err = p.resolve(all[at].Value, new.Value); err == nil {
		all[at] = new
	}
	return all, new, err
}

// updateLast is the fast path of Add for a duplicate of the newest timestamp. It returns false if the
// chunk must be re-encoded.
func (s *Series) updateLast(new Sample, p Policy) (replaced bool, err error) {
	i := len(s.chunks) - 1
	if new.Value, err = p.resolve(s.chunks[i].last.Value, new.Value); err != nil {
		return false, err
	}
	s.chunks[i] = s.chunks[i].mutable(s.owner)
	if replaced = s.chunks[i].replaceLast(new); replaced {
		s.last = new
	}
	return replaced, nil
}

// resolve returns the value to store for a duplicate timestamp.
func (p Policy) resolve(old, new float64) (float64, error) {
	if p >= Min && math.IsNaN(old) != math.IsNaN(new) {
		return 0, ErrNaN
	}
	switch p {
	case Last:
		return new, nil
	case First:
		return old, nil
	case Min:
		return min(old, new), nil
	case Max:
		return max(old, new), nil
	case Sum:
		return old + new, nil
	}
	return 0, ErrBlocked
}

// unshare copies the chunks slice if a snapshot shares it.
func (s *Series) unshare() {
	if s.shared {
		s.chunks, s.shared = slices.Clone(s.chunks), false
	}
}

func (s *Series) append(new Sample) {
	last := len(s.chunks) - 1
	if last < 0 || s.chunks[last].full(s.ChunkSize) {
		if last >= 0 {
			s.chunks[last] = s.chunks[last].mutable(s.owner)
			s.chunks[last].bits.data = slices.Clip(s.chunks[last].bits.data)
		}
		s.chunks = append(s.chunks, newChunk(s.owner, !s.Uncompressed))
		s.last = new
		s.n++
		s.dropExpiredChunks()
		last = len(s.chunks) - 1
		s.chunks[last].add(new)
		return
	}
	s.chunks[last] = s.chunks[last].mutable(s.owner)
	s.chunks[last].add(new)
	s.last = new
	s.n++
}

// dropExpiredChunks drops chunks older than the retention period. It keeps those that a compaction rule
// still needs, since a bucket that can change is recomputed from all its samples.
func (s *Series) dropExpiredChunks() {
	begin, expired, spare := s.retentionStart(), 0, 0
	for i := range s.Rules {
		r := &s.Rules[i]
		if begin = min(begin, BucketOf(s.retentionStart(), r.Bucket, r.Align)); r.Open >= 0 {
			begin = min(begin, r.Open)
		}
		if r.Aggregator == AggTWA {
			spare = 1 // a time-weighted average needs the sample before the bucket
		}
	}
	for expired < len(s.chunks)-1 && s.chunks[expired].last.Time < begin {
		expired++
	}
	if expired > spare {
		s.replace(0, expired-spare, nil)
	}
}

// chunkOf returns the index of the chunk with the first sample at or after t.
func (s *Series) chunkOf(t int64) int {
	return sort.Search(len(s.chunks), func(i int) bool { return s.chunks[i].last.Time >= t })
}

// rewriteChunk re-encodes chunk i from the given samples, splitting it if necessary.
func (s *Series) rewriteChunk(i int, all []Sample) {
	s.replace(i, i+1, pack(all, s.owner, !s.Uncompressed, s.ChunkSize))
}

// replace replaces s.chunks[i:k] and updates the sample count.
func (s *Series) replace(i, k int, with []*chunk) {
	for _, c := range s.chunks[i:k] {
		s.n -= int(c.n)
		delete(s.summaries, c)
	}
	for _, c := range with {
		s.n += int(c.n)
	}
	s.chunks = slices.Replace(s.chunks, i, k, with...)
}

// Delete deletes the samples in [from, to] and returns their number.
func (s *Series) Delete(from, to int64) int {
	s.unshare()
	before, i := s.n, s.chunkOf(from)
	k := i
	var kept []*chunk
	for ; k < len(s.chunks) && s.chunks[k].first.Time <= to; k++ {
		if c := s.chunks[k]; c.first.Time < from || c.last.Time > to {
			left := slices.DeleteFunc(c.samples(), func(x Sample) bool { return from <= x.Time && x.Time <= to })
			kept = append(kept, pack(left, s.owner, !s.Uncompressed, s.ChunkSize)...)
		}
	}
	s.replace(i, k, kept)
	if len(s.chunks) > 0 {
		s.last = s.chunks[len(s.chunks)-1].last
	}
	return before - s.n
}

// Each calls visit for the samples in [from, to] until it returns false. It skips samples older than
// the retention period.
func (s *Series) Each(from, to int64, visit func(Sample) bool) {
	from = max(from, s.retentionStart())
	for i := s.chunkOf(from); i < len(s.chunks) && s.chunks[i].first.Time <= to; i++ {
		if !s.chunks[i].each(func(x Sample) bool {
			return x.Time < from || x.Time <= to && visit(x)
		}) {
			return
		}
	}
}

// CountFrom counts the samples at or after t. It may stop early once the count reaches enough.
func (s *Series) CountFrom(t, enough int64) int64 {
	t = max(t, s.retentionStart())
	n := int64(0)
	for i := s.chunkOf(t); i < len(s.chunks) && n < enough; i++ {
		if s.chunks[i].first.Time >= t {
			n += int64(s.chunks[i].n)
			continue
		}
		s.chunks[i].each(func(x Sample) bool {
			if x.Time >= t {
				n++
			}
			return true
		})
	}
	return n
}

// Cost estimates how many samples and empty buckets a query visits.
func (s *Series) Cost(q *Query) int64 {
	if s.n == 0 {
		return 0
	}
	chunks := max(min(s.chunkOf(q.To)+1, len(s.chunks))-s.chunkOf(max(q.From, s.retentionStart())), 0)
	return int64(chunks)*int64(s.n)/int64(len(s.chunks)) + s.emptyBuckets(q)
}

// Near returns a start time that narrows q to the given number of trailing chunks, rounded down to a
// bucket boundary. Except for its first point, the narrowed result is a suffix of the full result.
func (s *Series) Near(q *Query, chunks int) int64 {
	first := min(s.chunkOf(q.To), len(s.chunks)-1) + 1 - chunks
	if first <= 0 || slices.Contains(q.Aggregators, AggTWA) && (q.ByValue || q.Times != nil) {
		// Do not narrow. A filtered time-weighted average needs the previous matching sample, which may
		// be in any earlier chunk.
		return q.From
	}
	t := s.chunks[first].first.Time
	if len(q.Aggregators) > 0 {
		t = BucketOf(t, q.Bucket, q.Align)
	}
	return max(t, q.From)
}

// Around returns the last sample before t and the first sample at or after t.
func (s *Series) Around(t int64) (before, after Sample, hasBefore, hasAfter bool) {
	before, after, hasBefore, hasAfter = s.around(t)
	return before, after, hasBefore && before.Time >= s.retentionStart(), hasAfter
}

// around is like Around but ignores the retention period.
func (s *Series) around(t int64) (before, after Sample, hasBefore, hasAfter bool) {
	i := s.chunkOf(t)
	if i > 0 {
		before, hasBefore = s.chunks[i-1].last, true
	}
	if i < len(s.chunks) {
		s.chunks[i].each(func(x Sample) bool {
			if x.Time < t {
				before, hasBefore = x, true
				return true
			}
			after, hasAfter = x, true
			return false
		})
	}
	return before, after, hasBefore, hasAfter
}

// ChunkInfo describes a chunk for TS.INFO.
type ChunkInfo struct {
	First, Last    int64
	Samples, Bytes int
}

// Chunks describes the chunks.
func (s *Series) Chunks() []ChunkInfo {
	all := make([]ChunkInfo, len(s.chunks))
	for i, c := range s.chunks {
		all[i] = ChunkInfo{c.first.Time, c.last.Time, int(c.n), cap(c.bits.data)}
	}
	return all
}

// Terms implements [keyspace.Labelled].
func (s *Series) Terms(visit func(term string)) {
	for _, l := range s.Labels {
		visit(l.Name + "=" + l.Value)
	}
}

// Value returns the value of the named label.
func (s *Series) Value(name string) (string, bool) {
	for _, l := range s.Labels {
		if l.Name == name {
			return l.Value, true
		}
	}
	return "", false
}

// WarmEnd implements [keyspace.EndWarmer]. Its steps prefetch the Series struct, the last chunk, and
// the end of that chunk's data.
func (s *Series) WarmEnd(step int) byte {
	if step == 0 || len(s.chunks) == 0 {
		// Read both ends of the fields that an append uses, to load their cache lines.
		return byte(len(s.chunks)) ^ byte(len(s.Rules))
	}
	c := s.chunks[len(s.chunks)-1]
	if n := len(c.bits.data); step == 2 && n > 0 {
		return c.bits.data[n-1]
	}
	return byte(c.bitsBefore)
}

// Kind implements [keyspace.Object].
func (s *Series) Kind() keyspace.Kind { return keyspace.Series }

// Encoding implements [keyspace.Object].
func (s *Series) Encoding() keyspace.Encoding { return keyspace.Raw }

// MemoryUsage implements [keyspace.Object].
func (s *Series) MemoryUsage(samples int) int64 {
	total := int64(unsafe.Sizeof(*s)) + int64(cap(s.chunks))*8
	for _, l := range s.Labels {
		total += int64(unsafe.Sizeof(l)) + int64(len(l.Name)+len(l.Value))
	}
	for i := range s.Rules {
		total += int64(unsafe.Sizeof(Rule{})) + int64(len(s.Rules[i].To))
	}
	total += int64(len(s.Source)) + int64(len(s.summaries))*int64(unsafe.Sizeof(summary{})+24)
	chunks := s.chunks
	step := 1
	if samples > 0 {
		step = max(len(chunks)/samples, 1)
	}
	bytes, seen := 0, 0
	for i := len(chunks) - 1; i >= 0; i -= step {
		bytes, seen = bytes+int(unsafe.Sizeof(*chunks[i]))+cap(chunks[i].bits.data), seen+1
	}
	if seen > 0 {
		total += int64(bytes) * int64(len(chunks)) / int64(seen)
	}
	return total
}

// FreeEffort implements [keyspace.Object].
func (s *Series) FreeEffort() int { return len(s.chunks) }

// Freeze implements [keyspace.Object].
func (s *Series) Freeze() keyspace.Object {
	s.owner, s.shared = new(owner), true
	f := *s
	f.owner, f.summaries = new(owner), nil
	f.Rules = slices.Clone(s.Rules)
	return &f
}

// Matches reports whether the named label has one of the given sorted values. "" matches a missing
// label.
func (s *Series) Matches(name string, values []string) bool {
	v, _ := s.Value(name)
	_, found := slices.BinarySearch(values, v)
	return found
}

// Valid reports whether value is a legal label value.
func Valid(value string) bool { return value != "" && !strings.ContainsAny(value, "(),") }
