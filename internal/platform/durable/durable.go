// Package durable checks that the files on which a process relies after a restart are still on disk, and
// has them rewritten if they are not.
//
// A successful write proves nothing about the future: the file can be unlinked, moved, replaced or
// truncated, and writes to its descriptor still succeed. A process therefore registers each such file in
// its [Set], calls [Set.Check] every [CheckInterval] off its event loop, and reports [Set.Faults].
package durable

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"syscall"
	"time"

	"github.com/rs/zerolog"

	"github.com/vedette-ha/vedette/internal/platform/atomicfile"
	"github.com/vedette-ha/vedette/internal/platform/errno"
)

// CheckInterval is how often a process calls [Set.Check].
const CheckInterval = time.Second

// readOnlyRetryChecks is the number of checks between attempts to write an optional file that is read-only.
const readOnlyRetryChecks = 10

// Watch describes a file, or a group of files, that its owner writes. Check calls the functions, which
// may block.
type Watch struct {
	Name string // for reports, such as "append-only file"; contains no comma or equals sign
	// Verify returns an error unless the file on disk has what the owner last wanted in it.
	Verify func() error
	// Repair rewrites the file, or has the owner start to. It is called after each failed Verify.
	Repair func() error
	// Optional means that the process is safe without the file, so that read-only storage is no fault.
	Optional bool
}

// ErrWriting is the result of [Watch.Verify] while the owner is writing the file.
var ErrWriting = errors.New("a write is in progress")

// Set holds the files of one process. It is safe for concurrent use.
type Set struct {
	log *zerolog.Logger

	mu      sync.Mutex // guards entries and their fields; not held during I/O
	entries []*entry
}

type entry struct {
	Watch
	err     error // result of the last write or check
	skipped int   // checks since the last attempt to write a read-only file
}

// NewSet returns an empty Set that logs the beginning and the end of each fault.
func NewSet(log *zerolog.Logger) *Set { return &Set{log: log} }

// Watch registers a file that its owner writes. The owner may call report with the result of a write, so
// that it is reported before the next check.
func (s *Set) Watch(w Watch) (report func(error)) {
	s.mu.Lock()
	defer s.mu.Unlock()
	e := &entry{Watch: w}
	s.entries = append(s.entries, e)
	return func(err error) { s.record(e, err) }
}

// Check verifies all files, and repairs those that are lost or could not be written. It blocks on disk
// I/O.
func (s *Set) Check() {
	for _, e := range s.due() {
		err := e.Verify()
		if IsLoss(err) {
			s.record(e, err) // also logs a loss that the repair ends immediately
		}
		if err != nil && err != ErrWriting {
			if err = e.Repair(); err == nil {
				err = e.Verify()
			}
		}
		if err != ErrWriting && err != errUnwritten { // otherwise a newer write reports its own result
			s.record(e, err)
		}
	}
}

func (s *Set) due() (due []*entry) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, e := range s.entries {
		if e.skipped++; !e.readOnly() || e.skipped >= readOnlyRetryChecks {
			e.skipped, due = 0, append(due, e)
		}
	}
	return due
}

func (e *entry) readOnly() bool {
	return e.Optional && (errors.Is(e.err, fs.ErrPermission) || errors.Is(e.err, syscall.EROFS) || errors.Is(e.err, syscall.EBUSY))
}

func (s *Set) record(e *entry, err error) {
	s.mu.Lock()
	failed := e.err != nil
	e.err = err
	s.mu.Unlock()
	switch {
	case err != nil && !failed:
		s.log.Warn().Err(err).Msg("The " + e.Name + " is not up to date on disk: retrying until it is")
	case err == nil && failed:
		s.log.Info().Msg("The " + e.Name + " is up to date on disk again")
	}
}

// Faults returns "name=reason,…" for the files that are not up to date on disk, or "". It does no I/O.
// The text contains no paths.
func (s *Set) Faults() string {
	s.mu.Lock()
	defer s.mu.Unlock()
	var faults []string
	for _, e := range s.entries {
		if e.err != nil && !e.readOnly() {
			faults = append(faults, e.Name+"="+reason(e.err))
		}
	}
	return strings.Join(faults, ",")
}

func reason(err error) string {
	if l, ok := errors.AsType[loss](err); ok {
		return string(l)
	}
	if text, ok := errno.Text(err); ok {
		return strings.ReplaceAll(text, ",", "")
	}
	return "see the log file"
}

type loss string

func (l loss) Error() string { return string(l) }

// The ways in which a file is lost.
const (
	ErrMissing   = loss("missing")
	ErrReplaced  = loss("replaced") // by another file, or by other contents
	ErrTruncated = loss("truncated")
)

// IsLoss reports whether err proves that a file is lost. An I/O error does not.
func IsLoss(err error) bool { return errors.As(err, new(loss)) }

// Lost returns the error for a file that is lost in the given way.
func Lost(path string, how error) error { return &fs.PathError{Op: "verify", Path: path, Err: how} }

// Stat is like [os.Stat], but a file that does not exist is [ErrMissing].
func Stat(path string) (fs.FileInfo, error) {
	info, err := os.Stat(path)
	if errors.Is(err, fs.ErrNotExist) || errors.Is(err, syscall.ENOTDIR) {
		return nil, Lost(path, ErrMissing)
	}
	return info, err
}

// Unchanged verifies a closed file by its size and modification time, because inode numbers are reused.
// was is nil if the file had already disappeared.
func Unchanged(path string, was fs.FileInfo) error {
	now, err := Stat(path)
	switch {
	case err != nil:
		return err
	case was != nil && now.Size() < was.Size():
		return Lost(path, ErrTruncated)
	case was == nil || now.Size() != was.Size() || !now.ModTime().Equal(was.ModTime()):
		return Lost(path, ErrReplaced)
	}
	return nil
}

// Linked verifies that path still names an open file, and that it has at least minSize bytes.
func Linked(path string, open fs.FileInfo, minSize int64) error {
	now, err := Stat(path)
	switch {
	case err != nil:
		return err
	case !os.SameFile(open, now):
		return Lost(path, ErrReplaced)
	case now.Size() < minSize:
		return Lost(path, ErrTruncated)
	}
	return nil
}

// RestoreDir durably recreates dir and its parents if they are gone. Their former mode is unknown, so
// only the owner gets access.
func RestoreDir(dir string) error {
	var created []string
	for d := dir; d != filepath.Dir(d); d = filepath.Dir(d) {
		if _, err := os.Stat(d); !errors.Is(err, fs.ErrNotExist) {
			break
		}
		created = append(created, d)
	}
	err := os.MkdirAll(dir, 0o700)
	for _, d := range slices.Backward(created) {
		if err == nil {
			err = atomicfile.SyncDir(filepath.Dir(d))
		}
	}
	return err
}
