// Package datadir watches the data directory: its free space, and the files that the server relies on after a
// restart. It polls in the background, because a hung disk blocks even statfs. A poll that does not return
// reveals such a disk, even if nothing is written.
package datadir

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"time"

	"github.com/rs/zerolog"
	"golang.org/x/sys/unix"

	"github.com/vedette-ha/vedette/internal/info"
	"github.com/vedette-ha/vedette/internal/platform/atomicfile"
	"github.com/vedette-ha/vedette/internal/platform/durable"
	"github.com/vedette-ha/vedette/server/config"
	"github.com/vedette-ha/vedette/server/internal/damage"
	"github.com/vedette-ha/vedette/server/internal/diskroom"
	"github.com/vedette-ha/vedette/server/internal/diskwait"
	"github.com/vedette-ha/vedette/server/loop"
)

// Watch holds the results of the last poll. It belongs to the event loop.
type Watch struct {
	// Files are checked by each poll. Their owners register them.
	Files *durable.Set
	// Damage is set by the start and by a full sync. A poll notices when the operator has removed the kept files.
	Damage damage.State
	// Room keeps the AOF from filling the disk. The server sets it.
	Room *diskroom.Monitor

	cfg     *config.Config
	loop    *loop.Loop
	ops     *diskwait.Tracker
	virtual bool

	free           int64  // bytes; -1: unknown
	device         string // identifies the file system on this host; "" if unknown
	polling        bool
	began          time.Duration // start of the current poll
	next, nextSync time.Duration
	faults         string // as of the last call of FaultsChanged
}

// New returns a watch that registers its polls with ops. If time is virtual, it omits fsyncs, which would only
// slow the test down.
func New(cfg *config.Config, log *zerolog.Logger, l *loop.Loop, ops *diskwait.Tracker, virtual bool) *Watch {
	return &Watch{Files: durable.NewSet(log), cfg: cfg, loop: l, ops: ops, virtual: virtual, free: -1, nextSync: diskSyncInterval}
}

// diskSyncInterval is how often a poll also fsyncs the directory, because statfs is usually served from
// memory.
const diskSyncInterval = 5 * time.Second

// diskPollInterval is short because a disk can fill within seconds.
const diskPollInterval = durable.CheckInterval

// Poll starts a background check of the state files and a statfs, if they are due.
func (w *Watch) Poll() {
	if w.polling || w.loop.TurnMono < w.next {
		return
	}
	w.polling, w.began, w.next = true, w.loop.TurnMono, w.loop.TurnMono+diskPollInterval
	dir, sync := w.cfg.Dir, w.cfg.Persists() && !w.virtual && w.began >= w.nextSync
	if sync {
		w.nextSync = w.began + diskSyncInterval
	}
	op := diskwait.Op{Began: w.loop.Mono()}
	w.ops.Begin(op)
	kept := w.Damage.Kept
	w.loop.Go(func() {
		w.Files.Check()
		if sync {
			_ = atomicfile.SyncDir(dir) // only the duration matters: saves and the AOF report their own errors
		}
		free := freeSpace(dir)
		removed := kept != "" && isMissing(kept)
		w.ops.End(op)
		w.loop.Post(func() {
			w.free, w.polling = free, false
			if removed {
				w.Damage.Kept = ""
			}
		})
	})
}

// freeSpace returns the free bytes of a file system, or -1.
func freeSpace(dir string) int64 {
	var st unix.Statfs_t
	if unix.Statfs(dir, &st) != nil || st.Blocks == 0 {
		return -1
	}
	return int64(st.Bavail) * int64(st.Bsize)
}

// Virtual reports whether time is virtual. Nothing may then depend on the real disk's size.
func (w *Watch) Virtual() bool { return w.virtual }

// MeasureNow blocks for a first measurement, so that no sentinel derives maxmemory without one.
func (w *Watch) MeasureNow() {
	var st unix.Stat_t
	if !w.virtual && unix.Stat(w.cfg.Dir, &st) == nil {
		w.free, w.device = freeSpace(w.cfg.Dir), fmt.Sprintf("%x", st.Dev)
	}
}

// AppendLimit appends the INFO fields about the largest dataset that fits the disk. used is the size of the AOF.
func (w *Watch) AppendLimit(b []byte, used int64) []byte {
	if w.free < 0 || w.device == "" {
		return b
	}
	limit := info.DatasetLimit(w.free+used, w.cfg.AppendOnly, len(w.cfg.SavePoints) > 0)
	return info.Append(b, "vedette_disk_limit", max(limit, 1), "vedette_disk_id", w.device)
}

func isMissing(path string) bool {
	_, err := os.Lstat(path)
	return errors.Is(err, fs.ErrNotExist)
}

// minFreeBytes is the free space below which the next AOF write is expected to fail.
const minFreeBytes = 64 << 10

// Free returns the free space in bytes, or -1 if it is unknown.
func (w *Watch) Free() int64 { return w.free }

// Full reports whether the disk is known to have no room for the next write.
func (w *Watch) Full() bool { return w.free >= 0 && w.free < minFreeBytes }

// FaultsChanged reports whether a fault of a file has begun or ended since the last call.
func (w *Watch) FaultsChanged() bool {
	before := w.faults
	w.faults = w.Files.Faults()
	return w.faults != before
}

// AppendInfo appends the disk's fields to INFO persistence. pending is the age of the AOF's oldest operation.
func (w *Watch) AppendInfo(b []byte, pending time.Duration) []byte {
	if !w.cfg.Persists() {
		return b
	}
	if w.free >= 0 {
		b = info.Append(b, "dir_free_bytes", w.free)
	}
	if w.polling {
		pending = max(pending, w.loop.Mono()-w.began)
	}
	return info.Append(b, "disk_pending_usec", pending.Microseconds())
}
