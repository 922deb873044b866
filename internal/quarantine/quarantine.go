// Package quarantine decides which requests the servers of a replica set refuse, because one like them has blocked
// a server. It performs no I/O and reads no clock.
//
// The sentinels keep a [State] in the Raft log, and send each server the [List] that follows from it.
// failover/DESIGN.md describes the whole mechanism.
package quarantine

import (
	"slices"
	"time"

	"github.com/vedette-ha/vedette/internal/info"
)

// Scope says which requests of one job and user an entry refuses.
type Scope string

// Scopes, from the narrowest to the widest.
const (
	SameRequest Scope = "request" // with the same arguments
	SameKey     Scope = "key"     // with the same first key
	SameJob     Scope = "job"     // all of them
)

const (
	// A refusal lasts FirstRefusal, and twice as long at each recurrence, up to MaxRefusal.
	FirstRefusal, MaxRefusal = time.Minute, 10 * time.Minute
	// memory is how long after its end an entry makes a request count as a recurrence.
	memory = time.Hour
	// maxEntries limits the entries, and the IDs of recorded requests. The oldest are dropped.
	maxEntries = 32
	// MaxExemptions limits the exemptions.
	MaxExemptions = 64
	// MaxAllowance is the longest time for which an exemption lets a job block a server.
	MaxAllowance = time.Hour
)

// State is the quarantine of a replica set, or of all shards of a cluster. It is immutable. A nil State is empty.
type State struct {
	Revision uint64 `json:"revision"` // the Raft index of the last change
	// Key is the key of the entries' digests. It outlasts a change of the secrets from which it was derived.
	Key        string      `json:"key,omitempty"`
	LastID     uint64      `json:"last_id,omitempty"`
	Entries    []Entry     `json:"entries,omitempty"` // oldest first
	Exemptions []Exemption `json:"exemptions,omitempty"`
	// Recorded lists the IDs of the latest requests, so that each counts once, even after its entry was lifted.
	Recorded []string `json:"recorded,omitempty"`
}

// Entry records a request that has blocked a server, and what is refused because of it.
type Entry struct {
	ID      uint64              `json:"id"`
	Scope   Scope               `json:"scope"`
	Request info.RunningRequest `json:"request"` // the latest one
	Server  string              `json:"server"`  // host:port of the server that it blocked
	Count   int                 `json:"count"`   // how many requests have led to this entry
	At      time.Time           `json:"at"`
	// For is the length of the refusal. It is 0 for a request that is only a suspect.
	For time.Duration `json:"for"`
}

// Exemption lets a job run for longer than down-after-milliseconds.
type Exemption struct {
	Job       string        `json:"job"`
	User      string        `json:"user,omitempty"` // empty for all users
	Allowance time.Duration `json:"allowance"`
}

func (x Exemption) covers(r *info.RunningRequest) bool {
	return x.Job == r.Job && (x.User == "" || x.User == r.User)
}

// Incident is the evidence against one request.
type Incident struct {
	Request info.RunningRequest `json:"request"`
	Server  string              `json:"server"`
	// Proven is set if the request itself has used all the time that it was allowed. Otherwise its host was stalled or
	// its server has crashed, which counts only if it happens again.
	Proven bool   `json:"proven,omitempty"`
	Key    string `json:"key"` // of the request's digests
}

// Left returns how much longer e refuses requests. A clock that has gone back does not extend that beyond For.
func (e *Entry) Left(now time.Time) time.Duration { return min(max(e.For-now.Sub(e.At), 0), e.For) }

func (e *Entry) sameJob(r *info.RunningRequest) bool {
	return e.Request.Job == r.Job && e.Request.User == r.User
}

func (e *Entry) sameKey(r *info.RunningRequest) bool {
	return e.sameJob(r) && e.Request.KeyDigest == r.KeyDigest
}

func (e *Entry) covers(r *info.RunningRequest) bool {
	switch e.Scope {
	case SameRequest:
		return e.sameJob(r) && e.Request.Digest == r.Digest
	case SameKey:
		return e.sameKey(r)
	}
	return e.sameJob(r)
}

// Allowance returns how long r may block a server: downAfter, or longer if it is exempt.
func (s *State) Allowance(r *info.RunningRequest, downAfter time.Duration) time.Duration {
	allowance := downAfter
	for _, x := range s.orEmpty().Exemptions {
		if x.covers(r) {
			allowance = max(allowance, x.Allowance)
		}
	}
	return allowance
}

// HasRecorded reports whether the request with this ID has been counted.
func (s *State) HasRecorded(requestID string) bool {
	return slices.Contains(s.orEmpty().Recorded, requestID)
}

