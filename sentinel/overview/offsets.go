package overview

import (
	"slices"
	"time"
)

// Offsets remembers how long a master's stream was at which time, so that a lag in bytes can be told in
// seconds, too. The zero value is empty.
type Offsets struct {
	marks []mark // oldest first, each longer than the one before
}

type mark struct {
	at     time.Time
	offset int64
}

// marksMax is how many are kept. Old ones stand farther apart than new ones.
const marksMax = 32

// Add notes an offset. One that is smaller than the last belongs to another history.
func (o *Offsets) Add(at time.Time, offset int64) {
	if n := len(o.marks); n > 0 && offset <= o.marks[n-1].offset {
		if offset == o.marks[n-1].offset {
			return
		}
		o.marks = o.marks[:0]
	}
	if len(o.marks) == marksMax {
		o.thin(at)
	}
	o.marks = append(o.marks, mark{at, offset})
}

// thin forgets the mark that matters least: the one that is closest to its neighbours for its age.
func (o *Offsets) thin(now time.Time) {
	least, dense := 1, 0.0
	for i := 1; i < len(o.marks)-1; i++ {
		gap := o.marks[i+1].at.Sub(o.marks[i-1].at)
		if d := float64(now.Sub(o.marks[i].at)) / float64(max(gap, 1)); d > dense {
			least, dense = i, d
		}
	}
	o.marks = slices.Delete(o.marks, least, least+1)
}

// Beyond returns when the stream was first seen to be longer than offset: a replica at that offset has
// been behind at least since then.
func (o *Offsets) Beyond(offset int64) (at time.Time, ok bool) {
	for _, m := range o.marks {
		if m.offset > offset {
			return m.at, true
		}
	}
	return time.Time{}, false
}
