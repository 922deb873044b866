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

// Policy says what becomes of a sample whose time has one already.
type Policy byte

// The policies, by their numbers in files.
const (
	NoPolicy Policy = iota
	Block
	Last
	First
	Min
	Max
	Sum
)

// PolicyNames are the words for the policies.
var PolicyNames = [...]string{Block: "block", Last: "last", First: "first", Min: "min", Max: "max", Sum: "sum"}

// Options are those of a series.
type Options struct {
	Retention    int64 // ms behind the last sample; 0: for ever
	ChunkSize    int   // bytes
	Uncompressed bool
	Policy       Policy
	IgnoreTime   int64   // a sample that is no later than that after the last one,
	IgnoreValue  float64 // and no further from it, is ignored if the policy is Last
}

// The limits of options.
const (
	ChunkSizeMin     = 48
	ChunkSizeMax     = 1 << 20
	ChunkSizeDefault = 4096
)

// Label is a name with a value, by which series are found.
type Label struct{ Name, Value string }

// The errors of adding samples.
var (
	ErrOld     = errors.New("Timestamp is older than retention")
	ErrBlocked = errors.New("Error at upsert, update is not supported when DUPLICATE_POLICY is set to BLOCK mode")
	ErrNaN     = errors.New(ErrBlocked.Error() + ", or when it is MIN, MAX or SUM and one of the values is NaN")
)

// Series is a time series; a [keyspace.Object].
type Series struct {
	// What every new sample needs lies together.
	Options
	chunks []*chunk  // none of them empty; in order
	room   [1]*chunk // for the first of them
	last   Sample    // also if it was deleted
	n      int
	lent   bool // another series has the same slice of chunks
	owner  *owner
	Rules  []Rule

	Labels []Label
	Source string // the key that a rule compacts into this one; "": none

	summaries map[*chunk]*summary // see Rebucket

	_ [8]byte // so that the first lines of the processor's cache have all that comes above
}

// New returns an empty series.
func New(o Options, labels []Label) *Series {
	s := &Series{Options: o, Labels: labels, owner: new(owner)}
	s.chunks = s.room[:0]
	return s
}

// Len implements [keyspace.Object]: the number of samples.
func (s *Series) Len() int { return s.n }

// Newest returns the last sample that was added, if there was one.
func (s *Series) Newest() (Sample, bool) {
	if s.n == 0 {
		return Sample{}, false
	}
	return s.last, true
}

// First returns the time of the oldest sample that the retention lets stand; 0 without one.
func (s *Series) First() int64 {
	first := int64(0)
	s.Each(0, math.MaxInt64, func(f Sample) bool {
		first = f.Time
		return false
	})
	return first
}

// begin is the oldest time that the retention lets stand.
func (s *Series) begin() int64 {
	if s.Retention == 0 || s.n == 0 {
		return 0
	}
	return max(s.last.Time-s.Retention, 0)
}

// Ignores reports whether a new sample differs too little from the last to be stored.
func (s *Series) Ignores(new Sample) bool {
	return s.n > 0 && s.Policy == Last && new.Time >= s.last.Time && new.Time-s.last.Time <= s.IgnoreTime &&
		math.Abs(new.Value-s.last.Value) <= s.IgnoreValue && s.Source == ""
}

// Add adds a sample. p says what to do if its time has one already. It returns what is stored.
func (s *Series) Add(new Sample, p Policy) (Sample, error) {
	if s.n > 0 && new.Time < s.begin() {
		return new, ErrOld
	}
	s.own()
	if len(s.chunks) == 0 || new.Time > s.chunks[len(s.chunks)-1].last.Time {
		s.append(new)
		return new, nil
	}
	i := s.chunkOf(new.Time)
	if i == len(s.chunks)-1 && new.Time == s.chunks[i].last.Time {
		if again, err := s.addAgain(new, p); again || err != nil {
			return s.last, err
		}
	}
	all, new, err := upsert(s.chunks[i].samples(), new, p)
	if err != nil {
		return new, err
	}
	s.put(i, all)
	if new.Time == s.last.Time {
		s.last = new
	}
	return new, nil
}

// upsert puts a sample among others, the last of which is not earlier. It returns what is stored.
func upsert(all []Sample, new Sample, p Policy) (_ []Sample, _ Sample, err error) {
	at := sort.Search(len(all), func(k int) bool { return all[k].Time >= new.Time })
	if all[at].Time != new.Time {
		return slices.Insert(all, at, new), new, nil
	}
	if new.Value, err = p.choose(all[at].Value, new.Value); err == nil {
		all[at] = new
	}
	return all, new, err
}

// addAgain is Add for the time of the last sample, as it often comes. It reports false if the
// chunk must be written anew.
func (s *Series) addAgain(new Sample, p Policy) (again bool, err error) {
	i := len(s.chunks) - 1
	if new.Value, err = p.choose(s.chunks[i].last.Value, new.Value); err != nil {
		return false, err
	}
	s.chunks[i] = s.chunks[i].mutable(s.owner)
	if again = s.chunks[i].again(new); again {
		s.last = new
	}
	return again, nil
}

