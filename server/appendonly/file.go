package appendonly

import (
	"errors"
	"path/filepath"
	"strconv"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/rs/zerolog"

	"github.com/vedette-ha/vedette/internal/rope"
	"github.com/vedette-ha/vedette/replication"
	"github.com/vedette-ha/vedette/server/config"
	"github.com/vedette-ha/vedette/server/internal/diskwait"
	"github.com/vedette-ha/vedette/server/loop"
	"github.com/vedette-ha/vedette/server/pace"
	"github.com/vedette-ha/vedette/server/persist"
	"github.com/vedette-ha/vedette/server/persist/aof"
)

// File is the event loop's handle on the AOF, which is a consumer of the replication stream.
//
// New stream data is consumed at the end of each event-loop iteration. With appendfsync everysec or no,
// the event loop writes it inline, which is cheap, and then sends the replies; fsync runs on a
// goroutine. With appendfsync always, an iteration's writes are fsynced before its replies are sent.
// That happens inline while the disk is fast (see syncsInline), and otherwise on a goroutine while
// the replies are held (see [File.Holds]).
type File struct {
	Disk     aof.FS
	Ops      *diskwait.Tracker // the writes and fsyncs that have not returned
	Group    pace.Flushes
	Inserted int // number of AOF-only writes, which are not in the replication stream
	Delayed  int // number of fsyncs that delayed writes

	host Host
	cfg  *config.Config
	log  *zerolog.Logger
	loop *loop.Loop
	repl *replication.Node
	dir  *aof.Folder // nil if the AOF is disabled
	// checked is dir, for the goroutine that checks the files. It stays set after dir has been stopped.
	checked *atomic.Pointer[aof.Folder]

	active     *appender // feeds the manifest's last file; nil if the files do not hold the dataset
	rewrite    *Rewrite  // rewrite in progress, or nil
	result     chan result
	syncTimer  *loop.Timer // triggers the next fsync
	inline     inlineSync
	groupTimer *loop.Timer // bounds the group commit delay; see pace.Flushes

	synced    replication.Offset // replication offset that is durable
	suspended bool               // the dataset is being replaced; see Suspend
	replacing bool               // the files are lost, and a rewrite is due or in progress

	err         error         // last write or fsync error; cleared on recovery
	retryAt     time.Duration // time of the next retry, relative to server start
	rewrites    history
	latency     *diskLatency // a pointer, because File must stay comparable
	sealedSize  int64        // total size of the files that are no longer appended to
	wasComplete bool         // the AOF has held the whole dataset at some time since startup
	throttled   bool         // everysec: the disk is so slow that replies to writes are held
}

// appender feeds one incremental file. It holds a cursor in the replication stream and buffers the data
// that has been consumed but not yet written.
type appender struct {
	cursor *replication.Cursor
	skips  []skipRange // ranges to omit, ahead of the cursor
	log    *aof.Log
	buf    rope.Buffer
	spare  rope.Buffer   // empty; replaces buf when a job takes that
	since  time.Duration // when buf became non-empty, relative to server start
	db     int           // database to SELECT before the next write, or -1

	written       Place         // position written to the file
	synced        Place         // position fsynced
	releasable    Place         // replies to writes up to this position may be sent
	size          int64         // file size in bytes
	writing       bool          // a background write is in progress; new data is only buffered
	inFlight      int           // size of the background write in bytes
	syncing       bool          // an fsync-only job is in progress
	lastSync      time.Duration // when the last fsync started
	closed        bool
	lastTimestamp int64              // last timestamp annotation, in Unix seconds
	annotatedID   replication.ReplID // ID in the last offset annotation, or ""
	batched       bool               // the last offset annotation was made for a checksummed batch
	omitted       int                // bytes of the stream skipped since the last command or offset annotation
	local         bool               // the commands since that annotation differ from the stream
	offsetDirty   bool               // an offset annotation is due; see annotateOffset
	annotatedAt   time.Duration      // when the last one was made, relative to server start

	// lineageID is the replication ID at the last annotation of the replication history (lineage), or
	// "".
	lineageID replication.ReplID
	// skipped is set if the last lineage annotation recorded that a replicated command had failed here.
	skipped bool
}

