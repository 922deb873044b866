package appendonly

import (
	"context"
	"errors"
	"io"
	"math/rand/v2"
	"os"
	"time"

	"github.com/vedette-ha/vedette/internal/resp"
	"github.com/vedette-ha/vedette/server/internal/bulkio"
	"github.com/vedette-ha/vedette/server/loader"
	"github.com/vedette-ha/vedette/server/persist"
	"github.com/vedette-ha/vedette/server/persist/aof"
)

// Rewrite is an AOF rewrite in progress. It writes a snapshot to a new base file, and starts a new
// incremental file in the same event-loop iteration as the snapshot.
//
// Until both are complete, every write goes to the old and the new incremental file. A new manifest
// then switches to the new files atomically, so a crash at any point leaves one complete set.
type Rewrite struct {
	appender   *appender // feeds the new incremental file
	form       aof.Form
	size       int64      // size of the base file in bytes
	complete   bool       // the base file has been written
	publishing chan error // receives the result of the manifest update; nil until that starts
	rebuild    *rebuild   // set if Rebuild started this rewrite
}

// history holds the AOF rewrite statistics for INFO.
type history struct {
	count     int
	failures  int // consecutive failed rewrites
	began     time.Duration
	took      int64 // duration of the last rewrite in seconds, or -1
	failed    bool
	scheduled bool
	sizeAfter int64     // total AOF size after the last rewrite
	space     *spaceUse // a pointer, because File must stay comparable
}

var (
	errRewriting     = resp.Errorf("ERR Background append only file rewriting already in progress")
	errRewriteFailed = resp.Errorf("ERR Can't execute an AOF background rewriting. Please check the server logs for more information.")
)

// RewriteCommand implements BGREWRITEAOF. Inside a transaction, the rewrite is only scheduled.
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

