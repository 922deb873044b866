package job

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/rs/zerolog"

	"github.com/vedette-ha/vedette/backup/internal/archive"
	"github.com/vedette-ha/vedette/backup/internal/catalog"
	"github.com/vedette-ha/vedette/backup/internal/objects"
	"github.com/vedette-ha/vedette/backup/internal/restore"
	"github.com/vedette-ha/vedette/backup/internal/source"
	"github.com/vedette-ha/vedette/internal/admin"
	"github.com/vedette-ha/vedette/internal/info"
	"github.com/vedette-ha/vedette/internal/resp"
	"github.com/vedette-ha/vedette/internal/testsupport/hang"
	"github.com/vedette-ha/vedette/internal/testsupport/redistest"
	"github.com/vedette-ha/vedette/vedettetest"
)

func must[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}

// switchedStore fails every Put while it is down.
type switchedStore struct {
	objects.Store
	down atomic.Bool
}

func (s *switchedStore) Put(ctx context.Context, name string, content io.ReaderAt, size int64) error {
	if s.down.Load() {
		return errors.New("the store is down")
	}
	return s.Store.Put(ctx, name, content, size)
}

// fixture is a replica set with an archive.
type fixture struct {
	*Job
	t     *testing.T
	set   *vedettetest.Set
	store *switchedStore
}

func newFixture(t *testing.T, serverLines ...string) *fixture {
	t.Parallel()
	f := &fixture{t: t, set: vedettetest.StartSet(t, vedettetest.SetOptions{Server: serverLines, DownAfter: time.Second})}
	f.store = &switchedStore{Store: must(objects.Open(t.TempDir(), objects.Options{}))}
	f.Job = &Job{Source: open(t, f.set.SentinelAddrs(), ""), Archive: &archive.Archive{Store: f.store, WorkDir: t.TempDir()},
		Log: zerolog.New(zerolog.NewTestWriter(t))}
	return f
}

func open(t *testing.T, sentinels []string, server string) *source.Source {
	d := admin.Open(admin.Access{Sentinels: sentinels, Timeout: hang.Timeout})
	t.Cleanup(d.Close)
	return must(source.Open(t.Context(), d, server))
}

func (f *fixture) do(s *vedettetest.Server, args ...any) resp.Value {
	f.t.Helper()
	v, err := f.Source.Deployment().Data(f.t.Context(), s.Addr(), args...)
	if err != nil {
		f.t.Fatalf("%v: %v", args, err)
	}
	return v
}

// start runs continuous backup until the returned function is called, and waits for a restorable stream.
func (f *fixture) start() (stop func()) {
	ctx, cancel := context.WithCancel(f.t.Context())
	ended := make(chan error, 1)
	go func() {
		ended <- f.Run(ctx, Schedule{Every: time.Hour, Keep: catalog.Retention{For: time.Hour}, Stream: true, auditEvery: pollPeriod})
	}()
	stop = sync.OnceFunc(func() {
		if cancel(); <-ended != nil {
			f.t.Error("Run failed")
		}
	})
	f.t.Cleanup(stop)
	f.checkpoint()
	return stop
}

// checkpoint writes until the archive can restore a time after the call, and returns that time. It also
// waits for the master's offset, because records are dated on receipt, and a resumed stream begins with old ones.
func (f *fixture) checkpoint() time.Time {
	f.t.Helper()
	offset := must(strconv.ParseInt(info.Map(f.do(f.set.Master(), "INFO", "replication").Text())["master_repl_offset"], 10, 64))
	for began := time.Now(); time.Since(began) < hang.Timeout; time.Sleep(50 * time.Millisecond) {
		f.do(f.set.Master(), "INCR", "checkpoints")
		x := f.index()
		caughtUp := slices.ContainsFunc(x.Tips(), func(s *catalog.Segment) bool { return s.End >= offset })
		if ranges := x.Ranges(); caughtUp && len(ranges) > 0 && ranges[len(ranges)-1].To.After(began.Add(100*time.Millisecond)) {
			return ranges[len(ranges)-1].To
		}
	}
	f.t.Fatal("the recovery point does not advance")
	return time.Time{}
}

func (f *fixture) index() *archive.Index { return must(f.Archive.Load(f.t.Context())) }

