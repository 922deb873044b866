package persist

import (
	"errors"
	"fmt"
	"io"
	"os"

	"github.com/vedette-ha/vedette/internal/encoding/rdb"
)

// CorruptError reports an RDB file that is truncated, corrupt or of an unsupported version. The file is
// not modified.
type CorruptError struct {
	Path string
	Err  *rdb.Error // offset and reason
}

func (e *CorruptError) Error() string { return fmt.Sprintf("load %s: %v", e.Path, e.Err) }

// Unwrap returns the *rdb.Error.
func (e *CorruptError) Unwrap() error { return e.Err }

// Loader reads an RDB file as a sequence of events. It is not safe for concurrent use, except for
// reading Progress.
type Loader struct {
	Progress Progress

	path string
	f    io.ReadCloser
	r    *rdb.Reader
}

// Open opens the RDB file at path and sets o.Size from it. The error wraps fs.ErrNotExist if the file
// is missing. Nothing is parsed until Next.
func Open(path string, o rdb.ReaderOptions) (*Loader, error) {
	f, err := os.Open(path)
	if err != nil {
		return nil, fmt.Errorf("load %s: %w", path, err)
	}
	info, err := f.Stat()
	if err == nil && !info.Mode().IsRegular() {
		err = errors.New("it is not a regular file")
	}
	if err != nil {
		f.Close()
		return nil, fmt.Errorf("load %s: %w", path, err)
	}
	return NewLoader(f, path, info.Size(), o), nil
}

// NewLoader returns a Loader for the open file f of the given size. Other data may follow the RDB; see
// [Loader.Offset].
func NewLoader(f io.ReadCloser, path string, size int64, o rdb.ReaderOptions) *Loader {
	o.Size = size
	l := &Loader{path: path, f: f, r: rdb.NewReader(f, o)}
	l.Progress.BytesTotal.Store(o.Size)
	return l
}

// Path returns the path that the Loader was created with.
func (l *Loader) Path() string { return l.path }

// Offset returns the number of bytes consumed. After io.EOF, that is the length of the RDB.
func (l *Loader) Offset() int64 { return l.r.Offset() }

// Next returns the next event, like rdb.Reader.Next. The error is io.EOF at the end of a valid RDB, a
// *CorruptError for an invalid one, or an I/O error.
func (l *Loader) Next() (rdb.Event, error) {
	ev, err := l.r.Next()
	l.Progress.Bytes.Store(l.r.Offset())
	if err != nil {
		return nil, l.wrapError(err)
	}
	switch ev := ev.(type) {
	case *rdb.Record:
		l.Progress.Keys.Add(1)
	case *rdb.ResizeDB:
		l.Progress.KeysTotal.Add(int64(min(ev.Keys, 1<<40)))
	}
	return ev, nil
}

// Keep transfers ownership of the last record's Elements to the caller.
func (l *Loader) Keep() { l.r.Keep() }

// wrapError adds the path to a reader error, and distinguishes corruption from I/O errors.
func (l *Loader) wrapError(err error) error {
	var at *rdb.Error
	if !errors.As(err, &at) {
		return err // io.EOF
	}
	if at.Err != nil && !errors.Is(at.Err, io.ErrUnexpectedEOF) {
		return fmt.Errorf("load %s: %w", l.path, at.Err)
	}
	return &CorruptError{Path: l.path, Err: at}
}

// Close closes the file.
func (l *Loader) Close() error { return l.f.Close() }

// Load reads the RDB file at path and calls apply for each event. It returns the first error from Open,
// Next or apply.
func Load(path string, o rdb.ReaderOptions, apply func(rdb.Event) error) error {
	l, err := Open(path, o)
	if err != nil {
		return err
	}
	defer l.Close()
	for {
		ev, err := l.Next()
		if err == io.EOF {
			return nil
		}
		if err != nil {
			return err
		}
		if err := apply(ev); err != nil {
			return err
		}
	}
}
