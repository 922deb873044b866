package aof

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"sync"
)

// Folder is the directory of a multi-part AOF. Its methods are safe for concurrent use and block on
// disk I/O.
type Folder struct {
	disk FS
	dir  string // path of appenddirname
	name string // appendfilename

	mu       sync.Mutex // guards the fields below and the manifest file
	manifest Manifest
	unsaved  bool // the manifest was found under its temporary name
	lock     File // lock file, or nil if not locked
	closed   bool
	nextSeq  int64
	expected expected
	onKept   func(dir string) // see OnKept; may be nil
}

// Form is the format of a base file.
type Form int

// Base file formats.
const (
	RDB      Form = iota // aof-use-rdb-preamble yes
	Commands             // RESP commands, like the incremental files
)

// File name components, as in Redis.
const (
	manifestSuffix  = ".manifest"
	incrementSuffix = ".incr.aof"
	tempPrefix      = "temp-"
	lockSuffix      = ".lock" // Vedette only; Redis ignores the lock file
)

// Open reads the manifest of the AOF with the given name in dir, without modifying anything. A missing
// directory is an empty AOF. Data files without a manifest are an error, because the server would
// otherwise start without its data.
func Open(disk FS, dir, name string) (*Folder, error) {
	f := &Folder{disk: disk, dir: dir, name: name, nextSeq: 1}
	if err := f.read(); err != nil {
		return nil, err
	}
	return f, nil
}

// Take is like Open, but for writing: it creates the directory if needed and locks it until
// [Folder.Close]. The error wraps ErrInUse if another server holds the lock. On a file system without
// lock support, Take proceeds unlocked.
func Take(disk FS, dir, name string) (*Folder, error) {
	f := &Folder{disk: disk, dir: dir, name: name, nextSeq: 1}
	err := f.acquireLock()
	if err == nil {
		err = f.read()
	}
	if err != nil {
		f.Close()
		return nil, err
	}
	return f, nil
}

func (f *Folder) read() error {
	text, err := f.readAll(f.name + manifestSuffix)
	switch {
	case errors.Is(err, fs.ErrNotExist):
		err = f.openWithoutManifest()
	case err == nil:
		if f.manifest, err = ParseManifest(text); err != nil {
			err = fmt.Errorf("%s: %w", f.Path(f.name+manifestSuffix), err)
		}
	}
	for _, e := range append(f.manifest.Files(), f.manifest.History...) {
		if strings.HasSuffix(e.Name, incrementSuffix) {
			f.nextSeq = max(f.nextSeq, e.Seq+1)
		}
	}
	return err
}

func (f *Folder) acquireLock() error {
	if err := f.ensureDir(); err != nil {
		return err
	}
	path := f.Path(f.name + lockSuffix)
	file, err := f.disk.OpenFile(path, os.O_RDWR|os.O_CREATE)
	// Root may have created the lock file by running check-aof.
	if errors.Is(err, fs.ErrPermission) {
		if made, readErr := f.disk.OpenFile(path, os.O_RDONLY); readErr == nil {
			file, err = made, nil
		}
	}
	if err != nil {
		return err
	}
	if err := file.Lock(); errors.Is(err, ErrInUse) {
		file.Close()
		return fmt.Errorf("the append-only file in %s: %w", f.dir, err)
	}
	f.lock = file
	return nil
}

// Close releases the directory lock.
func (f *Folder) Close() {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.closed = true
	if f.lock != nil {
		f.lock.Close()
		f.lock = nil
	}
}

// Stop is like Close, for disabling the AOF at run time. It also deletes temporary files. The remaining
// steps of any rewrite in progress fail.
func (f *Folder) Stop() {
	f.mu.Lock()
	f.closed = true
	_ = f.dropTemporary() // retried at the next startup
	f.mu.Unlock()
	f.Close()
}

// maxManifestSize limits how much of a manifest is read, in bytes.
const maxManifestSize = 16 << 20

func (f *Folder) readAll(name string) ([]byte, error) {
	file, err := f.disk.OpenFile(f.Path(name), os.O_RDONLY)
	if err != nil {
		return nil, err
	}
	defer file.Close()
	text, err := io.ReadAll(io.LimitReader(file, maxManifestSize))
	if err != nil {
		return nil, fmt.Errorf("read %s: %w", f.Path(name), err)
	}
	return text, nil
}

