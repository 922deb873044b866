package server

import (
	"cmp"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/rs/zerolog"

	"github.com/vedette-ha/vedette/internal/frontend"
	"github.com/vedette-ha/vedette/internal/resp"
	"github.com/vedette-ha/vedette/internal/slot"
	"github.com/vedette-ha/vedette/replication"
	"github.com/vedette-ha/vedette/server/command"
	"github.com/vedette-ha/vedette/server/internal/loading"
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
	srv    *Server
	state  restoreState
	log    zerolog.Logger
	upload *upload
	slots  *slot.Set // nil outside cluster mode
	may    codePermissions
	reply  command.Answer

	rescuePath  string
	keepRescue  bool
	dirty       int // Server.dirty before the load
	rollingBack bool
}

// restoreState is the value of the INFO field vedette_restore_state.
type restoreState string

const (
	restoreNone      restoreState = ""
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
	errRestoring  = resp.NewError("LOADING The dataset is being restored")
	errRescueLoad = errors.New("a restore failed, and the previous dataset cannot be loaded from its rescue file")
)

func (s *Server) restoreState() restoreState {
	switch {
	case s.restore != nil:
		return s.restore.state
	case s.upload != nil:
		return restoreUploading
	}
	return restoreNone
}

// hasPartialData reports whether the keyspace may be incomplete, and so must not be saved.
func (s *Server) hasPartialData() bool { return s.loads.Active() || s.restoreState() == restoreLoading }

// checkDuringRestore refuses the administrative commands that a load refuses, for the whole restore. They
// include all commands that start a snapshot, a role change or a slot migration.
func (c *session) checkDuringRestore(cmd *command.Command) error {
	if cmd.Name == "PSYNC" || cmd.Name == "SYNC" || cmd.Parent != nil && cmd.Parent.Name == "DATASET" {
		return nil
	}
	if c.effectiveFlags(cmd)&command.Admin != 0 && c.missingFlags(cmd)&command.Loading != 0 {
		return errRestoring
	}
	return nil
}

// beginRestore pauses writes and saves the current dataset to a rescue file.
func (s *Server) beginRestore(u *upload, slots *slot.Set, reply command.Answer) {
	r := &restore{srv: s, state: restoreRescuing, upload: u, slots: slots, reply: reply,
		log: s.log.With().Str("client", u.client.identity()).Logger(), may: u.client.codePermissions(),
		rescuePath: rescuePath(s.rdbPath(), time.Now()), keepRescue: s.cfg.RescueFiles > 0 && !s.isEmpty()}
	s.restore = r
	s.repl.BeginRestore()
	s.setPause(&s.paused.restore, frontend.Pause{Kind: frontend.PauseWrite, Until: s.loop.TurnWall + indefinitePauseMs})
	s.aof.Hasten(s.repl.Stream().Offset())
	r.log.Warn().Int64("bytes", u.size).Str("file", r.rescuePath).Msg("Restore: writes are paused; saving the current dataset to a rescue file")
	s.abortSnapshot()
	r.snapshot(r.rescuePath, false, func(_ *snapshotJob, err error) { r.rescued(err) })
}

// snapshot saves the dataset to path and calls done. If shared is set, replicas may get the file too.
func (r *restore) snapshot(path string, shared bool, done func(*snapshotJob, error)) {
	j, err := r.srv.beginSnapshot(replication.Local)
	if err != nil {
		done(nil, err)
		return
	}
	j.path, j.restoreDone = path, done
	if shared {
		j.sync = r.srv.repl.OfferSnapshot()
	}
	j.seal()
}

