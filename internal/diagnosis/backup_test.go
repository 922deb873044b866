package diagnosis

import (
	"cmp"
	"math/rand/v2"
	"strconv"
	"strings"
	"testing"
	"time"
)

const day = 24 * time.Hour

// pastReport is a report that arrived some time ago. Its backup and recovery point are given as ages too;
// a zero age means none.
type pastReport struct {
	ago, taken, point, every time.Duration
	location, err            string
	streaming                bool
}

func backupsAt(now time.Time, reports ...pastReport) (b *Backups) {
	for _, p := range reports {
		r := BackupReport{Location: cmp.Or(p.location, "/a"), EveryMs: p.every.Milliseconds(), Streaming: p.streaming, Error: p.err}
		if p.taken > 0 {
			r.ID, r.Taken = p.taken.String(), now.Add(-p.taken)
		}
		if p.point > 0 {
			r.RecoveryPoint = now.Add(-p.point)
		}
		b = MergeBackups(b, NewBackups("m", r, now.Add(-p.ago)))
	}
	return b
}

func TestMissingRetractsTheRecoveryPoint(t *testing.T) {
	now := time.Now()
	before := backupsAt(now, pastReport{ago: time.Hour, taken: time.Hour},
		pastReport{ago: time.Second, taken: time.Hour, point: time.Second, every: day, streaming: true})
	missing := NewBackups("m", BackupReport{Location: "/a", EveryMs: day.Milliseconds(), Streaming: true, Missing: true}, now)
	for _, b := range []*Backups{MergeBackups(before, missing), MergeBackups(missing, before)} {
		if s := b.Status(now); s.Stale != BackupMissing || s.ID != "" || !s.RecoveryPoint.IsZero() {
			t.Errorf("while the backup is missing: %+v", s)
		}
		later := now.Add(time.Minute)
		b = MergeBackups(b, backupsAt(later, pastReport{taken: time.Second, every: day, streaming: true}))
		if s := b.Status(later); s.Stale != "" || s.Missing || s.ID == "" {
			t.Errorf("after a new backup: %+v", s)
		}
	}
}

