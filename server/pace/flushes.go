package pace

import "time"

// Flushes decides, with appendfsync always, whether the next flush waits so that it serves the
// writes of more clients.
//
// A client that gets its reply soon writes again. The first one to do so would start a flush of
// its own, and the others would have to wait for that one and for the next: each flush would serve
// half of the clients. So a flush waits until most clients that the last two flushes served have
// written again. If they do not in time, the next flushes do not wait: at first 16 of them, and
// twice as many each time this happens again.
type Flushes struct {
	number   int           // of the last flush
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

// WaitMax is how long the next flush waits at most.
func (g *Flushes) WaitMax() time.Duration { return min(2*g.usual, groupWaitMax) }

// WorthWaiting reports whether more clients are expected to write soon. waiting is how many have
// written, and since how long ago the first of them did.
func (g *Flushes) WorthWaiting(waiting int, since time.Duration) bool {
	switch {
	case g.skip > 0:
		return false
	case waiting >= g.known-g.known/8:
		g.lastSkip = 0
		return false
	case since < g.WaitMax():
		return true
	}
	g.lastSkip = min(max(2*g.lastSkip, 16), groupSkipMax)
	g.skip = g.lastSkip
	return false
}

// Next is the number of the next flush. They count from 1.
func (g *Flushes) Next() int { return g.number + 1 }

// Begin notes that a flush begins for n clients, of which the one before has served again, too.
func (g *Flushes) Begin(n, again int) {
	g.number++
	g.known = n + g.last - again
	g.last = n
	g.skip = max(g.skip-1, 0)
}

// Took notes how long a flush took.
func (g *Flushes) Took(d time.Duration) { g.usual += (d - g.usual) / 32 }
