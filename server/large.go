package server

import "github.com/vedette-ha/vedette/server/keyspace"

// largeMin is the size in bytes from which a buffer is large: it is made in one piece, and its
// memory goes back to the system when it is no longer used.
const largeMin = keyspace.OwnMin

// largeRoom is how much room a buffer for a large command of n bytes has: some more, so that
// the value can grow a little where it is.
func largeRoom(n int) int { return n + n/16 }

// give lets a large command, which takes n bytes of buf, keep their memory.
func (c *session) give(buf []byte, used, n int) {
	if n < largeMin || c.lent > 0 || c.class != classNormal {
		return
	}
	end := used + n
	if end == len(buf) {
		c.ctx.Given = buf[used:end]
	} else {
		c.ctx.Given = buf[used:end:end] // more commands follow
	}
	c.gives = true
}

// takeBack ends what give began.
func (c *session) takeBack() {
	if c.gives && c.ctx.Given == nil {
		c.given = true
	}
	c.gives, c.ctx.Given = false, nil
}
