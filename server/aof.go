package server

import (
	"context"
	"io"
	"os"
	"time"

	"github.com/vedette-ha/vedette/internal/text/bit"
	"github.com/vedette-ha/vedette/server/appendonly"
	"github.com/vedette-ha/vedette/server/command"
	"github.com/vedette-ha/vedette/server/persist"
)

// aofHost is the server as its append-only file sees it: appendonly.Host.
type aofHost struct{ s *Server }

func (h aofHost) StreamDB() int                      { return h.s.streamDB() }
func (h aofHost) Loading() bool                      { return h.s.loading != nil }
func (h aofHost) Saving() bool                       { return h.s.snap.saving() }
func (h aofHost) Waiting() int                       { return len(h.s.held.sessions) + len(h.s.pendingOut) }
func (h aofHost) Release()                           { h.s.release() }
func (h aofHost) ErrChanged()                        { h.s.refreshSaves() }
func (h aofHost) Rewritten()                         { h.s.missing.Accepted() }
func (h aofHost) Took(event string, d time.Duration) { h.s.noteLatency(event, d) }

func (h aofHost) EncodeNow(run func(*persist.Encoder) error) error { return h.s.encodeNow(true, run) }

func (h aofHost) BeginBase(r *appendonly.Rewrite) error {
	j, err := h.s.beginSnapshot()
	if err == nil {
		j.aof = r
	}
	return err
}

func (h aofHost) GiveUpBase(r *appendonly.Rewrite) {
	if j := h.s.snap.job; j != nil && j.aof == r {
		j.giveUp()
	}
}

func (h aofHost) Flushed(number int) (again int) {
	for _, some := range [...][]*session{h.s.held.sessions, h.s.pendingOut} {
		for _, c := range some {
			again += bit.Of(c.flushed == number-1 && number > 1)
			c.flushed = number
		}
	}
	return again
}

func (h aofHost) DropWaiting() {
	s := h.s
	for _, c := range s.pendingOut { // replies of this turn, which no flush has held back yet
		if !c.closed && c.isClient() {
			s.hold(c)
		}
	}
	if n := s.dropHeld(byLostWrite); n > 0 {
		s.log.Warn().Int("clients", n).Msg("Clients are disconnected without a reply: their writes are not on disk")
	}
}

// Synced tells clients in WAITAOF, and our master.
func (h aofHost) Synced() {
	s := h.s
	s.checkWaiters()
	if s.isReplica() {
		s.repl.SendAck()
		s.actReplication()
	}
}

// streamDB is the database that the next bytes of the stream belong to; -1 if they begin
// with a SELECT.
func (s *Server) streamDB() int {
	if s.isReplica() {
		return s.masterDB
	}
	return s.repl.Stream().DB()
}

// appendOnlyChanged acts on CONFIG SET appendonly.
func (s *Server) appendOnlyChanged() error {
	if !s.cfg.AppendOnly {
		s.failLocalWaits()
	}
	return s.aof.Switch(s.running != nil && s.running.inExec)
}

// BGREWRITEAOF
func (s *Server) cmdBGRewriteAOF(ctx *command.Ctx) error {
	return s.aof.RewriteCommand(ctx.Out, sessionOf(ctx).inExec)
}

// postponeRewrite makes room for another snapshot: a rewrite under way begins again later.
func (s *Server) postponeRewrite() {
	s.aof.Postpone()
	if j := s.snap.job; j != nil && j.aof != nil {
		j.abort()
		s.snap.job = nil
	}
}

// baseProducer is the work of the snapshot's goroutine when it is for the base.
func (j *snapshotJob) baseProducer() func(ctx context.Context) (*os.File, error) {
	enc, slow, write := j.encoder, j.srv.saveDelay(j.encoder), j.srv.aof.BaseWriter(j.aof)
	return func(ctx context.Context) (*os.File, error) {
		err := write(func(w io.Writer) error { return enc.Run(ctx, slow(ctx, w)) })
		if err != nil {
			enc.Abort(err) // where the file could not be opened
		}
		return nil, err
	}
}

// rememberAppended keeps the note about the append-only file up to date: see package missing.
func (s *Server) rememberAppended(atEnd bool) {
	if s.loading == nil { // what is missing stays known
		s.missing.Appended(s.aof.Complete(), s.aof.Was(), atEnd)
	}
}
