package server

import (
	"slices"
	"time"

	"github.com/vedette-ha/vedette/server/command"
)

// slicedWork is a long-running command that executes in time slices while its client is blocked.
type slicedWork struct {
	c     *session
	cmd   *command.Command
	step  func(more func() bool) (done bool)
	reply func()
}

// workSlice is the length of one time slice. A command starts its work inline only during the first
// workSlice of an event-loop iteration.
const workSlice = 500 * time.Microsecond

// inSlices calls step until it is done, then calls reply. It starts inline if no other work is queued
// and time remains, and continues in later event-loop iterations. Inside a transaction or script, which
// must be atomic, it runs to completion.
func (s *Server) inSlices(ctx *command.Ctx, step func(more func() bool) bool, reply func()) {
	c := sessionOf(ctx)
	if !c.MayWait() {
		for !step(func() bool { return true }) {
		}
	} else if more := func() bool { return s.loop.Mono() < s.loop.TurnMono+workSlice }; len(s.sliced) > 0 || !more() || !step(more) {
		w := &slicedWork{c: c, cmd: ctx.Cmd, step: step, reply: reply}
		s.sliced = append(s.sliced, w)
		c.blockFor(&blocked{kind: blockedSliced, onCancel: func() {
			s.sliced = slices.DeleteFunc(s.sliced, func(o *slicedWork) bool { return o == w })
		}}, 0)
		return
	}
	reply()
}

// suspended reports whether w is a write that is stopped by a client pause.
func (w *slicedWork) suspended() bool {
	return w.cmd.Has(command.Write) && w.c.isPaused(w.cmd)
}

// hasSlicedWork reports whether any time-sliced work is runnable.
func (s *Server) hasSlicedWork() bool {
	return slices.ContainsFunc(s.sliced, func(w *slicedWork) bool { return !w.suspended() })
}

// stepSliced runs the queued work round-robin for one time slice.
func (s *Server) stepSliced() {
	if len(s.sliced) == 0 {
		return
	}
	more := s.loop.Within(max(workSlice, s.indexes.GCSlice())) // or queries would time out behind the collection
	for keepGoing := true; keepGoing && s.hasSlicedWork(); keepGoing = more() {
		w := s.sliced[0]
		s.sliced = append(s.sliced[1:], w)
		if w.suspended() {
			continue
		}
		s.effects.enter()
		var done bool
		err := w.c.contain(w.cmd, func(*command.Ctx) error {
			done = w.step(more)
			return nil
		})
		s.effects.leave()
		s.flushEffects()
		if err != nil {
			w.c.failWait(err)
		} else if done {
			w.c.endWait(w.reply)
		}
	}
}
