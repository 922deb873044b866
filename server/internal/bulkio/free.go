package bulkio

import (
	"context"
	"os"
	"path/filepath"
	"time"
)

// freeStep is the number of bytes freed at a time.
const freeStep = 16 << 20

// Pinned holds large files open, so that unlinking them frees nothing. A file system otherwise frees and
// discards all their blocks in one journal commit, for which every fsync waits.
type Pinned []*os.File

// Pin opens the large files among paths. The caller deletes or replaces them, and must then call [Pinned.Free].
func Pin(paths ...string) (p Pinned) {
	for _, path := range paths {
		if info, err := os.Lstat(path); err != nil || !info.Mode().IsRegular() || info.Size() <= freeStep {
			continue
		}
		if f, err := os.OpenFile(path, os.O_WRONLY, 0); err == nil {
			p = append(p, f)
		}
	}
	return p
}

// Free closes the files. Until ctx ends, it first shrinks them in steps. A file that still has a name or is
// open elsewhere, as during a backup, is never modified.
func (p Pinned) Free(ctx context.Context) {
	for _, f := range p {
		if isLastReference(f) && syncDir(filepath.Dir(f.Name())) == nil { // no power failure may restore its name
			shrink(ctx, f)
		}
		f.Close()
	}
}

func shrink(ctx context.Context, f *os.File) {
	info, err := f.Stat()
	if err != nil {
		return
	}
	for size := info.Size() - freeStep; size > 0 && ctx.Err() == nil; size -= freeStep {
		start := time.Now()
		if f.Truncate(size) != nil || f.Sync() != nil {
			return
		}
		pause(ctx.Done(), time.Since(start))
	}
}

func syncDir(path string) error {
	dir, err := os.Open(path)
	if err != nil {
		return err
	}
	defer dir.Close()
	return dir.Sync()
}
