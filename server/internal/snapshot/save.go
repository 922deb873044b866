package snapshot

import (
	"context"
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"time"

	"github.com/vedette-ha/vedette/internal/platform/errno"
	"github.com/vedette-ha/vedette/internal/resp"
	"github.com/vedette-ha/vedette/server/command"
	"github.com/vedette-ha/vedette/server/config"
	"github.com/vedette-ha/vedette/server/persist"
)

// saveRetrySeconds is the delay before an automatic save is retried after a failure.
const saveRetrySeconds = 5

var (
	errSaving        = resp.Errorf("ERR Background save already in progress")
	errBusyRewriting = resp.Errorf("ERR Another child process is active (AOF?): can't BGSAVE right now. Use BGSAVE SCHEDULE in order to schedule a BGSAVE whenever possible.")
)

// UpdateWriteErr recomputes the MISCONF error after a save, an AOF status change or a configuration
// change.
func (m *Manager) UpdateWriteErr() {
	switch {
	case m.failed && m.cfg.StopWritesOnBGSaveError && len(m.cfg.SavePoints) > 0:
		m.writeErr = resp.ErrBGSave
	case m.aof.Err() != nil:
		reason, known := errno.Text(m.aof.Err())
		if !known {
			reason = "see the log"
		}
		m.writeErr = resp.Errorf("MISCONF Errors writing to the AOF file: %s", reason)
	default:
		m.writeErr = nil
	}
}

// SaveCommand runs SAVE.
func (m *Manager) SaveCommand(ctx *command.Ctx) error {
	if m.Active() && m.job.aof == nil {
		return errSaving
	}
	m.PostponeRewrite()
	m.saves++
	if err := m.SaveNow(); err != nil {
		return resp.Errorf("ERR")
	}
	ctx.Out.Status("OK")
	return nil
}

// BGSaveCommand runs BGSAVE [SCHEDULE | CANCEL].
func (m *Manager) BGSaveCommand(ctx *command.Ctx, inExec bool) error {
	if len(ctx.Args) == 2 && resp.Is(ctx.Args[1], "CANCEL") {
		return m.cancelSave(ctx)
	}
	if len(ctx.Args) > 2 || len(ctx.Args) == 2 && !resp.Is(ctx.Args[1], "SCHEDULE") {
		return resp.ErrSyntax
	}
	switch {
	case m.Active() && m.job.aof == nil:
		return errSaving
	case m.Active() && len(ctx.Args) == 1:
		return errBusyRewriting
	case m.Active() || inExec:
		m.scheduled = true
		ctx.Out.Status("Background saving scheduled")
		return nil
	}
	if err := m.startSave(); err != nil {
		return resp.Errorf("ERR")
	}
	ctx.Out.Status("Background saving started")
	return nil
}

// cancelSave implements BGSAVE CANCEL. It does not cancel a snapshot needed by replicas or the AOF.
func (m *Manager) cancelSave(ctx *command.Ctx) error {
	switch j := m.job; {
	case j != nil && j.path == m.cfg.RDBPath() && j.sync == nil && j.aof == nil:
		j.abort()
		ctx.Out.Status("Background saving cancelled")
	case m.scheduled:
		m.scheduled = false
		ctx.Out.Status("Scheduled background saving cancelled")
	default:
		return resp.Errorf("ERR Background saving is currently not in progress or scheduled")
	}
	return nil
}

// ScheduleSave has Cron start a background save.
func (m *Manager) ScheduleSave() { m.scheduled = true }

// LastSaveCommand runs LASTSAVE.
func (m *Manager) LastSaveCommand(ctx *command.Ctx) error {
	ctx.Out.Int(m.lastSave)
	return nil
}

// startSave begins a save in the background.
func (m *Manager) startSave() error {
	m.scheduled, m.rdb.resave = false, nil
	m.saves++
	m.lastTry = m.loop.TurnWall / 1000
	j, err := m.begin()
	if err != nil {
		m.log.Warn().Msgf("Can't save in background: %v", err)
		m.failed = true
		m.UpdateWriteErr()
		return err
	}
	j.path = m.cfg.RDBPath()
	m.log.Info().Msgf("Background saving started by pid %d", os.Getpid())
	return nil
}

// saved records the result of a background save.
func (m *Manager) saved(j *job, err error) {
	switch {
	case err == nil:
		m.log.Info().Msg("Background saving terminated with success")
		m.Changes -= j.dirty
		m.lastSave = m.loop.TurnWall / 1000
		m.failed = false
		if !j.dropsFile {
			m.rdbSaved()
		}
	case errors.Is(err, persist.ErrAborted), errors.Is(err, context.Canceled):
		m.log.Warn().Msg("Background saving aborted")
	default:
		m.logOpenError(err)
		m.log.Warn().Msgf("Background saving error: %v", err)
		m.failed = true
	}
	m.UpdateWriteErr()
}

