package backupstate

import (
	"bytes"
	"context"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/rs/zerolog"

	"github.com/vedette-ha/vedette/internal/platform/durable"
	"github.com/vedette-ha/vedette/internal/topology"
)

func open(path string, log zerolog.Logger) *Store {
	return Open(path, time.Now, log, durable.NewSet(&log))
}

// start runs a store until stop is called.
func start(path string) (s *Store, stop func()) {
	log := zerolog.Nop()
	files := durable.NewSet(&log)
	s = Open(path, time.Now, log, files)
	ctx, cancel := context.WithCancel(context.Background())
	var wg sync.WaitGroup
	wg.Go(func() { s.Run(ctx) })
	wg.Go(func() {
		for ctx.Err() == nil {
			select {
			case <-time.After(checkPeriod):
				files.Check()
			case <-ctx.Done():
			}
		}
	})
	return s, func() { cancel(); wg.Wait() }
}

// afterCrash returns the store that a sentinel would have if it crashed now and restarted after downtime.
func afterCrash(t *testing.T, path string, downtime time.Duration) *Store {
	synctest.Wait()
	copied := filepath.Join(t.TempDir(), "copy")
	if err := os.WriteFile(copied, read(path), 0o600); err != nil {
		t.Fatal(err)
	}
	time.Sleep(downtime)
	return open(copied, zerolog.Nop())
}

func read(path string) []byte {
	text, _ := os.ReadFile(path) // a missing file reads as empty
	return text
}

// heartbeats reports as `backup run` does, for the given time.
func heartbeats(s *Store, taken time.Time, d time.Duration) {
	for range d / (5 * time.Second) {
		s.Report("m", topology.BackupReport{Location: "/b", ID: "b", Taken: taken, RecoveryPoint: time.Now(), EveryMs: 86_400_000, Streaming: true})
		time.Sleep(5 * time.Second)
	}
}

func wantStale(t *testing.T, when string, s *Store, want string) {
	t.Helper()
	if status := s.Get("m").Status(time.Now()); status == nil || status.Stale != want {
		t.Errorf("%s: status %+v, want stale = %q", when, status, want)
	}
}

func TestRestartNeitherRaisesNorClearsAnAlarm(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		path, taken := filepath.Join(t.TempDir(), "state"), time.Now()
		s, stop := start(path)
		defer stop()
		heartbeats(s, taken, 4*time.Minute)
		resumed, abandoned := afterCrash(t, path, 0), afterCrash(t, path, 0)
		resumed.Report("m", topology.BackupReport{Location: "/other", Error: "a one-off does not end the grace period"})
		time.Sleep(resumeGrace / 2)
		wantStale(t, "before reports resume", resumed, "")
		heartbeats(resumed, taken, time.Minute)
		wantStale(t, "after they resume", resumed, "")
		wantStale(t, "if they do not resume", abandoned, topology.BackupStreamStalled)

		wantStale(t, "without a restart", s, topology.BackupStreamStalled)
		wantStale(t, "restarted during an alarm", afterCrash(t, path, time.Minute), topology.BackupStreamStalled)
		heartbeats(s, taken, 5*time.Second)
		wantStale(t, "restarted after an alarm", afterCrash(t, path, time.Hour), "")
	})
}

func TestRoutineReportsAreSavedRarely(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		path, taken := filepath.Join(t.TempDir(), "state"), time.Now()
		s, stop := start(path)
		writes, last := 0, []byte(nil)
		for range 2*checkpointPeriod/(5*time.Second) + 10 {
			heartbeats(s, taken, 5*time.Second)
			if synctest.Wait(); !bytes.Equal(read(path), last) {
				writes, last = writes+1, read(path)
			}
		}
		if writes != 3 {
			t.Errorf("%d writes, want the first report and two checkpoints", writes)
		}
		stop()
		want := s.Get("m").Records[0].RecoveryPoint
		s, stop = start(path)
		defer stop()
		if got := s.Get("m").Records[0].RecoveryPoint; !got.Equal(want) {
			t.Errorf("recovery point after a graceful restart: %v, want %v", got, want)
		}
		s.Forget("m")
		if time.Sleep(minSaveInterval); afterCrash(t, path, 0).Get("m") != nil {
			t.Error("forgotten reports are back")
		}
	})
}

func TestFailedSaveIsRetried(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		path := filepath.Join(t.TempDir(), "missing", "state")
		s, stop := start(path)
		defer stop()
		heartbeats(s, time.Now(), 5*time.Second)
		if err := os.MkdirAll(filepath.Dir(path), 0o700); err != nil {
			t.Fatal(err)
		}
		time.Sleep(checkPeriod)
		wantStale(t, "after the retry", afterCrash(t, path, 0), "")
	})
}

func TestDamagedFileIsIgnored(t *testing.T) {
	const backups = `"backups":[null,{"name":"m","records":[{"location":"\u001b"}]}]}`
	for text, warning := range map[string]string{`{"version":1,"ba`: "EOF", `{"version":2,` + backups: "unknown version", `{"version":1,` + backups: ""} {
		path := filepath.Join(t.TempDir(), "state")
		if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
		var log strings.Builder
		if b := open(path, zerolog.New(&log)).Get("m"); b != nil || !strings.Contains(log.String(), warning) {
			t.Errorf("%s: loaded %+v, logged %q", text, b, log.String())
		}
	}
}
