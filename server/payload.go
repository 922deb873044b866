package server

import (
	"github.com/vedette-ha/vedette/internal/resp"
	"github.com/vedette-ha/vedette/server/command"
)

// asideMin is from how many bytes on a JSON document, or the value of a RESTORE, is read beside the loop.
// Up to there that takes about two milliseconds.
const asideMin = 256 << 10

// readsAside leaves a command with a large payload for when a goroutine has read that. The command stays
// where it is, as in a pause, and nothing is read behind it: so its memory stays, too.
func (c *session) readsAside(cmd *command.Command, args [][]byte) bool {
	if c.payload != nil {
		c.ctx.Payload, c.payload = c.payload, nil
		return false
	}
	if len(args) < 4 || len(args[3]) < asideMin || c.lent > 0 || c.conn == nil {
		return false
	}
	read := command.PayloadReader(cmd.Name, &c.srv.opt)
	if read == nil {
		return false
	}
	c.conn.PauseRead(true)
	c.block(&blocked{kind: blockedPaused})
	c.srv.loop.After(0, func() { c.readPayload(read) }) // later in this turn what was executed before is gone from c.in
	return true
}

// readPayload begins to read the payload of the command that c.in begins with.
func (c *session) readPayload(read func([]byte) *command.Payload) {
	if c.closed {
		return
	}
	s := c.srv
	var p resp.Parser
	args, _, err := p.Next(c.in, &s.limits)
	if err != nil || len(args) < 4 {
		panic("server: a command that waits has changed")
	}
	arg := args[3]
	s.loop.Go(func() {
		select {
		case s.asides <- struct{}{}:
		case <-s.loop.Context().Done():
			return
		}
		payload := read(arg)
		<-s.asides
		s.loop.Post(func() {
			if !c.closed {
				c.payload = payload
				c.conn.PauseRead(false)
				c.unblock()
			}
		})
	})
}
