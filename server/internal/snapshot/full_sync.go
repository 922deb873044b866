package snapshot

import (
	"os"

	"github.com/vedette-ha/vedette/internal/encoding/rdb"
	"github.com/vedette-ha/vedette/replication"
)

// SyncBusy reports whether a snapshot is running that a new full sync cannot share. A snapshot with
// field TTLs is not shared, because the replica may need another format than the file.
func (m *Manager) SyncBusy() bool {
	j := m.job
	return j != nil && (j.sync != nil || !j.joinable() || j.version == rdb.VersionFieldTTL)
}

// StartSync starts a snapshot for a full sync, or joins one started in this event-loop iteration.
func (m *Manager) StartSync(sy *replication.Sync) error {
	if sy.NoData {
		m.syncWithoutData(sy)
		return nil
	}
	j := m.job
	if j == nil {
		err := m.repl.Stale(replication.FullSyncs, m.loop.Now()).Err()
		if err != nil {
			return err
		}
		if j, err = m.begin(); err != nil {
			return err
		}
		j.forSync = true
		if sy.Target == replication.ToFile {
			j.dropsFile = m.host.DropsSyncFile()
			m.saves++
			m.log.Info().Msgf("Background saving started by pid %d", os.Getpid())
		} else {
			m.log.Info().Msgf("Background RDB transfer started by pid %d", os.Getpid())
		}
	}
	j.sync, j.valkey = sy, sy.Valkey
	if sy.Target == replication.ToFile {
		j.path = m.cfg.RDBPath()
	}
	return nil
}

// Preempt cancels a background save or AOF rewrite in favor of a full sync, and schedules it again.
// It does not wait for the disk: the sync starts when the job has ended.
func (m *Manager) Preempt() {
	j := m.job
	isSave := j.path == m.cfg.RDBPath() && j.sync == nil && j.done == nil
	if j.err != nil || j.aof == nil && !isSave {
		return
	}
	m.log.Info().Msg("Postponing the snapshot: writes are waiting for a replica's full sync")
	switch {
	case j.aof != nil:
		m.aof.Postpone()
	case j.beforeRename != nil:
		m.rdb.resave = j.beforeRename
	default:
		m.scheduled = true
	}
	j.cancel()
}

// DropUnwanted cancels the snapshot of a disk-based sync once all its replicas have
// disconnected, unless save points are configured.
func (m *Manager) DropUnwanted() {
	j := m.job
	if j == nil || !j.forSync || j.sync == nil || j.sync.Target != replication.ToFile || len(m.cfg.SavePoints) > 0 {
		return
	}
	for _, r := range m.repl.Consumers() {
		if r.State() <= replication.WaitEnd {
			return
		}
	}
	m.log.Info().Msg("Canceling the snapshot: no replica is waiting for it")
	j.cancel()
}

// syncWithoutData sends a snapshot with no keys.
func (m *Manager) syncWithoutData(sy *replication.Sync) {
	enc := m.encodeEmpty(sy)
	m.loop.Go(func() { sy.Transfer.Finish(enc.Run(m.loop.Context(), sy.Transfer)) })
}

// syncEnded handles the result of a full sync's snapshot. file is the RDB file to send, or nil for a
// diskless sync.
func (m *Manager) syncEnded(sy *replication.Sync, file *os.File, err error) {
	switch {
	case sy.Target == replication.ToSockets:
		// For a diskless sync, sy.Transfer has already reported the result.
	case err != nil:
		m.repl.SyncFailed(sy, err)
	default:
		m.sendFile(sy, file)
	}
	m.host.ApplyActions()
}

// sendFile sends a finished file to the replicas that still wait for it.
func (m *Manager) sendFile(sy *replication.Sync, file *os.File) {
	info, err := file.Stat()
	if err != nil {
		file.Close()
		m.repl.SyncFailed(sy, err)
		return
	}
	if !m.repl.SyncFile(sy, info.Size()) {
		file.Close()
		return
	}
	m.loop.Go(func() {
		defer file.Close()
		sy.Transfer.CopyFrom(m.loop.Context(), file)
	})
}
