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

// FsyncEvery is the number of bytes between fsyncs with rdb-save-incremental-fsync and
// aof-rewrite-incremental-fsync.
const FsyncEvery = 4 << 20

// FileOptions configures SaveFile.
type FileOptions struct {
	// FsyncEvery is the number of bytes between incremental fsyncs, which keep the final one short.
	// Zero means a single fsync at the end. Redis uses 4 MiB with rdb-save-incremental-fsync.
	FsyncEvery int64
}

// SaveFile replaces path atomically and durably. write fills temp-<pid>-<name>.rdb in the same
// directory, which is renamed to path on success and removed on failure. Concurrent saves to the same
// path are not allowed. Saves to other files in the directory are safe, even from a process with the
// same PID in another container.
//
// A failed Write fails the save, even if write ignores the error.
func SaveFile(path string, o FileOptions, write func(w io.Writer) error) error {
	dir, name := filepath.Dir(path), strings.TrimSuffix(filepath.Base(path), ".rdb")
	temp := filepath.Join(dir, fmt.Sprintf("temp-%d-%s.rdb", os.Getpid(), name))
	err := atomicfile.Write(path, dataFileOptions(temp), func(f *os.File) error {
		w := &syncingFile{f: f, syncInterval: o.FsyncEvery}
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

// abandonedAfter is the time since its last modification after which a temporary file counts as
// abandoned. The PID cannot be checked, because the writer may be in another container.
const abandonedAfter = 10 * time.Minute

// dropAbandoned deletes the temporary files of crashed saves to the same file, which could otherwise
// fill the disk.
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

// ReplaceFile replaces the contents of a small file atomically and durably.
//
// Deprecated: it neither retries a failed write nor notices that the file is lost later.
func ReplaceFile(path string, text []byte) error {
	return atomicfile.WriteBytes(path, dataFileOptions(path+".new"), text)
}

func dataFileOptions(temp string) atomicfile.Options {
	return atomicfile.Options{Perm: 0o644, Temp: temp, RequireDirSync: true}
}

// syncingFile is a writer that fsyncs every syncInterval bytes. Errors are sticky.
type syncingFile struct {
	f            *os.File
	syncInterval int64 // 0 disables incremental fsync
	unsynced     int64
	err          error
}

func (w *syncingFile) Write(p []byte) (n int, err error) {
	for len(p) > 0 && w.err == nil {
		step := len(p)
		if w.syncInterval > 0 {
			step = int(min(int64(step), w.syncInterval-w.unsynced))
		}
		var wrote int
		wrote, w.err = w.f.Write(p[:step])
		n += wrote
		p = p[step:]
		w.wrote(int64(wrote))
	}
	return n, w.err
}

// wrote accounts for n written bytes and fsyncs if syncInterval is reached.
func (w *syncingFile) wrote(n int64) {
	w.unsynced += n
	if w.syncInterval > 0 && w.unsynced >= w.syncInterval && w.err == nil {
		w.err = w.f.Sync()
		w.unsynced = 0
	}
}
