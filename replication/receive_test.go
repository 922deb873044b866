package replication

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"strings"
	"syscall"
	"testing"
	"testing/iotest"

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

// Verify decides unless Precheck has read the whole snapshot without an error.
func TestPrecheck(t *testing.T) {
	s := snapshot(t)
	text := fmt.Sprintf("%s+FULLRESYNC %s 42\r\n$%d\r\n%s", handshakeReplies, testID(5), len(s), s)
	for _, c := range []struct {
		precheck, verify error
		cut              int
		accepted         bool
	}{{nil, io.ErrNoProgress, 0, true}, {io.ErrNoProgress, nil, 0, true}, {io.ErrNoProgress, io.ErrNoProgress, 0, false}, {nil, nil, 3, false}} {
		_, _, _, err := runAttempt(t, iotest.OneByteReader(strings.NewReader(text[:len(text)-c.cut])), func(a *Attempt) {
			a.opt.Verify = func(context.Context, string) error { return c.verify }
			a.opt.Precheck = func(_ context.Context, r io.Reader) error {
				if got, err := io.ReadAll(r); err != nil || !bytes.Equal(got, s[:len(s)-c.cut]) {
					t.Errorf("read %q, %v", got, err)
				}
				return c.precheck
			}
		})
		if (err == nil) != c.accepted {
			t.Errorf("%+v: %v", c, err)
		}
	}
}
