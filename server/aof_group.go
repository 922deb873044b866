package server

import "time"

// flushGroup decides, with appendfsync always, whether the next flush waits so that it serves the
// writes of more clients.
//
// A client that gets its reply soon writes again. The first one to do so would start a flush of
// its own, and the others would have to wait for that one and for the next: each flush would serve
// half of the clients. So a flush waits until most clients that the last two flushes served have
// written again. If they do not in time, the next flushes do not wait: at first 16 of them, and
// twice as many each time this happens again.
type flushGroup struct {
	number   int           // of the last flush; sessions remember theirs
	last     int           // clients that it served
	known    int           // clients that it or the one before served
	usual    time.Duration // how long a flush takes, on average
	skip     int           // how many of the next flushes do not wait
	lastSkip int           // the last value that skip was set to
}

const (
	// groupWaitMax is how long a flush waits at most; twice the time that flushes take is the
	// other limit.
	groupWaitMax = 2 * time.Millisecond
	// groupSkipMax is the most flushes in a row that do not wait.
	groupSkipMax = 1024
)

// waitsForMore reports whether the next flush still waits for more clients; the first of its writes
// came that long ago. If it returns false, the caller begins the flush in this turn.
func (a *appendOnly) waitsForMore(since time.Duration) bool {
	s, g := a.srv, &a.group
	if g.worthWaiting(len(s.held.sessions)+len(s.pendingOut), since) {
		if a.waits == nil {
			a.waits = s.loop.After(g.waitMax()-since, func() { a.waits = nil }) // a turn is all it takes
		}
		return true
	}
	s.loop.Cancel(a.waits)
	a.waits = nil
	g.begin(s.held.sessions, s.pendingOut)
	return false
}

// waitMax is how long the next flush waits at most.
func (g *flushGroup) waitMax() time.Duration { return min(2*g.usual, groupWaitMax) }

// worthWaiting reports whether more clients are expected to write soon. waiting is how many have
// written, and since how long ago the first of them did.
func (g *flushGroup) worthWaiting(waiting int, since time.Duration) bool {
	switch {
	case g.skip > 0:
		return false
	case waiting >= g.known-g.known/8:
		g.lastSkip = 0
		return false
	case since < g.waitMax():
		return true
	}
	g.lastSkip = min(max(2*g.lastSkip, 16), groupSkipMax)
	g.skip = g.lastSkip
	return false
}

// begin notes that a flush begins, and the clients that wait for it.
func (g *flushGroup) begin(waiting ...[]*session) {
	g.number++
	n, again := 0, 0
	for _, some := range waiting {
		n += len(some)
		for _, s := range some {
			if s.flushed == g.number-1 {
				again++
			}
			s.flushed = g.number
		}
	}
	g.known = n + g.last - again
	g.last = n
	g.skip = max(g.skip-1, 0)
}

// took notes how long a flush took.
func (g *flushGroup) took(d time.Duration) { g.usual += (d - g.usual) / 32 }
