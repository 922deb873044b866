package persist

import (
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"time"

	"github.com/vedette-ha/vedette/internal/platform/atomicfile"
)

// FsyncEvery is after how many bytes rdb-save-incremental-fsync and its like flush a file.
const FsyncEvery = 4 << 20

// FileOptions say how SaveFile writes.
type FileOptions struct {
	// FsyncEvery is after how many bytes the file is flushed to disk on the way, so
	// that the last flush is short; 0: only at the end. Redis has 4 MiB with
	// rdb-save-incremental-fsync.
	FsyncEvery int64
}

// SaveFile writes a file so that path holds either what it held before or all of
// the new contents, on disk. write fills temp-<pid>-<name>.rdb in the same directory;
// only if it and every step after it succeeds does that take the name. On an error
// the temporary file is removed. Nobody else may save to path at the same time; others
// may save next to it, also from a process that has our pid in another container.
//
// A Write that fails fails the save, even if write does not return its error.
func SaveFile(path string, o FileOptions, write func(w io.Writer) error) error {
	dir, name := filepath.Dir(path), strings.TrimSuffix(filepath.Base(path), ".rdb")
	temp := filepath.Join(dir, fmt.Sprintf("temp-%d-%s.rdb", os.Getpid(), name))
	err := atomicfile.Write(path, dataFileOptions(temp), func(f *os.File) error {
		w := &syncingFile{f: f, every: o.FsyncEvery}
		if err := write(w); err != nil {
			return err
		}
		return w.err
	})
	if err != nil {
		return fmt.Errorf("save %s: %w", path, err)
	}
	dropAbandoned(dir, name)
	return nil
}

// abandonedAfter is how long nobody has written to a temporary file whose process is taken for
// dead: pids do not tell, since the process may be in another container.
const abandonedAfter = 10 * time.Minute

// dropAbandoned deletes what processes that died have left of saves to the same file: a few
// crashes would fill the disk.
func dropAbandoned(dir, name string) {
	files, _ := os.ReadDir(dir)
	for _, f := range files {
		pid, isTemp := strings.CutPrefix(f.Name(), "temp-")
		pid, same := strings.CutSuffix(pid, "-"+name+".rdb")
		if _, err := strconv.Atoi(pid); !isTemp || !same || err != nil {
			continue
		}
		if info, err := f.Info(); err == nil && time.Since(info.ModTime()) > abandonedAfter {
			_ = os.Remove(filepath.Join(dir, f.Name())) // the next save tries again
		}
	}
}

// ReplaceFile writes a small file so that path holds either what it held before or text, on
// disk.
func ReplaceFile(path string, text []byte) error {
	return atomicfile.WriteBytes(path, dataFileOptions(path+".new"), text)
}

func dataFileOptions(temp string) atomicfile.Options {
	return atomicfile.Options{Perm: 0o644, Temp: temp, RequireDirSync: true}
}

// syncingFile flushes a file to disk after every bytes. Its first error
// sticks.
type syncingFile struct {
	f        *os.File
	every    int64 // 0: never
	unsynced int64
	err      error
}

func (w *syncingFile) Write(p []byte) (n int, err error) {
	for len(p) > 0 && w.err == nil {
		step := len(p)
		if w.every > 0 {
			step = int(min(int64(step), w.every-w.unsynced))
		}
		var wrote int
		wrote, w.err = w.f.Write(p[:step])
		n += wrote
		p = p[step:]
		w.wrote(int64(wrote))
	}
	return n, w.err
}

// wrote counts n bytes written, and flushes when it is time.
func (w *syncingFile) wrote(n int64) {
	w.unsynced += n
	if w.every > 0 && w.unsynced >= w.every && w.err == nil {
		w.err = w.f.Sync()
		w.unsynced = 0
	}
}
