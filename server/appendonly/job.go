package appendonly

import (
	"time"

	"github.com/vedette-ha/vedette/internal/rope"
	"github.com/vedette-ha/vedette/server/internal/diskwait"
	"github.com/vedette-ha/vedette/server/persist/aof"
)

// job is a potentially slow write or fsync of one file, normally run on a goroutine.
type job struct {
	appender  *appender
	write     rope.Buffer // data to append
	end       Place       // position reached when the job succeeds
	exclusive bool        // no other write to the file may run concurrently
	sync      bool        // fsync after writing
	done      func()      // called on the event loop on success; may be nil

	began time.Duration // start of a background job, relative to server start
}

// result is the outcome of a job.
type result struct {
	job      *job
	size     int64 // new file size, if data was written
	took     time.Duration
	writeErr error
	syncErr  error
}

// newWriteJob returns a job that takes ownership of t.buf and writes it.
func (a *File) newWriteJob(t *appender, sync bool) *job {
	j := &job{appender: t, write: t.buf, end: Place{t.cursor.Pos(), a.Inserted}, exclusive: true, sync: sync}
	t.buf, t.spare = t.spare, rope.Buffer{}
	return j
}

// fitsInline reports whether b is short enough to be written on the event loop, and lies wholly in b.Tail.
func fitsInline(b *rope.Buffer) bool { return len(b.Pieces()) == 0 && len(b.Tail) <= maxInlineWrite }

// start runs j on a goroutine, or inline for a small appendfsync always write to a fast disk.
func (a *File) start(j *job) {
	t := j.appender
	if j.sync {
		t.lastSync = a.loop.Mono()
	}
	if j.exclusive {
		t.writing, t.inFlight = true, j.write.Len()
		t.prepareWrite()
	} else {
		t.syncing = true
	}
	log, op := t.log, diskwait.Op{Began: a.loop.Mono(), Bytes: j.write.Len(), Awaited: a.syncAlways() && t == a.active}
	a.Ops.Begin(op)
	if a.syncAlways() && t == a.active && j.exclusive && j.sync && !t.syncing && fitsInline(&j.write) && a.syncsInline() {
		r := j.run(log, func(b *rope.Buffer) error { return a.inlineWriter(log)(b.Tail) })
		a.Ops.End(op)
		a.latency.blocked(r.took)
		a.finishJob(r)
		return
	}
	j.began, a.latency.running = a.loop.Mono(), append(a.latency.running, j)
	a.loop.Go(func() {
		r := j.run(log, func(b *rope.Buffer) error {
			return log.WriteSteps(b, func() { op = a.Ops.Progressed(op, a.loop.Mono()) })
		})
		a.Ops.End(op)
		a.result <- r
		a.loop.Poller.Wake()
	})
}

// inlineWriter returns the function for a write on the event loop. If a quick write blocks, the next
// garbage collection stops all goroutines, including heartbeats. Sentinels in no-loss mode would then take
// a slow disk for a lost host.
func (a *File) inlineWriter(log *aof.Log) func([]byte) error {
	if a.repl.Keeping() || a.syncAlways() {
		return log.Write
	}
	return log.WriteQuick
}

const (
	// Fsync leaves the event loop after two in a row above fastSyncThreshold, or one above outlierThreshold. On a
	// busy host, a single one often includes a wait for a CPU.
	fastSyncThreshold, outlierThreshold = 10 * time.Millisecond, 40 * time.Millisecond
	// FirstDoubts is the number of fast fsyncs required after startup before fsync runs on the event
	// loop.
	FirstDoubts = 8
	// maxReadDelay is the longest average fsync for which key reads may have to wait.
	maxReadDelay = 500 * time.Microsecond
	// readMemory is how long after a key read more of them are expected.
	readMemory = 10 * time.Second
)

// inlineSync is the evidence for [File.syncsInline].
type inlineSync struct {
	fastSyncsNeeded int           // fast fsyncs left before fsync runs inline; see recordLatency
	previous        time.Duration // how long the last fsync took
	readsUntil      time.Duration // until when reads are expected; see NoteRead
}

// NoteRead records a request that need not wait for an fsync, unless that blocks the event loop.
func (a *File) NoteRead() { a.inline.readsUntil = a.loop.TurnMono + readMemory }

