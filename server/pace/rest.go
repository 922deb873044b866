package pace

import "time"

const (
	// restLeast is how long a rest is meant to take at least, so that requests gather, and restExtra how
	// much longer it may be.
	restLeast, restExtra = 20 * time.Microsecond, 40 * time.Microsecond
	// restRound bounds that: a longer rest and the turn that it leads to take no more than this together.
	// The shortest rest leads to the same on the busiest loop that rests.
	restRound = 250 * time.Microsecond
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
	rest    time.Duration // how long the shortest rest truly takes; times are the server's clock
	extra   time.Duration // by how much rests are longer now
	windows int           // how many the loop still rests for, this one included
	since   time.Duration // when the window began
	idle    time.Duration // how long the loop waited in this window
	reads   int
	hasty   int // reads from clients that a rest would have delayed noticeably
	brisk   int // the same for the longest rest
}

// Pays reports whether the loop should rest.
func (g *Rest) Pays() bool { return g.windows > 0 }

// For is how long.
func (g *Rest) For() time.Duration { return restLeast + g.extra }

// Read counts a read at now of a client that was last read from before.
func (g *Rest) Read(before, now time.Duration) {
	g.reads++
	if now-before < restShare*g.rest {
		g.hasty++
	}
	if now-before < restShare*(g.rest+restExtra) {
		g.brisk++
	}
}

// Rested notes how long a rest took: what systems make of a few microseconds differs
// much. The estimate follows the median, so that a rest that once took much longer
// does not count for more.
func (g *Rest) Rested(took time.Duration) {
	if took > g.rest+g.extra {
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
		g.windows, g.extra = restWindows, g.lengthen(elapsed)
	default:
		g.rest -= g.rest / 64 // to be tried again
	}
	*g = Rest{rest: max(g.rest, restLeast), extra: g.extra, windows: g.windows, since: now}
}

// judge says whether resting would have paid in a window that took elapsed.
func (g *Rest) judge(elapsed time.Duration) bool {
	// The calls that look for requests take a tenth alone when each finds one.
	return elapsed/7 <= g.idle && g.idle <= elapsed/2 &&
		elapsed <= 2*g.rest*time.Duration(g.reads) && // or resting finds no more
		g.hasty <= g.reads/4
}

// lengthen says by how much rests may be longer after such a window. They take the place of the time that
// the loop waited: so the more it works, the longer the turn that follows each.
func (g *Rest) lengthen(elapsed time.Duration) time.Duration {
	if g.brisk > g.reads/4 {
		return 0
	}
	return min(max(restRound*g.idle/elapsed-g.rest, 0), restExtra)
}
