package server

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"time"

	"github.com/vedette-ha/vedette/internal/encoding/rdb"
	"github.com/vedette-ha/vedette/internal/info"
	"github.com/vedette-ha/vedette/internal/platform/errno"
	"github.com/vedette-ha/vedette/internal/resp"
	"github.com/vedette-ha/vedette/internal/text/bit"
	"github.com/vedette-ha/vedette/replication"
	"github.com/vedette-ha/vedette/server/command"
	"github.com/vedette-ha/vedette/server/config"
	"github.com/vedette-ha/vedette/server/internal/admission"
	"github.com/vedette-ha/vedette/server/keyspace"
	"github.com/vedette-ha/vedette/server/persist"
)

// saves is the state of SAVE, BGSAVE and the save points.
type saves struct {
	lastSave  int64 // Unix seconds of the last successful save, or of startup
	lastTry   int64 // Unix seconds of the last background save attempt
	lastTook  int64 // duration of the last background snapshot in seconds; -1 if none
	failed    bool  // the last save failed
	writeErr  error // returned to writes while RDB or AOF persistence is failing
	scheduled bool  // a background save is scheduled

	loadedFrom string // RDB file loaded at startup, or ""
}

// saveRetrySeconds is the delay before an automatic save is retried after a failure.
const saveRetrySeconds = 5

var (
	errSaving        = resp.Errorf("ERR Background save already in progress")
	errBusyRewriting = resp.Errorf("ERR Another child process is active (AOF?): can't BGSAVE right now. Use BGSAVE SCHEDULE in order to schedule a BGSAVE whenever possible.")
)

// persistenceCommands: https://redis.io/docs/latest/commands/?group=server
func (s *Server) persistenceCommands() []command.Row {
	return []command.Row{
		{Name: "SAVE", Run: s.cmdSave},
		{Name: "BGSAVE", Run: s.cmdBGSave},
		{Name: "LASTSAVE", Run: s.cmdLastSave},
		{Name: "BGREWRITEAOF", Run: s.cmdBGRewriteAOF},
		{Name: "SHUTDOWN", Run: s.cmdShutdown},
	}
}

func (s *Server) initPersistence() {
	s.save = saves{lastSave: s.loop.Started.Unix(), lastTook: -1}
}

// rejectsWrites reports whether writes are rejected because persistence is failing.
func (s *saves) rejectsWrites() bool { return s.writeErr != nil }

// updateWriteErr recomputes the MISCONF error after a save, an AOF status change or a configuration
// change.
func (s *Server) updateWriteErr() {
	switch {
	case s.save.failed && s.cfg.StopWritesOnBGSaveError && len(s.cfg.SavePoints) > 0:
		s.save.writeErr = resp.ErrBGSave
	case s.aof.Err() != nil:
		reason, known := errno.Text(s.aof.Err())
		if !known {
			reason = "see the log"
		}
		s.save.writeErr = resp.Errorf("MISCONF Errors writing to the AOF file: %s", reason)
	default:
		s.save.writeErr = nil
	}
}

// SAVE
func (s *Server) cmdSave(ctx *command.Ctx) error {
	if s.snap.saving() && s.snap.job.aof == nil {
		return errSaving
	}
	s.postponeRewrite()
	s.stats.rdbSaves++
	if err := s.saveNow(); err != nil {
		return resp.Errorf("ERR")
	}
	ctx.Out.Status("OK")
	return nil
}

