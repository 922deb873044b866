package snapshot

import (
	"bytes"
	"errors"
	"os"
	"path/filepath"
	"testing"
	"testing/synctest"
	"time"

	"github.com/rs/zerolog"

	"github.com/vedette-ha/vedette/internal/resp"
	"github.com/vedette-ha/vedette/replication"
	"github.com/vedette-ha/vedette/server/appendonly"
	"github.com/vedette-ha/vedette/server/config"
	"github.com/vedette-ha/vedette/server/internal/looptest"
	"github.com/vedette-ha/vedette/server/keyspace"
	"github.com/vedette-ha/vedette/server/persist"
)

type fixture struct {
	Manager
	t       *testing.T
	partial bool
	written int
}

func (*fixture) Functions() [][]byte { return nil }
func (*fixture) Aux() []persist.Aux  { return nil }
func (*fixture) UsedMemory() int64   { return 0 }
func (*fixture) ApplyActions()       {}
func (*fixture) DropsSyncFile() bool { return false }
func (f *fixture) Alive()            {}
func (f *fixture) Partial() bool     { return f.partial }
func (f *fixture) Saved()            { f.written++ }

func withFixture(t *testing.T, test func(*testing.T, *fixture)) {
	synctest.Test(t, func(t *testing.T) {
		f, cfg, log, space := &fixture{t: t}, config.New(), zerolog.Nop(), keyspace.New(keyspace.Options{})
		cfg.Dir, cfg.SavePoints = t.TempDir(), []config.SavePoint{{Seconds: 1, Changes: 1}}
		t.Cleanup(space.Close)
		l, repl := looptest.New(t), replication.NewNode(replication.Config{}, replication.Options{Source: f})
		f.Init(f, cfg, &log, l, space, repl, appendonly.New(nil, cfg, &log, l, repl))
		f.set("first")
		test(t, f)
	})
}

func (f *fixture) set(value string) {
	f.Changes++
	if err := f.space.DB(0).SetString([]byte("k"), []byte(value), keyspace.Raw, keyspace.SetOpt{}); err != nil {
		f.t.Fatal(err)
	}
}

func (f *fixture) run(d time.Duration) {
	looptest.Run(f.loop, d, func() { f.Cron(func() bool { return false }) }, func() { f.Step(0) })
}

func holds(path, value string) bool {
	file, _ := os.ReadFile(path)
	return bytes.Contains(file, []byte(value))
}

func TestSaveHoldsThePointInTime(t *testing.T) {
	withFixture(t, func(t *testing.T, f *fixture) {
		for _, want := range []error{nil, errSaving} {
			if err := f.BGSaveCommand(looptest.Command(f.loop, "BGSAVE"), false); err != want {
				t.Fatalf("BGSAVE: %v, want %v", err, want)
			}
		}
		f.set("second")
		if f.run(10 * time.Millisecond); !holds(f.cfg.RDBPath(), "first") || f.Changes != 1 {
			t.Errorf("the file lacks the old value, or %d changes are unsaved", f.Changes)
		}
		if f.run(3 * time.Second); !holds(f.cfg.RDBPath(), "second") || f.Changes != 0 || f.written != 2 {
			t.Errorf("after the save point: %d unsaved changes, %d saves", f.Changes, f.written)
		}
	})
}

func TestFailedSaveStopsWritesUntilItsRetry(t *testing.T) {
	withFixture(t, func(t *testing.T, f *fixture) {
		dir := f.cfg.Dir
		f.cfg.Dir = filepath.Join(dir, "missing")
		if f.run(3 * time.Second); f.WriteErr() != resp.ErrBGSave {
			t.Errorf("after the failure: %v", f.WriteErr())
		}
		if _, ok := f.SaveAtExit(0); ok {
			t.Error("the server may exit without its data")
		}
		f.cfg.Dir = dir
		if f.run(7 * time.Second); f.WriteErr() != nil {
			t.Errorf("after the retry: %v", f.WriteErr())
		}
	})
}

func TestRescueFileIsNotASave(t *testing.T) {
	withFixture(t, func(t *testing.T, f *fixture) {
		path, result := filepath.Join(f.cfg.Dir, "rescue.rdb"), errors.New("no result")
		f.SaveRescueFile(path, func(err error) { result = err })
		if f.run(10 * time.Millisecond); result != nil || !holds(path, "first") || f.Changes != 1 || f.written != 0 {
			t.Errorf("result %v, %d unsaved changes, %d saves", result, f.Changes, f.written)
		}
	})
}

func TestPartialDatasetIsNotSavedAtExit(t *testing.T) {
	withFixture(t, func(t *testing.T, f *fixture) {
		for _, f.partial = range []bool{true, false} {
			if saved, ok := f.SaveAtExit(config.ShutdownSave); !ok || saved == f.partial || holds(f.cfg.RDBPath(), "first") != saved {
				t.Errorf("partial %t: saved %t, ok %t", f.partial, saved, ok)
			}
		}
	})
}

func TestOnlyRoutineSnapshotsOfMonitoredServersYield(t *testing.T) {
	withFixture(t, func(t *testing.T, f *fixture) {
		save := &job{m: &f.Manager}
		plain := save.mayYield(0)
		if f.repl.Monitor(); plain || !save.mayYield(0) {
			t.Errorf("a save yields: %t on a plain server, %t on a monitored one", plain, save.mayYield(0))
		}
		for name, j := range map[string]*job{
			"the only replica's sync": {sync: new(replication.Sync)},
			"the first rewrite":       {aof: new(appendonly.Rewrite)},
			"a rescue file":           {done: func(error) {}},
		} {
			if j.m = &f.Manager; j.mayYield(0) {
				t.Errorf("%s yields", name)
			}
		}
	})
}
