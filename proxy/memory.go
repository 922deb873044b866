package proxy

import (
	"errors"
	"math"
	"runtime/debug"
	"time"

	"github.com/vedette-ha/vedette/internal/text/conf"
	"github.com/vedette-ha/vedette/proxy/internal/session"
)

// An event loop limits the memory of its sessions in two steps. Above half of the limit, they buffer as little as
// they can. At the limit, those of the heaviest client stop keeping requests for a failover, or are closed.

// ParseMaxMemory parses a value of [Options.MaxMemory], written as in redis.conf.
func ParseMaxMemory(text string) (int, error) {
	n, err := conf.ParseMemory(text)
	if err != nil || n < 16<<20 || n > math.MaxInt {
		return 0, errors.New("must be a size of at least 16mb, such as 512mb")
	}
	return int(n), nil
}

// account brings c's share of the loop's memory up to date.
func (l *eventLoop) account(c *conn) {
	size := c.session.Memory()
	l.stats.BufferedBytes, c.buffered = l.stats.BufferedBytes+size-c.buffered, size
}

// minReleasedBytes is how far the buffers must shrink before their memory is returned to the OS.
const minReleasedBytes = 16 << 20

// bufferPeak detects that large buffers have become garbage. A proxy allocates so little otherwise that the
// runtime would keep them for minutes.
type bufferPeak struct {
	bytes     int // the most that the buffers have held since memory was last returned
	reachedAt time.Duration
}

// shrunk records the size of the buffers, and reports whether it has been far below the peak for a second.
func (b *bufferPeak) shrunk(bytes int, now time.Duration) bool {
	if b.bytes = max(b.bytes, bytes); b.bytes-bytes < max(minReleasedBytes, b.bytes/2) {
		b.reachedAt = now
	}
	if now-b.reachedAt < time.Second {
		return false
	}
	*b = bufferPeak{bytes, now}
	return true
}

// limitMemory runs once per iteration of the event loop.
func (l *eventLoop) limitMemory() {
	if l.peak.shrunk(l.stats.BufferedBytes, l.now()) && l.opts.Listen == nil { // otherwise the heap is shared with a test
		l.dialer.running.Go(debug.FreeOSMemory)
	}
	if l.stats.BufferedBytes > l.maxMemory {
		l.evict()
	}
	// The thresholds differ, because each change updates all connections.
	used, low := l.stats.BufferedBytes, l.shared.LowOnMemory
	if low && used > l.maxMemory/4 || !low && used <= l.maxMemory/2 {
		return
	}
	if l.trimSessions(); !low && l.stats.BufferedBytes <= l.maxMemory/8*3 {
		return // empty buffers are no reason to weaken resumption
	}
	l.shared.LowOnMemory = !low
	for c := range l.conns.All() {
		c.session.Wake()
		l.touch(c)
	}
	l.updateDirty()
}

func (l *eventLoop) trimSessions() {
	for c := range l.conns.All() {
		c.session.Trim()
		l.account(c)
	}
}

// minShedBytes is the size below which a session is not passed through to spare a larger one from being closed.
const minShedBytes = 256 << 10

// evict frees an eighth of the limit, beginning with the heaviest client. It closes sessions only if passing
// them through is not enough.
func (l *eventLoop) evict() {
	l.trimSessions()
	l.reportMemory(l.rankByMemory())
	heaviestFirst := func(free func(*conn)) {
		ranked := l.rankByMemory()
		for i := 0; i < len(ranked) && l.stats.BufferedBytes > l.maxMemory/8*7; i++ {
			free(ranked[i].Conn)
		}
	}
	heaviestFirst(func(c *conn) {
		if c.buffered >= minShedBytes {
			l.shed(c)
		}
	})
	heaviestFirst(func(c *conn) {
		if !l.shed(c) {
			l.abort(c, session.BufferLimit)
		}
	})
}

// shed passes c through if possible, and reports whether that has freed most of its memory.
func (l *eventLoop) shed(c *conn) bool {
	if !c.session.CanPassThrough() {
		return false
	}
	before := c.buffered
	c.session.Shed()
	if l.update(c); !c.removed {
		c.session.Trim()
		l.account(c)
	}
	return c.buffered <= before/2
}