// BGSAVE [SCHEDULE | CANCEL]
func (s *Server) cmdBGSave(ctx *command.Ctx) error {
	if len(ctx.Args) == 2 && resp.Is(ctx.Args[1], "CANCEL") {
		return s.cancelSave(ctx)
	}
	if len(ctx.Args) > 2 || len(ctx.Args) == 2 && !resp.Is(ctx.Args[1], "SCHEDULE") {
		return resp.ErrSyntax
	}
	switch {
	case s.snap.saving() && s.snap.job.aof == nil:
		return errSaving
	case s.snap.saving() && len(ctx.Args) == 1:
		return errBusyRewriting
	case s.snap.saving() || sessionOf(ctx).inExec:
		s.save.scheduled = true
		ctx.Out.Status("Background saving scheduled")
		return nil
	}
	if err := s.startSave(); err != nil {
		return resp.Errorf("ERR")
	}
	ctx.Out.Status("Background saving started")
	return nil
}

// cancelSave implements BGSAVE CANCEL. It does not cancel a snapshot needed by replicas or the AOF.
func (s *Server) cancelSave(ctx *command.Ctx) error {
	switch j := s.snap.job; {
	case j != nil && j.path == s.rdbPath() && j.sync == nil && j.aof == nil:
		j.abort()
		ctx.Out.Status("Background saving cancelled")
	case s.save.scheduled:
		s.save.scheduled = false
		ctx.Out.Status("Scheduled background saving cancelled")
	default:
		return resp.Errorf("ERR Background saving is currently not in progress or scheduled")
	}
	return nil
}

// LASTSAVE
func (s *Server) cmdLastSave(ctx *command.Ctx) error {
	ctx.Out.Int(s.save.lastSave)
	return nil
}

// startSave begins a save in the background.
func (s *Server) startSave() error {
	s.save.scheduled, s.files.rdb.resave = false, nil
	s.stats.rdbSaves++
	s.save.lastTry = s.loop.TurnWall / 1000
	j, err := s.beginSnapshot(replication.Local)
	if err != nil {
		s.log.Warn().Msgf("Can't save in background: %v", err)
		s.save.failed = true
		s.updateWriteErr()
		return err
	}
	j.path = s.rdbPath()
	s.log.Info().Msgf("Background saving started by pid %d", os.Getpid())
	return nil
}

// saved records the result of a background save.
func (s *Server) saved(j *snapshotJob, err error) {
	switch {
	case err == nil:
		s.log.Info().Msg("Background saving terminated with success")
		s.dirty -= j.dirty
		s.save.lastSave = s.loop.TurnWall / 1000
		s.save.failed = false
		if j.sync == nil || !s.dropsSyncFiles() {
			s.rdbSaved()
		}
	case errors.Is(err, persist.ErrAborted), errors.Is(err, context.Canceled):
		s.log.Warn().Msg("Background saving aborted")
	default:
		s.logOpenError(err)
		s.log.Warn().Msgf("Background saving error: %v", err)
		s.save.failed = true
	}
	s.updateWriteErr()
}

// saveCron starts a background save if one is scheduled or a save point is reached.
func (s *Server) saveCron() {
	if s.snap.saving() || !s.allows(admission.Snapshot) {
		return
	}
	now := s.loop.TurnWall / 1000
	if s.save.failed && now-s.save.lastTry <= saveRetrySeconds {
		return
	}
	for _, p := range s.cfg.SavePoints {
		if s.dirty >= p.Changes && now-s.save.lastSave > int64(p.Seconds) {
			s.log.Info().Msgf("%d changes in %d seconds. Saving...", p.Changes, p.Seconds)
			_ = s.startSave() // startSave logs the error
			return
		}
	}
	if s.resaveDue(now) {
		s.log.Info().Msg("Slots have migrated. Saving...")
		s.save.scheduled = true
	}
	if s.save.scheduled {
		_ = s.startSave()
	} else if stillLost := s.files.rdb.resave; stillLost != nil && s.startSave() == nil {
		s.snap.job.beforeRename = stillLost
	}
}

// resaveDue reports whether the RDB file must be rewritten after a slot migration. Such saves are
// limited to a 50% duty cycle.
func (s *Server) resaveDue(now int64) bool {
	return s.cluster != nil && now-s.save.lastSave >= s.save.lastTook && s.cluster.TakeResave() &&
		s.dirty > 0 && len(s.cfg.SavePoints) > 0 && !s.cfg.AppendOnly
}

