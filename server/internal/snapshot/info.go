package snapshot

import (
	"fmt"
	"time"

	"github.com/vedette-ha/vedette/internal/info"
	"github.com/vedette-ha/vedette/internal/text/bit"
)

// AppendInfo appends the fields of INFO persistence about snapshots.
func (m *Manager) AppendInfo(b []byte) []byte {
	keys, keysTotal, part := m.progress()
	return info.Append(b,
		"current_cow_peak", 0, // there is no fork, so no pages are copied
		"current_cow_size", 0,
		"current_cow_size_age", 0,
		"current_fork_perc", fmt.Sprintf("%.2f", part),
		"current_save_keys_processed", keys,
		"current_save_keys_total", keysTotal,
		"rdb_changes_since_last_save", m.Changes,
		"rdb_bgsave_in_progress", bit.Of(m.Active() && m.job.aof == nil),
		"rdb_last_save_time", m.lastSave,
		"rdb_last_bgsave_status", info.Status(!m.failed),
		"rdb_last_bgsave_time_sec", m.lastTook,
		"rdb_current_bgsave_time_sec", m.seconds(m.loop.Mono()),
		"rdb_saves", m.saves,
		"rdb_last_cow_size", 0,
	)
}

// ResetStats applies CONFIG RESETSTAT.
func (m *Manager) ResetStats() { m.saves = 0 }

// progress returns the current snapshot's written keys, total keys and percent complete.
func (m *Manager) progress() (keys, total int64, percent float64) {
	if m.job == nil || m.job.encoder == nil {
		return 0, 0, 0
	}
	p := &m.job.encoder.Progress
	keys, total = p.Keys.Load(), p.KeysTotal.Load()
	if total > 0 {
		percent = float64(keys) * 100 / float64(total)
	}
	return keys, total, percent
}

// seconds returns the elapsed time of the current snapshot, or -1 if there is none or it is an AOF
// base.
func (m *Manager) seconds(now time.Duration) int64 {
	if m.job == nil || m.job.aof != nil {
		return -1
	}
	return int64((now - m.job.began) / time.Second)
}
