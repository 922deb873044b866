package restore

import (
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
)

// CheckDirectory returns an error if dir holds a server's data. It may be absent.
func CheckDirectory(dir string) error {
	entries, err := os.ReadDir(dir)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	for _, e := range entries {
		if name := e.Name(); strings.HasSuffix(name, ".rdb") || strings.HasSuffix(name, ".aof") || name == "appendonlydir" {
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
	const step = "Writing dump.rdb"
	path = filepath.Join(dir, "dump.rdb")
	err = atomicfile.Write(path, atomicfile.Options{Perm: 0o644, Temp: path + ".restoring"}, func(f *os.File) (err error) {
		if d.isWhole() && filter.IsZero() {
			keys = d.shards[0].Keys
			err = d.shards[0].ReadRDB(func(r io.Reader) error {
				_, err := io.CopyBuffer(writerFunc(f.Write), d.archive.Meter(ctx, step, d.rdbSize())(r), make([]byte, chunkSize))
				return err
			})
		} else {
			err = d.split(ctx, step, []io.Writer{f}, func(r *rdb.Record) (int, error) {
				if !filter.matches(r) {
					return -1, nil
				}
				keys++
				return 0, nil
			})
		}
		if err != nil {
			return err
		}
		return CheckDirectory(dir) // a server may have saved meanwhile
	})
	return path, keys, err
}
