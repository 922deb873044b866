package sim

import (
	"sync"
	"time"
)

// clock is one host's wall clock, which a fault may step. The monotonic clock is the simulation's
// virtual time.
type clock struct {
	mu     sync.Mutex // guards offset
	offset time.Duration
}

// read returns the wall-clock time at virtual time t.
func (c *clock) read(t time.Time) time.Time {
	c.mu.Lock()
	defer c.mu.Unlock()
	return t.Add(c.offset)
}

func (c *clock) step(by time.Duration) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.offset += by
}
