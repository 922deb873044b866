package diagnosis

import (
	"cmp"
	"strings"
	"testing"
	"time"

	"github.com/vedette-ha/vedette/internal/topology"
)

const day = 24 * time.Hour

// pastReport is a report that arrived some time ago. Its backup and recovery point are given as ages too;
// a zero age means none.
type pastReport struct {
	ago, taken, point, every time.Duration
	location, err            string
	streaming                bool
}

func backupsAt(now time.Time, reports ...pastReport) (b *topology.Backups) {
	for _, p := range reports {
		r := topology.BackupReport{Location: cmp.Or(p.location, "/a"), EveryMs: p.every.Milliseconds(), Streaming: p.streaming, Error: p.err}
		if p.taken > 0 {
			r.ID, r.Taken = p.taken.String(), now.Add(-p.taken)
		}
		if p.point > 0 {
			r.RecoveryPoint = now.Add(-p.point)
		}
		b = topology.MergeBackups(b, topology.NewBackups("m", r, now.Add(-p.ago)))
	}
	return b
}

func TestMissingRetractsTheRecoveryPoint(t *testing.T) {
	now := time.Now()
	before := backupsAt(now, pastReport{ago: time.Hour, taken: time.Hour},
		pastReport{ago: time.Second, taken: time.Hour, point: time.Second, every: day, streaming: true})
	missing := topology.NewBackups("m", topology.BackupReport{Location: "/a", EveryMs: day.Milliseconds(), Streaming: true, Missing: true}, now)
	for _, b := range []*topology.Backups{topology.MergeBackups(before, missing), topology.MergeBackups(missing, before)} {
		if s := b.Status(now); s.Stale != topology.BackupMissing || s.ID != "" || !s.RecoveryPoint.IsZero() {
			t.Errorf("while the backup is missing: %+v", s)
		}
		later := now.Add(time.Minute)
		b = topology.MergeBackups(b, backupsAt(later, pastReport{taken: time.Second, every: day, streaming: true}))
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
		{"old one-off", topology.BackupOverdue, "vedette backup create /a --master m --sentinel 10.0.0.1:26379", []pastReport{{taken: 26*hour + second}}},
		{"location with shell syntax", topology.BackupOverdue, "create '/a; b' ", []pastReport{{taken: 2 * day, location: "/a; b"}}},
		{"location like an option", topology.BackupOverdue, "create DEST ", []pastReport{{taken: 2 * day, location: "--help"}}},
		{"only failures", topology.BackupFailing, "failed: disk full.", []pastReport{{err: "disk\nfull"}}},
		{"failure after a success", "", "", []pastReport{{ago: hour, taken: hour}, {err: "x"}}},
		{"failure elsewhere", "", "", []pastReport{{ago: hour, taken: hour}, {location: "/b", err: "x"}}},
		{"old one-off elsewhere", "", "", []pastReport{{ago: 9 * day, taken: 9 * day, location: "/b"}, {taken: hour}}},
		{"run among bad one-offs", "", "", []pastReport{{ago: 9 * day, taken: 9 * day, location: "/b"}, live, {location: "/c", err: "x"}}},
		{"dead run", topology.BackupStreamStalled, "permanently, send SENTINEL BACKUP m FORGET", []pastReport{dead}},
		{"dead run and a one-off", topology.BackupStreamStalled, "has stopped reporting", []pastReport{dead, {taken: second}}},
		{"dead run and a one-off elsewhere", topology.BackupStreamStalled, "in /a", []pastReport{dead, {taken: second, location: "/b"}}},
		{"stalled run", topology.BackupStreamStalled, "retries", []pastReport{{taken: hour, point: 61 * second, every: day, streaming: true}}},
		{"run moved", "", "", []pastReport{dead, {location: "/b", every: day, streaming: true}}},
		{"run without the stream", "", "", []pastReport{dead, {taken: hour, every: day}}},
		{"run with a longer interval", "", "", []pastReport{{ago: day, taken: 2 * day, every: hour}, {taken: 2 * day, every: 7 * day}}},
		{"hourly", "", "", []pastReport{{taken: 75 * minute, every: hour}}},
		{"hourly and late", topology.BackupOverdue, "more than 1 h 15 min old", []pastReport{{taken: 76 * minute, every: hour}}},
		{"stream without new snapshots", topology.BackupOverdue, "", []pastReport{{taken: 27 * hour, point: second, every: day, streaming: true}}},
		{"died in the first backup", topology.BackupStreamStalled, "No good backup", []pastReport{{ago: 2 * minute, every: day, streaming: true}}},
		{"endless first backup", topology.BackupOverdue, "", []pastReport{{ago: 2 * hour, every: hour}, {every: hour}}},
		{"restarted while the store is down", "", "", []pastReport{live, {every: day, streaming: true, err: "x"}}},
		{"one of two runs fails", topology.BackupFailing, "in /b", []pastReport{{ago: 4 * second, location: "/b", every: day, err: "x"}, live}},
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
	f.Backups = topology.NewBackups("m", topology.BackupReport{Location: "/a", ID: "1", Taken: f.At, BeforeLoss: before}, f.At)
	found := Diagnose(f)
	if len(found) != 1 || !strings.Contains(found[0].Line(), "vedette restore /a --master m --sentinel 10.0.0.1:26379 --at "+before.Format(time.RFC3339Nano)) {
		t.Errorf("findings: %+v", found)
	}
	f.Backups = topology.MergeBackups(f.Backups, topology.NewBackups("m", topology.BackupReport{Location: "/a", ID: "2", Taken: f.At}, f.At))
	if found := Diagnose(f); len(found) > 0 {
		t.Errorf("after the restore: %+v", found)
	}
}