// rewriteNow starts a rewrite for a client. It creates the incremental file synchronously, so that the
// client sees any error.
func (a *File) rewriteNow() error {
	if a.dir == nil {
		if err := a.open(); err != nil {
			return err
		}
	}
	log, err := a.dir.Begin()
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

// beginRewrite starts a snapshot of the current dataset. log is the new incremental file; if it is nil,
// one is created in the background.
func (a *File) beginRewrite(log *aof.Log) error {
	if a.dir == nil { // BGREWRITEAOF with appendonly no writes a one-off AOF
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

// form returns the configured format for base files.
func (a *File) form() aof.Form {
	if a.cfg.AOFUseRDBPreamble {
		return aof.RDB
	}
	return aof.Commands
}

// baseEncoder returns a function that writes encode's snapshot in the given format. The command format
// starts with a timestamp annotation, if enabled.
func (a *File) baseEncoder(form aof.Form) func(w io.Writer, encode func(io.Writer) error) error {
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

// startRewrite starts capturing the writes that follow the snapshot into log; see beginRewrite.
func (a *File) startRewrite(r *Rewrite, log *aof.Log) {
	r.appender, a.rewrite = a.newAppender(nil), r
	a.rewrites.scheduled = false
	a.rewrites.began = a.loop.Mono()
	a.rewrites.count++
	a.rewrites.space.started++
	if log != nil {
		a.incrFileCreated(r, log, nil)
		return
	}
	dir := a.dir
	a.loop.Go(func() {
		log, err := dir.Begin()
		if !a.loop.Post(func() { a.incrFileCreated(r, log, err) }) && err == nil {
			log.Close()
			dir.Discard(log)
		}
	})
}

func (a *File) incrFileCreated(r *Rewrite, log *aof.Log, err error) {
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
		r.appender.log = log
		a.completeRewrite(r)
	}
}

// cancelRewrite aborts the rewrite in progress, if any.
func (a *File) cancelRewrite(err error) {
	r := a.rewrite
	if r == nil {
		return
	}
	a.rewriteFailed(r, err)
	a.host.GiveUpBase(r)
}

// BaseWriter returns the function that the snapshot goroutine calls to write encode's output to the
// temporary base file.
func (a *File) BaseWriter(r *Rewrite) func(encode func(io.Writer) error) error {
	dir, log, write := a.dir, *a.log, a.baseEncoder(r.form)
	syncInterval, guard := int64(0), a.rewrites.space.newGuard()
	if a.cfg.AOFIncrementalFsync {
		syncInterval = persist.FsyncEvery
	}
	return func(encode func(io.Writer) error) error {
		size, err := dir.Create(dir.TempBase(), syncInterval, func(w io.Writer) error { return write(guard(w), encode) })
		if err != nil {
			return err
		}
		r.size = size
		log.Info().Msgf("Successfully created the temporary AOF base file %s", dir.TempBase())
		return nil
	}
}

// BaseEnded continues the rewrite after its base file is written, or fails it if err is not nil.
func (a *File) BaseEnded(r *Rewrite, err error) {
	if a.rewrite != r {
		return // the rewrite was canceled
	}
	if err != nil {
		a.rewriteFailed(r, err)
		return
	}
	a.log.Info().Msg("Background AOF rewrite terminated with success")
	r.complete = true
	a.completeRewrite(r)
}

// completeRewrite fsyncs the new incremental file once it and the base file are ready, and then
// publishes them. This leaves little data to sync after the switch.
func (a *File) completeRewrite(r *Rewrite) {
	t := r.appender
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
	if a.drainStream(t); a.repl.RecordsLineage() || t.offsetDirty && a.needsOffsets() {
		a.annotateOffset(t, false) // a base file in command format stores no offset
	}
	j := a.newWriteJob(t, true)
	j.done = func() { a.publish(r) }
	a.start(j)
}

// publishing reports whether the manifest is being replaced, so that the old files may become obsolete
// at any moment.
func (a *File) publishing() bool { return a.rewrite != nil && a.rewrite.publishing != nil }

// publish writes the manifest that switches to the new files, in the background.
func (a *File) publish(r *Rewrite) {
	dir, log := a.dir, r.appender.log
	r.publishing = make(chan error, 1)
	a.loop.Go(func() {
		_, err := dir.Publish(dir.TempBase(), r.form, log)
		r.publishing <- err
		a.loop.Poller.Wake()
	})
}

func (a *File) published(r *Rewrite, err error) {
	if err != nil {
		a.rewriteFailed(r, err)
		if errors.Is(err, aof.ErrUncertain) && a.active != nil {
			a.syncFailed(a.active, err)
		}
		return
	}
	h := &a.rewrites
	a.rewrite = nil
	a.closeAppender(a.active)
	a.active, a.wasComplete, a.replacing = r.appender, true, false
	h.took, h.failed, h.failures = int64((a.loop.Mono()-h.began)/time.Second), false, 0
	if a.sealedSize = r.size; r.size == 0 { // the base file is a link to a received RDB
		a.measureSealedFiles(a.active.log)
	}
	h.sizeAfter = a.size()
	h.space.published++
	a.clearError()
	a.synced = min(a.synced, a.active.synced.At-1) // a full sync may have moved the offset back
	a.notifySynced()
	if !a.syncAlways() { // fsync the writes that arrived during the manifest update
		a.startSync()
	}
	a.host.Rewritten()
	a.log.Info().Msg("Background AOF rewrite finished successfully")
	a.dropHistory()
	if !a.cfg.AppendOnly {
		a.stop()
	}
	a.endRebuild(r.rebuild, nil)
}

// rewriteFailed cleans up after a failed rewrite and backs off. The old files, if any, stay in use.
func (a *File) rewriteFailed(r *Rewrite, err error) {
	h := &a.rewrites
	a.rewrite = nil
	a.closeAppender(r.appender)
	a.discard(r.appender.log)
	if errors.Is(err, persist.ErrAborted) || errors.Is(err, context.Canceled) {
		a.log.Warn().Msg("Background AOF rewrite aborted") // not a failure: INFO keeps the previous status
	} else {
		h.took, h.failed = int64((a.loop.Mono()-h.began)/time.Second), true
		h.failures++
		a.log.Warn().Msgf("Background AOF rewrite failed: %v", err)
		a.replacementFailed(err)
	}
	a.retryAt = a.loop.Mono() + min(retryInterval<<min(h.failures, 10), time.Minute)
	if !a.cfg.AppendOnly && a.active == nil {
		a.stop()
	}
	a.endRebuild(r.rebuild, err)
}

// discard deletes the incremental file of a failed rewrite, since it may be large and the disk full.
func (a *File) discard(log *aof.Log) {
	if dir := a.dir; dir != nil && log != nil {
		a.deleteInBackground(func() { dir.Discard(log) })
	}
}

// dropHistory deletes the files that have been replaced.
func (a *File) dropHistory() {
	if a.cfg.AOFDisableAutoGC {
		return
	}
	dir, log := a.dir, *a.log
	a.deleteInBackground(func() {
		var paths []string
		for _, e := range dir.Manifest().History {
			paths = append(paths, dir.Path(e.Name))
		}
		defer bulkio.Pin(paths...).Free(a.loop.Context())
		if err := dir.DropHistory(); err != nil {
			log.Warn().Err(err).Msg("Failed to delete old AOF files; the next rewrite will retry")
		}
	})
}

// Postpone aborts the rewrite in progress and schedules it to start again. If its manifest is already
// being written, Postpone waits for that instead, because a restart may load the new files.
func (a *File) Postpone() {
	a.awaitPublishing()
	if a.rewrite != nil {
		a.cancelRewrite(persist.ErrAborted)
		a.rewrites.scheduled = true
	}
}

// awaitPublishing blocks the event loop until the manifest is not being replaced.
func (a *File) awaitPublishing() {
	if a.publishing() {
		a.published(a.rewrite, <-a.rewrite.publishing)
	}
}

// size returns the total size of the AOF in bytes.
func (a *File) size() int64 {
	if a.active == nil {
		return a.sealedSize
	}
	return a.sealedSize + a.active.size
}

// rewriteCron starts a rewrite if one is scheduled, the AOF is incomplete, or it has grown past the
// automatic rewrite threshold.
func (a *File) rewriteCron(now time.Duration) {
	h := &a.rewrites
	if a.rewrite != nil || a.host.Saving() || a.host.Loading() || a.repl.Loads() || a.suspended {
		return
	}
	growth, percentage, minSize := a.growth(), int64(a.cfg.AutoAOFRewritePercentage), a.cfg.AutoAOFRewriteMinSize
	if a.repl.RecordsLineage() {
		percentage, minSize = jitter(percentage, minSize, a.loop.Started.Add(h.began), a.cfg.Port)
	}
	switch {
	case h.scheduled:
	case now < a.retryAt:
		return
	case a.active == nil, a.replacing:
	case percentage > 0 && a.err == nil && a.size() > minSize && growth >= percentage:
		a.log.Info().Msgf("Starting automatic rewriting of AOF on %d%% growth", growth)
	default:
		return
	}
	if err := a.beginRewrite(nil); err != nil {
		a.log.Warn().Msgf("Can't rewrite append only file in background: %v", err)
		a.retryAt = now + retryInterval
		h.scheduled, h.failed = false, true
	}
}

// jitter varies the rewrite thresholds by up to a quarter, because the AOFs of a replica set grow in step. The
// percentage only falls, since disks are sized for it. The seed is the time of the last rewrite or the start,
// so that simulations are reproducible.
func jitter(percentage, minSize int64, last time.Time, port int) (int64, int64) {
	r := rand.New(rand.NewPCG(uint64(last.UnixNano()), uint64(port)))
	return percentage - r.Int64N(percentage/4+1), max(minSize, minSize+r.Int64N(minSize/4+1))
}

// growth returns the percentage by which the AOF has grown since the last rewrite.
func (a *File) growth() int64 {
	return a.size()*100/max(a.rewrites.sizeAfter, 1) - 100
}
