package aof

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"slices"
	"sync/atomic"

	"github.com/vedette-ha/vedette/internal/rope"
)

// Log is an incremental file that is open for appending. It is not safe for concurrent use.
type Log struct {
	Entry Entry
	path  atomic.Pointer[string] // atomic because Publish renames the file during writes
	f     File

	batched   bool         // see SetBatched
	unchecked bool         // the last write was not a batch
	framed    *rope.Buffer // a batch with its header; a pointer, because Log must stay comparable

	// The fields below are also read by verify.
	identity fs.FileInfo
	size     atomic.Int64
	maxSize  atomic.Int64 // the largest size that a write may have produced
}

// openLog opens a file to append to; flag is os.O_CREATE for a new one. O_APPEND keeps a write from
// hiding a truncation by another process behind a hole.
func openLog(disk FS, path string, e Entry, flag int) (*Log, error) {
	f, err := disk.OpenFile(path, os.O_RDWR|os.O_APPEND|flag)
	if err != nil {
		return nil, err
	}
	l := &Log{Entry: e, f: f, framed: new(rope.Buffer), identity: identity(f)}
	l.path.Store(&path)
	size, err := f.Seek(0, io.SeekEnd)
	if err != nil {
		f.Close()
		return nil, err
	}
	l.size.Store(size)
	l.maxSize.Store(size)
	return l, nil
}

// Size returns the file size in bytes.
func (l *Log) Size() int64 { return l.size.Load() }

// SetBatched sets whether each following write is a checksummed batch. The data must then end with its
// position, and if the manifest lists the file, the caller must fsync between writes.
func (l *Log) SetBatched(on bool) { l.batched = on }

// Write appends complete commands. After a partial write, it tries to truncate the file back to the
// last command boundary.
func (l *Log) Write(p []byte) error { return l.WriteBuffer(&rope.Buffer{Tail: p}) }

// WriteBuffer is like Write for the contents of b.
func (l *Log) WriteBuffer(b *rope.Buffer) error { return l.write(b, l.f.Write) }

// WriteSteps is like WriteBuffer. It writes a large slice in steps, and calls progressed after each.
func (l *Log) WriteSteps(b *rope.Buffer, progressed func()) error {
	return l.write(b, func(p []byte) (done int, err error) {
		for step := range slices.Chunk(p, rope.Large) {
			n, err := l.f.Write(step)
			if done += max(n, 0); err != nil || n < len(step) {
				return done, err
			}
			progressed()
		}
		return done, nil
	})
}

// WriteQuick is like Write, for small writes that are not expected to block. See diskFile.WriteQuick.
func (l *Log) WriteQuick(p []byte) error {
	if f, ok := l.f.(interface{ WriteQuick([]byte) (int, error) }); ok {
		return l.write(&rope.Buffer{Tail: p}, f.WriteQuick)
	}
	return l.Write(p)
}

func (l *Log) write(b *rope.Buffer, write func([]byte) (int, error)) error {
	if !l.batched {
		l.unchecked = true
		return l.writeAll(b, write)
	}
	if l.unchecked { // a valid batch also vouches for the data before it
		if err := l.Sync(); err != nil {
			return errors.New(err.Error()) // hide ENOSPC, after which the caller would retry
		}
		l.unchecked = false
	}
	defer l.framed.Reset()
	l.framed.Tail = appendBatchHeader(l.framed.Tail, l.Size(), b)
	l.framed.AppendBuffer(b)
	return l.writeAll(l.framed, write)
}

func (l *Log) writeAll(b *rope.Buffer, write func([]byte) (int, error)) (err error) {
	l.maxSize.Store(max(l.maxSize.Load(), l.Size()+int64(b.Len())))
	n := 0
	writePiece := func(p []byte) {
		if err != nil || len(p) == 0 {
			return
		}
		var written int
		if written, err = write(p); err == nil && written < len(p) {
			err = io.ErrShortWrite
		}
		n += max(written, 0)
	}
	for _, p := range b.Pieces() {
		writePiece(p)
	}
	writePiece(b.Tail)
	if err == nil {
		l.size.Add(int64(n))
		return nil
	}
	if n > 0 {
		if cutErr := l.truncate(l.Size()); cutErr != nil {
			return fmt.Errorf("append to %s: %w (and a partial command is left at its end: %v)", *l.path.Load(), err, cutErr)
		}
	}
	return fmt.Errorf("append to %s: %w", *l.path.Load(), err)
}

// truncate shortens the file and seeks to its new end.
func (l *Log) truncate(size int64) error {
	if err := l.f.Truncate(size); err != nil {
		return err
	}
	_, err := l.f.Seek(size, io.SeekStart)
	if err == nil {
		l.size.Store(size)
	}
	return err
}

// Sync fsyncs the file. After an error the file must not be trusted, even if a later call succeeds,
// because the kernel reports a writeback error only once.
func (l *Log) Sync() error {
	if err := l.f.Sync(); err != nil {
		return fmt.Errorf("fsync %s: %w", *l.path.Load(), err)
	}
	return nil
}

// Close closes the file without an fsync.
func (l *Log) Close() error { return l.f.Close() }
