package pace

import "time"

const (
	// minSleep is the shortest sleep requested to let requests accumulate. maxExtraSleep is the most by
	// which it is extended.
	minSleep, maxExtraSleep = 20 * time.Microsecond, 40 * time.Microsecond
	// maxSleepCycle limits a sleep longer than minSleep plus the event-loop iteration that follows it.
	// The value is what minSleep plus its iteration take at the highest load at which the loop still
	// sleeps.
	maxSleepCycle = 250 * time.Microsecond
	// sleepCostDivisor limits the latency that sleeping adds to 1/sleepCostDivisor of a client's
	// request interval.
	sleepCostDivisor = 8
	// sleepWindow is the measurement window. A decision to sleep lasts for sleepWindows windows,
	// followed by one window without sleeping to measure again.
	sleepWindow, sleepWindows = 2 * time.Millisecond, 15
)

// Rest decides whether the event loop sleeps briefly before polling, in order to batch requests.
//
// An event loop that outpaces its clients finds only one or two requests per iteration. With many
// clients, every request then costs a poll, a wakeup and an iteration, on both ends of the connection,
// which lowers throughput and wastes CPU. Sleeping for some microseconds lets one iteration serve
// several requests. This is the same idea as interrupt moderation in network cards.
//
// Sleeping does not help with a few synchronous clients, or when the event loop is mostly idle or
// saturated.
type Rest struct {
	baseSleep time.Duration // measured duration of the minimum sleep
	extra     time.Duration // time currently added to minSleep
	// windows counts the measurement windows left in which the event loop sleeps, including the current
	// one.
	windows        int
	since          time.Duration // start of the window, on the server's clock
	idle           time.Duration // event-loop idle time in this window
	reads          int
	sensitiveToMin int // reads that the minimum sleep would have delayed noticeably
	sensitiveToMax int // reads that the maximum sleep would have delayed noticeably
}

// Pays reports whether the event loop should sleep before polling.
func (g *Rest) Pays() bool { return g.windows > 0 }

// For returns how long to sleep.
func (g *Rest) For() time.Duration { return minSleep + g.extra }

// Read records a read at time now from a client whose previous read was at time before.
func (g *Rest) Read(before, now time.Duration) {
	g.reads++
	if now-before < sleepCostDivisor*g.baseSleep {
		g.sensitiveToMin++
	}
	if now-before < sleepCostDivisor*(g.baseSleep+maxExtraSleep) {
		g.sensitiveToMax++
	}
}

// Rested records the actual duration of a sleep, which varies widely between systems at this scale. The
// estimate tracks the median, so outliers do not skew it.
func (g *Rest) Rested(took time.Duration) {
	if took > g.baseSleep+g.extra {
		g.baseSleep += g.baseSleep / 8
	} else {
		g.baseSleep -= g.baseSleep / 8
	}
}

// Turned records an event-loop iteration that followed the given idle time and ended at now.
func (g *Rest) Turned(idle, now time.Duration) {
	g.idle += idle
	elapsed := now - g.since
	if elapsed < sleepWindow {
		return
	}
	switch {
	case g.Pays():
		g.windows--
	case g.worthSleeping(elapsed):
		g.windows, g.extra = sleepWindows, g.extraSleep(elapsed)
	default:
		// Lower the estimated sleep duration, so that a period of oversleeping does not disable
		// sleeping permanently.
		g.baseSleep -= g.baseSleep / 64
	}
	*g = Rest{baseSleep: max(g.baseSleep, minSleep), extra: g.extra, windows: g.windows, since: now}
}

// worthSleeping reports whether sleeping would have helped in the window that just ended.
func (g *Rest) worthSleeping(elapsed time.Duration) bool {
	// Require 1/7 to 1/2 idle time. Even a saturated event loop spends 10% of its time in poll calls
	// when each returns a single request.
	return elapsed/7 <= g.idle && g.idle <= elapsed/2 &&
		elapsed <= 2*g.baseSleep*time.Duration(g.reads) && // otherwise too few requests arrive to batch
		g.sensitiveToMin <= g.reads/4
}

// extraSleep returns by how much to extend the sleep. Sleeping replaces idle time, so a busier event
// loop has a longer iteration after each sleep and gets a smaller extension.
func (g *Rest) extraSleep(elapsed time.Duration) time.Duration {
	if g.sensitiveToMax > g.reads/4 {
		return 0
	}
	return min(max(maxSleepCycle*g.idle/elapsed-g.baseSleep, 0), maxExtraSleep)
}
