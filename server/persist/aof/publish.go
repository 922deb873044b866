package aof

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
)

// Create writes and fsyncs a new file, and returns its size. The file is removed on failure. If
// syncInterval is not zero, it also fsyncs after every syncInterval bytes, to keep the final fsync
// short.
func (f *Folder) Create(name string, syncInterval int64, fill func(io.Writer) error) (size int64, err error) {
	path := f.Path(name)
	if name == f.TempBase() {
		_ = f.disk.Remove(path) // it may be a hard link to the RDB file
	}
	file, err := f.disk.OpenFile(path, os.O_WRONLY|os.O_CREATE|os.O_TRUNC)
	if err != nil {
		return 0, err
	}
	w := &syncingWriter{f: file, syncInterval: syncInterval}
	if err = fill(w); err == nil {
		err = w.err
	}
	if err == nil {
		err = file.Sync()
	}
	if closeErr := file.Close(); err == nil {
		err = closeErr
	}
	if err != nil {
		_ = f.disk.Remove(path)
		return 0, fmt.Errorf("write %s: %w", path, err)
	}
	return w.size, nil
}

// syncingWriter is a writer that fsyncs every syncInterval bytes. Errors are sticky.
type syncingWriter struct {
	f              File
	syncInterval   int64
	size, unsynced int64 // bytes written in total and since the last fsync
	err            error
}

func (w *syncingWriter) Write(p []byte) (int, error) {
	if w.err != nil {
		return 0, w.err
	}
	n, err := w.f.Write(p)
	if err == nil && n < len(p) {
		err = io.ErrShortWrite
	}
	w.size += int64(n)
	w.unsynced += int64(n)
	if err == nil && w.syncInterval > 0 && w.unsynced >= w.syncInterval {
		w.unsynced, err = 0, w.f.Sync()
	}
	w.err = err
	return n, err
}

// TempBase returns the temporary name of a base file that is being written.
func (f *Folder) TempBase() string { return tempPrefix + f.name + ".base" }

// Publish atomically switches the manifest to the base file temp, which must already be fsynced, and
// the incremental file log, which may still be receiving writes. It returns the base file's final name.
// [Folder.DropHistory] deletes the superseded files.
func (f *Folder) Publish(temp string, form Form, log *Log) (string, error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.closed {
		return "", fs.ErrClosed
	}
	m := f.nextManifest(log.Entry)
	if !f.ownsFiles() && f.keepFiles() != nil {
		m.History = nil // leave them in place, unlisted
		f.reportKept("")
	}
	suffix := ".rdb"
	if form == Commands {
		suffix = ".aof"
	}
	m.Base.Name = fmt.Sprintf("%s.%d.base%s", f.name, m.Base.Seq, suffix)
	if err := f.stage(m); err != nil {
		return "", err
	}
	base := f.stat(temp)
	if err := f.disk.Rename(f.Path(temp), f.Path(m.Base.Name)); err != nil {
		return "", err
	}
	path := f.Path(log.Entry.Name)
	if err := f.disk.Rename(f.Path(tempPrefix+log.Entry.Name), path); err != nil {
		return "", err
	}
	log.path.Store(&path)
	if err := f.disk.SyncDir(f.dir); err != nil { // the renames must be durable before the manifest
		return "", err
	}
	err := f.commit(m)
	if err == nil || errors.Is(err, ErrUncertain) {
		f.expect(log, base)
	}
	return m.Base.Name, err
}

// nextManifest returns the manifest for a new base file followed by log, with all current files moved
// to History. The caller sets the base file's name.
func (f *Folder) nextManifest(log Entry) Manifest {
	m := Manifest{Base: Entry{Seq: 1, Type: Base}, History: f.manifest.clone().History}
	retire := func(e Entry) {
		e.Type = History
		m.History = append(m.History, e)
	}
	if old := f.manifest.Base; old.Name != "" {
		retire(old)
		m.Base.Seq = old.Seq + 1
	}
	for _, e := range f.manifest.Increments {
		retire(e)
	}
	m.Increments = []Entry{log}
	return m
}

// Clear deletes the AOF, unless another process has changed its files. No rewrite may be in progress. A crash leaves
// either all files or an empty AOF, as during the first [Folder.Publish], and no step needs free space.
func (f *Folder) Clear() error {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.closed || f.unsaved || !f.ownsFiles() {
		return errors.New("its files are not as this server has left them")
	}
	for _, e := range f.manifest.History {
		if err := f.disk.Remove(f.Path(e.Name)); err != nil && !errors.Is(err, fs.ErrNotExist) {
			return err
		}
	}
	staged, files := f.Path(tempPrefix+f.name+manifestSuffix), f.manifest.Files()
	if err := f.disk.Rename(f.Path(f.name+manifestSuffix), staged); err != nil {
		return err
	}
	if err := f.disk.SyncDir(f.dir); err != nil {
		return err
	}
	x := &f.expected
	f.manifest = Manifest{}
	x.manifest, x.sealed, x.tail, x.inherited = nil, nil, nil, true
	for _, e := range files {
		if err := f.disk.Remove(f.Path(e.Name)); err != nil {
			return err
		}
	}
	if err := f.disk.SyncDir(f.dir); err != nil {
		return err
	}
	return f.disk.Remove(staged)
}