// choose returns the value to store if there are two for one time.
func (p Policy) choose(old, new float64) (float64, error) {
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

// own makes the slice of chunks ours.
func (s *Series) own() {
	if s.lent {
		s.chunks, s.lent = slices.Clone(s.chunks), false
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
		s.forget()
		last = len(s.chunks) - 1
		s.chunks[last].add(new)
		return
	}
	s.chunks[last] = s.chunks[last].mutable(s.owner)
	s.chunks[last].add(new)
	s.last = new
	s.n++
}

// forget drops whole chunks that are past the retention, unless a rule still needs them: a bucket
// that can change is computed from all of its samples.
func (s *Series) forget() {
	begin, gone, spare := s.begin(), 0, 0
	for i := range s.Rules {
		r := &s.Rules[i]
		if begin = min(begin, BucketOf(s.begin(), r.Bucket, r.Align)); r.Open >= 0 {
			begin = min(begin, r.Open)
		}
		if r.Aggregator == AggTWA {
			spare = 1 // for the sample before the bucket
		}
	}
	for gone < len(s.chunks)-1 && s.chunks[gone].last.Time < begin {
		gone++
	}
	if gone > spare {
		s.replace(0, gone-spare, nil)
	}
}

// chunkOf returns which chunk has the first sample that is not before t.
func (s *Series) chunkOf(t int64) int {
	return sort.Search(len(s.chunks), func(i int) bool { return s.chunks[i].last.Time >= t })
}

// put writes chunk i anew.
func (s *Series) put(i int, all []Sample) {
	s.replace(i, i+1, pack(all, s.owner, !s.Uncompressed, s.ChunkSize))
}

// replace puts other chunks in the place of those from i up to k.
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

// Delete deletes the samples from one time to another, both included, and returns their number.
func (s *Series) Delete(from, to int64) int {
	s.own()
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

// Each visits the samples from one time to another, both included, until visit returns false.
// Those past the retention are left out.
func (s *Series) Each(from, to int64, visit func(Sample) bool) {
	from = max(from, s.begin())
	for i := s.chunkOf(from); i < len(s.chunks) && s.chunks[i].first.Time <= to; i++ {
		if !s.chunks[i].each(func(x Sample) bool {
			return x.Time < from || x.Time <= to && visit(x)
		}) {
			return
		}
	}
}

// CountFrom returns the number of samples from a time on, or at least enough if there are that many.
func (s *Series) CountFrom(t, enough int64) int64 {
	t = max(t, s.begin())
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
	chunks := max(min(s.chunkOf(q.To)+1, len(s.chunks))-s.chunkOf(max(q.From, s.begin())), 0)
	return int64(chunks)*int64(s.n)/int64(len(s.chunks)) + s.emptyBuckets(q)
}

// Near returns a time from which the answer to a query has the same end as from q.From, but for
// its first point: the chunks last chunks, and whole buckets.
func (s *Series) Near(q *Query, chunks int) int64 {
	first := min(s.chunkOf(q.To), len(s.chunks)-1) + 1 - chunks
	if first <= 0 || slices.Contains(q.Aggregators, AggTWA) && (q.ByValue || q.Times != nil) {
		return q.From // a mean weighted by time needs the sample before that is in the answer
	}
	t := s.chunks[first].first.Time
	if len(q.Aggregators) > 0 {
		t = BucketOf(t, q.Bucket, q.Align)
	}
	return max(t, q.From)
}

// Around returns the samples next to a time: the last one before it, and the first one at it
// or later.
func (s *Series) Around(t int64) (before, after Sample, hasBefore, hasAfter bool) {
	before, after, hasBefore, hasAfter = s.around(t)
	return before, after, hasBefore && before.Time >= s.begin(), hasAfter
}

// around is Around without regard to the retention.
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

// ChunkInfo is what TS.INFO tells of a chunk.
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

// Value returns that of a label.
func (s *Series) Value(name string) (string, bool) {
	for _, l := range s.Labels {
		if l.Name == name {
			return l.Value, true
		}
	}
	return "", false
}

// WarmEnd implements [keyspace.EndWarmer]: the series, its last chunk, and the end of that.
func (s *Series) WarmEnd(step int) byte {
	if step == 0 || len(s.chunks) == 0 {
		return byte(len(s.chunks)) ^ byte(len(s.Rules)) // they lie at both ends of what a sample needs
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
	look := s.chunks
	step := 1
	if samples > 0 {
		step = max(len(look)/samples, 1)
	}
	bytes, seen := 0, 0
	for i := len(look) - 1; i >= 0; i -= step {
		bytes, seen = bytes+int(unsafe.Sizeof(*look[i]))+cap(look[i].bits.data), seen+1
	}
	if seen > 0 {
		total += int64(bytes) * int64(len(look)) / int64(seen)
	}
	return total
}

// FreeEffort implements [keyspace.Object].
func (s *Series) FreeEffort() int { return len(s.chunks) }

// Freeze implements [keyspace.Object].
func (s *Series) Freeze() keyspace.Object {
	s.owner, s.lent = new(owner), true
	f := *s
	f.owner, f.summaries = new(owner), nil
	f.Rules = slices.Clone(s.Rules)
	return &f
}

// Matches reports whether a label has one of some values, which are sorted; "" stands for a series
// without it.
func (s *Series) Matches(name string, values []string) bool {
	v, _ := s.Value(name)
	_, found := slices.BinarySearch(values, v)
	return found
}

// Valid reports whether a label can have a value.
func Valid(value string) bool { return value != "" && !strings.ContainsAny(value, "(),") }
