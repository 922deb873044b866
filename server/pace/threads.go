package pace

import "time"

const (
	// spreadWindow is what the loop's load is measured over. After spreadWindows busy ones
	// in a row threads are tried, for as long as spreadTrial.
	spreadWindow, spreadWindows = 100 * time.Millisecond, 3
	spreadTrial                 = 4 * spreadWindow
	// spreadBusy and spreadQuiet are shares of the time, in percent, that the loop works.
	spreadBusy, spreadQuiet = 60, 5
	// spreadGain is what threads must add to what is served, in percent.
	spreadGain = 10
	// spreadCores is how many processors it takes: with fewer, threads only take time from each other.
	spreadCores = 4
	// The first trial that fails is followed by another one after spreadAgain, each later one
	// after twice as long, up to spreadSeldom.
	spreadAgain, spreadSeldom = time.Second, time.Minute
	// spreadRest is how long the loop must be quiet before the threads stop helping.
	spreadRest = 10 * time.Second
)

// Threads decides how many threads read and write the sockets of the loop.
//
// They pay when there are processors for them and the loop has too much to do: a request
// costs the loop ten times less then. A loop with time to spare answers sooner alone, since
// nobody else has to wake up. Whether the processors are really there nobody can say in
// advance, neighbours and limits of containers being what they are. So threads are tried, and
// stay if more is served.
type Threads struct {
	threads int           // that help now
	since   time.Duration // when the window began; times are the server's clock
	worked  time.Duration // for how long the loop worked in it
	served  uint64        // commands before the window

	busy     int           // windows in a row
	alone    float64       // what was served in them, in commands per window
	trial    time.Duration // when it ends; 0: there is none
	before   uint64        // commands before the part of it that counts
	counts   time.Duration // when that began
	next     time.Duration // no trial before
	patience time.Duration // how long no trial follows the next one that fails
	quiet    time.Duration // since when the loop has had little to do; 0: it has more
}

// Turned counts a turn that took worked and ended at now. It reports whether it is time to
// decide.
func (g *Threads) Turned(worked, now time.Duration) bool {
	g.worked += worked
	return now-g.since >= spreadWindow
}

// Decide returns how many threads help from now on. served is the number of commands since the
// start, cores that of processors.
func (g *Threads) Decide(now time.Duration, served uint64, cores int) int {
	elapsed, commands := now-g.since, served-min(g.served, served)
	share := int(100 * g.worked / elapsed)
	g.since, g.worked, g.served = now, 0, served
	rate := float64(commands) * float64(spreadWindow) / float64(elapsed)
	switch {
	case g.trial > 0:
		g.judge(now, served)
	case g.threads > 0:
		g.mayRest(share, now)
	case share < spreadBusy || cores < spreadCores || now < g.next:
		g.busy, g.alone = 0, 0
	default:
		g.busy++
		g.alone += rate / spreadWindows
		if g.busy == spreadWindows {
			g.threads, g.trial, g.counts = min(max(cores/2, 2), 8), now+spreadTrial, 0
		}
	}
	return g.threads
}

// judge ends a trial. Its first window does not count: the sockets move.
func (g *Threads) judge(now time.Duration, served uint64) {
	if g.counts == 0 {
		g.counts, g.before = now, served
		return
	}
	if now < g.trial {
		return
	}
	rate := float64(served-min(g.before, served)) * float64(spreadWindow) / float64(now-g.counts)
	pays := rate*100 >= g.alone*(100+spreadGain)
	g.trial, g.busy, g.alone, g.quiet = 0, 0, 0, 0
	if pays {
		g.patience = 0
		return
	}
	g.patience = min(max(2*g.patience, spreadAgain), spreadSeldom)
	g.threads, g.next = 0, now+g.patience
}

// mayRest ends the help for a loop that has long had little to do.
func (g *Threads) mayRest(share int, now time.Duration) {
	switch {
	case share >= spreadQuiet:
		g.quiet = 0
	case g.quiet == 0:
		g.quiet = now
	case now-g.quiet >= spreadRest:
		g.threads, g.quiet = 0, 0
	}
}
