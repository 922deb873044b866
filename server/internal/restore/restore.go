package restore

import (
	"cmp"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/rs/zerolog"

	"github.com/vedette-ha/vedette/internal/resp"
	"github.com/vedette-ha/vedette/internal/slot"
	"github.com/vedette-ha/vedette/server/command"
	"github.com/vedette-ha/vedette/server/internal/admission"
	"github.com/vedette-ha/vedette/server/internal/loading"
	"github.com/vedette-ha/vedette/server/internal/rescue"
	"github.com/vedette-ha/vedette/server/loader"
	"github.com/vedette-ha/vedette/server/persist/aof"
)

// restore is an accepted DATASET COMMIT. It runs to its end even if the client disconnects:
//
//	rescuing ──► loading ──► saving
//	                └──► loading the rescue file, if the upload cannot be used
//
// Writes are paused throughout, no other snapshot starts, and the role does not change. The replication
// stream, the AOF and the replicas are untouched until the upload is loaded. The data files are then
// replaced atomically with snapshots that have the new replication history. So a crash leaves the old
// dataset or the new one, and no write runs on the new one before it is on disk.
type restore struct {
	m      *Manager
	state  restoreState
	log    zerolog.Logger
	upload *upload
	slots  *slot.Set // nil outside cluster mode
	may    Permissions
	reply  command.Answer

	rescuePath  string
	keepRescue  bool
	changes     int // Host.Changes before the load
	rollingBack bool
}

// restoreState is the value of the INFO field vedette_restore_state.
type restoreState string

const (
	restoreUploading restoreState = "uploading"
	restoreRescuing  restoreState = "rescuing"
	restoreLoading   restoreState = "loading"
	restoreSaving    restoreState = "saving"
)

// Limits on the memory of an upload, as multiples of maxmemory. The limit during the load is higher,
// because commands later in the upload may delete keys.
const (
	maxRestoredMemory  = 1.1
	maxRestoringMemory = 2
)

// maxRestoreCodeTime is how long an upload's function libraries may block the event loop while they load.
const maxRestoreCodeTime = 5 * time.Second

var (
	// ErrRescueLoad is the cause of the exit after a failed rollback.
	ErrRescueLoad = errors.New("a restore failed, and the previous dataset cannot be loaded from its rescue file")
)

// beginRestore pauses writes and saves the current dataset to a rescue file.
func (m *Manager) beginRestore(u *upload, slots *slot.Set, reply command.Answer) {
	r := &restore{m: m, state: restoreRescuing, upload: u, slots: slots, reply: reply,
		log: m.log.With().Str("client", u.client.Identity()).Logger(), may: u.client.CodePermissions(),
		rescuePath: rescue.Path(m.host.RDBPath(), time.Now(), m.rescueKind()), keepRescue: m.cfg.RescueFiles > 0 && !m.host.IsEmpty()}
	m.running = r
	m.repl.BeginRestore()
	m.host.PauseWrites()
	m.aof.Hasten(m.repl.Stream().Offset())
	r.log.Warn().Int64("bytes", u.size).Str("file", r.rescuePath).Msg("Restore: writes are paused; saving the current dataset to a rescue file")
	m.host.SaveRescueFile(r.rescuePath, r.rescued)
}

// inBackground runs job on a goroutine, and then done on the event loop unless the server has stopped.
func (r *restore) inBackground(job func() error, done func(error)) {
	l := r.m.loop
	l.Go(func() {
		err := job()
		l.Post(func() {
			if !l.Stopped {
				done(err)
			}
		})
	})
}

// rescued continues once the rescue file is written. With save points, that file also becomes the RDB
// file, because a shutdown during the load cannot save the latest writes.
func (r *restore) rescued(err error) {
	if err != nil {
		r.fail(fmt.Errorf("write the rescue file: %w", err))
		return
	}
	rdb, saves := r.m.host.RDBPath(), len(r.m.cfg.SavePoints) > 0
	r.inBackground(func() error {
		if !saves {
			return nil
		}
		return replaceWithLink(rdb, r.rescuePath)
	}, func(err error) {
		if err != nil {
			r.log.Warn().Err(err).Msg("Restore: until it ends, the latest writes are only in the rescue file")
		}
		r.loadUpload()
	})
}

// replaceWithLink atomically and durably makes path a hard link to target.
func replaceWithLink(path, target string) error {
	temp := filepath.Join(filepath.Dir(path), "temp-link-"+filepath.Base(path))
	_ = os.Remove(temp) // left by a crash
	if err := os.Link(target, temp); err != nil {
		return err
	}
	if err := os.Rename(temp, path); err != nil {
		return errors.Join(err, os.Remove(temp))
	}
	return aof.Disk{}.SyncDir(filepath.Dir(path))
}

func (r *restore) loadUpload() {
	m := r.m
	r.state, r.changes = restoreLoading, m.host.Changes()
	r.log.Info().Msg("Restore: loading the upload")
	m.host.FailQueries(admission.ErrRestoring)
	r.load(r.upload.source(), r.may, func() error { return r.checkMemory(maxRestoringMemory) }, func(err error) {
		if err == nil {
			err = r.checkResult()
		}
		if err != nil {
			r.rollBack(err)
		} else {
			r.commit()
		}
	})
}

// load replaces the dataset with the contents of from, and calls done unless the server has stopped.
func (r *restore) load(from loader.Source, may Permissions, check func() error, done func(error)) {
	m := r.m
	m.host.DropData()
	p := &Player{Replayer: m.host.NewReplayer(from), may: may, keepModules: !r.rollingBack}
	m.loads.Start(loading.Options{Source: from, Player: p, Check: check}, func(_ loading.Result, err error) {
		if !m.loop.Stopped {
			done(cmp.Or(p.err, err))
		}
	})
}

