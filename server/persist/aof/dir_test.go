package aof_test

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"math/rand/v2"
	"os"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"testing"

	"github.com/vedette-ha/vedette/internal/resp"
	"github.com/vedette-ha/vedette/server/persist/aof"
	"github.com/vedette-ha/vedette/server/persist/aof/frail"
)

const dir, name = "/data/aof", "a.aof"

// writer models a server whose dataset is a single counter. Each write logs the next value, and a base
// file holds the current one.
type writer struct {
	t       *testing.T
	aofDir  *aof.Folder
	log     *aof.Log
	last    int // last value written
	durable int // last value fsynced
}

// start opens the AOF and replays it to recover the counter.
func start(t *testing.T, disk aof.FS) (*writer, error) {
	f, err := aof.Take(disk, dir, name)
	if err != nil {
		return nil, err
	}
	w := &writer{t: t, aofDir: f}
	m := f.Manifest()
	for _, e := range m.Files() {
		file, err := disk.OpenFile(f.Path(e.Name), os.O_RDONLY)
		if err != nil {
			return nil, err
		}
		in := aof.NewReader(file, e.Name, 0)
		for err == nil {
			var c aof.Command
			if c, err = in.Next(); err == nil {
				n, _ := strconv.Atoi(string(c.Args[1]))
				if string(c.Args[0]) == "NEXT" && n != w.last+1 {
					return nil, fmt.Errorf("%s: %d follows %d", e.Name, n, w.last)
				}
				w.last = n
			}
		}
		file.Close()
		var bad *aof.Error
		if errors.As(err, &bad) && bad.CutOff && e == m.Files()[len(m.Files())-1] {
			err = f.Cut(e.Name, bad.Offset)
		}
		if err != nil && err != io.EOF {
			return nil, err
		}
	}
	w.durable = w.last
	if err := f.DropTemporary(); err != nil {
		return w, err
	}
	w.log, err = f.Last()
	return w, err
}

func (w *writer) write() error {
	err := w.log.Write(resp.AppendCommandString(nil, "NEXT", strconv.Itoa(w.last+1)))
	if err == nil {
		w.last++
	}
	return err
}

func (w *writer) sync() error {
	err := w.log.Sync()
	if err == nil {
		w.durable = w.last
	}
	return err
}

// rewrite performs an AOF rewrite, with one concurrent write to both incremental files.
func (w *writer) rewrite() error {
	next, err := w.aofDir.Begin()
	if err != nil {
		return err
	}
	base := resp.AppendCommandString(nil, "BASE", strconv.Itoa(w.last))
	_, err = w.aofDir.Create(w.aofDir.TempBase(), 8, func(out io.Writer) error {
		if err := w.write(); err != nil {
			return err
		}
		if err := next.Write(resp.AppendCommandString(nil, "NEXT", strconv.Itoa(w.last))); err != nil {
			return err
		}
		_, err := out.Write(base)
		return err
	})
	if err == nil {
		err = next.Sync()
	}
	if err == nil {
		_, err = w.aofDir.Publish(w.aofDir.TempBase(), aof.Commands, next)
	}
	if err != nil {
		return err
	}
	w.log.Close()
	w.log = next
	return w.aofDir.DropHistory()
}

