package restore

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"strings"

	"github.com/vedette-ha/vedette/internal/encoding/rdb"
	"github.com/vedette-ha/vedette/internal/platform/atomicfile"
	"github.com/vedette-ha/vedette/server/persist/aof"
)

const (
	aofDirectory     = "appendonlydir"
	unfinishedSuffix = ".restoring"
)

// CheckDirectory returns an error if dir holds a server's data. It may be absent.
func CheckDirectory(dir string) error {
	entries, err := os.ReadDir(dir)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	for _, e := range entries {
		if name := e.Name(); strings.HasSuffix(name, ".rdb") || strings.HasSuffix(name, ".aof") || name == aofDirectory {
			return fmt.Errorf("%s already holds data (%s): choose an empty directory, or move that away", dir, name)
		}
	}
	return nil
}

// ToDirectory writes the keys that pass the filter to dump.rdb in dir, and returns that file's path and
// number of keys. The shards of a cluster become one file. The file appears only when it is complete.
func (d *Data) ToDirectory(ctx context.Context, dir string, filter Filter) (path string, keys int64, err error) {
	if err := d.flatten(ctx); err != nil {
		return "", 0, err
	}
	if err := os.MkdirAll(dir, 0o755); err != nil {
		return "", 0, err
	}
	path = filepath.Join(dir, "dump.rdb")
	err = writeFile(path, func(w io.Writer) (err error) {
		if keys, err = d.writeRDB(ctx, w, filter); err != nil {
			return err
		}
		return CheckDirectory(dir) // a server may have saved meanwhile
	})
	return path, keys, err
}

// ToAOF is like ToDirectory, but writes an AOF directory, which the server replays itself. If there are
// commands to replay, the number of keys is unknown and returned as -1.
func (d *Data) ToAOF(ctx context.Context, dir string, filter Filter) (path string, keys int64, err error) {
	const base, increment = "appendonly.aof.1.base.rdb", "appendonly.aof.1.incr.aof"
	path = filepath.Join(dir, aofDirectory)
	temp := path + unfinishedSuffix
	if err := os.MkdirAll(temp, 0o755); err != nil {
		return "", 0, err
	}
	defer os.RemoveAll(temp)
	// Filtering flattens the data, after which there are no commands.
	err = writeFile(filepath.Join(temp, base), func(w io.Writer) (err error) {
		keys, err = d.writeRDB(ctx, w, filter)
		return err
	})
	if err != nil {
		return "", 0, err
	}
	if d.shards[0].Writes > 0 {
		keys = -1
	}
	if err := writeFile(filepath.Join(temp, increment), func(w io.Writer) error { return d.shards[0].WriteCommands(ctx, w) }); err != nil {
		return "", 0, err
	}
	err = writeFile(filepath.Join(temp, "appendonly.aof.manifest"), func(w io.Writer) error {
		_, err := fmt.Fprintf(w, "file %s seq 1 type b\nfile %s seq 1 type i\n", base, increment)
		return errors.Join(err, CheckDirectory(dir))
	})
	if err == nil {
		err = os.Rename(temp, path)
	}
	if err == nil {
		err = aof.Disk{}.SyncDir(dir)
	}
	return path, keys, err
}

// writeFile creates a file atomically. A later run reuses the temporary file of one that was killed.
func writeFile(path string, fill func(io.Writer) error) error {
	return atomicfile.Write(path, atomicfile.Options{Perm: 0o644, Temp: path + unfinishedSuffix}, func(f *os.File) error {
		w := bufio.NewWriterSize(writerFunc(f.Write), chunkSize)
		if err := fill(w); err != nil {
			return err
		}
		return w.Flush()
	})
}

// writeRDB writes the keys that pass the filter, and returns their number. Whole, unfiltered data is
// written without its commands.
func (d *Data) writeRDB(ctx context.Context, w io.Writer, filter Filter) (keys int64, err error) {
	const step = "Writing the data"
	if d.isWhole() && filter.IsZero() {
		return d.shards[0].Keys, d.shards[0].ReadRDB(func(r io.Reader) error {
			_, err := io.Copy(w, d.archive.Meter(ctx, step, d.rdbSize())(r))
			return err
		})
	}
	err = d.split(ctx, step, []io.Writer{w}, func(r *rdb.Record) (int, error) {
		if !filter.matches(r) {
			return -1, nil
		}
		keys++
		return 0, nil
	})
	return keys, err
}
