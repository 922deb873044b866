package server

import (
	"github.com/vedette-ha/vedette/internal/resp"
	"github.com/vedette-ha/vedette/server/command"
)

// minBackgroundPayload is the size in bytes at which a JSON document or RESTORE payload is parsed in
// the background. Parsing that much takes about 2 ms.
const minBackgroundPayload = 256 << 10

// parsesInBackground postpones a command with a large payload until a goroutine has parsed it, and
// reports whether it did so. The command stays in the input buffer and reads are paused, so the
// payload's memory remains valid.
func (c *session) parsesInBackground(cmd *command.Command, args [][]byte) bool {
	if c.payload != nil {
		c.ctx.Payload, c.payload = c.payload, nil
		return false
	}
	if len(args) < 4 || len(args[3]) < minBackgroundPayload || c.sharedBytes > 0 || c.conn == nil {
		return false
	}
	read := command.PayloadReader(cmd.Name, &c.srv.opt)
	if read == nil {
		return false
	}
	c.pauseRead(true)
	c.block(&blocked{kind: blockedPaused})
	c.srv.loop.After(0, func() { c.parsePayload(read) }) // deferred until earlier commands are removed from c.in
	return true
}

// parsePayload starts parsing the payload of the first command in c.in.
func (c *session) parsePayload(read func([]byte) *command.Payload) {
	if c.closed {
		return
	}
	s := c.srv
	var p resp.Parser
	args, _, err := p.Next(c.in, &s.limits.client)
	if err != nil || len(args) < 4 {
		panic("server: a postponed command changed in the input buffer")
	}
	arg := args[3]
	s.loop.Go(func() {
		select {
		case s.workerSem <- struct{}{}:
		case <-s.loop.Context().Done():
			return
		}
		payload := read(arg)
		<-s.workerSem
		s.loop.Post(func() {
			if !c.closed {
				c.payload = payload
				c.pauseRead(false)
				c.unblock()
			}
		})
	})
}