// syncsInline decides where fsync runs with appendfsync always. Handing off to a goroutine and back costs
// more than an fsync on a fast disk, and gains nothing if all clients wait for the fsync anyway.
func (a *File) syncsInline() bool {
	return a.inline.fastSyncsNeeded == 0 && (a.Group.Latency() <= maxReadDelay || a.loop.TurnMono >= a.inline.readsUntil)
}

// recordLatency keeps fsync off the event loop while the disk is slow. After a slow fsync, goroutines take
// over until there have been four fast ones per millisecond that it took. A hanging disk therefore stalls the
// event loop only once.
func (s *inlineSync) recordLatency(took time.Duration) {
	s.fastSyncsNeeded = max(s.fastSyncsNeeded-1, 0)
	if took > outlierThreshold || min(took, s.previous) > fastSyncThreshold {
		s.fastSyncsNeeded = max(s.fastSyncsNeeded, int(4*took/time.Millisecond))
	}
	s.previous = took
}

func (j *job) run(log *aof.Log, write func(*rope.Buffer) error) (r result) {
	start := time.Now()
	defer func() { r.took = time.Since(start) }()
	r.job = j
	if j.write.Len() > 0 {
		if r.writeErr = write(&j.write); r.writeErr != nil {
			return r
		}
		r.size = log.Size()
	}
	if j.sync {
		r.syncErr = log.Sync()
	}
	return r
}

// Collect processes the results of finished jobs and of the manifest update. [File.Step] does that too.
func (a *File) Collect() {
	for len(a.result) > 0 {
		a.finishJob(<-a.result)
	}
	if a.publishing() && len(a.rewrite.publishing) > 0 {
		a.published(a.rewrite, <-a.rewrite.publishing)
	}
}

// await blocks the event loop until t has no job in progress.
func (a *File) await(t *appender) {
	for t != nil && (t.writing || t.syncing) {
		a.finishJob(<-a.result)
	}
	// Send the durable replies now, because this may be the last event-loop iteration.
	a.host.Release()
}

// finishJob processes the result of a job.
func (a *File) finishJob(r result) {
	j := r.job
	t := j.appender
	a.measure(r)
	if j.exclusive {
		t.writing, t.inFlight = false, 0
		if j.sync && t == a.active && a.syncAlways() {
			a.inline.recordLatency(r.took)
			a.Group.Took(r.took)
			t.since = a.loop.Mono() // the group commit delay starts when this fsync's clients can write again
			a.host.Took("aof-fsync-always", r.took)
		}
	} else {
		t.syncing = false
	}
	switch {
	case t.closed:
		if !t.writing && !t.syncing {
			t.log.Close()
		}
		return
	case r.writeErr != nil:
		j.write.AppendBuffer(&t.buf)
		t.buf = j.write
		a.writeFailed(t, r.writeErr)
		return
	case r.syncErr != nil:
		a.syncFailed(t, r.syncErr)
		return
	}
	if j.write.Len() > 0 {
		a.recordWritten(t, j.end, r.size)
		t.spare = j.write
		t.spare.Reset()
	}
	if j.sync && t.synced.Before(j.end) {
		t.synced = j.end
	}
	// While the manifest is being replaced, a write to the old file releases no replies: a restart
	// might not load that file.
	if t.releasable.Before(j.end) && (t != a.active || !a.publishing()) {
		t.releasable = j.end
	}
	if t == a.active {
		a.activeJobSucceeded(j)
	}
	if j.done != nil {
		j.done()
	}
}

// activeJobSucceeded updates the AOF state after a successful job on the active file.
func (a *File) activeJobSucceeded(j *job) {
	if j.exclusive {
		a.clearError()
	}
	if a.publishing() {
		return // the new manifest may already have replaced this file
	}
	a.notifySynced()
	if !j.appender.writing {
		a.throttled = false
	}
}

// notifySynced reports the new durable offset to WAITAOF clients and to the master.
func (a *File) notifySynced() {
	if a.active == nil || a.active.synced.At <= a.synced || a.Lost() {
		return
	}
	a.synced = a.active.synced.At
	a.host.Synced()
}