// runRandomOps performs random writes, fsyncs and rewrites until one fails.
func (w *writer) runRandomOps(r *rand.Rand, steps int) error {
	for range steps {
		var err error
		switch n := r.IntN(10); {
		case n < 6:
			err = w.write()
		case n < 9:
			err = w.sync()
		default:
			err = w.rewrite()
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// After a crash at any file system call, recovery finds every fsynced write, in order. After a process
// kill without power loss, it finds every write.
func TestCrashRecovery(t *testing.T) {
	for seed := range uint64(500) {
		r := rand.New(rand.NewPCG(seed, 1))
		disk := frail.New("/data")
		durable := 0
		for run := range 5 {
			at := 1 + r.IntN(80)
			kill := r.IntN(2) == 0
			disk.Fail = func(call int, _, _ string) error {
				if call >= at {
					return syscall.EIO
				}
				return nil
			}
			w, err := start(t, disk)
			if err == nil {
				err = w.runRandomOps(r, 40)
			}
			if w != nil {
				if w.last < durable {
					t.Fatalf("seed %d, run %d: recovered %d, but %d was durable", seed, run, w.last, durable)
				}
				durable = w.durable
				if kill {
					durable = w.last
				}
			} else if !errors.Is(err, syscall.EIO) {
				t.Fatalf("seed %d, run %d: %v", seed, run, err)
			}
			if kill {
				disk = disk.Kill()
			} else {
				disk = disk.CutPower(r)
			}
		}
		w, err := start(t, disk)
		if err != nil || w.last < durable {
			t.Fatalf("seed %d: at the end: %v; %+v, want %d", seed, err, w, durable)
		}
		if err := w.rewrite(); err != nil {
			t.Fatalf("seed %d: a rewrite at the end: %v", seed, err)
		}
		if files := disk.Files(); len(files) != 4 { // base, incremental, manifest and lock files
			t.Fatalf("seed %d: left behind: %v", seed, files)
		}
	}
}

// A partial write to a full disk is rolled back, and writes resume once space is available.
func TestFullDisk(t *testing.T) {
	disk := frail.New("/data")
	w, err := start(t, disk)
	if err != nil {
		t.Fatal(err)
	}
	disk.Room = 500
	for err == nil {
		err = w.write()
	}
	if !errors.Is(err, syscall.ENOSPC) {
		t.Fatal(err)
	}
	before := w.last
	disk.Room = 1000
	if err := w.write(); err != nil {
		t.Fatal(err)
	}
	if w, err = start(t, disk.Kill()); err != nil || w.last != before+1 {
		t.Errorf("%+v, %v; want %d", w, err, before+1)
	}
}

func TestDirectoryLock(t *testing.T) {
	disk := frail.New("/data")
	w, err := start(t, disk)
	if err != nil {
		t.Fatal(err)
	}
	if _, err := start(t, disk); !errors.Is(err, aof.ErrInUse) || !strings.Contains(err.Error(), dir) {
		t.Errorf("second server: %v", err)
	}
	w.aofDir.Close()
	if _, err := start(t, disk); err != nil {
		t.Errorf("after the first server closed: %v", err)
	}
}

// Data files without a manifest are an error, not an empty AOF.
func TestLostManifest(t *testing.T) {
	disk := frail.New("/data")
	w, err := start(t, disk)
	if err == nil {
		err = w.runRandomOps(rand.New(rand.NewPCG(1, 1)), 100)
	}
	if err != nil {
		t.Fatal(err)
	}
	disk = disk.Kill()
	if err := disk.Remove(dir + "/" + name + ".manifest"); err != nil {
		t.Fatal(err)
	}
	before := disk.Files()
	if _, err := start(t, disk); err == nil || !strings.Contains(err.Error(), "put the manifest back") {
		t.Error(err)
	}
	if !slices.Equal(before, disk.Files()) {
		t.Errorf("%v before, %v now", before, disk.Files())
	}
}

// Errors use a file's final name after Publish has renamed it.
func TestErrorsNameTheFile(t *testing.T) {
	disk := frail.New("/data")
	w, err := start(t, disk)
	if err == nil {
		err = w.rewrite()
	}
	if err != nil {
		t.Fatal(err)
	}
	disk.Fail = func(int, string, string) error { return syscall.EIO }
	for _, err := range []error{w.log.Write([]byte("x")), w.log.Sync()} {
		if path := w.aofDir.Path(w.log.Entry.Name); err == nil || !strings.Contains(err.Error(), " "+path) || !slices.Contains(disk.Files(), path) {
			t.Errorf("%v, want %s of %v", err, path, disk.Files())
		}
	}
}

// Migrating a Redis 6 single-file AOF survives a power loss at any step.
func TestAdopt(t *testing.T) {
	for call := range 30 {
		disk := frail.New("/data")
		disk.Put("/data/"+name, resp.AppendCommandString(nil, "BASE", "7"))
		disk.Fail = func(n int, _, _ string) error {
			if n > call {
				return syscall.EIO
			}
			return nil
		}
		adopt := func() {
			f, err := aof.Open(disk, dir, name)
			if err == nil && f.Empty() {
				_ = f.Adopt("/data/" + name)
			}
		}
		adopt()
		disk = disk.CutPower(rand.New(rand.NewPCG(uint64(call), 1)))
		if _, err := disk.OpenFile("/data/"+name, os.O_RDONLY); !errors.Is(err, fs.ErrNotExist) {
			adopt()
		}
		if w, err := start(t, disk); err != nil || w.last != 7 {
			t.Fatalf("power loss at call %d: %+v, %v; %v", call, w, err, disk.Files())
		}
	}
}

// A read-only lock file, as left by running check-aof as root, can still be locked by the server's
// user.
func TestLockOfAnotherUser(t *testing.T) {
	disk := frail.New("/data")
	f, err := aof.Take(disk, dir, name)
	if err != nil {
		t.Fatal(err)
	}
	refused := false
	disk.Fail = func(_ int, op, path string) error {
		if op == "open" && strings.HasSuffix(path, ".lock") && !refused {
			refused = true // deny only the read-write open
			return syscall.EACCES
		}
		return nil
	}
	if _, err := aof.Take(disk, dir, name); !errors.Is(err, aof.ErrInUse) {
		t.Errorf("while it is locked: %v", err)
	}
	f.Close()
	refused = false
	if f, err = aof.Take(disk, dir, name); err != nil {
		t.Fatal(err)
	}
	f.Close()
}

// noCreateFS denies permission to create files.
type noCreateFS struct{ aof.FS }

func (f noCreateFS) OpenFile(path string, flag int) (aof.File, error) {
	if flag&os.O_CREATE != 0 {
		return nil, &fs.PathError{Op: "open", Path: path, Err: fs.ErrPermission}
	}
	return f.FS.OpenFile(path, flag)
}

// Take returns a permission error for another user's directory that has no lock file yet.
func TestDirectoryOfAnotherUser(t *testing.T) {
	if _, err := aof.Take(noCreateFS{frail.New("/data")}, dir, name); !errors.Is(err, fs.ErrPermission) {
		t.Error(err)
	}
}

// A crash during Clear leaves the whole AOF or none, and a rewrite can follow.
func TestCrashDuringClear(t *testing.T) {
	for seed := range uint64(300) {
		r := rand.New(rand.NewPCG(seed, 1))
		disk := frail.New("/data")
		w, err := start(t, disk)
		if err = errors.Join(err, w.runRandomOps(r, 10), w.rewrite(), w.write(), w.sync()); err != nil {
			t.Fatal(err)
		}
		want, callsLeft := w.last, r.IntN(12)
		disk.Fail = func(int, string, string) error {
			if callsLeft--; callsLeft < 0 {
				return syscall.EIO
			}
			return nil
		}
		cleared := w.aofDir.Clear() == nil
		w, err = start(t, disk.CutPower(r))
		if err != nil || (w.last != 0 && (cleared || w.last != want)) {
			t.Fatalf("seed %d: %v; %+v, want 0 or %d", seed, err, w, want)
		}
		if err := w.rewrite(); err != nil {
			t.Fatalf("seed %d: %v", seed, err)
		}
	}
}
