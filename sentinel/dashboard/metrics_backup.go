package dashboard

import (
	"github.com/vedette-ha/vedette/internal/web"
	"github.com/vedette-ha/vedette/sentinel/overview"
)

func (m *metrics) describeBackups() {
	const p = "vedette_sentinel_backup_"
	m.backupTaken = web.Gauge(p+"last_success_timestamp_seconds", "Snapshot time of the last good backup in Unix seconds.", "master")
	m.backupPoint = web.Gauge(p+"recovery_point_timestamp_seconds", "Latest restorable time in Unix seconds.", "master")
	m.backupEvery = web.Gauge(p+"interval_seconds", "Interval between scheduled backups; 0 if no schedule is known.", "master")
	m.backupFailed = web.Gauge(p+"last_attempt_failed", "1 if the last backup attempt failed.", "master")
	m.backupStale = web.Gauge(p+"stale", "1 if the last good backup is overdue, a continuous backup has stalled, or no backup has succeeded.", "master")
}

// backups emits the metrics of each master or cluster for which a backup was reported.
func (m *metrics) backups(s *web.Samples, masters []overview.Master) {
	seen := map[string]bool{} // the shards of a cluster share its backups
	for i := range masters {
		b := masters[i].Backup
		if b == nil || seen[b.Name] {
			continue
		}
		seen[b.Name] = true
		if b.ID != "" {
			s.Put(m.backupTaken, float64(b.Taken.UnixMilli())/1000, b.Name)
			s.Put(m.backupPoint, float64(b.RecoveryPoint.UnixMilli())/1000, b.Name)
		}
		s.Put(m.backupEvery, b.Every().Seconds(), b.Name)
		s.Flag(m.backupFailed, b.Error != "", b.Name)
		s.Flag(m.backupStale, b.Stale != "", b.Name)
	}
}
