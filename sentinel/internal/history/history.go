// Package history keeps the charts and the timeline of changes of each replica set, and their file. The history is
// not in the Raft log, and no failover decision depends on it.
package history

import (
	"time"

	"github.com/vedette-ha/vedette/internal/topology"
	"github.com/vedette-ha/vedette/sentinel/overview"
)

// Store holds the history of each replica set. The zero value is empty. It is not safe for concurrent use.
type Store struct {
	sets    map[string]*Set // by master name
	changed bool            // a timeline has changed since the last snapshot
}

// Set is the history of one replica set.
type Set struct {
	Charts overview.History
	Onsets map[string]time.Time // see [topology.History]

	changes topology.Timeline
	sentAt  map[string]time.Time // by sentinel ID: when that peer was sent the current changes
}

// Of returns the history of a replica set, which it creates if necessary.
func (s *Store) Of(name string) *Set {
	if s.sets == nil {
		s.sets = map[string]*Set{}
	}
	if s.sets[name] == nil {
		s.sets[name] = &Set{}
	}
	return s.sets[name]
}

// Forget drops the history of a replica set.
func (s *Store) Forget(name string) { delete(s.sets, name) }

// Has reports whether the timeline of a replica set has the change with the given ID.
func (s *Store) Has(name, id string) bool { return s.sets[name] != nil && s.sets[name].changes.Has(id) }

// Record merges changes into the timeline of a replica set.
func (s *Store) Record(name string, changes ...topology.Change) {
	set := s.Of(name)
	if merged, changed := set.changes.Merge(changes...); changed {
		set.changes, set.sentAt, s.changed = merged, nil, true
	}
}

// Snapshot returns the named replica sets for saving. Unless always is set, it returns nil if no timeline has changed.
func (s *Store) Snapshot(names []string, always bool) (sets []SavedSet) {
	if !always && !s.changed {
		return nil
	}
	s.changed = false
	for _, name := range names {
		if set := s.sets[name]; set != nil && len(sets) < maxSavedSets {
			charts, _ := set.Charts.MarshalBinary() // cannot fail
			sets = append(sets, SavedSet{name, set.changes, charts})
		}
	}
	return sets
}

// Timeline returns all changes, which the caller must not modify.
func (s *Set) Timeline() topology.Timeline { return s.changes }

// Anonymous returns the changes since a time, newest first and without their authors.
func (s *Set) Anonymous(since time.Time) []topology.Change {
	changes := s.changes.Recent(since)
	for i := range changes {
		changes[i].RemoveClientData()
	}
	return changes
}

// TakeUnsent reports whether the timeline must be sent to a peer, because it has changed or the peer has reconnected
// since the last time. If so, it marks the timeline as sent.
func (s *Set) TakeUnsent(peer string, linkedAt, now time.Time) bool {
	if len(s.changes) == 0 || s.sentAt[peer].After(linkedAt) {
		return false
	}
	if s.sentAt == nil {
		s.sentAt = map[string]time.Time{}
	}
	s.sentAt[peer] = now
	return true
}
