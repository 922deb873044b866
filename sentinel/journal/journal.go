// Package journal keeps the last events of a sentinel, for SENTINEL EVENTS and the dashboard.
package journal

import (
	"slices"
	"sync"
	"time"

	"github.com/vedette-ha/vedette/failover"
)

// maxEvents is the ring buffer's capacity, sized to cover an overnight incident.
const maxEvents = 10000

// Event is a published event. IDs increase, even across restarts, but are local to one sentinel.
type Event struct {
	ID      int64 // Unix time in microseconds, incremented if needed to stay unique
	At      time.Time
	Name    string
	Payload string
	Master  string // the master that the event is about, "" for none
}

// Journal is a ring buffer of recent events that lets a reconnecting client catch up. It is safe for
// concurrent use, and the zero value is ready to use.
type Journal struct {
	mu          sync.Mutex // guards what follows
	ring        []Event    // once full, ring[next] is the oldest event
	next        int
	last        int64         // ID of the newest event
	lastDropped int64         // highest ID that is no longer retained
	notify      chan struct{} // closed on the next event; nil if there are no waiters
}

// Add appends an event.
func (j *Journal) Add(at time.Time, p failover.Publish) {
	j.mu.Lock()
	defer j.mu.Unlock()
	if j.last == 0 {
		j.lastDropped = at.UnixMicro() - 1 // events from before the restart are lost
	}
	j.last = max(j.last+1, at.UnixMicro())
	e := Event{ID: j.last, At: at, Name: p.Event, Payload: p.Payload, Master: p.Master}
	if len(j.ring) < maxEvents {
		j.ring = append(j.ring, e)
	} else {
		j.lastDropped = j.ring[j.next].ID
		j.ring[j.next] = e
		j.next = (j.next + 1) % maxEvents
	}
	if j.notify != nil {
		close(j.notify)
		j.notify = nil
	}
}

// Since returns up to count events with IDs above id, oldest first. lost reports that some such events
// were already dropped. If there are no events, more is a channel that is closed on the next one.
func (j *Journal) Since(id int64, count int) (events []Event, lost bool, more <-chan struct{}) {
	j.mu.Lock()
	defer j.mu.Unlock()
	for i := range j.ring {
		if e := j.ring[(j.next+i)%len(j.ring)]; e.ID > id && len(events) < count {
			events = append(events, e)
		}
	}
	if len(events) == 0 {
		if j.notify == nil {
			j.notify = make(chan struct{})
		}
		more = j.notify
	}
	return events, id > 0 && id < j.lastDropped, more
}

// About returns the named master's latest count events with IDs above id, oldest first. An empty name
// matches all events. more is closed on the next event for any master.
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
	if j.notify == nil {
		j.notify = make(chan struct{})
	}
	return events, j.notify
}

// Newest returns the id of the last event, 0 if there was none.
func (j *Journal) Newest() int64 {
	j.mu.Lock()
	defer j.mu.Unlock()
	return j.last
}
