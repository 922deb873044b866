package appendonly

import (
	"math"
	"time"
)

// Which replies wait for the file, and when they may leave.

// allOfIt is a place that no file reaches.
var allOfIt = Place{math.MaxInt64, math.MaxInt}

// Holds reports whether the output of a client waits for the file. written is how far that was after the
// client's last write.
func (a *File) Holds(written Place) bool {
	if a.tail == nil || a.err != nil {
		return false
	}
	return a.always() && (a.tail.writing || a.owes() || a.publishing()) || a.slow && a.tail.written.Before(written)
}

// Safe is how much the file has, as far as answers wait for that.
func (a *File) Safe() Place {
	t := a.tail
	switch {
	case t == nil || a.err != nil:
		return allOfIt
	case !a.always():
		if a.slow {
			return t.written
		}
		return allOfIt
	case t.writing || a.owes() || a.publishing() || t.cursor.Lag() > 0:
		return t.settled
	}
	return allOfIt
}

// waitsForMore reports whether the next flush still waits for more clients; the first of its writes
// came that long ago. If it returns false, the caller begins the flush in this turn.
func (a *File) waitsForMore(since time.Duration) bool {
	g := &a.Group
	if g.WorthWaiting(a.host.Waiting(), since) {
		if a.waits == nil {
			a.waits = a.loop.After(g.WaitMax()-since, func() { a.waits = nil }) // a turn is all it takes
		}
		return true
	}
	a.loop.Cancel(a.waits)
	a.waits = nil
	g.Begin(a.host.Waiting(), a.host.Flushed(g.Next()))
	return false
}

// StepInScript is Step for a time in which a script keeps timers from running.
func (a *File) StepInScript() {
	if a.Step(); a.timer != nil {
		a.flush()
	}
}