// EntryOf returns the entry that the request with this ID has created or renewed, or nil.
func (s *State) EntryOf(requestID string) *Entry {
	entries := s.orEmpty().Entries
	i := slices.IndexFunc(entries, func(e Entry) bool { return e.Request.ID == requestID })
	if i < 0 {
		return nil
	}
	return &entries[i]
}

func (s *State) orEmpty() *State {
	if s == nil {
		return &State{}
	}
	return s
}

// next returns a copy of s that may be modified, without the entries that are forgotten by now.
func (s *State) next(revision uint64, now time.Time) *State {
	next := *s.orEmpty()
	next.Revision = revision
	next.Exemptions, next.Recorded = slices.Clone(next.Exemptions), slices.Clone(next.Recorded)
	next.Entries = slices.DeleteFunc(slices.Clone(next.Entries), func(e Entry) bool { return now.Sub(e.At) > e.For+memory })
	return &next
}

// Record returns the state after an incident. It refuses as little as the incidents so far allow, because
// libraries share one script among all their queues.
func (s *State) Record(in Incident, revision uint64, now time.Time) *State {
	r, next := &in.Request, s.next(revision, now)
	next.Key = in.Key
	next.Recorded = keepNewest(append(next.Recorded, r.ID))
	if next.has(func(e *Entry) bool { return e.covers(r) && e.Left(now) > 0 }) {
		return next // it began before the refusal reached its server
	}
	entry := Entry{Scope: SameRequest, Request: *r, Server: in.Server, Count: 1, At: now}
	if in.Proven || next.has(func(e *Entry) bool { return e.sameKey(r) || e.covers(r) }) {
		entry.Scope, entry.For = next.scopeFor(r), FirstRefusal
		for _, e := range next.Entries {
			if e.sameJob(r) {
				entry.For = max(entry.For, min(2*e.For, MaxRefusal))
				entry.Count = max(entry.Count, e.Count+1)
			}
		}
	}
	next.LastID++
	entry.ID = next.LastID
	next.Entries = slices.DeleteFunc(next.Entries, func(e Entry) bool { return entry.covers(&e.Request) })
	next.Entries = keepNewest(append(next.Entries, entry))
	return next
}

// scopeFor returns the scope in which r is refused. It widens only if no earlier refusal would have stopped r.
func (s *State) scopeFor(r *info.RunningRequest) Scope {
	for _, scope := range []Scope{SameJob, SameKey, SameRequest} {
		if s.has(func(e *Entry) bool { return e.Scope == scope && e.covers(r) }) {
			return scope
		}
	}
	switch {
	case s.has(func(e *Entry) bool { return e.sameKey(r) }):
		return SameKey
	case s.has(func(e *Entry) bool { return e.sameJob(r) && e.Scope == SameKey }):
		return SameJob
	case s.has(func(e *Entry) bool { return e.sameJob(r) && e.For > 0 }):
		return SameKey
	}
	return SameRequest
}

func (s *State) has(match func(*Entry) bool) bool {
	return slices.ContainsFunc(s.Entries, func(e Entry) bool { return match(&e) })
}

func keepNewest[E any](list []E) []E { return list[max(len(list)-maxEntries, 0):] }

// Lift returns the state without the entry with this ID or, for 0, without any entry. A recurrence then
// starts with the narrowest refusal again. found is false if there is no entry with a nonzero ID.
func (s *State) Lift(id, revision uint64, now time.Time) (next *State, found bool) {
	next = s.next(revision, now)
	before := len(next.Entries)
	next.Entries = slices.DeleteFunc(next.Entries, func(e Entry) bool { return id == 0 || e.ID == id })
	return next, id == 0 || len(next.Entries) < before
}

// Exempt returns the state with the exemption x, and without the entries that it covers. An allowance of 0 removes
// the exemption instead. ok is false if there is none to remove, or if there would be too many.
func (s *State) Exempt(x Exemption, revision uint64, now time.Time) (next *State, ok bool) {
	next = s.next(revision, now)
	before := len(next.Exemptions)
	next.Exemptions = slices.DeleteFunc(next.Exemptions, func(old Exemption) bool { return old.Job == x.Job && old.User == x.User })
	if x.Allowance == 0 {
		return next, len(next.Exemptions) < before
	}
	next.Exemptions = append(next.Exemptions, x)
	next.Entries = slices.DeleteFunc(next.Entries, func(e Entry) bool { return x.covers(&e.Request) })
	return next, len(next.Exemptions) <= MaxExemptions
}