// dropFileSnapshot aborts a running RDB save, which would bring flushed keys back after a restart.
// Replicas waiting for that file retry their sync.
func (s *Server) dropFileSnapshot() {
	if j := s.snap.job; j != nil && j.path != "" {
		j.abort()
		s.snap.job = nil
	}
}

// saveFlushed synchronously saves the empty dataset after FLUSHALL if save points are configured, so
// that the keys do not reappear after a crash.
func (s *Server) saveFlushed() {
	if len(s.cfg.SavePoints) == 0 || s.loads.Active() {
		return
	}
	enc := s.encodeEmpty(nil) // independent of any running snapshot
	_ = s.savedNow(saveFile(s.loop.Context(), s.rdbPath(), s.fileOptions(), enc, s.saveDelay(enc)))
}

// encodeEmpty returns an encoder for a snapshot with no keys. sync is the full sync it is for, or nil
// for a file.
func (s *Server) encodeEmpty(sync *replication.Sync) *persist.Encoder {
	o := s.encoderOptions(nil)
	o.RDB.Version = rdb.Version // no key needs a newer one
	enc := persist.NewEncoder(persist.Header{Aux: append(s.snapshotAux(sync, false), s.datasetAux()...), Functions: s.code.Engine.Codes()}, o)
	enc.Finish()
	return enc
}

// saveNow writes the RDB file synchronously, blocking the event loop. No other snapshot may be running.
func (s *Server) saveNow() error { return s.savedNow(s.writeNow()) }

// savedNow records the result of a synchronous save.
func (s *Server) savedNow(err error) error {
	if err != nil {
		s.logOpenError(err)
		s.log.Warn().Msgf("Error saving DB on disk: %v", err)
		return err
	}
	s.log.Info().Msg("DB saved on disk")
	s.dirty = 0
	s.save.lastSave = s.loop.TurnWall / 1000
	s.save.failed = false
	s.rdbSaved()
	s.updateWriteErr()
	return nil
}

// logOpenError logs the same message as Redis if err is a failure to open the temporary RDB file.
func (s *Server) logOpenError(err error) {
	var at *fs.PathError
	if reason, ok := errno.Text(err); ok && errors.As(err, &at) && at.Op == "open" {
		s.log.Warn().Msgf("Failed opening the temp RDB file %s (in server root dir %s) for saving: %s", filepath.Base(at.Path), s.cfg.Dir, reason)
	}
}

func (s *Server) writeNow() error {
	path, o := s.rdbPath(), s.fileOptions()
	return s.encodeNow(false, func(enc *persist.Encoder) error {
		return saveFile(s.loop.Context(), path, o, enc, s.saveDelay(enc))
	})
}

// encodeNow synchronously feeds the dataset to an encoder, which run drives on another goroutine. base
// marks the snapshot as an AOF base.
func (s *Server) encodeNow(base bool, run func(*persist.Encoder) error) error {
	w := syncWriter{policy: s.cfg.MaxMemoryPolicy}
	scan, err := s.space.BeginSnapshot(w.record)
	if err != nil {
		return fmt.Errorf("begin a snapshot: %w", err)
	}
	defer scan.Abort()
	h := persist.Header{Aux: append(s.snapshotAux(nil, base), s.datasetAux()...), Functions: s.code.Engine.Codes(), Sizes: sizesOf(scan)}
	w.encoder = persist.NewEncoder(h, s.encoderOptions(nil))
	w.batch = w.encoder.Batch()
	done := make(chan error, 1)
	s.loop.Go(func() { done <- run(w.encoder) })
	scan.Step(nil)
	w.send()
	w.encoder.Finish()
	return <-done
}

// syncWriter sends records to an encoder, blocking while its queue is full.
type syncWriter struct {
	encoder *persist.Encoder
	batch   *persist.Batch
	policy  config.MaxMemoryPolicy
	err     error // set once the encoder fails
}