// Cron starts a background save if one is scheduled or a save point is reached. slotsMoved reports whether
// slots have migrated since it was last called. Saves for that reason are limited to a 50% duty cycle.
func (m *Manager) Cron(slotsMoved func() bool) {
	if m.Active() {
		return
	}
	now := m.loop.TurnWall / 1000
	if m.failed && now-m.lastTry <= saveRetrySeconds {
		return
	}
	for _, p := range m.cfg.SavePoints {
		if m.Changes >= p.Changes && now-m.lastSave > int64(p.Seconds) {
			m.log.Info().Msgf("%d changes in %d seconds. Saving...", p.Changes, p.Seconds)
			_ = m.startSave() // startSave logs the error
			return
		}
	}
	if now-m.lastSave >= m.lastTook && slotsMoved() && m.Changes > 0 && len(m.cfg.SavePoints) > 0 && !m.cfg.AppendOnly {
		m.log.Info().Msg("Slots have migrated. Saving...")
		m.scheduled = true
	}
	if m.scheduled {
		_ = m.startSave()
	} else if stillLost := m.rdb.resave; stillLost != nil && m.startSave() == nil {
		m.job.beforeRename = stillLost
	}
}

// AbortSave aborts a running RDB save, which would bring flushed keys back after a restart.
// Replicas waiting for that file retry their sync.
func (m *Manager) AbortSave() {
	if j := m.job; j != nil && j.path != "" {
		j.abort()
		m.job = nil
	}
}

// SaveFlushed synchronously saves the empty dataset after FLUSHALL if save points are configured, so
// that the keys do not reappear after a crash.
func (m *Manager) SaveFlushed() {
	if len(m.cfg.SavePoints) == 0 {
		return
	}
	enc := m.encodeEmpty(nil) // independent of any running snapshot
	_ = m.savedNow(saveFile(m.loop.Context(), m.cfg.RDBPath(), m.fileOptions(), enc, m.saveDelay(enc)))
}

// SaveNow writes the RDB file synchronously, blocking the event loop. No other snapshot may be running.
func (m *Manager) SaveNow() error { return m.savedNow(m.writeNow()) }

// savedNow records the result of a synchronous save.
func (m *Manager) savedNow(err error) error {
	if err != nil {
		m.logOpenError(err)
		m.log.Warn().Msgf("Error saving DB on disk: %v", err)
		return err
	}
	m.log.Info().Msg("DB saved on disk")
	m.Changes = 0
	m.lastSave = m.loop.TurnWall / 1000
	m.failed = false
	m.rdbSaved()
	m.UpdateWriteErr()
	return nil
}

// logOpenError logs the same message as Redis if err is a failure to open the temporary RDB file.
func (m *Manager) logOpenError(err error) {
	var at *fs.PathError
	if reason, ok := errno.Text(err); ok && errors.As(err, &at) && at.Op == "open" {
		m.log.Warn().Msgf("Failed opening the temp RDB file %s (in server root dir %s) for saving: %s", filepath.Base(at.Path), m.cfg.Dir, reason)
	}
}

func (m *Manager) writeNow() error {
	path, o := m.cfg.RDBPath(), m.fileOptions()
	return m.encodeNow(false, func(enc *persist.Encoder) error {
		return saveFile(m.loop.Context(), path, o, enc, m.saveDelay(enc))
	})
}

// backgroundSaveEnded records the end of BGSAVE, of a save point or of a full sync's snapshot.
func (m *Manager) backgroundSaveEnded(j *job, err error) {
	m.lastTook = int64((m.loop.Mono() - j.began) / time.Second)
	switch {
	case j.path != "":
		m.saved(j, err)
	case err == nil:
		m.log.Info().Msg("Background RDB transfer terminated with success")
	default:
		m.log.Warn().Msgf("Background transfer error: %v", err)
	}
}

// SaveAtExit ends the running snapshot, and saves the dataset if opt or the save points ask for it. ok is false
// if the server must keep running.
func (m *Manager) SaveAtExit(opt config.ShutdownOn) (saved, ok bool) {
	if j := m.job; j != nil {
		if j.aof != nil {
			m.log.Warn().Msg("There is a child rewriting the AOF. Killing it!")
		} else {
			m.log.Warn().Msg("There is a child saving an .rdb. Killing it!")
		}
		j.abort()
	}
	wanted := len(m.cfg.SavePoints) > 0 && opt&config.ShutdownNoSave == 0 || opt&config.ShutdownSave != 0
	if !wanted || m.host.Partial() { // never overwrite the file with a partial dataset
		return false, true
	}
	m.log.Info().Msg("Saving the final RDB snapshot before exiting.")
	switch {
	case m.SaveNow() == nil:
		return true, true
	case opt&config.ShutdownForce == 0:
		m.log.Warn().Msg("Error trying to save the DB, can't exit.")
		return false, false
	}
	m.log.Warn().Msg("Error trying to save the DB. Exit anyway.")
	return false, true
}