// skipRange is a range of the replication stream that is omitted from the AOF, either because it
// modifies no data or because a script propagates something different to the AOF.
type skipRange struct {
	at replication.Offset
	n  int
}

// Place is a logical position in the AOF: a replication offset plus a count of AOF-only writes.
type Place struct {
	At       replication.Offset
	Inserted int // see File.Inserted
}

// Before reports whether p is behind q in either component.
func (p Place) Before(q Place) bool { return p.At < q.At || p.Inserted < q.Inserted }

const (
	// maxInlineWrite is the largest write, in bytes, done on the event loop. Larger ones could stall
	// it.
	maxInlineWrite = 256 << 10
	// throttleAfter is how long writes may be buffered for a busy disk before clients get backpressure.
	throttleAfter = 2 * time.Second
	// retryInterval is the delay before a failed operation is retried.
	retryInterval = time.Second
)

// New returns a File with the AOF disabled.
func New(host Host, cfg *config.Config, log *zerolog.Logger, l *loop.Loop, repl *replication.Node) *File {
	a := &File{Disk: aof.Disk{}, Ops: new(diskwait.Tracker), host: host, cfg: cfg, log: log, loop: l, repl: repl, checked: new(atomic.Pointer[aof.Folder]),
		latency: &diskLatency{blocked: func(time.Duration) {}, starting: func() {}}, result: make(chan result, 8), inline: inlineSync{fastSyncsNeeded: FirstDoubts}, rewrites: history{took: -1, space: new(spaceUse)}}
	repl.Stream().OnFraming(a.Skip)
	repl.Stream().OnSeek(func(to replication.Offset, db int) {
		for _, t := range a.appenders() {
			if t != nil {
				a.drainStream(t)
				t.seek(to, db, a.latency.running)
			}
		}
		a.synced = min(a.synced, to)
	})
	return a
}

// On reports whether the AOF directory is open, even if its files are not yet complete.
func (a *File) On() bool { return a.dir != nil }

// Complete reports whether the AOF holds the entire dataset.
func (a *File) Complete() bool { return a.active != nil }

// Was reports whether the AOF has been complete at any time since startup.
func (a *File) Was() bool { return a.wasComplete }

// Synced returns the fsynced replication offset, which is valid only if complete is true.
func (a *File) Synced() (at replication.Offset, complete bool) { return a.synced, a.active != nil }

// Err returns the error that prevents AOF writes, or nil.
func (a *File) Err() error { return a.err }

// open opens the configured AOF directory for writing.
func (a *File) open() (err error) {
	c := a.cfg
	a.dir, err = aof.Take(a.Disk, filepath.Join(c.Dir, c.AppendDirname), c.AppendFilename)
	if err != nil {
		return err
	}
	log := *a.log
	a.dir.OnKept(func(dir string) {
		log.Warn().Str("dir", dir).Msg("Keeping AOF data that this server no longer uses: delete it unless you need it")
	})
	a.dir.Inherit(a.checked.Load())
	a.checked.Store(a.dir)
	return nil
}

// newAppender returns an appender that feeds log from the current end of the replication stream. log
// may be nil if the file is still being created.
func (a *File) newAppender(log *aof.Log) *appender {
	stream := a.repl.Stream()
	stream.Activate()
	at := stream.Offset()
	cursor, ok := stream.Open(at)
	if !ok {
		panic("server: cannot open the replication stream at its current offset")
	}
	here := Place{at, a.Inserted}
	return &appender{cursor: cursor, log: log, written: here, synced: here, releasable: here, db: a.host.StreamDB()}
}

// appenders returns the active appender and the rewrite's appender. Either may be nil.
func (a *File) appenders() [2]*appender {
	if a.rewrite != nil {
		return [2]*appender{a.active, a.rewrite.appender}
	}
	return [2]*appender{a.active}
}

// Follows reports whether writes are being appended to any incremental file.
func (a *File) Follows() bool { return a.appenders() != [2]*appender{} }

