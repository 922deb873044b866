package link

import (
	"context"
	"sync/atomic"
	"time"
)

const (
	// An exiting process may close its listener last, so the first dial after a disconnect can still be
	// accepted. The next quickRedials follow within quickRedialInterval, so that the refusal is seen promptly.
	quickRedials        = 2
	quickRedialInterval = 5 * time.Millisecond
	// minStableConnection is how long a connection must have lasted for its loss to start a new outage.
	minStableConnection = time.Second
	// fewOutages is how many links can be down before they share a fixed rate of dials.
	fewOutages = 16
	// maxSharedInterval caps the interval between dials then. It is Redis Sentinel's interval.
	maxSharedInterval = time.Second
	// maxYield is about how long replicas take to connect to a new master.
	maxYield = 50 * time.Millisecond
)

// SetYielding says whether the node has more urgent work than a handshake with this sentinel. If it closes a stable
// connection meanwhile, the link redials only once that is over, or after 50 ms.
func (l *Link) SetYielding(on bool) {
	if l.yielding.Swap(on) && !on && !l.Up() {
		l.wakeDialer()
	}
}

func (l *Link) yield(ctx context.Context) {
	for limit := time.After(maxYield); l.yielding.Load(); {
		select {
		case <-l.redial:
		case <-limit:
			return
		case <-ctx.Done():
			return
		}
	}
}

// Outages counts the links that are redialing. The zero value is ready and safe for concurrent use.
type Outages struct{ links atomic.Int32 }

// outage is one link's series of failed connections. It belongs to [Link.Run].
type outage struct {
	all    *Outages  // nil if the link is not counted
	since  time.Time // when the last stable connection ended
	quick  int       // remaining redials after quickRedialInterval
	listed bool      // counted in all
}

// end records that the link has stopped dialing.
func (o *outage) end() {
	if o.listed {
		o.listed = false
		o.all.links.Add(-1)
	}
}

// failed records a failed dial, or the end of a connection that had lasted for the given time. It returns
// the interval between that dial and the next, which is usually base.
//
// When many nodes fail together, their dials would starve the failovers. The interval then grows with their
// number, but only up to a quarter of the outage so far, so a quick restart is still noticed quickly.
func (o *outage) failed(now time.Time, lasted, base time.Duration) time.Duration {
	if lasted >= minStableConnection {
		o.since, o.quick = now, 1+quickRedials
	} else if o.since.IsZero() {
		o.since = now
	}
	if o.all == nil {
		return base
	}
	if !o.listed {
		o.listed = true
		o.all.links.Add(1)
	}
	o.quick = max(o.quick-1, -1)
	switch down := time.Duration(o.all.links.Load()); {
	case down > fewOutages:
		return max(base, min(base*down/fewOutages, now.Sub(o.since)/4, maxSharedInterval))
	case o.quick >= 0:
		return min(base, quickRedialInterval)
	}
	return base
}
