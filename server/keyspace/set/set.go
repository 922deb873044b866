// Package set implements the hashtable encoding of Redis sets. It is used when a set has too many
// members, or members too long, for a single blob in the keyspace.
package set

import (
	"math/rand/v2"
	"unsafe"

	"github.com/vedette-ha/vedette/server/keyspace"
	"github.com/vedette-ha/vedette/server/keyspace/dict"
)

// Set is a set of byte strings. It implements [keyspace.Object]. Members passed in are copied and must
// not alias the set. Returned slices alias it and are valid until the next modification. It is not safe
// for concurrent use; see [Set.Freeze].
type Set struct{ members *dict.Dict }

// New returns an empty set.
func New() *Set { return &Set{dict.New()} }

// Of builds a set from members. It returns false if a member is duplicated.
func Of(members [][]byte) (s *Set, ok bool) {
	s = New()
	s.members.Expect(len(members), func(yield func(m, _ []byte) bool) {
		for _, m := range members {
			if !yield(m, nil) {
				return
			}
		}
	})
	for _, m := range members {
		if !s.Add(m) {
			return nil, false
		}
	}
	return s, true
}

// Kind implements [keyspace.Object].
func (s *Set) Kind() keyspace.Kind { return keyspace.Set }

// Encoding implements [keyspace.Object].
func (s *Set) Encoding() keyspace.Encoding { return keyspace.Hashtable }

// Len returns the number of members.
func (s *Set) Len() int { return s.members.Len() }

// MemoryUsage implements [keyspace.Object]. It is exact.
func (s *Set) MemoryUsage(samples int) int64 {
	return int64(unsafe.Sizeof(*s)) + s.members.MemoryUsage(samples)
}

// FreeEffort implements [keyspace.Object].
func (s *Set) FreeEffort() int { return s.members.FreeEffort() }

// Freeze returns a copy-on-write snapshot in constant time.
func (s *Set) Freeze() keyspace.Object { return &Set{s.members.Freeze()} }

// Has reports whether m is a member.
func (s *Set) Has(m []byte) bool { return s.members.Has(m) }

// Shape returns hash table statistics; see [dict.Dict.Shape].
func (s *Set) Shape() (pages, capacity, depth int) { return s.members.Shape() }

// Warm implements [keyspace.Warmer].
func (s *Set) Warm(members [][]byte) byte { return s.members.Warm(members) }

// WarmDraws implements [keyspace.DrawWarmer].
func (s *Set) WarmDraws(r *dict.Draws, n int) byte { return s.members.WarmDraws(r, n) }

// Add inserts m and reports whether it is new.
func (s *Set) Add(m []byte) bool { return s.members.Set(m, nil) }

// Remove deletes m and reports whether it was a member.
func (s *Set) Remove(m []byte) bool { return s.members.Delete(m) }

// Each calls visit for every member, in unspecified order, until it returns false. visit must not
// modify the set.
func (s *Set) Each(visit func(m []byte) bool) {
	for m := range s.members.All() {
		if !visit(m) {
			return
		}
	}
}

// Random returns a uniformly random member, or nil if the set is empty.
func (s *Set) Random(r rand.Source) []byte {
	m, _ := s.members.Random(r)
	return m
}

// scanPagesPerMember limits the pages that Scan visits per requested member, which bounds the work in a
// sparse table.
const scanPagesPerMember = 10

// Scan visits about count members, at least one page, and returns the next cursor. A scan starts and
// ends with cursor zero. A member that exists for the whole scan is visited at least once, even if the
// set changes between calls. visit must not modify the set.
func (s *Set) Scan(cursor uint64, count int, visit func(m []byte)) uint64 {
	visited := 0
	for pages := scanPagesPerMember * min(count, s.Len()); ; pages-- {
		cursor = s.members.Scan(cursor, func(m, _ []byte) {
			visited++
			visit(m)
		})
		if cursor == 0 || visited >= count || pages <= 0 {
			return cursor
		}
	}
}
