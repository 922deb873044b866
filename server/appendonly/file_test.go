package appendonly

import (
	"errors"
	"io"
	"math/rand/v2"
	"os"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/rs/zerolog"

	"github.com/vedette-ha/vedette/internal/netpoll"
	"github.com/vedette-ha/vedette/replication"
	"github.com/vedette-ha/vedette/server/config"
	"github.com/vedette-ha/vedette/server/loop"
	"github.com/vedette-ha/vedette/server/persist"
	"github.com/vedette-ha/vedette/server/persist/aof/frail"
)

// fakeHost is a server with no data or clients. It does not support rewrites.
type fakeHost struct {
	Host
	dropped bool // DropWaiting was called
}

func (*fakeHost) StreamDB() int                                { return -1 }
func (*fakeHost) Loading() bool                                { return false }
func (*fakeHost) Saving() bool                                 { return false }
func (*fakeHost) EncodeNow(func(*persist.Encoder) error) error { return nil }
func (*fakeHost) Waiting() int                                 { return 0 }
func (*fakeHost) Flushed(int) int                              { return 0 }
func (*fakeHost) Release()                                     {}
func (h *fakeHost) DropWaiting()                               { h.dropped = true }
func (*fakeHost) Synced()                                      {}
func (*fakeHost) ErrChanged()                                  {}
func (*fakeHost) Took(string, time.Duration)                   {}

// fixture is a File on a simulated disk. The test acts as its event loop.
type fixture struct {
	*File
	fake   fakeHost
	disk   *frail.Disk
	faults map[string]error // by disk operation
}

// withFile runs test in virtual time with an empty AOF.
func withFile(t *testing.T, policy config.AppendFsync, test func(*testing.T, *fixture)) {
	synctest.Test(t, func(t *testing.T) {
		cfg, log := config.New(), zerolog.Nop()
		cfg.Dir, cfg.AppendOnly, cfg.AppendFsync = "/data", true, policy
		l := &loop.Loop{Poller: netpoll.NewChannelPoller()}
		l.Init(func(now time.Time) time.Time { return now })
		f := &fixture{disk: frail.New(cfg.Dir), faults: map[string]error{}}
		f.disk.Fail = func(_ int, op, _ string) error { return f.faults[op] }
		repl := replication.NewNode(replication.Config{BacklogSize: 1 << 20}, replication.Options{})
		f.File = New(&f.fake, cfg, &log, l, repl)
		f.Disk = f.disk
		if err := f.open(); err != nil {
			t.Fatal(err)
		}
		defer f.Close()
		defer l.Wait()
		if err := f.Found(""); err != nil {
			t.Fatal(err)
		}
		test(t, f)
	})
}

// propagate appends text to the replication stream and returns its end position.
func (f *fixture) propagate(text string) Place {
	f.repl.Stream().Append([]byte(text))
	return Place{f.repl.Stream().Offset(), f.Inserted}
}

// advance moves virtual time forward, runs one iteration and collects the jobs that it started.
func (f *fixture) advance(d time.Duration) {
	time.Sleep(d)
	f.loop.StartTurn()
	f.loop.RunTimers()
	f.Step()
	f.loop.Wait()
	f.Collect()
}

// wantDurable simulates a power loss and checks the contents of the incremental file.
func (f *fixture) wantDurable(t *testing.T, want string) {
	t.Helper()
	disk := f.disk.CutPower(rand.New(rand.NewPCG(1, 1)))
	file, err := disk.OpenFile(f.dir.Path(f.active.log.Entry.Name), os.O_RDONLY)
	if err != nil {
		t.Fatal(err)
	}
	defer file.Close()
	if got, err := io.ReadAll(file); err != nil || string(got) != want {
		t.Errorf("file has %q, %v; want %q", got, err, want)
	}
}

func TestAlwaysHoldsRepliesUntilFsync(t *testing.T) {
	withFile(t, config.FsyncAlways, func(t *testing.T, f *fixture) {
		end := f.propagate("a")
		f.Step()
		if !f.Holds(end) || !f.Safe().Before(end) {
			t.Error("the reply was released before the fsync finished")
		}
		f.advance(0)
		if f.Holds(end) || f.Safe().Before(end) {
			t.Error("the reply is still held after the fsync")
		}
		f.wantDurable(t, "a")
	})
}

func TestEverySecSyncsAfterOneSecond(t *testing.T) {
	withFile(t, config.FsyncEverySec, func(t *testing.T, f *fixture) {
		end := f.propagate("a")
		f.advance(0)
		if at, _ := f.Synced(); at >= end.At || f.Holds(end) {
			t.Errorf("Synced = %d, Holds = %v before the fsync", at, f.Holds(end))
		}
		f.advance(time.Second)
		if at, _ := f.Synced(); at != end.At {
			t.Errorf("Synced = %d, want %d", at, end.At)
		}
		f.wantDurable(t, "a")
	})
}

func TestPingIsSkippedAndInsertIsOrdered(t *testing.T) {
	withFile(t, config.FsyncNo, func(t *testing.T, f *fixture) {
		f.propagate("a")
		f.repl.Stream().Ping()
		f.Insert([]byte("b"))
		f.propagate("c")
		if !f.Finish(false) {
			t.Fatal("Finish failed")
		}
		f.wantDurable(t, "abc")
	})
}

func TestFullDiskIsRetried(t *testing.T) {
	for _, policy := range []config.AppendFsync{config.FsyncAlways, config.FsyncEverySec} {
		withFile(t, policy, func(t *testing.T, f *fixture) {
			f.faults["write"] = syscall.ENOSPC
			f.propagate("a")
			f.advance(0)
			if !errors.Is(f.Err(), syscall.ENOSPC) || f.Buffered() != 1 {
				t.Fatalf("Err = %v, Buffered = %d; want ENOSPC, 1", f.Err(), f.Buffered())
			}
			clear(f.faults)
			f.propagate("b")
			f.advance(retryInterval)
			f.Cron()
			f.advance(0)
			if f.Err() != nil {
				t.Errorf("Err = %v after the disk recovered", f.Err())
			}
			f.wantDurable(t, "ab")
		})
	}
}

// After an I/O error, the write is never acknowledged and only a forced shutdown succeeds.
func TestIOErrorAbandonsFile(t *testing.T) {
	for _, op := range []string{"write", "sync"} {
		withFile(t, config.FsyncAlways, func(t *testing.T, f *fixture) {
			f.faults[op] = syscall.EIO
			f.propagate("a")
			f.advance(0)
			if !errors.Is(f.Err(), syscall.EIO) || f.Complete() || !f.fake.dropped {
				t.Errorf("%s: Err = %v, Complete = %v, dropped = %v", op, f.Err(), f.Complete(), f.fake.dropped)
			}
			if f.Finish(false) || !f.Finish(true) {
				t.Errorf("%s: Finish must succeed only when forced", op)
			}
		})
	}
}

func TestAbandonedFileKeepsItsSize(t *testing.T) {
	withFile(t, config.FsyncAlways, func(t *testing.T, f *fixture) {
		f.active.size = 1000
		before := f.size()
		f.abandon()
		if f.size() != before {
			t.Errorf("the size went from %d to %d", before, f.size())
		}
	})
}
