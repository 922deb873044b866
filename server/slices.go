package server

import (
	"slices"
	"time"

	"github.com/vedette-ha/vedette/server/command"
)

// slicedWork is what a client waits for while others are served.
type slicedWork struct {
	c     *session
	cmd   *command.Command
	step  func(more func() bool) (done bool)
	reply func()
}

// workSlice is how long such work goes on before others are served. Commands begin it until a turn is that old.
const workSlice = 500 * time.Microsecond

// inSlices has a command do what may take long: at once, if nobody waits for such work and there is time left in this turn, and
// then between the turns of others. In a transaction or a script, which nobody may interrupt, it is done at once.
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

// suspended reports whether a pause holds back the rest of a write command.
func (s *Server) suspended(w *slicedWork) bool {
	return w.cmd.Has(command.Write) && s.pausedFor(w.c, w.cmd)
}

// hasSlicedWork reports whether some work can continue.
func (s *Server) hasSlicedWork() bool {
	return slices.ContainsFunc(s.sliced, func(w *slicedWork) bool { return !s.suspended(w) })
}

// stepSliced goes on with the work that is first in the queue. What is not done then goes to the end.
func (s *Server) stepSliced() {
	if len(s.sliced) == 0 {
		return
	}
	more := s.loop.Within(workSlice)
	for goesOn := true; goesOn && s.hasSlicedWork(); goesOn = more() {
		w := s.sliced[0]
		s.sliced = append(s.sliced[1:], w)
		if s.suspended(w) {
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
