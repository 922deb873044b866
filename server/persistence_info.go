package server

import (
	"fmt"
	"time"

	"github.com/vedette-ha/vedette/internal/info"
	"github.com/vedette-ha/vedette/internal/text/bit"
)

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
