package pace

import "time"

const (
	// loadWindow is the period over which event-loop utilization is measured. After busyWindowsForTrial
	// consecutive busy windows, I/O threads are enabled for trialDuration.
	loadWindow, busyWindowsForTrial = 100 * time.Millisecond, 3
	trialDuration                   = 4 * loadWindow
	// busyPercent and idlePercent are thresholds for event-loop utilization.
	busyPercent, idlePercent = 60, 5
	// minGainPercent is the throughput gain required to keep the I/O threads.
	minGainPercent = 10
	// minCores is the number of CPUs needed for I/O threads. With fewer, the threads only compete.
	minCores = 4
	// If trying I/O threads does not raise throughput, the next attempt is delayed with exponential
	// backoff between these bounds.
	minTrialBackoff, maxTrialBackoff = time.Second, time.Minute
	// threadIdleTimeout is how long the event loop must be nearly idle before I/O threads are disabled.
	threadIdleTimeout = 10 * time.Second
)

// Threads decides how many I/O threads to use.
//
// I/O threads help when the event loop is overloaded and spare CPUs exist: they cut its cost per
// request about tenfold. At low load, latency is better without them, because no other thread has to
// wake up. Noisy neighbors and container limits make the available CPU unpredictable, so threads are
// enabled on trial and kept only if throughput improves.
type Threads struct {
	threads int           // I/O threads currently in use
	since   time.Duration // start of the window, on the server's clock
	worked  time.Duration // event-loop busy time in this window
	served  uint64        // command count at the start of the window

	busyWindows   int           // consecutive busy windows
	baseline      float64       // throughput without threads, in commands per window
	trialEnd      time.Duration // end of the I/O thread trial; 0 if none is running
	measureServed uint64        // command count at measureStart
	measureStart  time.Duration // start of the trial's measurement, after warm-up
	nextTrial     time.Duration // earliest time to try I/O threads again
	backoff       time.Duration // delay applied after the last failed trial
	idleSince     time.Duration // when utilization fell below idlePercent; 0 if it is above
}

// Turned records an event-loop iteration that was busy for worked and ended at now. It reports whether
// the caller should call Decide.
func (g *Threads) Turned(worked, now time.Duration) bool {
	g.worked += worked
	return now-g.since >= loadWindow
}

// Decide returns the number of I/O threads to use. served is the number of commands since startup, and
// cores the number of CPUs.
func (g *Threads) Decide(now time.Duration, served uint64, cores int) int {
	elapsed, commands := now-g.since, served-min(g.served, served)
	utilization := int(100 * g.worked / elapsed)
	g.since, g.worked, g.served = now, 0, served
	rate := float64(commands) * float64(loadWindow) / float64(elapsed)
	switch {
	case g.trialEnd > 0:
		g.evaluateTrial(now, served)
	case g.threads > 0:
		g.stopIfIdle(utilization, now)
	case utilization < busyPercent || cores < minCores || now < g.nextTrial:
		g.busyWindows, g.baseline = 0, 0
	default:
		g.busyWindows++
		g.baseline += rate / busyWindowsForTrial
		if g.busyWindows == busyWindowsForTrial {
			g.threads, g.trialEnd, g.measureStart = min(max(cores/2, 2), 8), now+trialDuration, 0
		}
	}
	return g.threads
}

// evaluateTrial decides, at the end of a trial period, whether the I/O threads raised throughput enough
// to keep them. The first measurement window is ignored as warm-up, while sockets move to the threads.
func (g *Threads) evaluateTrial(now time.Duration, served uint64) {
	if g.measureStart == 0 {
		g.measureStart, g.measureServed = now, served
		return
	}
	if now < g.trialEnd {
		return
	}
	rate := float64(served-min(g.measureServed, served)) * float64(loadWindow) / float64(now-g.measureStart)
	improved := rate*100 >= g.baseline*(100+minGainPercent)
	g.trialEnd, g.busyWindows, g.baseline, g.idleSince = 0, 0, 0, 0
	if improved {
		g.backoff = 0
		return
	}
	g.backoff = min(max(2*g.backoff, minTrialBackoff), maxTrialBackoff)
	g.threads, g.nextTrial = 0, now+g.backoff
}

// stopIfIdle disables the I/O threads after threadIdleTimeout of low utilization.
func (g *Threads) stopIfIdle(utilization int, now time.Duration) {
	switch {
	case utilization >= idlePercent:
		g.idleSince = 0
	case g.idleSince == 0:
		g.idleSince = now
	case now-g.idleSince >= threadIdleTimeout:
		g.threads, g.idleSince = 0, 0
	}
}
