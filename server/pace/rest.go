package pace

import "time"

const (
	// RestFor is how long a rest is meant to take, so that requests gather.
	RestFor = 20 * time.Microsecond
	// restShare bounds what resting costs a client: at most one part in restShare of
	// the time after which it sends again.
	restShare = 8
	// restWindow is the time that a decision is based on. A decision to rest holds for
	// restWindows more windows; then comes one without rests, to see what they save.
	restWindow, restWindows = 2 * time.Millisecond, 15
)

// Rest decides whether the loop rests for a moment before it looks for requests.
//
// A loop that is quicker than its clients finds one or two requests a turn. With many
// clients each request then pays for a wait, a wake-up and a turn of its own, on both
// sides of the connection: less is served, with more processor time. A rest of some
// microseconds lets one turn serve several, and the clients send on meanwhile. Network
// cards do the same and call it interrupt moderation.
//
// Resting never pays with few clients that wait for their replies, nor when the loop
// has much time to spare, or none.
type Rest struct {
	rest    time.Duration // how long a rest truly takes; times are the server's clock
	windows int           // how many the loop still rests for, this one included
	since   time.Duration // when the window began
	idle    time.Duration // how long the loop waited in this window
	reads   int
	hasty   int // reads from clients that a rest would have delayed noticeably
}

// Pays reports whether the loop should rest.
func (g *Rest) Pays() bool { return g.windows > 0 }

// Read counts a read at now of a client that was last read from before.
func (g *Rest) Read(before, now time.Duration) {
	g.reads++
	if now-before < restShare*g.rest {
		g.hasty++
	}
}

// Rested notes how long a rest took: what systems make of a few microseconds differs
// much. The estimate follows the median, so that a rest that once took much longer
// does not count for more.
func (g *Rest) Rested(took time.Duration) {
	if took > g.rest {
		g.rest += g.rest / 8
	} else {
		g.rest -= g.rest / 8
	}
}

// Turned counts a turn that began after idle time and ended now.
func (g *Rest) Turned(idle, now time.Duration) {
	g.idle += idle
	elapsed := now - g.since
	if elapsed < restWindow {
		return
	}
	switch {
	case g.Pays():
		g.windows--
	case g.judge(elapsed):
		g.windows = restWindows
	default:
		g.rest -= g.rest / 64 // to be tried again
	}
	*g = Rest{rest: max(g.rest, RestFor), windows: g.windows, since: now}
}

// judge says whether resting would have paid in a window that took elapsed.
func (g *Rest) judge(elapsed time.Duration) bool {
	// The calls that look for requests take a tenth alone when each finds one.
	return elapsed/7 <= g.idle && g.idle <= elapsed/2 &&
		elapsed <= 2*g.rest*time.Duration(g.reads) && // or resting finds no more
		g.hasty <= g.reads/4
}
