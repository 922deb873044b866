package startup

import (
	"context"
	"fmt"
	"io/fs"
	"os"
	"slices"
	"sync/atomic"
	"time"

	"github.com/vedette-ha/vedette/internal/info"
	"github.com/vedette-ha/vedette/internal/platform/fscheck"
	"github.com/vedette-ha/vedette/server/config"
	"github.com/vedette-ha/vedette/server/persist/inspect"
)

const (
	scanBytesPerSecond = 4 << 20
	// scanShare limits a scan to 1/100 of a CPU. maxScanDelay keeps a stall of the process from suspending it.
	scanShare, maxScanDelay = 100, 2 * time.Second
	// Between passes, the scanner rests for minScanRest plus the duration of the last pass.
	minScanRest = 3 * time.Second
)

// Scanner validates a running server's data files in the background, in passes that each start over.
type Scanner struct {
	cfg     atomic.Pointer[config.Config] // of the next start
	corrupt atomic.Pointer[corruption]    // the result of the last pass
}

type corruption struct {
	path   string
	file   fs.FileInfo
	offset int64
}

// Watch sets the configuration whose files are scanned. The first call starts the scan, which ends with ctx and
// calls found when it has a new corruption.
func (s *Scanner) Watch(ctx context.Context, cfg *config.Config, found func()) {
	if s.cfg.Swap(cfg) != nil {
		return
	}
	go func() {
		for ctx.Err() == nil {
			began, c := time.Now(), s.pass(ctx)
			if s.corrupt.Swap(c) == nil && c != nil {
				found()
			}
			scanDelay(ctx, minScanRest+time.Since(began))
		}
	}()
}

func (s *Scanner) pass(ctx context.Context) *corruption {
	paths, _ := dataFiles(s.cfg.Load()) // the start check reports that error
	for _, path := range paths {
		// A server truncates and repeats a failed write, so one reading may mix two states of the file.
		if first := scanFile(ctx, path); first != nil {
			if again := scanFile(ctx, path); again != nil && again.offset == first.offset {
				return again
			}
		}
	}
	return nil
}

// Err returns the corruption that the last pass found, unless a rewrite has replaced that file, or the server
// would start regardless.
func (s *Scanner) Err() error {
	c, cfg := s.corrupt.Load(), s.cfg.Load()
	if c == nil || outlivesDamage(cfg) {
		return nil
	}
	if paths, _ := dataFiles(cfg); !slices.Contains(paths, c.path) || !isAt(c.file, c.path) {
		return nil
	}
	return corruptFileError(cfg, c.path, c.offset)
}

func corruptFileError(cfg *config.Config, path string, offset int64) error {
	what := info.CorruptRDB
	if cfg.AppendOnly {
		what = info.CorruptAOF
	}
	return fmt.Errorf("%s: %w", what, &fs.PathError{Op: "load", Path: path, Err: fmt.Errorf("invalid data at offset %d", offset)})
}

func isAt(file fs.FileInfo, path string) bool {
	now, err := os.Stat(path)
	return err == nil && os.SameFile(file, now)
}

func scanFile(ctx context.Context, path string) *corruption {
	f, err := fscheck.Open(path)
	if err != nil {
		return nil
	}
	defer f.Close()
	st, err := f.Stat()
	if err != nil || !st.Mode().IsRegular() {
		return nil
	}
	if offset, found := inspect.FindCorruption(&pacedFile{ctx, f, st, time.Now()}, st.Size()); found {
		return &corruption{path, st, offset}
	}
	return nil
}

// pacedFile limits the I/O rate and the CPU share of its reader. It fails once the file is deleted or replaced,
// so that a scan does not hold its disk space.
type pacedFile struct {
	ctx     context.Context
	f       *os.File
	file    fs.FileInfo
	resumed time.Time // end of the last delay
}

func (p *pacedFile) ReadAt(b []byte, offset int64) (int, error) {
	n, err := p.f.ReadAt(b, offset)
	scanDelay(p.ctx, max(time.Duration(n)*time.Second/scanBytesPerSecond, min(scanShare*time.Since(p.resumed), maxScanDelay)))
	if p.resumed = time.Now(); p.ctx.Err() != nil || !isAt(p.file, p.f.Name()) {
		return 0, fs.ErrClosed
	}
	return n, err
}

func scanDelay(ctx context.Context, d time.Duration) {
	select {
	case <-time.After(d):
	case <-ctx.Done():
	}
}