// Step does the AOF work of one event-loop iteration. It runs before replies are sent.
func (a *File) Step() {
	if a.dir == nil {
		return
	}
	a.Collect()
	shared := a.needsOffsets()
	for _, t := range a.appenders() {
		if t != nil && (t.cursor.Lag() > 0 || t.buf.Len() > 0 || t.offsetDirty && shared || t == a.active && a.syncPending()) {
			a.drainStream(t)
			if shared && a.offsetDue(t) {
				a.annotateOffset(t, false)
			}
			a.write(t)
		}
	}
}

// dropWaiting disconnects the clients whose replies are waiting for a failed AOF, so that their writes
// are never acknowledged as durable.
func (a *File) dropWaiting() {
	a.throttled = false
	if a.syncAlways() && a.err == nil { // otherwise no reply is waiting for an fsync
		a.host.DropWaiting()
	}
}

// appendTime appends a timestamp annotation. now is in Unix seconds.
func appendTime(b []byte, now int64) []byte {
	return append(strconv.AppendInt(append(b, "#TS:"...), now, 10), "\r\n"...)
}

// write writes t.buf to the file, inline or as a job, unless a background write is in progress.
func (a *File) write(t *appender) {
	switch {
	case t.writing:
		a.checkWriteDelay(t)
		return
	case t.log == nil || t == a.active && a.err != nil:
		return
	case t == a.active && a.syncAlways():
		if !a.syncPending() || a.publishing() {
			return
		}
		if t.buf.Len() == 0 || !a.waitForGroup(a.loop.Mono()-t.since) { // no group commit delay if only readers wait
			a.latency.starting()
			a.start(a.newWriteJob(t, a.Flushes()))
		}
		return
	case t.buf.Len() == 0:
		return
	case t != a.active && t.batched && a.publishing(): // a listed file may have only one unsynced batch
		return
	case t != a.active && t.batched && a.cfg.AOFIncrementalFsync && t.written.At-t.synced.At >= persist.FsyncEvery:
		a.start(a.newWriteJob(t, true)) // commits would queue behind one large fsync at the end of the rewrite
		return
	case !fitsInline(&t.buf) || t.syncing: // a concurrent fsync can block the write
		a.start(a.newWriteJob(t, false))
		return
	}
	start := a.loop.Mono()
	op := diskwait.Op{Began: start, Awaited: true}
	a.Ops.Begin(op)
	t.prepareWrite()
	err := a.inlineWriter(t.log)(t.buf.Tail)
	if a.Ops.End(op); err != nil {
		a.writeFailed(t, err)
		return
	}
	took := a.loop.Mono() - start
	a.host.Took("aof-write", took)
	a.latency.blocked(took)
	t.buf.Reset()
	a.recordWritten(t, Place{t.cursor.Pos(), a.Inserted}, t.log.Size())
}

// syncAlways reports whether replies are held until their writes are fsynced.
func (a *File) syncAlways() bool {
	return a.cfg.AppendFsync == config.FsyncAlways && a.active != nil
}

// syncPending reports whether, with appendfsync always, some writes still need to be written or
// fsynced.
func (a *File) syncPending() bool {
	return a.syncAlways() && (a.active.buf.Len() > 0 || a.active.synced.Before(a.active.written) && a.Flushes())
}

// Flushes reports whether fsync is currently enabled. no-appendfsync-on-rewrite disables it while a
// snapshot keeps the disk busy.
func (a *File) Flushes() bool {
	return a.cfg.AppendFsync != config.FsyncNo && !(a.cfg.NoAppendFsyncOnRewrite && a.host.Saving())
}

// recordWritten records the written position and the file size, and schedules the everysec fsync.
func (a *File) recordWritten(t *appender, end Place, size int64) {
	t.written, t.size = end, size
	if a.syncTimer == nil && a.cfg.AppendFsync == config.FsyncEverySec {
		due := t.lastSync + time.Second - a.loop.Mono()
		a.syncTimer = a.loop.After(max(due, 0), a.startSync)
	}
}

