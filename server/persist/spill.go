package persist

import (
	"fmt"
	"io"
	"os"

	"github.com/vedette-ha/vedette/internal/encoding/rdb"
)

// spill is a temporary file that buffers records while the sink is too slow. They are already
// RDB-encoded, so the file is appended to the stream verbatim. Order does not matter, because each key
// occurs once and carries its database.
//
// It is owned by runSpill until that returns, and then by Run.
type spill struct {
	dir string
	f   *os.File // created on demand, and unlinked immediately
	w   *rdb.Writer
}

// runSpill moves batches from the queue to the spill file whenever more than Soft bytes are queued. It
// returns when drained is closed or the snapshot ends. A write error aborts the snapshot.
func (e *Encoder) runSpill(s *spill, drained <-chan struct{}) {
	for {
		select {
		case <-e.done:
			return
		case <-drained:
			return
		case <-e.spillWake:
		}
		for e.queued.Load() > int64(e.o.Soft) {
			select {
			case <-e.done:
				return
			case <-drained: // Run has taken all remaining batches
				return
			case b, ok := <-e.queue:
				if !ok {
					return
				}
				if err := e.spillBatch(s, b); err != nil {
					e.Abort(fmt.Errorf("spill snapshot to %s: %w", s.dir, err))
					return
				}
			}
		}
	}
}

// spillBatch writes one batch to the file.
func (e *Encoder) spillBatch(s *spill, b *Batch) error {
	if s.f == nil {
		if err := s.open(e.o.RDB); err != nil {
			return err
		}
	}
	return e.write(s.w, b)
}

// open creates the file and unlinks it, so that a crash leaves nothing behind.
func (s *spill) open(o rdb.Options) error {
	f, err := os.CreateTemp(s.dir, "temp-spill-*.rdb")
	if err != nil {
		return err
	}
	if err := os.Remove(f.Name()); err != nil {
		f.Close()
		return err
	}
	o.NoChecksum = true // the main stream computes the checksum
	s.f, s.w = f, rdb.NewWriter(f, o)
	return nil
}

// copyTo appends what was spilled to out.
func (s *spill) copyTo(out *rdb.Writer) error {
	if s.f == nil {
		return nil
	}
	if err := s.w.Flush(); err != nil {
		return fmt.Errorf("spill snapshot to %s: %w", s.dir, err)
	}
	if _, err := s.f.Seek(0, io.SeekStart); err != nil {
		return fmt.Errorf("read spilled snapshot in %s: %w", s.dir, err)
	}
	buf := make([]byte, BatchBytes)
	for {
		n, err := s.f.Read(buf)
		out.PutBytes(buf[:n])
		if out.Err() != nil {
			return out.Err()
		}
		if err == io.EOF {
			return nil
		}
		if err != nil {
			return fmt.Errorf("read spilled snapshot in %s: %w", s.dir, err)
		}
	}
}

func (s *spill) close() {
	if s.f != nil {
		s.f.Close()
	}
}
