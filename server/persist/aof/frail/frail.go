// Package frail is an in-memory file system with fault injection, for tests. It can simulate power
// loss, a full disk, and an error from any call.
package frail

import (
	"io"
	"io/fs"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"syscall"
	"time"

	"github.com/vedette-ha/vedette/server/persist/aof"
)

// Disk implements aof.FS. It is safe for concurrent use.
type Disk struct {
	mu      sync.Mutex
	names   map[string]*inode
	onDisk  map[string]*inode // entries as of each directory's last SyncDir
	journal []change          // directory changes that are not yet durable

	calls int
	// Fail, if not nil, is called before each operation with its sequence number. A non-nil result
	// fails the operation.
	Fail func(call int, op, name string) error
	// Room is the disk's capacity in bytes; 0 means unlimited.
	Room    int64
	crashed bool
}

// inode is a file or directory.
type inode struct {
	data   []byte
	synced []byte // contents as of the last Sync
	isDir  bool
	locked bool
}

// change is a directory update that links name to node, or unlinks it if node is nil.
type change struct {
	name string
	node *inode
}

// New returns a disk that contains only the directory dir.
func New(dir string) *Disk {
	d := &Disk{names: map[string]*inode{}, onDisk: map[string]*inode{}}
	d.names[dir] = &inode{isDir: true}
	d.onDisk[dir] = d.names[dir]
	return d
}

// CutPower simulates a power loss and returns the disk as seen after reboot; operations on d then fail.
// Fsynced data survives, along with a random prefix of the pending directory changes and of each file's
// unsynced data, which may be followed by zeros.
func (d *Disk) CutPower(r *rand.Rand) *Disk {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.crashed = true
	after := &Disk{names: map[string]*inode{}, onDisk: map[string]*inode{}}
	names := d.onDisk
	for _, c := range d.journal[:r.IntN(len(d.journal)+1)] {
		if c.node == nil {
			delete(names, c.name)
		} else {
			names[c.name] = c.node
		}
	}
	for name, n := range names {
		data := n.afterPowerLoss(r)
		after.names[name] = &inode{data: data, synced: slices.Clone(data), isDir: n.isDir}
		after.onDisk[name] = after.names[name]
	}
	return after
}

// afterPowerLoss returns the file contents that survive a power loss.
func (n *inode) afterPowerLoss(r *rand.Rand) []byte {
	if len(n.data) <= len(n.synced) {
		return slices.Clone(n.synced)
	}
	written := n.data[:len(n.synced)+r.IntN(len(n.data)-len(n.synced)+1)]
	if r.IntN(4) > 0 {
		return slices.Clone(written)
	}
	return append(slices.Clone(written), make([]byte, len(n.data)-len(written))...)
}

// Kill simulates killing the process and returns the disk as the next process sees it: all writes
// survive and locks are released. Operations on d then fail.
func (d *Disk) Kill() *Disk {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.crashed = true
	after := &Disk{names: map[string]*inode{}, onDisk: map[string]*inode{}}
	for name, n := range d.names {
		after.names[name] = &inode{data: n.data, synced: slices.Clone(n.data), isDir: n.isDir}
		after.onDisk[name] = after.names[name]
	}
	return after
}

// Calls returns the number of operations so far.
func (d *Disk) Calls() int {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.calls
}

// Files lists the names of all files, sorted.
func (d *Disk) Files() (names []string) {
	d.mu.Lock()
	defer d.mu.Unlock()
	for name, n := range d.names {
		if !n.isDir {
			names = append(names, name)
		}
	}
	slices.Sort(names)
	return names
}

// Put creates a file that is already durable.
func (d *Disk) Put(name string, data []byte) {
	n := &inode{data: slices.Clone(data), synced: slices.Clone(data)}
	d.names[name], d.onDisk[name] = n, n
}

// begin counts an operation and applies fault injection. On success, it returns with d.mu held.
func (d *Disk) begin(op, name string) error {
	d.mu.Lock()
	d.calls++
	err := error(nil)
	if d.crashed {
		err = syscall.EIO
	} else if d.Fail != nil {
		err = d.Fail(d.calls, op, name)
	}
	if err != nil {
		d.mu.Unlock()
		return &fs.PathError{Op: op, Path: name, Err: err}
	}
	return nil
}

func (d *Disk) set(name string, n *inode) {
	if n == nil {
		delete(d.names, name)
	} else {
		d.names[name] = n
	}
	d.journal = append(d.journal, change{name, n})
}

// OpenFile implements aof.FS.
func (d *Disk) OpenFile(name string, flag int) (aof.File, error) {
	if err := d.begin("open", name); err != nil {
		return nil, err
	}
	defer d.mu.Unlock()
	n := d.names[name]
	if n == nil {
		if flag&os.O_CREATE == 0 || d.names[filepath.Dir(name)] == nil {
			return nil, &fs.PathError{Op: "open", Path: name, Err: fs.ErrNotExist}
		}
		n = &inode{}
		d.set(name, n)
	}
	if flag&os.O_TRUNC != 0 {
		n.data = nil
	}
	return &file{d: d, n: n, name: name}, nil
}

// ReadDir implements aof.FS.
func (d *Disk) ReadDir(name string) ([]fs.DirEntry, error) {
	if err := d.begin("readdir", name); err != nil {
		return nil, err
	}
	defer d.mu.Unlock()
	if d.names[name] == nil {
		return nil, &fs.PathError{Op: "open", Path: name, Err: fs.ErrNotExist}
	}
	var all []fs.DirEntry
	for path, n := range d.names {
		if filepath.Dir(path) == name && path != name {
			all = append(all, fs.FileInfoToDirEntry(info{filepath.Base(path), n}))
		}
	}
	return all, nil
}