func TestStaleBackups(t *testing.T) {
	const second, minute, hour = time.Second, time.Minute, time.Hour
	live := pastReport{taken: hour, point: second, every: day, streaming: true}
	dead := pastReport{ago: 2 * minute, taken: hour, point: 2 * minute, every: day, streaming: true}
	for _, c := range []struct {
		name, stale, text string
		reports           []pastReport
	}{
		{"one-off", "", "", []pastReport{{taken: 26 * hour}}},
		{"old one-off", BackupOverdue, "vedette backup create /a --master m --sentinel 10.0.0.1:26379", []pastReport{{taken: 26*hour + second}}},
		{"location with shell syntax", BackupOverdue, "create '/a; b' ", []pastReport{{taken: 2 * day, location: "/a; b"}}},
		{"location like an option", BackupOverdue, "create DEST ", []pastReport{{taken: 2 * day, location: "--help"}}},
		{"only failures", BackupFailing, "failed: disk full.", []pastReport{{err: "disk\nfull"}}},
		{"failure after a success", "", "", []pastReport{{ago: hour, taken: hour}, {err: "x"}}},
		{"failure elsewhere", "", "", []pastReport{{ago: hour, taken: hour}, {location: "/b", err: "x"}}},
		{"old one-off elsewhere", "", "", []pastReport{{ago: 9 * day, taken: 9 * day, location: "/b"}, {taken: hour}}},
		{"run among bad one-offs", "", "", []pastReport{{ago: 9 * day, taken: 9 * day, location: "/b"}, live, {location: "/c", err: "x"}}},
		{"dead run", BackupStreamStalled, "-h 10.0.0.3 -p 26379 SENTINEL BACKUP m FORGET", []pastReport{dead}},
		{"dead run and a one-off", BackupStreamStalled, "has stopped reporting", []pastReport{dead, {taken: second}}},
		{"dead run and a one-off elsewhere", BackupStreamStalled, "in /a", []pastReport{dead, {taken: second, location: "/b"}}},
		{"stalled run", BackupStreamStalled, "retries", []pastReport{{taken: hour, point: 61 * second, every: day, streaming: true}}},
		{"run moved", "", "", []pastReport{dead, {location: "/b", every: day, streaming: true}}},
		{"run without the stream", "", "", []pastReport{dead, {taken: hour, every: day}}},
		{"run with a longer interval", "", "", []pastReport{{ago: day, taken: 2 * day, every: hour}, {taken: 2 * day, every: 7 * day}}},
		{"hourly", "", "", []pastReport{{taken: 75 * minute, every: hour}}},
		{"hourly and late", BackupOverdue, "more than 1 h 15 min old", []pastReport{{taken: 76 * minute, every: hour}}},
		{"stream without new snapshots", BackupOverdue, "", []pastReport{{taken: 27 * hour, point: second, every: day, streaming: true}}},
		{"died in the first backup", BackupStreamStalled, "No good backup", []pastReport{{ago: 2 * minute, every: day, streaming: true}}},
		{"endless first backup", BackupOverdue, "", []pastReport{{ago: 2 * hour, every: hour}, {every: hour}}},
		{"restarted while the store is down", "", "", []pastReport{live, {every: day, streaming: true, err: "x"}}},
		{"one of two runs fails", BackupFailing, "in /b", []pastReport{{ago: 4 * second, location: "/b", every: day, err: "x"}, live}},
	} {
		f := healthyFacts()
		f.Backups = backupsAt(f.At, c.reports...)
		if got := f.Backups.Status(f.At).Stale; got != c.stale {
			t.Errorf("%s: stale = %q, want %q", c.name, got, c.stale)
		}
		switch found := Diagnose(f); {
		case c.stale == "" && len(found) == 0:
		case c.stale == "" || len(found) != 1:
			t.Errorf("%s: findings: %+v", c.name, found)
		case found[0].Health != Degraded || found[0].Code != "" || !strings.Contains(found[0].Line(), c.text):
			t.Errorf("%s: want %q in %+v", c.name, c.text, found[0])
		}
	}
}

func TestBackupsAfterALoss(t *testing.T) {
	f := healthyFacts()
	before := f.At.Add(-time.Hour).UTC()
	f.Backups = NewBackups("m", BackupReport{Location: "/a", ID: "1", Taken: f.At, BeforeLoss: before}, f.At)
	found := Diagnose(f)
	if len(found) != 1 || !strings.Contains(found[0].Line(), "vedette restore /a --master m --sentinel 10.0.0.1:26379 --at "+before.Format(time.RFC3339Nano)) {
		t.Errorf("findings: %+v", found)
	}
	f.Backups = MergeBackups(f.Backups, NewBackups("m", BackupReport{Location: "/a", ID: "2", Taken: f.At}, f.At))
	if found := Diagnose(f); len(found) > 0 {
		t.Errorf("after the restore: %+v", found)
	}
}

// Two sentinels each miss some of a random series of reports. Within the limit on records, their merged
// state equals that of a sentinel that missed none. Beyond it, the newest backup and the schedule stay.
func TestBackupReportsNeverMoveBack(t *testing.T) {
	for seed := range uint64(200) {
		rng, now := rand.New(rand.NewPCG(seed, 0)), healthyFacts().At
		locations := []int{maxBackupRecords / 2, 3 * maxBackupRecords}[seed%2]
		var all *Backups
		var some [2]*Backups
		var newest BackupReport
		schedule := ""
		for i := range 60 {
			now = now.Add(time.Minute)
			r := BackupReport{Location: "/" + strconv.Itoa(rng.IntN(locations)), EveryMs: max(0, rng.Int64N(12)-9), Error: "failed"}
			if rng.IntN(3) > 0 {
				r.ID, r.Taken, r.Error = strconv.Itoa(i), now.Add(-time.Duration(rng.Int64N(int64(day)))), ""
				r.RecoveryPoint = r.Taken.Add(time.Duration(rng.Int64N(int64(now.Sub(r.Taken)))))
			}
			if newest.keepNewest(&r); r.scheduled() {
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