// checkMemory returns an error if the dataset needs more than the given multiple of maxmemory.
func (r *restore) checkMemory(multiple float64) error {
	m := r.m
	needed := m.host.DatasetMemory()
	if limit := m.cfg.MaxMemory; limit > 0 && float64(needed) > multiple*float64(limit) {
		return fmt.Errorf("the dataset needs at least %d bytes, and maxmemory is %d", needed, limit)
	}
	return nil
}

// checkResult returns an error unless the loaded upload may become the dataset.
func (r *restore) checkResult() error {
	m := r.m
	multiple := maxRestoredMemory
	if m.importsCache() {
		multiple = maxCacheMemory
	}
	if err := cmp.Or(m.host.Refusal(admission.Restore), m.checkRestoreSlots(r.slots), r.checkMemory(multiple)); err != nil {
		return err
	}
	if r.slots == nil {
		return nil
	}
	for n, own := range r.slots {
		if !own && m.space.DB(0).SlotLen(n) > 0 {
			return fmt.Errorf("the upload has keys of slot %d, which belongs to another node", n)
		}
	}
	return nil
}

// rollBack loads the previous dataset from the rescue file. If that fails, the server exits without
// saving.
func (r *restore) rollBack(cause error) {
	m := r.m
	r.log.Warn().Err(m.host.ForLog(cause)).Msg("Restore: the upload cannot be used; loading the rescue file")
	r.rollingBack = true
	from := loader.Source{Path: r.rescuePath, KeepExpired: true}
	r.load(from, Permissions{Functions: true, Modules: true}, nil, func(err error) {
		if err != nil {
			r.log.Error().Err(err).Str("file", r.rescuePath).Msg("Restore: cannot load the rescue file; exiting without saving")
			m.host.Exit(ErrRescueLoad)
			return
		}
		m.host.SetChanges(r.changes)
		r.fail(cause)
	})
}

// fail ends a restore that has changed nothing.
func (r *restore) fail(cause error) {
	r.log.Warn().Err(r.m.host.ForLog(cause)).Msg("Restore failed: the dataset is unchanged")
	r.keepRescue = false
	r.end(func() error {
		return resp.Errorf("ERR The restore failed, and the dataset is unchanged: %s", describeLoadError(cause))
	})
}

// describeLoadError returns the text of err without the loader's advice for a server that cannot start.
func describeLoadError(err error) string {
	if bad, ok := errors.AsType[*aof.Error](err); ok {
		return fmt.Sprintf("at offset %d of the upload: %s", bad.Offset, bad.Reason)
	}
	if _, reason, ok := strings.Cut(err.Error(), " databases. Exiting: "); ok {
		return reason
	}
	return err.Error()
}

// commit makes the loaded upload the dataset, under a new replication ID, and saves it.
func (r *restore) commit() {
	m := r.m
	r.state = restoreSaving
	r.upload.close()
	linkBase := m.aof.Suspend()
	m.repl.CommitRestore(m.loop.Now())
	m.host.ApplyReplActions()
	m.host.SetChanges(m.host.Changes() + 1)
	r.log.Warn().Int("keys", m.host.KeyCount()).Str("replid", string(m.repl.Stream().ID())).Msg("Restore: the dataset is replaced; saving it")
	path, saves, offset := m.host.RDBPath(), len(m.cfg.SavePoints) > 0, m.repl.Stream().Offset()
	finish := func(rdbErr error, linked bool) {
		m.aof.Rebuild(linked, func(aofErr error) { r.saved(int64(offset), cmp.Or(aofErr, rdbErr)) })
	}
	r.inBackground(func() error { _, err := os.Stat(path); return err }, func(missing error) {
		if !saves && missing != nil {
			finish(nil, false)
			return
		}
		m.host.SaveRDB(path, func(err error) {
			if err != nil {
				finish(err, false)
				return
			}
			r.inBackground(func() error { linkBase(path); return nil }, func(error) { finish(nil, true) })
		})
	})
}

// saved ends a restore that has replaced the dataset at the given replication offset. err is the reason
// why the dataset is not on disk, or nil.
func (r *restore) saved(offset int64, err error) {
	m, c := r.m, r.upload.client
	if m.loop.Stopped {
		return
	}
	rescueFile := ""
	if r.keepRescue {
		rescueFile = r.rescuePath
	}
	if err != nil {
		r.log.Error().Err(err).Msg("Restore: the dataset is replaced, but could not be saved")
	} else {
		r.log.Warn().Str("rescue_file", rescueFile).Msg("Restore finished")
	}
	keys := m.host.KeyCount()
	r.end(func() error {
		c.AwaitFullSync()
		if err != nil {
			return resp.Errorf("ERR The dataset is restored, but could not be saved, so a restart may undo the restore: %s", err)
		}
		out := c.Out()
		out.Map(4)
		out.BulkString("keys")
		out.Int(int64(keys))
		out.BulkString("rescue-file")
		out.BulkString(rescueFile)
		out.BulkString("replid")
		out.BulkString(string(m.repl.Stream().ID()))
		out.BulkString("offset")
		out.Int(offset)
		return nil
	})
}

// end rotates or removes the rescue file, replies and resumes writes.
func (r *restore) end(reply func() error) {
	m := r.m
	r.upload.close()
	rdb, keep := m.host.RDBPath(), m.cfg.RescueFiles
	r.inBackground(func() error { // deleting large files is slow
		if !r.keepRescue {
			return os.Remove(r.rescuePath)
		}
		rescue.Prune(rdb, r.rescuePath, keep)
		return nil
	}, func(error) {
		m.running = nil
		m.repl.EndRestore()
		r.reply(reply)
		m.host.ResumeWrites()
	})
}
