package topology

import (
	"cmp"
	"time"
)

const (
	// maxUnscheduledBackupAge suits a daily cron job.
	maxUnscheduledBackupAge = 26 * time.Hour
	// A scheduled backup may be late by a twelfth of its interval, and by at least minBackupGrace.
	minBackupGrace      = 15 * time.Minute
	maxRecoveryPointAge = time.Minute
	// A `backup run` counts as replaced once another has reported for this long without it. That must
	// happen before its recovery point is stale.
	backupReplacedAfter = maxRecoveryPointAge / 2
)

// Values of [BackupStatus.Stale].
const (
	BackupOverdue       = "overdue"        // the last good backup is too old
	BackupStreamStalled = "stream-stalled" // the recovery point of a continuous backup is too old
	BackupAfterLoss     = "after-loss"     // the latest backups are of a deployment that has lost its data
	BackupFailing       = "failing"        // attempts fail, and there is no good backup
	BackupMissing       = "missing"        // the store has lost data, and no backup has replaced it yet
)

// BackupStatus summarizes [Backups] for display. Location, ID, Taken, Bytes and RecoveryPoint describe
// the location with the latest recovery point. EveryMs and Streaming describe the current `backup run`.
type BackupStatus struct {
	Name string `json:"name"` // of the master, or of the cluster if the backups cover all shards
	BackupReport
	Stale string `json:"stale,omitempty"` // why the backups need attention; empty if they do not
}

// Status returns the summary at time now, or nil if no backup was reported.
func (b *Backups) Status(now time.Time) *BackupStatus {
	if b == nil || len(b.Records) == 0 {
		return nil
	}
	s := &BackupStatus{Name: b.Name, BackupReport: BackupReport{Location: b.Records[b.latest(recoveryPointOf)].Location}}
	for i := range b.Records {
		if r := &b.Records[i]; r.Location == s.Location {
			if s.keepNewest(&r.BackupReport); r.Missing {
				break // the remaining records are older
			}
		}
	}
	var judged BackupRecord
	judged, s.Stale = b.Judge(now)
	s.EveryMs, s.Streaming, s.Error, s.BeforeLoss = judged.EveryMs, judged.Streaming, judged.Error, judged.BeforeLoss
	s.Missing = judged.Missing
	return s
}

// Judge decides whether the backups are stale, for the finding, the metric and thereby the alert. It
// returns the record that the decision rests on.
//
// Once `backup run` has reported, only the current runs count, and each must be up to date. Otherwise a
// recent one-off backup to any location is enough.
func (b *Backups) Judge(now time.Time) (judged BackupRecord, stale string) {
	now = b.judgedAt(now)
	runs := b.currentRuns()
	if len(runs) == 0 {
		judged = b.Records[b.latest(takenOf)]
		judged.Error = b.Records[0].Error
		return judged, judged.staleness(now)
	}
	for _, r := range runs {
		if stale = r.staleness(now); stale != "" {
			return r, stale
		}
		// Concurrent runs report in turn, so the choice must not depend on their order.
		if judged.Location == "" || cmp.Or(cmp.Compare(r.Error, judged.Error), cmp.Compare(judged.Location, r.Location)) > 0 {
			judged = r
		}
	}
	return judged, ""
}

// StoppedReporting reports whether the process behind r, one of b.Records, no longer sends reports.
func (b *Backups) StoppedReporting(r *BackupRecord, now time.Time) bool {
	return b.judgedAt(now).Sub(r.LastReported) > backupReplacedAfter
}

// judgedAt returns the time at which the records are evaluated. See [Backups.AsOf].
func (b *Backups) judgedAt(now time.Time) time.Time {
	if b.AsOf.IsZero() {
		return now
	}
	return b.AsOf
}

// currentRuns returns the records of the `backup run` that reported last, and of any that ran
// concurrently with it.
func (b *Backups) currentRuns() (runs []BackupRecord) {
	for _, r := range b.Records {
		if r.Scheduled() && (len(runs) == 0 || runs[0].LastReported.Sub(r.LastReported) < backupReplacedAfter) {
			runs = append(runs, r)
		}
	}
	return runs
}

// staleness returns a value for [BackupStatus.Stale].
func (r *BackupRecord) staleness(now time.Time) string {
	if r.Missing {
		return BackupMissing
	}
	taken, point := r.Taken, r.RecoveryPoint
	if r.ID == "" {
		if r.Error != "" {
			return BackupFailing
		}
		// The first backup is in progress. It must finish in time, and its process must stay alive.
		taken, point = r.FirstReported, r.LastReported
	}
	switch {
	case !r.BeforeLoss.IsZero():
		return BackupAfterLoss
	case now.Sub(taken) > r.MaxAge():
		return BackupOverdue
	case r.Streaming && now.Sub(point) > maxRecoveryPointAge:
		return BackupStreamStalled
	}
	return ""
}

// MaxDataAge returns the age at which the newest data in location is stale, according to the current
// `backup run` that writes there. It returns 0 if there is none.
func (b *Backups) MaxDataAge(location string) time.Duration {
	if b == nil {
		return 0
	}
	for _, r := range b.currentRuns() {
		switch {
		case r.Location != location:
		case r.Streaming:
			return maxRecoveryPointAge
		default:
			return r.MaxAge()
		}
	}
	return 0
}

// Every returns the interval between scheduled backups, or 0 if no schedule is known.
func (r *BackupReport) Every() time.Duration { return time.Duration(r.EveryMs) * time.Millisecond }

// MaxAge returns the age at which a backup is overdue.
func (r *BackupReport) MaxAge() time.Duration {
	if r.EveryMs == 0 {
		return maxUnscheduledBackupAge
	}
	return r.Every() + max(r.Every()/12, minBackupGrace)
}
