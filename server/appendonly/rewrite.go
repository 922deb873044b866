package appendonly

import (
	"context"
	"errors"
	"io"
	"os"
	"time"

	"github.com/vedette-ha/vedette/internal/resp"
	"github.com/vedette-ha/vedette/server/loader"
	"github.com/vedette-ha/vedette/server/persist"
	"github.com/vedette-ha/vedette/server/persist/aof"
)

// Rewrite is a new base on its way: one more consumer of the snapshot. An increment that
// continues it begins in the turn in which the snapshot does.
//
// Until both are complete every write goes to the old files as before, and to the new
// increment, too. Then one new manifest replaces the old files by the new ones: whenever the
// server dies, it finds the one or the other.
type Rewrite struct {
	tail       *tail // of the new increment
	form       aof.Form
	size       int64      // of the base
	complete   bool       // the base is complete, and only the end of the increment is missing
	publishing chan error // gets the result once the manifest is being replaced; nil before
}

// history is what INFO says about rewrites.
type history struct {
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

// RewriteCommand is BGREWRITEAOF. In a transaction the rewrite begins later.
func (a *File) RewriteCommand(o *resp.Writer, inExec bool) error {
	switch {
	case a.rewrite != nil:
		return errRewriting
	case a.host.Saving() || a.repl.Loads() || inExec:
		a.rewrites.scheduled = true
		o.Status("Background append only file rewriting scheduled")
		return nil
	}
	if err := a.rewriteNow(); err != nil {
		a.log.Warn().Msgf("Can't rewrite append only file in background: %s", loader.LogLines(err)[0])
		if !a.cfg.AppendOnly {
			a.stop()
		}
		return errRewriteFailed
	}
	o.Status("Background append only file rewriting started")
	return nil
}

// rewriteNow begins a rewrite for a client, who is told if the folder takes no new file.
func (a *File) rewriteNow() error {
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
func (a *File) beginRewrite(log *aof.Log) error {
	if a.folder == nil { // BGREWRITEAOF without appendonly: files with the present data, and no more
		if err := a.open(); err != nil {
			return err
		}
	}
	r := &Rewrite{form: a.form()}
	if err := a.host.BeginBase(r); err != nil {
		return err
	}
	a.startRewrite(r, log)
	a.log.Info().Msgf("Background append only file rewriting started by pid %d", os.Getpid())
	return nil
}

// form is how bases are written.
func (a *File) form() aof.Form {
	if a.cfg.AOFUseRDBPreamble {
		return aof.RDB
	}
	return aof.Commands
}

// inForm returns what writes the snapshot of encode in a form. Commands begin with the time,
// where that is wanted.
func (a *File) inForm(form aof.Form) func(w io.Writer, encode func(io.Writer) error) error {
	var at []byte
	if a.cfg.AOFTimestampEnabled {
		at = appendTime(nil, a.loop.TurnWall/1000)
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

// startRewrite takes what follows a base of the data as it is now into log: see beginRewrite.
func (a *File) startRewrite(r *Rewrite, log *aof.Log) {
	r.tail, a.rewrite = a.follow(nil), r
	a.rewrites.scheduled = false
	a.rewrites.began = a.loop.Mono()
	a.rewrites.count++
	if log != nil {
		a.incrementBegun(r, log, nil)
		return
	}
	folder := a.folder
	a.loop.Go(func() {
		log, err := folder.Begin()
		if !a.loop.Post(func() { a.incrementBegun(r, log, err) }) && err == nil {
			log.Close()
			folder.Discard(log)
		}
	})
}

func (a *File) incrementBegun(r *Rewrite, log *aof.Log, err error) {
	switch {
	case a.rewrite != r:
		if err == nil {
			log.Close()
			a.discard(log)
		}
	case err != nil:
		a.cancelRewrite(err)
	default:
		a.log.Info().Msgf("Creating AOF incr file %s on background rewrite", log.Entry.Name)
		r.tail.log = log
		a.completeRewrite(r)
	}
}

// cancelRewrite ends the rewrite early.
func (a *File) cancelRewrite(err error) {
	r := a.rewrite
	if r == nil {
		return
	}
	a.rewriteFailed(r, err)
	a.host.GiveUpBase(r)
}

// BaseWriter returns the work of the snapshot's goroutine: it makes the base of what encode writes.
func (a *File) BaseWriter(r *Rewrite) func(encode func(io.Writer) error) error {
	folder, log, write := a.folder, *a.log, a.inForm(r.form)
	every := int64(0)
	if a.cfg.AOFIncrementalFsync {
		every = persist.FsyncEvery
	}
	return func(encode func(io.Writer) error) error {
		size, err := folder.Create(folder.TempBase(), every, func(w io.Writer) error { return write(w, encode) })
		if err != nil {
			return err
		}
		r.size = size
		log.Info().Msgf("Successfully created the temporary AOF base file %s", folder.TempBase())
		return nil
	}
}

// BaseEnded continues the rewrite when its base is written, or ends it when that failed.
func (a *File) BaseEnded(r *Rewrite, err error) {
	if a.rewrite != r {
		return // given up
	}
	if err != nil {
		a.rewriteFailed(r, err)
		return
	}
	a.log.Info().Msg("Background AOF rewrite terminated with success")
	r.complete = true
	a.completeRewrite(r)
}

// completeRewrite brings the new increment to disk when base and increment are there. What
// comes from then on is little.
func (a *File) completeRewrite(r *Rewrite) {
	t := r.tail
	if !r.complete || t.log == nil {
		return
	}
	if t.writing {
		a.loop.After(time.Millisecond, func() {
			if a.rewrite == r {
				a.completeRewrite(r)
			}
		})
		return
	}
	if a.take(t); a.repl.RecordsLineage() {
		a.noteHistory(t, false) // a base of commands has no position of its own
	}
	j := a.jobOf(t, true)
	j.done = func() { a.publish(r) }
	a.start(j)
}

// publishing reports whether the old files may stop counting at any moment.
func (a *File) publishing() bool { return a.rewrite != nil && a.rewrite.publishing != nil }

// publish replaces the old files by the new ones.
func (a *File) publish(r *Rewrite) {
	folder, log := a.folder, r.tail.log
	r.publishing = make(chan error, 1)
	a.loop.Go(func() {
		_, err := folder.Publish(folder.TempBase(), r.form, log)
		r.publishing <- err
		a.loop.Poller.Wake()
	})
}

func (a *File) published(r *Rewrite, err error) {
	if err != nil {
		a.rewriteFailed(r, err)
		if errors.Is(err, aof.ErrUncertain) && a.tail != nil {
			a.syncFailed(a.tail, err)
		}
		return
	}
	h := &a.rewrites
	a.rewrite = nil
	a.closeTail(a.tail)
	a.tail, a.was = r.tail, true
	h.took, h.failed, h.failures = int64((a.loop.Mono()-h.began)/time.Second), false, 0
	a.base = r.size
	h.sizeAfter = a.size()
	a.worksAgain()
	a.synced = min(a.synced, a.tail.synced.At-1) // a full synchronization may have moved the offset back
	a.tellSynced()
	if !a.always() { // what came while the manifest was written
		a.flush()
	}
	a.host.Rewritten()
	a.log.Info().Msg("Background AOF rewrite finished successfully")
	a.dropHistory()
	if !a.cfg.AppendOnly {
		a.stop()
	}
}

// rewriteFailed goes on with the old files, if there are any that hold the data set.
func (a *File) rewriteFailed(r *Rewrite, err error) {
	h := &a.rewrites
	a.rewrite = nil
	a.closeTail(r.tail)
	a.discard(r.tail.log)
	if errors.Is(err, persist.ErrAborted) || errors.Is(err, context.Canceled) {
		a.log.Warn().Msg("Background AOF rewrite aborted") // on purpose: INFO keeps how the last one ended
	} else {
		h.took, h.failed = int64((a.loop.Mono()-h.began)/time.Second), true
		h.failures++
		a.log.Warn().Msgf("Background AOF rewrite failed: %v", err)
	}
	a.retryAt = a.loop.Mono() + min(retryAfter<<min(h.failures, 10), time.Minute)
	if !a.cfg.AppendOnly && a.tail == nil {
		a.stop()
	}
}

// discard deletes the increment of a rewrite that has failed: it may be large, and the disk full.
func (a *File) discard(log *aof.Log) {
	if folder := a.folder; folder != nil && log != nil {
		a.loop.Go(func() { folder.Discard(log) })
	}
}

// dropHistory deletes the files that have been replaced.
func (a *File) dropHistory() {
	if a.cfg.AOFDisableAutoGC {
		return
	}
	folder, log := a.folder, *a.log
	a.loop.Go(func() {
		if err := folder.DropHistory(); err != nil {
			log.Warn().Err(err).Msg("Old files of the AOF could not be deleted, the next rewrite tries again")
		}
	})
}

// Postpone gives up a rewrite that is under way. It begins again later.
func (a *File) Postpone() {
	if a.rewrite != nil {
		a.cancelRewrite(persist.ErrAborted)
		a.rewrites.scheduled = true
	}
}

// size is how many bytes the files take.
func (a *File) size() int64 {
	if a.tail == nil {
		return a.base
	}
	return a.base + a.tail.size
}

// rewriteCron begins a rewrite that is due: asked for, needed, or by the growth of the
// files.
func (a *File) rewriteCron(now time.Duration) {
	h := &a.rewrites
	if a.rewrite != nil || a.host.Saving() || a.host.Loading() || a.repl.Loads() || a.suspended {
		return
	}
	growth := a.growth()
	switch {
	case h.scheduled:
	case now < a.retryAt:
		return
	case a.tail == nil:
	case a.cfg.AutoAOFRewritePercentage > 0 && a.err == nil && a.size() > a.cfg.AutoAOFRewriteMinSize &&
		growth >= int64(a.cfg.AutoAOFRewritePercentage):
		a.log.Info().Msgf("Starting automatic rewriting of AOF on %d%% growth", growth)
	default:
		return
	}
	if err := a.beginRewrite(nil); err != nil {
		a.log.Warn().Msgf("Can't rewrite append only file in background: %v", err)
		a.retryAt = now + retryAfter
		h.scheduled, h.failed = false, true
	}
}

// growth is by how many percent the files have grown since the last rewrite.
func (a *File) growth() int64 {
	return a.size()*100/max(a.rewrites.sizeAfter, 1) - 100
}
