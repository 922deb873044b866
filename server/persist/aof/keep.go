package aof

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/vedette-ha/vedette/internal/platform/durable"
)

// A server deletes only the files that it has loaded or written, and that are unchanged. Any others may be a
// backup, an operator's edit, or the last copy of flushed keys. They are kept in a subdirectory replaced-TIME.

// OnKept sets the function that is told where files were kept. It may be called on any goroutine.
func (f *Folder) OnKept(report func(dir string)) { f.onKept = report }

func (f *Folder) reportKept(subdir string) {
	if f.onKept != nil {
		f.onKept(f.Path(subdir))
	}
}

// Inherit lets f supersede the files that previous, a stopped Folder or nil, has left, if they are unchanged.
// Call it before f is shared.
func (f *Folder) Inherit(previous *Folder) {
	if previous == nil || previous.dir != f.dir || previous.name != f.name {
		return
	}
	previous.mu.Lock()
	defer previous.mu.Unlock()
	f.expected.inherited = previous.ownsFiles()
}

// ownsFiles reports whether the files are as this process left them. It does not rely on the periodic check.
func (f *Folder) ownsFiles() bool {
	switch {
	case !f.onDisk():
		return true
	case f.expected.tail == nil:
		return f.expected.inherited
	}
	return f.Loss() == nil && !durable.IsLoss(errors.Join(f.verifyFiles()...))
}

// keepFiles links the AOF's files into a subdirectory. Repeated calls for one loss share it, unless a file
// has been replaced in between.
func (f *Folder) keepFiles() error {
	x := &f.expected
	sizes, err := f.listFiles()
	total := int64(0)
	for name, size := range sizes {
		if _, ours := f.kind(name); !ours && name != f.name || strings.HasSuffix(name, lockSuffix) {
			delete(sizes, name)
			continue
		}
		total += size
		if kept := f.stat(filepath.Join(x.kept, name)); kept != nil && !os.SameFile(kept, f.stat(name)) {
			x.kept = ""
		}
	}
	if total == 0 {
		return err
	}
	if x.kept == "" || f.stat(x.kept) == nil {
		if x.kept, err = f.makeKeptDir(); err != nil {
			return err
		}
		f.reportKept(x.kept)
	}
	for name := range sizes {
		if linkErr := f.disk.Link(f.Path(name), f.Path(filepath.Join(x.kept, name))); !errors.Is(linkErr, fs.ErrExist) {
			err = errors.Join(err, linkErr)
		}
	}
	return errors.Join(err, f.disk.SyncDir(f.Path(x.kept)))
}

// keepTail copies what follows an offset of the named file. A failure must not prevent the server's start.
func (f *Folder) keepTail(name string, file File, from int64) {
	if !f.onDisk() {
		return
	}
	dir, err := f.makeKeptDir()
	if err != nil {
		return
	}
	_, err = f.Create(filepath.Join(dir, fmt.Sprintf("%s.from-%d", name, from)), 0, func(w io.Writer) error {
		if _, err := file.Seek(from, io.SeekStart); err != nil {
			return err
		}
		_, err := io.Copy(w, file)
		return err
	})
	if err == nil {
		f.reportKept(dir)
	}
}

// makeKeptDir creates a new subdirectory, and returns its name.
func (f *Folder) makeKeptDir() (string, error) {
	for at := time.Now().UTC(); ; at = at.Add(time.Second) {
		name := "replaced-" + at.Format("20060102-150405")
		if err := f.disk.Mkdir(f.Path(name)); err == nil {
			return name, nil
		} else if !errors.Is(err, fs.ErrExist) {
			return "", err
		}
	}
}
