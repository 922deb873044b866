package appendonly

import (
	"errors"

	"github.com/vedette-ha/vedette/replication"
	"github.com/vedette-ha/vedette/server/persist"
	"github.com/vedette-ha/vedette/server/persist/aof"
)

// This file handles the AOF while the dataset is replaced, by a full sync or a restore. The old files stay
// untouched, so a crash recovers the old dataset. An RDB of the new dataset becomes the new base file.

// Suspend fsyncs the AOF and stops appending until Resume. The returned function, which is safe to call
// from any goroutine, hard-links the received RDB at path as the next base file. No rewrite may be in
// progress.
func (a *File) Suspend() (keep func(path string)) {
	if a.dir == nil {
		return func(string) {}
	}
	a.rewrites.scheduled = false // Resume creates a new base file anyway
	_ = a.syncNow()              // errors are already logged
	a.abandon()
	a.suspended = true
	disk, dir := a.Disk, a.dir
	return func(path string) {
		temp := dir.Path(dir.TempBase())
		_ = disk.Remove(temp)
		_ = disk.Link(path, temp) // on failure, a rewrite creates the base file
	}
}

// Resume starts a new AOF from the current dataset. changed is true if the dataset no longer matches
// the received RDB.
func (a *File) Resume(changed bool) {
	if !a.suspended {
		return
	}
	a.suspended, a.retryAt = false, 0
	if a.dir == nil || a.repl.IsMaster() || changed {
		return // Cron will start a rewrite
	}
	r := &Rewrite{form: aof.RDB}
	a.startRewrite(r, nil)
	// If the hard link to the received RDB is missing, this rewrite fails and Cron starts another.
	a.BaseEnded(r, nil)
}

// Rebuild is like Resume for a master, and calls done once the new AOF is on disk or has failed. linked
// is true if the function returned by Suspend was given an RDB of the current dataset. After a failure,
// [File.Err] is set until a later rewrite succeeds. No snapshot may be in progress.
func (a *File) Rebuild(linked bool, done func(error)) {
	a.suspended = false
	if a.dir == nil {
		done(nil)
		return
	}
	b := &rebuild{linked: linked && a.form() == aof.RDB, done: done}
	if b.linked {
		r := &Rewrite{form: aof.RDB, rebuild: b}
		a.startRewrite(r, nil)
		a.BaseEnded(r, nil)
		return
	}
	if err := a.beginRewrite(nil); err != nil {
		a.endRebuild(b, err)
		return
	}
	a.rewrite.rebuild = b
}

// Release closes the directory that [File.Find] has opened, and leaves its files as they are.
func (a *File) Release() {
	if a.dir != nil {
		a.dir.Close()
		a.dir = nil
		a.checked.Store(nil)
	}
}

// Reopen undoes Release for a full sync, which must call Suspend next.
func (a *File) Reopen() error {
	if a.dir != nil || !a.cfg.AppendOnly {
		return nil
	}
	return a.open()
}

// ScheduleRewrite has Cron start a rewrite.
func (a *File) ScheduleRewrite() { a.rewrites.scheduled = true }

// rebuild holds the arguments of Rebuild.
type rebuild struct {
	linked bool
	done   func(error)
}

// endRebuild handles the outcome of b's rewrite. b may be nil.
func (a *File) endRebuild(b *rebuild, err error) {
	switch {
	case b == nil:
	case err == nil:
		b.done(nil)
	case b.linked && !errors.Is(err, persist.ErrAborted):
		a.Rebuild(false, b.done) // the file system may not support hard links
	default:
		a.fail(err)
		b.done(err)
	}
}

// Applied is called with bytes from the master that will be stored at offset at in the local
// replication stream. If framing is set, they modify no data and are omitted from the AOF.
func (a *File) Applied(at replication.Offset, p []byte, framing bool) {
	if a.dir == nil || len(p) == 0 {
		return
	}
	switch {
	case framing:
		a.Skip(at, len(p))
	case p[0] != '*':
		a.fail(errors.New("the master sent commands that cannot be stored in an AOF"))
		a.abandon()
	}
}
