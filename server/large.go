package server

import "github.com/vedette-ha/vedette/server/keyspace"

// minLargeSize is the size in bytes at which a buffer gets a dedicated allocation, which is returned to
// the OS after use.
const minLargeSize = keyspace.OwnMin

// largeCapacity returns the buffer capacity for a large command of n bytes. The headroom lets the value
// grow a little in place.
func largeCapacity(n int) int { return n + n/16 }

// offerInput lets a large command take ownership of buf[used:used+n], which avoids copying its value.
func (c *session) offerInput(buf []byte, used, n int) {
	if n < minLargeSize || c.sharedBytes > 0 || c.class != classNormal {
		return
	}
	end := used + n
	if end == len(buf) {
		c.ctx.Given = buf[used:end]
	} else {
		// Limit the capacity, so that the value cannot grow into the commands that follow.
		c.ctx.Given = buf[used:end:end]
	}
	c.inputOffered = true
}

// endInputOffer withdraws the offer made by offerInput and records whether the command took the buffer.
func (c *session) endInputOffer() {
	if c.inputOffered && c.ctx.Given == nil {
		c.inputAdopted = true
	}
	c.inputOffered, c.ctx.Given = false, nil
}
