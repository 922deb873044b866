package server

import (
	"context"
	"errors"
	"io"
	"os"
	"time"

	"github.com/vedette-ha/vedette/internal/resp"
	"github.com/vedette-ha/vedette/server/command"
	"github.com/vedette-ha/vedette/server/loader"
	"github.com/vedette-ha/vedette/server/persist"
	"github.com/vedette-ha/vedette/server/persist/aof"
)

// aofRewrite is a new base on its way: one more consumer of the snapshot. An increment that
// continues it begins in the turn in which the snapshot does.
//
// Until both are complete every write goes to the old files as before, and to the new
// increment, too. Then one new manifest replaces the old files by the new ones: whenever the
// server dies, it finds the one or the other.
type aofRewrite struct {
	tail       *tail // of the new increment
	form       aof.Form
	size       int64      // of the base
	complete   bool       // the base is complete, and only the end of the increment is missing
	publishing chan error // gets the result once the manifest is being replaced; nil before
}

// aofHistory is what INFO says about rewrites.
type aofHistory struct {
	count     int
	failures  int // in a row
	began     time.Duration
	took      int64 // s; -1: none yet
	failed    bool
	scheduled bool
	sizeAfter int64 // of all files after the last one
}

var (
	errRewriting     = resp.Errorf("ERR Background append only file rewriting already in progress")
	errRewriteFailed = resp.Errorf("ERR Can't execute an AOF background rewriting. Please check the server logs for more information.")
)

// BGREWRITEAOF
func (s *Server) cmdBGRewriteAOF(ctx *command.Ctx) error {
	a := &s.aof
	switch {
	case a.rewrite != nil:
		return errRewriting
	case s.snap.saving() || sessionOf(ctx).inExec:
		a.rewrites.scheduled = true
		ctx.Out.Status("Background append only file rewriting scheduled")
		return nil
	}
	if err := a.rewriteNow(); err != nil {
		s.log.Warn().Msgf("Can't rewrite append only file in background: %s", loader.LogLines(err)[0])
		if !s.cfg.AppendOnly {
			a.stop()
		}
		return errRewriteFailed
	}
	ctx.Out.Status("Background append only file rewriting started")
	return nil
}

// rewriteNow begins a rewrite for a client, who is told if the folder takes no new file.
func (a *appendOnly) rewriteNow() error {
	if a.folder == nil {
		if err := a.open(); err != nil {
			return err
		}
	}
	log, err := a.folder.Begin()
	if err != nil {
		return err
	}
	if err := a.beginRewrite(log); err != nil {
		log.Close()
		a.discard(log)
		return err
	}
	return nil
}

// beginRewrite begins a new base of the data as it is now. log is the increment that continues
// it; nil: a goroutine begins one.
func (a *appendOnly) beginRewrite(log *aof.Log) error {
	s := a.srv
	if a.folder == nil { // BGREWRITEAOF without appendonly: files with the present data, and no more
		if err := a.open(); err != nil {
			return err
		}
	}
	j, err := s.beginSnapshot()
	if err != nil {
		return err
	}
	j.aof = a.newRewrite(a.form(), log)
	s.log.Info().Msgf("Background append only file rewriting started by pid %d", os.Getpid())
	return nil
}

// form is how bases are written.
func (a *appendOnly) form() aof.Form {
	if a.srv.cfg.AOFUseRDBPreamble {
		return aof.RDB
	}
	return aof.Commands
}

// baseWriter returns what writes the snapshot of encode in a form. Commands begin with the time,
// where that is wanted.
func (a *appendOnly) baseWriter(form aof.Form) func(w io.Writer, encode func(io.Writer) error) error {
	var at []byte
	if a.srv.cfg.AOFTimestampEnabled {
		at = appendTime(nil, a.srv.loop.TurnWall/1000)
	}
	return func(w io.Writer, encode func(io.Writer) error) error {
		if form != aof.Commands {
			return encode(w)
		}
		if _, err := w.Write(at); err != nil {
			return err
		}
		return aof.WriteCommands(w, encode)
	}
}

