package appendonly

import (
	"slices"
	"time"

	"github.com/vedette-ha/vedette/server/persist/aof"
)

// job is work on one file that may take long, for a goroutine.
type job struct {
	tail  *tail
	write []byte // appended to the file
	end   Place  // how far the file has come afterwards
	alone bool   // nobody else writes to the file meanwhile
	sync  bool   // whether the file is then flushed
	done  func() // called on the loop when the job has succeeded; may be nil
}

// result is how a job ended.
type result struct {
	job      *job
	size     int64 // of the file, if something was written
	took     time.Duration
	writeErr error
	syncErr  error
}

// jobOf returns the job that writes what was taken from the stream.
func (a *File) jobOf(t *tail, sync bool) *job {
	j := &job{tail: t, write: t.buf, end: Place{t.cursor.Pos(), a.Inserted}, alone: true, sync: sync}
	t.buf = nil
	return j
}

// start runs a job.
func (a *File) start(j *job) {
	t := j.tail
	if j.sync {
		t.lastSync = a.loop.Mono()
	}
	if j.alone {
		t.writing, t.given = true, len(j.write)
	} else {
		t.flushing = true
	}
	log := t.log
	if a.always() && t == a.tail && j.alone && j.sync && !t.flushing && len(j.write) <= directMost && a.doubts == 0 {
		a.ended(j.run(log, log.WriteQuick))
		return
	}
	a.loop.Go(func() {
		a.result <- j.run(log, log.Write)
		a.loop.Poller.Wake()
	})
}

const (
	// quickFlush is how long a flush may take for the loop to wait for the next one itself.
	quickFlush = 10 * time.Millisecond
	// FirstDoubts is how many quick flushes must come before the loop does its first one itself.
	FirstDoubts = 8
)

// judge follows how long the disk takes with appendfsync always. To wake a goroutine, and then
// the loop, takes longer than the flush of a good disk, so the loop writes and flushes itself
// as long as that is quick. After a slow flush goroutines do it, until there have been four
// quick ones for each millisecond that it took: a disk that hangs holds up the loop once.
func (a *File) judge(took time.Duration) {
	a.doubts = max(a.doubts-1, 0)
	if took > quickFlush {
		a.doubts = max(a.doubts, int(4*took/time.Millisecond))
	}
}

func (j *job) run(log *aof.Log, write func([]byte) error) (r result) {
	start := time.Now()
	defer func() { r.took = time.Since(start) }()
	r.job = j
	if len(j.write) > 0 {
		if r.writeErr = write(j.write); r.writeErr != nil {
			return r
		}
		r.size = log.Size()
	}
	if j.sync {
		r.syncErr = log.Sync()
	}
	return r
}

// collect acts on the results of what goroutines have done: jobs, and the new manifest.
func (a *File) collect() {
	for len(a.result) > 0 {
		a.ended(<-a.result)
	}
	if a.publishing() && len(a.rewrite.publishing) > 0 {
		a.published(a.rewrite, <-a.rewrite.publishing)
	}
}

// await waits until no goroutine has a file of t. The server answers nobody meanwhile.
func (a *File) await(t *tail) {
	for t != nil && (t.writing || t.flushing) {
		a.ended(<-a.result)
	}
	a.host.Release() // this may be the last turn
}

// ended acts on the result of a job.
func (a *File) ended(r result) {
	j := r.job
	t := j.tail
	if j.alone {
		t.writing, t.given = false, 0
		if j.sync && t == a.tail && a.always() {
			a.judge(r.took)
			a.Group.Took(r.took)
			a.host.Took("aof-fsync-always", r.took)
		}
	} else {
		t.flushing = false
	}
	switch {
	case t.gone:
		if !t.writing && !t.flushing {
			t.log.Close()
		}
		return
	case r.writeErr != nil:
		t.buf = slices.Concat(j.write, t.buf)
		a.writeFailed(t, r.writeErr)
		return
	case r.syncErr != nil:
		a.syncFailed(t, r.syncErr)
		return
	}
	if len(j.write) > 0 {
		a.wrote(t, j.end, r.size)
		if len(t.buf) == 0 && cap(j.write) <= 4*directMost {
			t.buf = j.write[:0]
		}
	}
	if j.sync && t.synced.Before(j.end) {
		t.synced = j.end
	}
	if t.settled.Before(j.end) && (t != a.tail || !a.publishing()) { // or it may not count any more
		t.settled = j.end
	}
	if t == a.tail {
		a.settled(j)
	}
	if j.done != nil {
		j.done()
	}
}

// settled acts on the success of a job on the files that hold the data set.
func (a *File) settled(j *job) {
	if j.alone {
		a.worksAgain()
	}
	if a.publishing() {
		return // perhaps they do not count any more
	}
	a.tellSynced()
	if !j.tail.writing {
		a.slow = false
	}
}

// tellSynced tells clients in WAITAOF and our master how much is on disk now.
func (a *File) tellSynced() {
	if a.tail == nil || a.tail.synced.At <= a.synced {
		return
	}
	a.synced = a.tail.synced.At
	a.host.Synced()
}
