package archive

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"filippo.io/age"

	"github.com/vedette-ha/vedette/backup/internal/catalog"
	"github.com/vedette-ha/vedette/backup/internal/objects"
	"github.com/vedette-ha/vedette/backup/internal/stream"
	"github.com/vedette-ha/vedette/internal/encoding/rdb"
	"github.com/vedette-ha/vedette/internal/lineage"
	"github.com/vedette-ha/vedette/internal/resp"
)

var (
	epoch   = time.Date(2026, 3, 1, 12, 0, 0, 0, time.UTC)
	history = lineage.Root(strings.Repeat("a", 40))
)

func at(minutes int) time.Time { return epoch.Add(time.Duration(minutes) * time.Minute) }

func must[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}

func check(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// crashingStore fails every change after the first few, as if the process had been killed there.
type crashingStore struct {
	objects.Store
	left atomic.Int64
}

var errCrashed = errors.New("crashed")

func (s *crashingStore) Put(ctx context.Context, name string, content io.ReaderAt, size int64) error {
	if s.left.Add(-1) < 0 {
		return errCrashed
	}
	return s.Store.Put(ctx, name, content, size)
}

func (s *crashingStore) Delete(ctx context.Context, name string) error {
	if s.left.Add(-1) < 0 {
		return errCrashed
	}
	return s.Store.Delete(ctx, name)
}

// fixture is an archive of a server that sets one key per second.
type fixture struct {
	*Archive
	t        *testing.T
	dir      string
	recorder *stream.Recorder
	spool    *Spool
	now      time.Time
	keys     int
}

func newFixture(t *testing.T, keys Keys) *fixture {
	dir := t.TempDir()
	f := &fixture{t: t, dir: dir, now: epoch, recorder: stream.NewRecorder(0, time.Time{}),
		Archive: &Archive{Store: must(objects.Open(dir, objects.Options{})), Keys: keys, WorkDir: t.TempDir()}}
	f.spool = f.NewSpool()
	t.Cleanup(f.spool.Close)
	return f
}

func newKeys() Keys {
	//lint:ignore SA1019 deployments have X25519 keys by default
	identity := must(age.GenerateX25519Identity())
	return Keys{[]age.Recipient{identity.Recipient()}, []age.Identity{identity}}
}

// crashAfter makes the store fail after n more changes, until the returned function is called.
func (f *fixture) crashAfter(n int) (restart func()) {
	s := &crashingStore{Store: f.Store}
	s.left.Store(int64(n))
	f.Store = s
	return func() { f.Store = s.Store }
}

func rdbFile(keys int) []byte {
	var file bytes.Buffer
	w := rdb.NewWriter(&file, rdb.Options{})
	w.Header()
	w.SelectDB(0)
	for i := range keys {
		w.StringKey(rdb.NoMeta(), fmt.Append(nil, "key", i), []byte("secret"))
	}
	if err := w.End(); err != nil {
		panic(err)
	}
	return file.Bytes()
}

func (f *fixture) backUp() (*catalog.Backup, error) {
	c := must(f.Capture(bytes.NewReader(rdbFile(f.keys))))
	defer c.Close()
	b := &catalog.Backup{ID: NewID(f.now), Time: f.now, Shards: []catalog.Snapshot{{Time: f.now, Lineage: history, Offset: f.recorder.Offset()}}}
	return b, f.PutBackup(f.t.Context(), b, []*Capture{c})
}

// write spools one part with the writes of some seconds.
func (f *fixture) write(seconds int) {
	for range seconds {
		f.now = f.now.Add(time.Second)
		check(f.t, f.recorder.Add(resp.AppendCommandString(nil, "SET", fmt.Sprint("key", f.keys), "secret"), f.now))
		f.keys++
	}
	part, records := f.recorder.Cut(nil)
	if part.Lineage = history; part.Start == 0 {
		part.Gap = "recording started"
	}
	check(f.t, f.spool.Add(part, records))
}

func (f *fixture) store() error {
	for {
		if s, err := f.spool.Store(f.t.Context(), true); s == nil {
			return err
		}
	}
}

// fill stores three backups, each followed by a minute of stream in two segments.
func (f *fixture) fill() {
	f.write(1)
	for range 3 {
		must(f.backUp())
		for range 2 {
			f.write(30)
			check(f.t, f.store())
		}
	}
}

// keysAt returns the number of keys that a restore to t yields.
func (f *fixture) keysAt(t time.Time) (int, error) {
	x, err := f.Load(f.t.Context())
	if err != nil {
		return 0, err
	}
	plan, err := x.PlanAt(t)
	if err != nil {
		return 0, err
	}
	shards, err := f.Fetch(f.t.Context(), plan)
	if err != nil {
		return 0, err
	}
	d := shards[0]
	defer d.Close()
	var file, commands bytes.Buffer
	err = d.ReadRDB(func(r io.Reader) error { _, err := io.Copy(&file, r); return err })
	err = errors.Join(err, d.WriteCommands(f.t.Context(), &commands))
	return bytes.Count(file.Bytes(), []byte("secret")) + bytes.Count(commands.Bytes(), []byte("secret")), err
}

// wantRestorable checks that every tenth second from the given one on restores its keys.
func (f *fixture) wantRestorable(from int) {
	f.t.Helper()
	for second := from; second <= f.keys; second += 10 {
		if got, err := f.keysAt(epoch.Add(time.Duration(second) * time.Second)); got != second || err != nil {
			f.t.Fatalf("second %d: %d keys, %v", second, got, err)
		}
	}
}

func (f *fixture) wantIntact() {
	f.t.Helper()
	if v, err := f.Verify(f.t.Context(), ""); err != nil || len(v.Damaged) > 0 {
		f.t.Fatalf("verify: %+v, %v", v, err)
	}
}

func (f *fixture) files() []string { return must(filepath.Glob(filepath.Join(f.dir, "*", "*"))) }

// edit changes or, if change returns nil, deletes a file. It returns a function that undoes that.
func edit(t *testing.T, path string, change func([]byte) []byte) (undo func()) {
	original := must(os.ReadFile(path))
	if changed := change(bytes.Clone(original)); changed == nil {
		check(t, os.Remove(path))
	} else {
		check(t, os.WriteFile(path, changed, 0o600))
	}
	return func() { check(t, os.WriteFile(path, original, 0o600)) }
}

func flipLast(p []byte) []byte {
	p[len(p)-5] ^= 1
	return p
}