// openWithoutManifest handles a directory with no manifest. There are three cases: nothing was ever
// written; the first [Folder.Publish] or [Folder.Adopt] was interrupted, and the temporary manifest
// shows how far it got; or the manifest was lost.
func (f *Folder) openWithoutManifest() error {
	names, err := f.listFiles()
	if err != nil {
		return err
	}
	if text, err := f.readAll(tempPrefix + f.name + manifestSuffix); err == nil {
		m, err := ParseManifest(text)
		if err != nil {
			return nil // the temporary manifest is incomplete, so no file was renamed yet
		}
		for _, e := range m.Files() {
			if _, ok := names[e.Name]; !ok {
				return nil
			}
		}
		f.manifest, f.unsaved = m, true
		return nil
	}
	for name, size := range names {
		if size == 0 {
			continue // created, but not yet in a manifest at the time of the crash
		}
		if kind, ours := f.kind(name); ours && (kind == "base.rdb" || kind == "base.aof" || kind == "incr.aof") {
			return DamageError{fmt.Errorf("%s holds %s but no %s: put the manifest back, or move the files away to start without them",
				f.dir, name, f.name+manifestSuffix)}
		}
	}
	return nil
}

// kind returns the part of a file name after appendfilename and the sequence number, such as
// "incr.aof", and whether the file belongs to this AOF.
func (f *Folder) kind(name string) (kind string, ours bool) {
	rest, ours := strings.CutPrefix(name, f.name+".")
	return strings.TrimLeft(rest, "0123456789."), ours
}

// listFiles returns the sizes of the files in the directory, by name.
func (f *Folder) listFiles() (map[string]int64, error) {
	entries, err := f.disk.ReadDir(f.dir)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	if err != nil {
		return nil, err
	}
	names := make(map[string]int64)
	for _, e := range entries {
		if info, err := e.Info(); err == nil && !e.IsDir() {
			names[e.Name()] = info.Size()
		}
	}
	return names, nil
}

// Path returns the path of the named file in the directory.
func (f *Folder) Path(name string) string { return filepath.Join(f.dir, name) }

// Manifest returns a copy of the current manifest.
func (f *Folder) Manifest() Manifest {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.manifest.clone()
}

// Empty reports whether there is nothing to load.
func (f *Folder) Empty() bool {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.manifest.empty()
}

// Unmoved reports whether the migration of a Redis 6 single-file AOF was interrupted: the manifest
// lists only that file, but it is not in the directory yet. See [Folder.Adopt].
func (f *Folder) Unmoved() bool {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.manifest.Base.Name != f.name || len(f.manifest.Increments) > 0 {
		return false
	}
	names, err := f.listFiles()
	_, ok := names[f.name]
	return err == nil && !ok
}

// Last opens the newest incremental file for appending, creating one if there is none.
func (f *Folder) Last() (*Log, error) {
	f.mu.Lock()
	n := len(f.manifest.Increments)
	if n == 0 {
		f.mu.Unlock()
		return f.Next()
	}
	defer f.mu.Unlock()
	if f.unsaved {
		if err := f.write(f.manifest); err != nil {
			return nil, err
		}
	}
	e := f.manifest.Increments[n-1]
	l, err := openLog(f.disk, f.Path(e.Name), e, 0)
	if err == nil {
		f.expect(l, nil)
	}
	return l, err
}

// Cut truncates the named file to size bytes, to remove an incomplete command or batch. If the disk has room,
// the removed bytes are kept.
func (f *Folder) Cut(name string, size int64) error {
	l, err := openLog(f.disk, f.Path(name), Entry{}, 0)
	if err != nil {
		return err
	}
	defer l.Close()
	if l.Size() <= size {
		return nil
	}
	f.keepTail(name, l.f, size)
	if err := l.truncate(size); err != nil {
		return err
	}
	return l.Sync()
}

// Next creates the next incremental file and adds it to the manifest. The caller must have fsynced all
// earlier writes.
func (f *Folder) Next() (*Log, error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	l, err := f.begin("")
	if err != nil {
		return nil, err
	}
	m := f.manifest.clone()
	m.Increments = append(m.Increments, l.Entry)
	if err := f.write(m); err != nil {
		l.Close()
		_ = f.disk.Remove(*l.path.Load())
		return nil, err
	}
	f.expect(l, nil)
	return l, nil
}

// Begin creates the incremental file for a rewrite. It has a temporary name until [Folder.Publish].
func (f *Folder) Begin() (*Log, error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.begin(tempPrefix)
}

func (f *Folder) begin(prefix string) (*Log, error) {
	if f.closed {
		return nil, fs.ErrClosed
	}
	if err := f.reclaim(f.Loss() != nil); err != nil {
		return nil, err
	}
	if err := f.ensureDir(); err != nil {
		return nil, err
	}
	e := Entry{Name: fmt.Sprintf("%s.%d%s", f.name, f.nextSeq, incrementSuffix), Seq: f.nextSeq, Type: Increment}
	l, err := openLog(f.disk, f.Path(prefix+e.Name), e, os.O_CREATE|os.O_TRUNC)
	if err == nil {
		f.nextSeq++
	}
	return l, err
}

