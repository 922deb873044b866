package server

import (
	"slices"
	"time"

	"github.com/vedette-ha/vedette/internal/frontend"
	"github.com/vedette-ha/vedette/internal/info"
	"github.com/vedette-ha/vedette/server/command"
	"github.com/vedette-ha/vedette/server/internal/admission"
	"github.com/vedette-ha/vedette/server/internal/diskroom"
)

// throttle holds the writers that wait under the conditions Throttled and IndexGarbage. They continue in the
// order in which they arrived, except that the others pass those that still wait for a search index.
type throttle struct {
	waiting    []waitingWriter
	forIndexes int           // how many of them wait for a search index
	admitted   waitingWriter // the writer whose turn it is
	since      time.Duration // when waiting was last counted in stats.ThrottledTime, as server uptime
}

type waitingWriter struct {
	c          *session
	forIndexes bool // it waits for a search index, and not for a replica or a disk
}

// add appends a writer to the queue.
func (t *throttle) add(w waitingWriter) {
	t.waiting = append(t.waiting, w)
	if w.forIndexes {
		t.forIndexes++
	}
}

// take removes the first writer from the queue, or the first that does not wait for a search index.
func (t *throttle) take(skipIndexes bool) waitingWriter {
	i := slices.IndexFunc(t.waiting, func(w waitingWriter) bool { return !skipIndexes || !w.forIndexes })
	w := t.waiting[i]
	copy(t.waiting[1:], t.waiting[:i])
	t.waiting[0], t.waiting = waitingWriter{}, t.waiting[1:]
	if w.forIndexes {
		t.forIndexes--
	}
	return w
}

// awaitTurn postpones the current command until resumeWriters reaches it.
func (c *session) awaitTurn(forIndexes bool) {
	s, t := c.srv, &c.srv.throttle
	if len(t.waiting) == 0 {
		t.since = s.loop.TurnMono
	}
	s.stats.ThrottledWrites++
	t.add(waitingWriter{c: c, forIndexes: forIndexes})
	c.holdInput()
}

// throttled reports whether writers must wait for a lagging replica, or for a rewrite that frees disk space.
func (s *Server) throttled() bool {
	return s.repl.Throttled() || s.disk.Room.Verdict() == diskroom.Wait
}

// throttleConditions returns the conditions under which writers wait. Each also holds while writers still wait
// under it, so that new ones queue behind them.
func (s *Server) throttleConditions() admission.State {
	t := &s.throttle
	isNew := t.admitted.c == nil
	return admission.Throttled.If(s.throttled() || (isNew && len(t.waiting) > t.forIndexes)) |
		admission.IndexGarbage.If(s.indexes.Throttled() || (isNew && t.forIndexes > 0))
}

// mayWriteDocuments reports whether a command could change a key that a search index covers. Scripts and
// modules could change any key. The database does not matter, because COPY and MOVE write to another.
func (c *session) mayWriteDocuments(cmd *command.Command, args [][]byte) bool {
	if c.runsCode(cmd) {
		return true
	}
	if cmd.Name == "EXEC" && c.multi != nil {
		return slices.ContainsFunc(c.multi.cmds, func(q queued) bool { return c.mayWriteDocuments(q.cmd, q.args) })
	}
	if !cmd.Has(command.Write) {
		return false
	}
	keys, _ := cmd.Keys(args) // arguments that do not fit have no keys, and the command fails
	return slices.ContainsFunc(keys, func(key frontend.KeyRef) bool { return c.srv.indexes.Covers(args[key.Pos]) })
}

// mayResumeWriters reports whether resumeWriters has work to do.
func (s *Server) mayResumeWriters() bool {
	t := &s.throttle
	return len(t.waiting) > 0 && !s.throttled() && (len(t.waiting) > t.forIndexes || !s.indexes.Throttled())
}

// resumeWriters executes the postponed writes until writers must wait again.
func (s *Server) resumeWriters() {
	t := &s.throttle
	if len(t.waiting) == 0 {
		return
	}
	s.stats.ThrottledTime += s.loop.TurnMono - t.since
	t.since = s.loop.TurnMono
	for s.mayResumeWriters() {
		w := t.take(s.indexes.Throttled())
		if !w.c.releaseInput() {
			continue
		}
		t.admitted = w
		w.c.consume(nil)
		t.admitted = waitingWriter{}
	}
}

// appendThrottleInfo appends the flow control fields to INFO replication.
func (s *Server) appendThrottleInfo(b []byte) []byte {
	waiting := 0
	for _, w := range s.throttle.waiting {
		if !w.c.closed {
			waiting++
		}
	}
	return info.Append(b, "repl_throttled_clients", waiting, "repl_throttled_writes", s.stats.ThrottledWrites,
		"repl_throttled_msec", s.stats.ThrottledTime.Milliseconds())
}
