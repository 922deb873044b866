package appendonly

import (
	"io"
	"sync/atomic"

	"github.com/vedette-ha/vedette/server/internal/bulkio"
)

// Usage says how the AOF uses its disk. Sizes are in bytes.
type Usage struct {
	Size         int64 // includes Buffered
	Buffered     int64
	Base         int64 // all files but the last
	AfterRewrite int64
	Appended     int64 // to all incremental files since startup, including what is buffered

	Started, Published int // rewrites since startup
	Failures           int // consecutive failed rewrites
	Scheduled          bool
	Rewriting          bool
	Failing            bool // what is buffered cannot be written
	Incomplete         bool // the files lack writes, and only a rewrite can add them
	Deleting           bool // the files that a rewrite has left are being deleted
}

// spaceUse holds the counters for [Usage].
type spaceUse struct {
	appended           int64
	started, published int
	deleting           atomic.Int32
	guard              func() func(written int64) error // see GuardRewrites; may be nil
}

// Usage returns the current values.
func (a *File) Usage() Usage {
	h, buffered := &a.rewrites, int64(a.Buffered())
	return Usage{Size: a.size() + buffered, Buffered: buffered, Base: a.sealedSize, AfterRewrite: h.sizeAfter, Appended: h.space.appended,
		Started: h.space.started, Published: h.space.published, Failures: h.failures,
		Scheduled: h.scheduled, Rewriting: a.rewrite != nil, Failing: a.err != nil, Incomplete: a.active == nil, Deleting: h.space.deleting.Load() > 0}
}

// LastFile returns the path of the file to which writes are appended, or "".
func (a *File) LastFile() string {
	if a.active == nil {
		return ""
	}
	return a.dir.Path(a.active.log.Entry.Name)
}

// GuardRewrites sets a function that is called at the start of each rewrite. Unless its result is nil, that is
// called on another goroutine as the base file grows, and can fail the rewrite.
func (a *File) GuardRewrites(guard func() func(written int64) error) { a.rewrites.space.guard = guard }

// newGuard returns a function that wraps the writer of a base file.
func (s *spaceUse) newGuard() func(io.Writer) io.Writer {
	if s.guard != nil {
		if check := s.guard(); check != nil {
			return func(w io.Writer) io.Writer { return &guardedWriter{w: w, check: check} }
		}
	}
	return func(w io.Writer) io.Writer { return w }
}

type guardedWriter struct {
	w       io.Writer
	check   func(written int64) error
	written int64
}

func (g *guardedWriter) Write(p []byte) (int, error) {
	n, err := g.w.Write(p)
	g.written += int64(n)
	if err != nil {
		return n, err
	}
	return n, g.check(g.written)
}

// deleteInBackground runs remove on a goroutine, and counts it in [Usage.Deleting].
func (a *File) deleteInBackground(remove func()) {
	deleting := &a.rewrites.space.deleting
	deleting.Add(1)
	a.loop.Go(func() {
		defer deleting.Add(-1)
		remove()
	})
}

// maxUnwritten is how much a replica buffers for a full disk, unless its AOF is larger.
const maxUnwritten = 64 << 20

// limitUnwritten keeps a member's full disk from exhausting its memory too. Unlike a master, a replica cannot refuse
// writes, so it gives up on its files, and rewrites them once there is space.
func (a *File) limitUnwritten() {
	failing := a.err != nil && a.active != nil && !a.repl.IsMaster() && a.repl.RecordsLineage()
	if failing && int64(a.Buffered()) > max(a.size(), maxUnwritten) {
		a.log.Warn().Msg("Too many writes are waiting for the AOF. It will be rewritten instead")
		a.abandon()
	}
}

// Clear deletes the AOF, so that a rewrite can use its space. The caller must know
// that other servers have its writes. It does nothing while the files are in use.
func (a *File) Clear() {
	busy := a.rewrite != nil || a.suspended || (a.active != nil && (a.active.writing || a.active.syncing))
	if a.dir == nil || busy || a.cfg.AOFDisableAutoGC || a.Lost() {
		return
	}
	var paths []string
	for _, part := range a.parts() {
		paths = append(paths, part.Path)
	}
	if paths == nil {
		return
	}
	a.abandon()
	pinned := bulkio.Pin(paths...)
	err := a.dir.Clear()
	a.deleteInBackground(func() { pinned.Free(a.loop.Context()) })
	if err != nil {
		a.log.Warn().Msgf("Failed to delete the AOF that fills the disk: %v", err)
		return
	}
	a.log.Warn().Msgf("Deleted the AOF of %d MB, because no new one fits beside it. The master has stored all its writes. Rewriting it from memory", a.sealedSize>>20)
	a.sealedSize = 0
	a.rewrites.sizeAfter = 0
	a.rewrites.failures = 0
	a.retryAt = a.loop.Mono() + retryInterval
}