// Discard deletes an unpublished incremental file created by [Folder.Begin].
func (f *Folder) Discard(log *Log) {
	f.mu.Lock()
	defer f.mu.Unlock()
	// After Close releases the directory lock, the file may belong to another server.
	if !f.closed {
		_ = f.disk.Remove(f.Path(tempPrefix + log.Entry.Name))
	}
}

// ensureDir durably creates the directory if it does not exist.
func (f *Folder) ensureDir() error {
	err := f.disk.Mkdir(f.dir)
	if errors.Is(err, fs.ErrExist) {
		return nil
	}
	if err != nil {
		return err
	}
	return f.disk.SyncDir(filepath.Dir(f.dir))
}

// stage writes m to the temporary manifest file.
func (f *Folder) stage(m Manifest) error {
	_, err := f.Create(tempPrefix+f.name+manifestSuffix, 0, func(w io.Writer) error {
		_, err := io.WriteString(w, m.String())
		return err
	})
	return err
}

// ErrUncertain means that the new manifest was renamed into place but the directory fsync failed. A
// power loss could leave either manifest, so neither set of files can be relied on alone.
var ErrUncertain = errors.New("the new manifest may not be durable")

// commit renames the staged manifest into place and fsyncs the directory.
func (f *Folder) commit(m Manifest) error {
	path := f.Path(f.name + manifestSuffix)
	staged := f.stat(tempPrefix + f.name + manifestSuffix)
	if err := f.disk.Rename(f.Path(tempPrefix+f.name+manifestSuffix), path); err != nil {
		return fmt.Errorf("write %s: %w", path, err)
	}
	f.manifest, f.unsaved, f.expected.manifest = m, false, staged
	if err := f.disk.SyncDir(f.dir); err != nil {
		return fmt.Errorf("write %s: %w: %w", path, ErrUncertain, err)
	}
	return nil
}

func (f *Folder) write(m Manifest) error {
	if err := f.stage(m); err != nil {
		return err
	}
	return f.commit(m)
}

// DropHistory deletes the files superseded by a rewrite.
func (f *Folder) DropHistory() error {
	f.mu.Lock()
	defer f.mu.Unlock()
	m := f.manifest.clone()
	if len(m.History) == 0 {
		return nil
	}
	for _, e := range m.History {
		if err := f.disk.Remove(f.Path(e.Name)); err != nil && !errors.Is(err, fs.ErrNotExist) {
			return err
		}
	}
	m.History = nil
	return f.write(m)
}

// DropTemporary deletes the files left by a crash during a rewrite. Call it after Take, before starting
// a new rewrite.
func (f *Folder) DropTemporary() error {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.dropTemporary()
}

func (f *Folder) dropTemporary() error {
	names, err := f.listFiles()
	if err != nil || f.unsaved {
		return err
	}
	staged := tempPrefix + f.name + manifestSuffix
	if text, err := f.readAll(staged); err == nil && f.manifest.empty() {
		m, _ := ParseManifest(text)
		for _, e := range m.Files() { // an interrupted Publish may have renamed some files already
			if err := f.disk.Remove(f.Path(e.Name)); err != nil && !errors.Is(err, fs.ErrNotExist) {
				return err
			}
		}
	}
	for name := range names {
		temp, isTemp := strings.CutPrefix(name, tempPrefix)
		if kind, ours := f.kind(temp); isTemp && ours && (kind == "base" || kind == "incr.aof") {
			_ = f.disk.Remove(f.Path(name)) // retried at the next startup
		}
	}
	if _, ok := names[staged]; ok {
		return f.disk.Remove(f.Path(staged))
	}
	return nil
}

// Adopt moves the Redis 6 single-file AOF at path into an empty directory, as its base file.
func (f *Folder) Adopt(path string) error {
	f.mu.Lock()
	defer f.mu.Unlock()
	if err := f.ensureDir(); err != nil {
		return err
	}
	m := Manifest{Base: Entry{Name: f.name, Seq: 1, Type: Base}}
	if err := f.stage(m); err != nil {
		return err
	}
	if err := f.disk.Rename(path, f.Path(f.name)); err != nil {
		return err
	}
	if err := f.disk.SyncDir(f.dir); err != nil {
		return err
	}
	return f.commit(m)
}

// Source reports from where a start loads the AOF: the files of the manifest, or single, which is the path of
// an AOF from Redis 6 or older. If neither, there is no AOF.
func (f *Folder) Source(single string) (fromManifest, fromSingle bool) {
	info, err := os.Stat(single)
	if !f.Empty() && !(err == nil && f.Unmoved()) {
		return true, false
	}
	return false, err == nil && info.Mode().IsRegular() && info.Size() > 0
}
