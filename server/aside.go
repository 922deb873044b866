package server

import (
	"runtime"
	"sync/atomic"

	"github.com/vedette-ha/vedette/internal/resp"
	"github.com/vedette-ha/vedette/server/command"
	"github.com/vedette-ha/vedette/server/indexes"
)

// newAsides returns a semaphore for work beside the loop: a place for each processor but one, which
// is the loop's; at least one place.
func newAsides() chan struct{} { return make(chan struct{}, max(runtime.GOMAXPROCS(0)-1, 1)) }

// Aside implements command.Host.
func (s *Server) Aside(ctx *command.Ctx, work func(*resp.Writer)) bool {
	c := sessionOf(ctx)
	if !c.MayWait() || c.isBlocked() { // or it is being answered after a wait
		return false
	}
	var gone atomic.Bool
	c.blockFor(&blocked{kind: blockedAside, onCancel: func() { gone.Store(true) }}, 0)
	cmd, out := ctx.Cmd, resp.Writer{RESP3: c.out.RESP3}
	s.loop.Go(func() {
		select {
		case s.asides <- struct{}{}:
		case <-s.loop.Context().Done():
			return
		}
		cause, stack := containAside(cmd, func() {
			if !gone.Load() {
				work(&out)
			}
		})
		<-s.asides
		s.loop.Post(func() {
			var err error
			if cause != nil {
				err = s.reportPanic(cmd, cause, stack)
			}
			switch {
			case gone.Load():
			case err != nil:
				c.failWait(err)
			default:
				c.endWaitWith(out.Buf)
			}
		})
	})
	return true
}

// endWaitWith ends a wait with a reply that was written in the background. A long one is not copied.
func (c *session) endWaitWith(reply []byte) {
	c.endWait(func() {
		if len(reply) < fullOutput {
			c.out.Raw(reply)
		} else {
			indexHost{c.srv}.Send(&c.ctx, &indexes.Pieces{Full: [][]byte{reply}})
		}
	})
}