// newRewrite takes what follows a base of the data as it is now into log: see beginRewrite.
func (a *appendOnly) newRewrite(form aof.Form, log *aof.Log) *aofRewrite {
	s := a.srv
	r := &aofRewrite{tail: a.follow(nil), form: form}
	a.rewrite = r
	a.rewrites.scheduled = false
	a.rewrites.began = s.loop.Mono()
	a.rewrites.count++
	if log != nil {
		a.incrementBegun(r, log, nil)
		return r
	}
	folder := a.folder
	s.loop.Go(func() {
		log, err := folder.Begin()
		if !s.loop.Post(func() { a.incrementBegun(r, log, err) }) && err == nil {
			log.Close()
			folder.Discard(log)
		}
	})
	return r
}

func (a *appendOnly) incrementBegun(r *aofRewrite, log *aof.Log, err error) {
	switch {
	case a.rewrite != r:
		if err == nil {
			log.Close()
			a.discard(log)
		}
	case err != nil:
		a.cancelRewrite(err)
	default:
		a.srv.log.Info().Msgf("Creating AOF incr file %s on background rewrite", log.Entry.Name)
		r.tail.log = log
		a.completeRewrite(r)
	}
}

// cancelRewrite ends the rewrite early.
func (a *appendOnly) cancelRewrite(err error) {
	r := a.rewrite
	if r == nil {
		return
	}
	a.rewriteFailed(r, err)
	if j := a.srv.snap.job; j != nil && j.aof == r {
		j.giveUp()
	}
}

// baseProducer is the work of the snapshot's goroutine when it is for the base.
func (j *snapshotJob) baseProducer() func(ctx context.Context) (*os.File, error) {
	s, r, enc := j.srv, j.aof, j.encoder
	folder, slow, log, write := s.aof.folder, s.saveDelay(j.encoder), s.log, s.aof.baseWriter(r.form)
	every := int64(0)
	if s.cfg.AOFIncrementalFsync {
		every = fsyncEvery
	}
	return func(ctx context.Context) (*os.File, error) {
		size, err := folder.Create(folder.TempBase(), every, func(w io.Writer) error {
			return write(w, func(w io.Writer) error { return enc.Run(ctx, slow(ctx, w)) })
		})
		if err != nil {
			enc.Abort(err) // where the file could not be opened
			return nil, err
		}
		r.size = size
		log.Info().Msgf("Successfully created the temporary AOF base file %s", folder.TempBase())
		return nil, nil
	}
}

// baseEnded continues the rewrite when its base is written, or ends it when that failed.
func (a *appendOnly) baseEnded(r *aofRewrite, err error) {
	if a.rewrite != r {
		return // given up
	}
	if err != nil {
		a.rewriteFailed(r, err)
		return
	}
	a.srv.log.Info().Msg("Background AOF rewrite terminated with success")
	r.complete = true
	a.completeRewrite(r)
}

// completeRewrite brings the new increment to disk when base and increment are there. What
// comes from then on is little.
func (a *appendOnly) completeRewrite(r *aofRewrite) {
	t := r.tail
	if !r.complete || t.log == nil {
		return
	}
	if t.writing {
		a.srv.loop.After(time.Millisecond, func() {
			if a.rewrite == r {
				a.completeRewrite(r)
			}
		})
		return
	}
	a.take(t)
	j := a.jobOf(t, true)
	j.done = func() { a.publish(r) }
	a.start(j)
}

// publishing reports whether the old files may stop counting at any moment.
func (a *appendOnly) publishing() bool { return a.rewrite != nil && a.rewrite.publishing != nil }

// publish replaces the old files by the new ones.
func (a *appendOnly) publish(r *aofRewrite) {
	s, folder, log := a.srv, a.folder, r.tail.log
	r.publishing = make(chan error, 1)
	s.loop.Go(func() {
		_, err := folder.Publish(folder.TempBase(), r.form, log)
		r.publishing <- err
		s.loop.Poller.Wake()
	})
}