func (w *syncWriter) record(r keyspace.Record) {
	if w.err != nil {
		return
	}
	addRecord(w.batch, &r, w.policy)
	if w.batch.Full() {
		w.send()
	}
}

func (w *syncWriter) send() {
	if w.err == nil {
		w.err = w.encoder.SendWait(w.batch)
		w.batch = w.encoder.Batch()
	}
}

func (s *Server) infoPersistence(b []byte) []byte {
	loadedKeys, loadExpired := s.loads.LastCounts()
	keys, keysTotal, part := s.snap.progress()
	b = info.Append(b,
		"loading", bit.Of(s.loads.Active() && !s.loads.Serving()),
		"async_loading", bit.Of(s.loads.Serving()),
		"current_cow_peak", 0, // there is no fork, so no pages are copied
		"current_cow_size", 0,
		"current_cow_size_age", 0,
		"current_fork_perc", fmt.Sprintf("%.2f", part),
		"current_save_keys_processed", keys,
		"current_save_keys_total", keysTotal,
		"rdb_changes_since_last_save", s.dirty,
		"rdb_bgsave_in_progress", bit.Of(s.snap.saving() && s.snap.job.aof == nil),
		"rdb_last_save_time", s.save.lastSave,
		"rdb_last_bgsave_status", info.Status(!s.save.failed),
		"rdb_last_bgsave_time_sec", s.save.lastTook,
		"rdb_current_bgsave_time_sec", s.snap.seconds(s.loop.Mono()),
		"rdb_saves", s.stats.rdbSaves,
		"rdb_last_cow_size", 0,
		"rdb_last_load_keys_expired", loadExpired,
		"rdb_last_load_keys_loaded", loadedKeys,
	)
	b = info.Append(s.aof.AppendInfo(b),
		"aof_last_cow_size", 0,
		"module_fork_in_progress", 0,
		"module_fork_last_cow_size", 0,
	)
	if state := s.restores.State(); state != "" {
		b = info.Append(b, "vedette_restore_state", state)
	}
	if s.restores.Importing() {
		b = info.Append(b, "vedette_importing", 1)
	}
	if s.missing.File != "" {
		b = info.Append(b, "vedette_started_without", s.missing.File)
	}
	if s.cluster != nil && s.cluster.FileFails() {
		b = info.Append(b, "nodes_conf_last_write_status", info.Status(false))
	}
	if faults := s.files.Faults(); faults != "" {
		b = info.Append(b, "vedette_file_faults", faults)
	}
	b = s.noLoss.appendDurabilityInfo(b)
	if s.persistenceEnabled() && s.disk.free >= 0 {
		b = info.Append(b, "dir_free_bytes", s.disk.free)
	}
	if s.persistenceEnabled() {
		b = info.Append(b, "disk_pending_usec", max(s.aof.Pending(), s.disk.pending(s.loop.Mono())).Microseconds())
	}
	if s.cfg.AppendOnly {
		b = s.aof.AppendSizes(b)
	}
	return s.loads.AppendInfo(b)
}

// progress returns the current snapshot's written keys, total keys and percent complete.
func (s *snapshots) progress() (keys, total int64, percent float64) {
	if s.job == nil || s.job.encoder == nil {
		return 0, 0, 0
	}
	p := &s.job.encoder.Progress
	keys, total = p.Keys.Load(), p.KeysTotal.Load()
	if total > 0 {
		percent = float64(keys) * 100 / float64(total)
	}
	return keys, total, percent
}

// seconds returns the elapsed time of the current snapshot, or -1 if there is none or it is an AOF
// base.
func (s *snapshots) seconds(now time.Duration) int64 {
	if s.job == nil || s.job.aof != nil {
		return -1
	}
	return int64((now - s.job.began) / time.Second)
}
