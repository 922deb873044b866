package appendonly

import (
	"errors"

	"github.com/vedette-ha/vedette/replication"
	"github.com/vedette-ha/vedette/server/persist/aof"
)

// The append-only file of a replica. While another data set comes from the master the old
// files stay as they are: a server that dies has the old one. The snapshot that was
// received becomes the new base.

// Suspend brings the files to disk and takes nothing more until resume. keep, called on
// any goroutine, keeps the received snapshot at path for that. No rewrite may be under way.
func (a *File) Suspend() (keep func(path string)) {
	if a.folder == nil {
		return func(string) {}
	}
	a.rewrites.scheduled = false // resume makes a new base anyhow
	_ = a.flushNow()             // has logged why
	a.abandon()
	a.suspended = true
	disk, folder := a.Disk, a.folder
	return func(path string) {
		temp := folder.Path(folder.TempBase())
		_ = disk.Remove(temp)
		_ = disk.Link(path, temp) // if this fails, a rewrite makes the base
	}
}

// Resume begins new files with the data set as it is now. changed says that it is not what was
// received any more.
func (a *File) Resume(changed bool) {
	if !a.suspended {
		return
	}
	a.suspended, a.retryAt = false, 0
	if a.folder == nil || a.repl.IsMaster() || changed {
		return // cron begins a rewrite
	}
	r := &Rewrite{form: aof.RDB}
	a.startRewrite(r, nil)
	a.BaseEnded(r, nil) // if it is not there, the rewrite fails, and cron begins another one
}

// Applied notes bytes of our master's stream that will be at an offset in ours.
func (a *File) Applied(at replication.Offset, p []byte, framing bool) {
	if a.folder == nil || len(p) == 0 {
		return
	}
	switch {
	case framing:
		a.Skip(at, len(p))
	case p[0] != '*':
		a.fail(errors.New("the master sends commands that cannot be in an append-only file"))
		a.abandon()
	}
}