// valueAt returns a key's value in the data as of t.
func (f *fixture) valueAt(t time.Time, key string) (value string) {
	f.t.Helper()
	data, err := restore.Fetch(f.t.Context(), f.Archive, restore.Point{At: t})
	if err != nil {
		f.t.Fatal(err)
	}
	defer data.Close()
	err = data.EachScratch(f.t.Context(), func(s restore.Scratch) error {
		v, err := s.Source.Deployment().Data(f.t.Context(), s.Master, "GET", key)
		value = v.Text()
		return err
	})
	if err != nil {
		f.t.Fatal(err)
	}
	return value
}

func TestCreatePrefersAnInSyncReplica(t *testing.T) {
	f := newFixture(t)
	master := f.set.Master()
	f.do(master, "SET", "k", "v")
	if b := must(f.Create(t.Context())); b.Shards[0].Server == master.Addr() || b.Keys() != 1 {
		t.Errorf("%d keys from %s", b.Keys(), b.Shards[0].Server)
	}
	// One replica lags, and the other has a key of its own.
	f.do(f.set.Servers[1], "CLIENT", "PAUSE", 20_000, "WRITE")
	f.do(f.set.Servers[2], "CONFIG", "SET", "replica-read-only", "no")
	f.do(f.set.Servers[2], "MSET", "local1", "v", "local2", "v")
	f.do(master, "SET", "k2", "v")
	if b := must(f.Create(t.Context())); b.Shards[0].Server != master.Addr() || b.Keys() != 2 {
		t.Errorf("%d keys from %s", b.Keys(), b.Shards[0].Server)
	}
}

func TestAnotherDeploymentIsRefused(t *testing.T) {
	f := newFixture(t)
	must(f.Create(t.Context()))
	other := *f.Job
	other.Source = open(t, nil, vedettetest.Start(t).Addr())
	if _, err := other.Create(t.Context()); err == nil || !strings.Contains(err.Error(), "--new-source") {
		t.Errorf("Create = %v", err)
	}
	other.NewSource = true
	must(other.Create(t.Context()))
}

// After the loss of all data, backups of the new data neither replace the old by default nor displace it,
// however many keys the application writes.
func TestDataFromBeforeALossIsKept(t *testing.T) {
	t.Parallel()
	server := vedettetest.Start(t)
	f := &fixture{t: t, Job: &Job{Source: open(t, nil, server.Addr()), Log: zerolog.Nop(),
		Archive: &archive.Archive{Store: must(objects.Open(t.TempDir(), objects.Options{})), WorkDir: t.TempDir()}}}
	f.do(server, "SET", "k", "precious")
	must(f.Create(t.Context()))
	server.RestartEmpty()
	f.Source = open(t, nil, server.Addr())
	must(f.Create(t.Context()))
	if got := f.valueAt(time.Time{}, "k"); got != "precious" {
		t.Errorf("while nothing was written, the latest value is %q", got)
	}

	f.do(server, "MSET", "session1", "v", "session2", "v")
	must(f.Create(t.Context()))
	prune := func() []string {
		return must(f.Archive.Prune(t.Context(), catalog.Retention{Last: 1}, time.Now(), false)).Kept
	}
	_, err := restore.Fetch(t.Context(), f.Archive, restore.Point{})
	if kept := prune(); len(kept) != 3 || err == nil || !strings.Contains(err.Error(), "--at "+catalog.FormatTime(f.index().Backups[0].Time)) {
		t.Fatalf("kept %v; Fetch = %v", kept, err)
	}

	data := must(restore.Fetch(t.Context(), f.Archive, restore.Point{At: f.index().Loss().Before}))
	defer data.Close()
	must(data.Replace(t.Context(), must(restore.Inspect(t.Context(), f.Source)), time.Minute))
	must(f.Create(t.Context()))
	if kept, got := prune(), f.valueAt(time.Time{}, "k"); len(kept) != 1 || got != "precious" {
		t.Errorf("after the restore: kept %v, and the latest value is %q", kept, got)
	}
}

