package replication

import (
	"bytes"
	"io"
	"strings"
	"syscall"
	"testing"

	"github.com/vedette-ha/vedette/internal/encoding/rdb"
)

// failOnceFile simulates a lost write on Linux: the first fsync fails and later ones succeed.
type failOnceFile struct{ failed bool }

func (*failOnceFile) Write(p []byte) (int, error) { return len(p), nil }

func (l *failOnceFile) Sync() error {
	if l.failed {
		return nil
	}
	l.failed = true
	return syscall.EIO
}

func TestFsyncErrorRejectsSnapshot(t *testing.T) {
	body := []byte("REDIS0010" + strings.Repeat("x", 2*fsyncIntervalBytes))
	sum := rdb.CRC64(0, body)
	for range 8 {
		body, sum = append(body, byte(sum)), sum>>8
	}
	h := &handshake{Attempt: &Attempt{}}
	if _, err := h.store(new(failOnceFile), bytes.NewReader(body)); err != syscall.EIO {
		t.Errorf("store returned %v, want EIO", err)
	}
	if _, err := h.store(&failOnceFile{failed: true}, io.NopCloser(bytes.NewReader(body))); err != nil {
		t.Errorf("store failed although every fsync succeeded: %v", err)
	}
}
