package topology

import (
	"math/rand/v2"
	"strconv"
	"strings"
	"testing"
	"time"
)

// Two sentinels each miss some of a random series of reports. Within the limit on records, their merged
// state equals that of a sentinel that missed none. Beyond it, the newest backup and the schedule stay.
func TestBackupReportsNeverMoveBack(t *testing.T) {
	for seed := range uint64(200) {
		rng, now := rand.New(rand.NewPCG(seed, 0)), time.Date(2026, 12, 24, 3, 0, 0, 0, time.UTC)
		locations := []int{maxBackupRecords / 2, 3 * maxBackupRecords}[seed%2]
		var all *Backups
		var some [2]*Backups
		var newest BackupReport
		schedule := ""
		for i := range 60 {
			now = now.Add(time.Minute)
			r := BackupReport{Location: "/" + strconv.Itoa(rng.IntN(locations)), EveryMs: max(0, rng.Int64N(12)-9), Error: "failed"}
			if rng.IntN(3) > 0 {
				r.ID, r.Taken, r.Error = strconv.Itoa(i), now.Add(-time.Duration(rng.Int64N(int64(24*time.Hour)))), ""
				r.RecoveryPoint = r.Taken.Add(time.Duration(rng.Int64N(int64(now.Sub(r.Taken)))))
			}
			if newest.keepNewest(&r); r.Scheduled() {
				schedule = r.Location
			}
			report, to := NewBackups("m", r, now), rng.IntN(2)
			all, some[to] = MergeBackups(all, report), MergeBackups(some[to], report)
			runs := all.currentRuns()
			if len(all.Records) > maxBackupRecords || all.Records[all.latest(takenOf)].ID != newest.ID ||
				!all.Status(now).RecoveryPoint.Equal(newest.RecoveryPoint) || schedule != "" && (len(runs) == 0 || runs[0].Location != schedule) {
				t.Fatalf("seed %d, report %d: want %+v and the schedule of %q in %+v", seed, i, newest, schedule, all)
			}
			if merged := MergeBackups(some[0], some[1]); seed%2 == 0 && *merged.Status(now) != *all.Status(now) {
				t.Fatalf("seed %d, report %d: merged %+v, want %+v", seed, i, merged, all)
			}
		}
	}
}

func TestBackupErrorIsOneShortLine(t *testing.T) {
	r := BackupReport{Error: "a\x1b[2J\r\n\u202eb" + strings.Repeat("é", 1000)}.Normalized()
	if !strings.HasPrefix(r.Error, "a [2J bé") || len([]rune(r.Error)) != maxBackupError {
		t.Errorf("Error = %q", r.Error)
	}
}