func (a *appendOnly) published(r *aofRewrite, err error) {
	if err != nil {
		a.rewriteFailed(r, err)
		if errors.Is(err, aof.ErrUncertain) && a.tail != nil {
			a.syncFailed(a.tail, err)
		}
		return
	}
	s, h := a.srv, &a.rewrites
	a.rewrite = nil
	a.closeTail(a.tail)
	a.tail, a.remembered.on = r.tail, true
	h.took, h.failed, h.failures = int64((s.loop.Mono()-h.began)/time.Second), false, 0
	a.base = r.size
	h.sizeAfter = a.size()
	a.worksAgain()
	a.tellSynced()
	if !a.always() { // what came while the manifest was written
		a.flush()
	}
	s.dataAccepted()
	s.log.Info().Msg("Background AOF rewrite finished successfully")
	a.dropHistory()
	if !s.cfg.AppendOnly {
		a.stop()
	}
}

// rewriteFailed goes on with the old files, if there are any that hold the data set.
func (a *appendOnly) rewriteFailed(r *aofRewrite, err error) {
	s, h := a.srv, &a.rewrites
	a.rewrite = nil
	a.closeTail(r.tail)
	a.discard(r.tail.log)
	if errors.Is(err, persist.ErrAborted) || errors.Is(err, context.Canceled) {
		s.log.Warn().Msg("Background AOF rewrite aborted") // on purpose: INFO keeps how the last one ended
	} else {
		h.took, h.failed = int64((s.loop.Mono()-h.began)/time.Second), true
		h.failures++
		s.log.Warn().Msgf("Background AOF rewrite failed: %v", err)
	}
	a.retryAt = s.loop.Mono() + min(aofRetry<<min(h.failures, 10), time.Minute)
	if !s.cfg.AppendOnly && a.tail == nil {
		a.stop()
	}
}

// discard deletes the increment of a rewrite that has failed: it may be large, and the disk full.
func (a *appendOnly) discard(log *aof.Log) {
	if folder := a.folder; folder != nil && log != nil {
		a.srv.loop.Go(func() { folder.Discard(log) })
	}
}

// dropHistory deletes the files that have been replaced.
func (a *appendOnly) dropHistory() {
	if a.srv.cfg.AOFDisableAutoGC {
		return
	}
	folder, log := a.folder, a.srv.log
	a.srv.loop.Go(func() {
		if err := folder.DropHistory(); err != nil {
			log.Warn().Err(err).Msg("Old files of the AOF could not be deleted, the next rewrite tries again")
		}
	})
}

// postponeRewrite makes room for another snapshot: a rewrite under way begins again later.
func (s *Server) postponeRewrite() {
	if s.aof.rewrite != nil {
		s.aof.cancelRewrite(persist.ErrAborted)
		s.aof.rewrites.scheduled = true
	}
	if j := s.snap.job; j != nil && j.aof != nil {
		j.abort()
		s.snap.job = nil
	}
}

// size is how many bytes the files take.
func (a *appendOnly) size() int64 {
	if a.tail == nil {
		return a.base
	}
	return a.base + a.tail.size
}

// rewriteCron begins a rewrite that is due: asked for, needed, or by the growth of the
// files.
func (a *appendOnly) rewriteCron(now time.Duration) {
	s, h := a.srv, &a.rewrites
	if a.rewrite != nil || s.snap.saving() || s.loading != nil || a.suspended {
		return
	}
	growth := a.growth()
	switch {
	case h.scheduled:
	case now < a.retryAt:
		return
	case a.tail == nil:
	case s.cfg.AutoAOFRewritePercentage > 0 && a.err == nil && a.size() > s.cfg.AutoAOFRewriteMinSize &&
		growth >= int64(s.cfg.AutoAOFRewritePercentage):
		s.log.Info().Msgf("Starting automatic rewriting of AOF on %d%% growth", growth)
	default:
		return
	}
	if err := a.beginRewrite(nil); err != nil {
		s.log.Warn().Msgf("Can't rewrite append only file in background: %v", err)
		a.retryAt = now + aofRetry
		h.scheduled, h.failed = false, true
	}
}

// growth is by how many percent the files have grown since the last rewrite.
func (a *appendOnly) growth() int64 {
	return a.size()*100/max(a.rewrites.sizeAfter, 1) - 100
}
