package replication

import (
	"bytes"
	"io"
	"strings"
	"syscall"
	"testing"

	"github.com/vedette-ha/vedette/internal/encoding/rdb"
)

// losing is a file whose first fsync reports a write that was lost; later ones succeed, as
// on Linux.
type losing struct{ failed bool }

func (*losing) Write(p []byte) (int, error) { return len(p), nil }

func (l *losing) Sync() error {
	if l.failed {
		return nil
	}
	l.failed = true
	return syscall.EIO
}

func TestSnapshotWithALostWriteIsNotTrusted(t *testing.T) {
	body := []byte("REDIS0010" + strings.Repeat("x", 2*syncEvery))
	sum := rdb.CRC64(0, body)
	for range 8 {
		body, sum = append(body, byte(sum)), sum>>8
	}
	h := &handshake{Attempt: &Attempt{}}
	if _, err := h.store(new(losing), bytes.NewReader(body)); err != syscall.EIO {
		t.Errorf("stored with %v", err)
	}
	if _, err := h.store(&losing{failed: true}, io.NopCloser(bytes.NewReader(body))); err != nil {
		t.Errorf("a snapshot that is on disk is refused: %v", err)
	}
}