// Mkdir implements aof.FS.
func (d *Disk) Mkdir(name string) error {
	if err := d.begin("mkdir", name); err != nil {
		return err
	}
	defer d.mu.Unlock()
	if d.names[name] != nil {
		return &fs.PathError{Op: "mkdir", Path: name, Err: fs.ErrExist}
	}
	d.set(name, &inode{isDir: true})
	return nil
}

// Rename implements aof.FS.
func (d *Disk) Rename(from, to string) error {
	if err := d.begin("rename", from); err != nil {
		return err
	}
	defer d.mu.Unlock()
	n := d.names[from]
	if n == nil {
		return &fs.PathError{Op: "rename", Path: from, Err: fs.ErrNotExist}
	}
	d.set(to, n) // stricter than a real rename: a power loss here leaves both names
	d.set(from, nil)
	return nil
}

// Link implements aof.FS.
func (d *Disk) Link(from, to string) error {
	if err := d.begin("link", from); err != nil {
		return err
	}
	defer d.mu.Unlock()
	n := d.names[from]
	if n == nil {
		return &fs.PathError{Op: "link", Path: from, Err: fs.ErrNotExist}
	}
	d.set(to, n)
	return nil
}

// Remove implements aof.FS.
func (d *Disk) Remove(name string) error {
	if err := d.begin("remove", name); err != nil {
		return err
	}
	defer d.mu.Unlock()
	if d.names[name] == nil {
		return &fs.PathError{Op: "remove", Path: name, Err: fs.ErrNotExist}
	}
	d.set(name, nil)
	return nil
}

// SyncDir implements aof.FS.
func (d *Disk) SyncDir(name string) error {
	if err := d.begin("syncdir", name); err != nil {
		return err
	}
	defer d.mu.Unlock()
	d.journal = slices.DeleteFunc(d.journal, func(c change) bool {
		if filepath.Dir(c.name) != name {
			return false
		}
		if c.node == nil {
			delete(d.onDisk, c.name)
		} else {
			d.onDisk[c.name] = c.node
		}
		return true
	})
	return nil
}

// used returns the total size of all files in bytes.
func (d *Disk) used() (sum int64) {
	seen := map[*inode]bool{}
	for _, n := range d.names {
		if !seen[n] {
			sum += int64(len(n.data))
		}
		seen[n] = true
	}
	return sum
}

// file is an open file.
type file struct {
	d      *Disk
	n      *inode
	name   string
	offset int64
	lock   bool
}

func (f *file) Read(p []byte) (int, error) {
	if err := f.d.begin("read", f.name); err != nil {
		return 0, err
	}
	defer f.d.mu.Unlock()
	if f.offset >= int64(len(f.n.data)) {
		return 0, io.EOF
	}
	n := copy(p, f.n.data[f.offset:])
	f.offset += int64(n)
	return n, nil
}

func (f *file) Write(p []byte) (n int, err error) {
	if err := f.d.begin("write", f.name); err != nil {
		return 0, err
	}
	defer f.d.mu.Unlock()
	n = len(p)
	if f.d.Room > 0 {
		if free := f.d.Room - f.d.used(); int64(n) > free {
			n, err = int(max(free, 0)), &fs.PathError{Op: "write", Path: f.name, Err: syscall.ENOSPC}
		}
	}
	f.n.data = append(f.n.data[:f.offset:f.offset], p[:n]...)
	f.offset += int64(n)
	return n, err
}

func (f *file) Seek(offset int64, whence int) (int64, error) {
	f.d.mu.Lock()
	defer f.d.mu.Unlock()
	switch whence {
	case io.SeekStart:
		f.offset = offset
	case io.SeekCurrent:
		f.offset += offset
	case io.SeekEnd:
		f.offset = int64(len(f.n.data)) + offset
	}
	return f.offset, nil
}

func (f *file) Truncate(size int64) error {
	if err := f.d.begin("truncate", f.name); err != nil {
		return err
	}
	defer f.d.mu.Unlock()
	f.n.data = slices.Clone(f.n.data[:size])
	return nil
}

func (f *file) Sync() error {
	if err := f.d.begin("sync", f.name); err != nil {
		return err
	}
	defer f.d.mu.Unlock()
	f.n.synced = slices.Clone(f.n.data)
	return nil
}

func (f *file) Size() (int64, error) {
	f.d.mu.Lock()
	defer f.d.mu.Unlock()
	return int64(len(f.n.data)), nil
}

func (f *file) Lock() error {
	f.d.mu.Lock()
	defer f.d.mu.Unlock()
	if f.n.locked && !f.lock {
		return aof.ErrInUse
	}
	f.n.locked, f.lock = true, true
	return nil
}

func (f *file) Close() error {
	f.d.mu.Lock()
	defer f.d.mu.Unlock()
	if f.lock {
		f.n.locked = false
	}
	return nil
}

// info implements fs.FileInfo for ReadDir.
type info struct {
	name string
	n    *inode
}

func (i info) Name() string       { return i.name }
func (i info) Size() int64        { return int64(len(i.n.data)) }
func (i info) Mode() fs.FileMode  { return map[bool]fs.FileMode{true: fs.ModeDir}[i.n.isDir] }
func (i info) ModTime() time.Time { return time.Time{} }
func (i info) IsDir() bool        { return i.n.isDir }
func (i info) Sys() any           { return nil }
