// Package journal keeps the last events of a sentinel, for SENTINEL EVENTS and the dashboard.
package journal

import (
	"slices"
	"sync"
	"time"

	"github.com/vedette-ha/vedette/failover"
)

// kept is how many events are kept for SENTINEL EVENTS: a night of trouble.
const kept = 10000

// Event is one published event. Ids grow, also over restarts of the process. Other sentinels have other
// ids for the same events.
type Event struct {
	ID      int64 // microseconds since 1970 when it happened, or one more than the last
	At      time.Time
	Name    string
	Payload string
	Master  string // the master that the event is about, "" for none
}

// Journal keeps the last events, so that a client that was away can read what it
// missed. Safe for concurrent use; the zero value is empty.
type Journal struct {
	mu   sync.Mutex // guards what follows
	ring []Event    // the oldest at next, once it is full
	next int
	last int64         // id of the newest
	gone int64         // id of the newest that is not kept any more
	more chan struct{} // closed at the next event; nil: nobody waits
}

// Add appends an event.
func (j *Journal) Add(at time.Time, p failover.Publish) {
	j.mu.Lock()
	defer j.mu.Unlock()
	if j.last == 0 {
		j.gone = at.UnixMicro() - 1 // the events of an earlier process are lost
	}
	j.last = max(j.last+1, at.UnixMicro())
	e := Event{ID: j.last, At: at, Name: p.Event, Payload: p.Payload, Master: p.Master}
	if len(j.ring) < kept {
		j.ring = append(j.ring, e)
	} else {
		j.gone = j.ring[j.next].ID
		j.ring[j.next] = e
		j.next = (j.next + 1) % kept
	}
	if j.more != nil {
		close(j.more)
		j.more = nil
	}
}

// Since returns up to count events with ids above id, oldest first, and whether some of them are not kept
// any more. If there are none, more is a channel that is closed at the next event.
func (j *Journal) Since(id int64, count int) (events []Event, lost bool, more <-chan struct{}) {
	j.mu.Lock()
	defer j.mu.Unlock()
	for i := range j.ring {
		if e := j.ring[(j.next+i)%len(j.ring)]; e.ID > id && len(events) < count {
			events = append(events, e)
		}
	}
	if len(events) == 0 {
		if j.more == nil {
			j.more = make(chan struct{})
		}
		more = j.more
	}
	return events, id > 0 && id < j.gone, more
}

// About returns the last count events of a master (of all, if name is empty) with ids above id,
// oldest first, and a channel that is closed at the next event of any.
func (j *Journal) About(name string, id int64, count int) (events []Event, more <-chan struct{}) {
	j.mu.Lock()
	defer j.mu.Unlock()
	for i := len(j.ring) - 1; i >= 0 && len(events) < count; i-- {
		e := j.ring[(j.next+i)%len(j.ring)]
		if e.ID <= id {
			break
		}
		if name == "" || e.Master == name {
			events = append(events, e)
		}
	}
	slices.Reverse(events)
	if j.more == nil {
		j.more = make(chan struct{})
	}
	return events, j.more
}

// Newest returns the id of the last event, 0 if there was none.
func (j *Journal) Newest() int64 {
	j.mu.Lock()
	defer j.mu.Unlock()
	return j.last
}