// startSync starts a background fsync of each file with unsynced data, or retries shortly if it cannot.
func (a *File) startSync() {
	a.loop.Cancel(a.syncTimer)
	a.syncTimer = nil
	again := false
	for _, t := range a.appenders() {
		switch {
		case t == nil || t.log == nil || !t.synced.Before(t.written) || t == a.active && a.err != nil:
		case t.writing || t.syncing || !a.Flushes():
			again = true
		default:
			a.start(&job{appender: t, end: t.written, sync: true})
		}
	}
	if again {
		a.syncTimer = a.loop.After(10*time.Millisecond, a.startSync)
	}
}

// Hasten fsyncs ahead of schedule, repeatedly, until the replication offset end is durable.
func (a *File) Hasten(end replication.Offset) {
	// With appendfsync always, an fsync is already due.
	if a.active == nil || a.err != nil || a.synced >= end || a.syncAlways() || !a.Flushes() {
		return
	}
	a.startSync()
	a.loop.After(time.Millisecond, func() { a.Hasten(end) })
}

// checkWriteDelay logs and starts throttling writers once data has been buffered for throttleAfter.
func (a *File) checkWriteDelay(t *appender) {
	if t != a.active || a.throttled || a.syncAlways() || t.buf.Len() == 0 || a.loop.TurnMono-t.since < throttleAfter {
		return
	}
	a.throttled = true
	a.Delayed++
	a.log.Info().Msg("Asynchronous AOF fsync is taking too long (disk is busy?). " +
		"Clients that write are blocked until the disk catches up.")
}

// Buffered returns the number of bytes waiting to be written.
func (a *File) Buffered() int {
	if a.active == nil {
		return 0
	}
	return a.active.buf.Len() + a.active.inFlight
}

// isDiskFull reports whether err means that the disk is out of space. No data is lost in that case, and
// appending can resume once space is available.
func isDiskFull(err error) bool {
	return errors.Is(err, syscall.ENOSPC) || errors.Is(err, syscall.EDQUOT) || errors.Is(err, syscall.EFBIG)
}

// writeFailed handles a write error by rejecting further write commands. If the disk is merely full,
// the unwritten data is kept for a retry.
func (a *File) writeFailed(t *appender, err error) {
	if t != a.active {
		a.cancelRewrite(err)
		return
	}
	if a.err == nil {
		a.log.Warn().Msgf("Error writing to the AOF file: %v", err)
	}
	a.fail(err)
	if !isDiskFull(err) {
		a.abandon()
	}
}

// syncFailed abandons the file after an fsync error. The kernel reports a writeback error only once, so
// a successful retry would prove nothing.
func (a *File) syncFailed(t *appender, err error) {
	if t != a.active {
		a.cancelRewrite(err)
		return
	}
	a.log.Warn().Msgf("Fail to fsync the AOF file: %v. It may be incomplete and will be rewritten", err)
	a.fail(err)
	a.abandon()
}

func (a *File) fail(err error) {
	a.dropWaiting()
	a.err, a.retryAt = err, a.loop.Mono()+retryInterval
	a.host.ErrChanged()
}

// clearError clears the AOF error, so that write commands are accepted again.
func (a *File) clearError() {
	if a.err == nil {
		return
	}
	a.log.Warn().Msg("AOF write error looks solved. The AOF file can be written again.")
	a.err = nil
	a.host.ErrChanged()
}

// abandon stops appending to the current files. A rewrite must replace them.
func (a *File) abandon() {
	a.sealedSize = a.size()
	a.closeAppender(a.active)
	a.active = nil
}

// closeAppender closes t's cursor and file. If a job is using the file, finishJob closes it instead.
func (a *File) closeAppender(t *appender) {
	if t == nil || t.closed {
		return
	}
	t.cursor.Close()
	t.closed = true
	if t.log != nil && !t.writing && !t.syncing {
		t.log.Close()
	}
}

// Cron retries failed writes and starts rewrites that are due.
func (a *File) Cron() {
	if a.dir == nil && !a.rewrites.scheduled { // BGREWRITEAOF works without appendonly, too
		return
	}
	a.noticeLoss()
	a.limitUnwritten()
	now := a.loop.Mono()
	if t := a.active; a.err != nil && t != nil && !a.replacing && !t.writing && now >= a.retryAt {
		a.retryAt = now + retryInterval
		a.start(a.newWriteJob(t, true))
	}
	a.rewriteCron(now)
}