// inBackground runs job on a goroutine, and then done on the event loop unless the server has stopped.
func (r *restore) inBackground(job func() error, done func(error)) {
	l := &r.srv.loop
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
	rdb, saves := r.srv.rdbPath(), len(r.srv.cfg.SavePoints) > 0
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
	s := r.srv
	r.state, r.dirty = restoreLoading, s.dirty
	r.log.Info().Msg("Restore: loading the upload")
	for _, w := range slices.Clone(s.sliced) { // they would continue on another dataset
		w.c.failWait(errRestoring)
	}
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
func (r *restore) load(from loader.Source, may codePermissions, check func() error, done func(error)) {
	s := r.srv
	s.dropKeysAndIndexes()
	p := &restorePlayer{player: s.newPlayer(from), may: may, keepModules: !r.rollingBack}
	s.loads.Start(loading.Options{Source: from, Player: p, Check: check}, func(_ loading.Result, err error) {
		if !s.loop.Stopped {
			done(cmp.Or(p.err, err))
		}
	})
}

// checkMemory returns an error if the dataset needs more than the given multiple of maxmemory. The backlog
// and the buffers of waiting clients do not count, because the restore ends their use.
func (r *restore) checkMemory(multiple float64) error {
	s := r.srv
	needed := s.usedMemory() - s.buffers.total() - s.repl.Stream().Memory() - s.proxies.TableMemory()
	if limit := s.cfg.MaxMemory; limit > 0 && float64(needed) > multiple*float64(limit) {
		return fmt.Errorf("the dataset needs at least %d bytes, and maxmemory is %d", needed, limit)
	}
	return nil
}

// checkCodeTime returns an error once a function library of the upload has blocked the event loop for too
// long. r may be nil.
func (r *restore) checkCodeTime() error {
	if r != nil && !r.rollingBack && r.srv.loop.Mono()-r.srv.loop.TurnMono > maxRestoreCodeTime {
		return resp.Errorf("ERR A function library takes longer than %s to load", maxRestoreCodeTime)
	}
	return nil
}

// checkResult returns an error unless the loaded upload may become the dataset.
func (r *restore) checkResult() error {
	s := r.srv
	if err := cmp.Or(s.restoreObstacle(), s.checkRestoreSlots(r.slots), r.checkMemory(maxRestoredMemory)); err != nil {
		return err
	}
	if r.slots == nil {
		return nil
	}
	for n, own := range r.slots {
		if !own && s.space.DB(0).SlotLen(n) > 0 {
			return fmt.Errorf("the upload has keys of slot %d, which belongs to another node", n)
		}
	}
	return nil
}

// rollBack loads the previous dataset from the rescue file. If that fails, the server exits without
// saving.
func (r *restore) rollBack(cause error) {
	s := r.srv
	r.log.Warn().Err(s.forLog(cause)).Msg("Restore: the upload cannot be used; loading the rescue file")
	r.rollingBack = true
	from := loader.Source{Path: r.rescuePath, KeepExpired: true}
	r.load(from, codePermissions{functions: true, modules: true}, nil, func(err error) {
		if err != nil {
			r.log.Error().Err(err).Str("file", r.rescuePath).Msg("Restore: cannot load the rescue file; exiting without saving")
			s.stopErr, s.loop.Stopped = errRescueLoad, true
			return
		}
		s.dirty = r.dirty
		r.fail(cause)
	})
}

// fail ends a restore that has changed nothing.
func (r *restore) fail(cause error) {
	r.log.Warn().Err(r.srv.forLog(cause)).Msg("Restore failed: the dataset is unchanged")
	r.keepRescue = false
	r.end(func() error {
		return resp.Errorf("ERR The restore failed, and the dataset is unchanged: %s", describeLoadError(cause))
	})
}

// describeLoadError returns the text of err without the loader's advice for a server that cannot start.
func describeLoadError(err error) string {
	var bad *aof.Error
	if errors.As(err, &bad) {
		return fmt.Sprintf("at offset %d of the upload: %s", bad.Offset, bad.Reason)
	}
	if _, reason, ok := strings.Cut(err.Error(), " databases. Exiting: "); ok {
		return reason
	}
	return err.Error()
}

// commit makes the loaded upload the dataset, under a new replication ID, and saves it.
func (r *restore) commit() {
	s := r.srv
	r.state = restoreSaving
	r.upload.close()
	linkBase := s.aof.Suspend()
	s.repl.CommitRestore(s.loop.Now())
	s.applyReplActions()
	s.dirty++
	r.log.Warn().Int("keys", s.keyCount()).Str("replid", string(s.repl.Stream().ID())).Msg("Restore: the dataset is replaced; saving it")
	path, saves, offset := s.rdbPath(), len(s.cfg.SavePoints) > 0, s.repl.Stream().Offset()
	finish := func(rdbErr error, linked bool) {
		s.aof.Rebuild(linked, func(aofErr error) { r.saved(int64(offset), cmp.Or(aofErr, rdbErr)) })
	}
	r.inBackground(func() error { _, err := os.Stat(path); return err }, func(missing error) {
		if !saves && missing != nil {
			finish(nil, false)
			return
		}
		r.saveRDB(path, func(err error) {
			if err != nil {
				finish(err, false)
				return
			}
			r.inBackground(func() error { linkBase(path); return nil }, func(error) { finish(nil, true) })
		})
	})
}

// saveRDB is like BGSAVE, and calls done with the result.
func (r *restore) saveRDB(path string, done func(error)) {
	s := r.srv
	s.stats.rdbSaves++
	s.save.lastTry = s.loop.TurnWall / 1000
	r.snapshot(path, true, func(j *snapshotJob, err error) {
		s.saved(j, err)
		done(err)
	})
}

// saved ends a restore that has replaced the dataset at the given replication offset. err is the reason
// why the dataset is not on disk, or nil.
func (r *restore) saved(offset int64, err error) {
	s, c := r.srv, r.upload.client
	if s.loop.Stopped {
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
	keys := s.keyCount()
	r.end(func() error {
		c.Wrote()
		c.AwaitCopies()
		c.awaitsFullSync = c.accessedKeys
		if err != nil {
			return resp.Errorf("ERR The dataset is restored, but could not be saved, so a restart may undo the restore: %s", err)
		}
		c.out.Map(4)
		c.out.BulkString("keys")
		c.out.Int(int64(keys))
		c.out.BulkString("rescue-file")
		c.out.BulkString(rescueFile)
		c.out.BulkString("replid")
		c.out.BulkString(string(s.repl.Stream().ID()))
		c.out.BulkString("offset")
		c.out.Int(offset)
		return nil
	})
}

// end rotates or removes the rescue file, replies and resumes writes.
func (r *restore) end(reply func() error) {
	s := r.srv
	r.upload.close()
	rdb, keep := s.rdbPath(), s.cfg.RescueFiles
	r.inBackground(func() error { // deleting large files is slow
		if !r.keepRescue {
			return os.Remove(r.rescuePath)
		}
		pruneRescueFiles(rdb, r.rescuePath, keep)
		return nil
	}, func(error) {
		s.restore = nil
		s.repl.EndRestore()
		r.reply(reply)
		s.unpause(&s.paused.restore)
	})
}

// keyCount returns the number of keys in all databases.
func (s *Server) keyCount() (keys int) {
	for i := range s.space.Databases() {
		keys += s.space.DB(i).Len()
	}
	return keys
}
