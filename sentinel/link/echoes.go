package link

import (
	"sync"
	"time"

	"github.com/vedette-ha/vedette/internal/lineage"
	"github.com/vedette-ha/vedette/sentinel/parse"
)

const (
	// echoTime is how long an equal hello counts as an echo at least; at most it is twice as
	// long. That is shorter than HelloPeriod, after which senders repeat theirs.
	echoTime = HelloPeriod / 4
	// echoesMax is how many hellos are remembered: those of eight thousand masters.
	echoesMax = 1 << 14
)

// Echoes recognises copies of a hello. One that is published on a master also arrives from each of its
// replicas, and every sentinel publishes on all of them. Only the first copy goes to the loop. Safe for
// concurrent use; the zero value is empty.
type Echoes struct {
	mu       sync.Mutex // guards what follows
	now, old map[string]struct{}
	turned   time.Time // when now was last emptied
}

// Is reports whether the same payload was heard a moment ago. A master's note counts each time: it waits
// for the answer.
func (e *Echoes) Is(payload []byte, at time.Time) bool {
	if string(payload) == parse.WishNote || string(payload) == lineage.NoteHandover {
		return false
	}
	e.mu.Lock()
	defer e.mu.Unlock()
	if at.Sub(e.turned) >= echoTime || len(e.now) >= echoesMax {
		e.turn(at)
	}
	if _, ok := e.now[string(payload)]; ok {
		return true
	}
	if _, ok := e.old[string(payload)]; ok {
		return true
	}
	e.now[string(payload)] = struct{}{}
	return false
}

// turn forgets the hellos from before the last turn.
func (e *Echoes) turn(at time.Time) {
	if e.now == nil {
		e.now, e.old = map[string]struct{}{}, map[string]struct{}{}
	}
	if at.Sub(e.turned) < 2*echoTime {
		e.now, e.old = e.old, e.now
	} else {
		clear(e.old)
	}
	clear(e.now)
	e.turned = at
}