// The stream continues through a failover that loses writes, a store outage and a restart of the backup
// process, all without a second snapshot.
func TestRunNeedsOneSnapshot(t *testing.T) {
	f := newFixture(t)
	stop := f.start()
	old := f.set.Master()
	f.do(old, "SET", "k", "replicated")
	first := f.checkpoint()

	f.set.Cut(old, f.set.Servers[1], f.set.Servers[2])
	f.do(old, "SET", "k", "lost")
	abandoned := f.checkpoint()
	old.Kill()
	master := f.set.WaitForFailover(old)
	afterFailover := f.checkpoint()

	f.store.down.Store(true)
	f.do(master, "SET", "k", "store down")
	time.Sleep(cyclePeriod + cyclePeriod/2)
	f.store.down.Store(false)
	afterOutage := f.checkpoint()

	stop()
	f.do(master, "SET", "k", "not running")
	f.do(master, "FLUSHALL")
	f.start()

	x := f.index()
	if len(x.Backups) != 1 || len(x.Ranges()) != 1 || len(x.Abandoned()) != 1 || len(x.Flushes()) != 1 {
		t.Fatalf("%d backups, ranges %v, abandoned %v, flushes %v", len(x.Backups), x.Ranges(), x.Abandoned(), x.Flushes())
	}
	for at, want := range map[time.Time]string{first: "replicated", abandoned: "lost", afterFailover: "replicated", afterOutage: "store down",
		x.Flushes()[0].Before: "not running", x.Flushes()[0].Time: ""} {
		if got := f.valueAt(at, "k"); got != want {
			t.Errorf("at %v: %q, want %q", at, got, want)
		}
	}
}

// awaitReplicationInfo waits until the master's INFO replication satisfies ok.
func (f *fixture) awaitReplicationInfo(ok func(fields map[string]string) bool) {
	redistest.Eventually(f.t, "the master's replication state", func() bool {
		return ok(info.Map(f.do(f.set.Master(), "INFO", "replication").Text()))
	})
}

func TestRetainedStreamLeavesNoGap(t *testing.T) {
	f := newFixture(t, "repl-backlog-size 16kb")
	f.awaitReplicationInfo(func(m map[string]string) bool { return m["vedette_guard"] == "on" })
	f.start()()
	for i := range 100 {
		f.do(f.set.Master(), "SET", "k", strconv.Itoa(i)+strings.Repeat(" ", 10_000))
	}
	f.awaitReplicationInfo(func(m map[string]string) bool { return m["vedette_retained_bytes"] != "0" })
	f.start()
	if x, got := f.index(), f.valueAt(time.Time{}, "k"); len(x.Backups) != 1 || len(x.Gaps()) > 0 || strings.TrimSpace(got) != "99" {
		t.Errorf("%d backups, gaps %v, latest value %.10q", len(x.Backups), x.Gaps(), got)
	}
}

func TestGapCausesABackup(t *testing.T) {
	f := newFixture(t, "repl-backlog-size 16kb", "repl-backlog-ttl 1")
	f.start()()
	for i := range 100 {
		f.do(f.set.Master(), "SET", "k", strconv.Itoa(i)+strings.Repeat(" ", 10_000))
	}
	f.awaitReplicationInfo(func(m map[string]string) bool {
		return m["vedette_retained_bytes"] == "0" && info.Int(m["repl_backlog_histlen"], 0) < 500_000
	})
	inGap := time.Now()
	time.Sleep(2 * catalog.Resolution)
	f.start()
	x := f.index()
	if gaps := x.Gaps(); len(x.Backups) != 2 || len(gaps) != 1 || !strings.Contains(gaps[0].Reason, "repl-backlog-size") {
		t.Fatalf("%d backups, gaps %v", len(x.Backups), gaps)
	}
	if _, err := x.PlanAt(inGap); err == nil {
		t.Error("a time in the gap is restorable")
	}
	if got := f.valueAt(time.Time{}, "k"); strings.TrimSpace(got) != "99" {
		t.Errorf("latest value: %.10q", got)
	}
}

// Each restore point of a master that moves money between two keys has the same total.
func TestRestorePointsAreConsistent(t *testing.T) {
	f := newFixture(t)
	f.start()
	from := f.checkpoint()
	for range 300 {
		f.do(f.set.Master(), "EVAL", "redis.call('INCR', 'a'); redis.call('SET', 'pad', ARGV[1]); redis.call('DECR', 'b')", 0, strings.Repeat("x", 1000))
	}
	span := time.Since(from)
	f.checkpoint()
	for i := range 5 {
		at := from.Add(span * time.Duration(i+1) / 5)
		if a, b := f.valueAt(at, "a"), f.valueAt(at, "b"); a+b != "" && b != fmt.Sprint("-", a) {
			t.Errorf("at %v: a is %q and b is %q", at, a, b)
		}
	}
}
