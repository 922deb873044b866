package server

import (
	"runtime"
	"sync/atomic"

	"github.com/vedette-ha/vedette/internal/resp"
	"github.com/vedette-ha/vedette/server/command"
	"github.com/vedette-ha/vedette/server/indexes"
)

// newWorkerSemaphore returns the semaphore that limits background work. It has one slot per CPU, minus
// one for the event loop, and at least one slot.
func newWorkerSemaphore() chan struct{} { return make(chan struct{}, max(runtime.GOMAXPROCS(0)-1, 1)) }

// Aside implements command.Host. It blocks the client while work builds the reply on a background
// goroutine, or returns false if the client cannot block.
func (s *Server) Aside(ctx *command.Ctx, work func(*resp.Writer)) bool {
	c := sessionOf(ctx)
	// The session is still blocked if Aside is called while an earlier wait is being completed.
	if !c.MayWait() || c.isBlocked() {
		return false
	}
	var canceled atomic.Bool
	c.blockFor(&blocked{kind: blockedBackground, onCancel: func() { canceled.Store(true) }}, 0)
	cmd, out := ctx.Cmd, resp.Writer{RESP3: c.out.RESP3}
	s.loop.Go(func() {
		select {
		case s.workerSem <- struct{}{}:
		case <-s.loop.Context().Done():
			return
		}
		cause, stack := containBackground(cmd, func() {
			if !canceled.Load() {
				work(&out)
			}
		})
		<-s.workerSem
		s.loop.Post(func() {
			var err error
			if cause != nil {
				err = s.reportPanic(cmd, cause, stack)
			}
			switch {
			case canceled.Load():
			case err != nil:
				c.failWait(err)
			default:
				c.endWaitWith(out.Buf)
			}
		})
	})
	return true
}

// endWaitWith unblocks the session with a reply built in the background. Large replies are not copied.
func (c *session) endWaitWith(reply []byte) {
	c.endWait(func() {
		if len(reply) < outputChunkSize {
			c.out.Raw(reply)
		} else {
			indexHost{c.srv}.Send(&c.ctx, &indexes.Pieces{Full: [][]byte{reply}})
		}
	})
}
