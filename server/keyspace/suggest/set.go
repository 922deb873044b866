// Package suggest implements autocomplete dictionaries of scored suggestions. It is independent of
// RESP.
//
// A [Set] is a sequence of sorted runs, each packed into an immutable string. A snapshot simply shares
// the runs, so a [Search] can proceed incrementally while other clients modify the set.
package suggest

import (
	"cmp"
	"encoding/binary"
	"iter"
	"math"
	"slices"
	"strings"

	"github.com/vedette-ha/vedette/server/keyspace"
)

// Set holds scored suggestions in case-insensitive order. It implements [keyspace.Object].
type Set struct {
	runs   []run
	count  int
	bytes  int64 // total size of all runs
	shared bool  // a snapshot shares the runs slice; copy before writing
}

// Entry is a suggestion with its score and an optional opaque payload.
type Entry struct {
	Text    string
	Score   float64
	Payload string
}

// run is a sequence of encoded entries: text length (4 bytes), payload length (4), score (8), text and
// payload.
type run string

const (
	entryHead = 16
	// runBytes is the target size of a run. Every update rewrites a whole run.
	runBytes = 1024
)

func (r run) first() Entry {
	n, m := uint32At(r, 0), uint32At(r, 4)
	score := uint64(uint32At(r, 8)) | uint64(uint32At(r, 12))<<32
	return Entry{string(r[entryHead : entryHead+n]), math.Float64frombits(score), string(r[entryHead+n : entryHead+n+m])}
}

func uint32At(r run, at int) int {
	return int(r[at]) | int(r[at+1])<<8 | int(r[at+2])<<16 | int(r[at+3])<<24
}

func (e *Entry) size() int { return entryHead + len(e.Text) + len(e.Payload) }

func (r run) entries() iter.Seq[Entry] {
	return func(yield func(Entry) bool) {
		for len(r) > 0 {
			e := r.first()
			if r = r[e.size():]; !yield(e) {
				return
			}
		}
	}
}

func appendEntry(dst []byte, e *Entry) []byte {
	dst = binary.LittleEndian.AppendUint32(dst, uint32(len(e.Text)))
	dst = binary.LittleEndian.AppendUint32(dst, uint32(len(e.Payload)))
	dst = binary.LittleEndian.AppendUint64(dst, math.Float64bits(e.Score))
	return append(append(dst, e.Text...), e.Payload...)
}

// fold returns the form in which texts are ordered and searched.
func fold(text string) string { return strings.ToLower(text) }

func compare(a, b string) int {
	return cmp.Or(strings.Compare(fold(a), fold(b)), strings.Compare(a, b))
}

// runOf returns the index of the run (chunk of sorted entries) that text belongs to.
func (s *Set) runOf(text string) int {
	at, ok := slices.BinarySearchFunc(s.runs, text, func(r run, t string) int { return compare(r.first().Text, t) })
	if !ok && at > 0 {
		at--
	}
	return at
}

// Put inserts or updates an entry. If add is set, e.Score is added to the existing score. An empty
// payload keeps the existing payload.
func (s *Set) Put(e Entry, add bool) {
	s.update(e.Text, func(old *Entry) *Entry {
		if old == nil {
			return &e
		}
		if add {
			e.Score += old.Score
		}
		e.Payload = cmp.Or(e.Payload, old.Payload)
		return &e
	})
}

// Has reports whether a text is in the set.
func (s *Set) Has(text string) bool {
	if at := s.runOf(text); at < len(s.runs) {
		for e := range s.runs[at].entries() {
			if e.Text == text {
				return true
			}
		}
	}
	return false
}

// Delete removes text if it exists.
func (s *Set) Delete(text string) { s.update(text, func(*Entry) *Entry { return nil }) }

// update rewrites the run that text belongs to. fn receives the existing entry or nil, and returns the
// new entry or nil to delete it.
func (s *Set) update(text string, fn func(old *Entry) *Entry) {
	if s.shared {
		s.runs, s.shared = slices.Clone(s.runs), false
	}
	at := s.runOf(text)
	old, end := run(""), min(at+1, len(s.runs))
	if at < end {
		old = s.runs[at]
	}
	fresh, done := make([]byte, 0, len(old)+entryHead+len(text)), false
	put := func(before *Entry) {
		done = true
		if now := fn(before); now != nil {
			fresh = appendEntry(fresh, now)
			s.count++
		}
		if before != nil {
			s.count--
		}
	}
	for e := range old.entries() {
		if !done {
			c := compare(e.Text, text)
			if c == 0 {
				put(&e)
				continue
			} else if c > 0 {
				put(nil)
			}
		}
		fresh = appendEntry(fresh, &e)
	}
	if !done {
		put(nil)
	}
	s.bytes += int64(len(fresh) - len(old))
	s.runs = slices.Replace(s.runs, at, end, splitRuns(fresh)...)
}

// splitRuns splits encoded entries into runs of about equal size.
func splitRuns(packed []byte) (runs []run) {
	all, size := run(packed), len(packed)/(len(packed)/runBytes+1)
	for from, at := 0, 0; at < len(all); {
		e := all[at:].first()
		if at += e.size(); at-from >= size || at == len(all) {
			runs = append(runs, run(packed[from:at]))
			from = at
		}
	}
	return runs
}

// All visits all entries, in order.
func (s *Set) All() iter.Seq[Entry] {
	return func(yield func(Entry) bool) {
		for _, r := range s.runs {
			for e := range r.entries() {
				if !yield(e) {
					return
				}
			}
		}
	}
}

// Kind implements [keyspace.Object].
func (s *Set) Kind() keyspace.Kind { return keyspace.Suggestions }

// Encoding implements [keyspace.Object].
func (s *Set) Encoding() keyspace.Encoding { return keyspace.Raw }

// Len implements [keyspace.Object].
func (s *Set) Len() int { return s.count }

// MemoryUsage implements [keyspace.Object].
func (s *Set) MemoryUsage(int) int64 { return 64 + s.bytes + 16*int64(cap(s.runs)) }

// FreeEffort implements [keyspace.Object].
func (s *Set) FreeEffort() int { return len(s.runs) }

// Freeze implements [keyspace.Object].
func (s *Set) Freeze() keyspace.Object {
	s.shared = true
	f := *s
	return &f
}

// Loader bulk-loads a Set. It is fastest when entries arrive in sorted order.
type Loader struct {
	set  Set
	last string
}

// Add adds an entry.
func (l *Loader) Add(e Entry) {
	s := &l.set
	if s.count > 0 && compare(e.Text, l.last) <= 0 {
		s.Put(e, false)
		return
	}
	l.last = e.Text
	s.count++
	s.bytes += int64(e.size())
	if end := len(s.runs) - 1; end >= 0 && len(s.runs[end])+e.size() <= runBytes {
		s.runs[end] = run(appendEntry([]byte(s.runs[end]), &e))
		return
	}
	s.runs = append(s.runs, run(appendEntry(nil, &e)))
}

// Set returns the loaded set.
func (l *Loader) Set() *Set { return &l.set }
