package cli

import (
	"context"
	"errors"
	"io"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/vedette-ha/vedette/internal/client"
	"github.com/vedette-ha/vedette/internal/testsupport/redistest"
	"github.com/vedette-ha/vedette/internal/tools/admin"
)

const refused = "connect: connection refused"

// nobody is an address that refuses connections.
func nobody(t *testing.T) string {
	return "127.0.0.1:" + strconv.Itoa(redistest.FreePort(t))
}

// A watch that ends without a single write fails and says why, on its lines and at the end.
func TestWatchThatNeverWrites(t *testing.T) {
	w := newWatcher(admin.Access{Sentinels: []string{nobody(t)}, Master: "mymaster"})
	w.patience = time.Minute
	ctx, end := context.WithCancel(t.Context())
	err := w.run(ctx, untilSaid{refused, end}, time.Millisecond, 0)
	if err == nil || !strings.HasPrefix(err.Error(), "no write succeeded: ") || !strings.Contains(err.Error(), refused) {
		t.Errorf("%v", err)
	}
	if status, _, errs := run(t, "vedette", "watch", "--sentinel", nobody(t), "--for", "1ms"); status != 1 ||
		!strings.HasPrefix(errs, "vedette: no write succeeded") {
		t.Errorf("%d, %s", status, errs)
	}
}

// untilSaid takes output until a word is in it.
type untilSaid struct {
	word string
	then func()
}

func (u untilSaid) Write(p []byte) (int, error) {
	if strings.Contains(string(p), u.word) {
		u.then()
	}
	return len(p), nil
}

// The error that a line shows is gone after the next write.
func TestWatchRecovers(t *testing.T) {
	w := newWatcher(admin.Access{Sentinels: []string{nobody(t)}, Master: "mymaster"})
	w.patience = time.Minute
	w.once(t.Context(), 1)
	if line := w.line(time.Now()); !strings.Contains(line, "errors   1") || !strings.Contains(line, refused) {
		t.Errorf("after an error: %s", line)
	}
	conn, err := client.Dial(t.Context(), "tcp", "127.0.0.1:"+scripted(t, "+OK\r\n", "$1\r\n2\r\n"), client.Options{})
	if err != nil {
		t.Fatal(err)
	}
	w.conn = conn
	defer w.hangUp()
	w.once(t.Context(), 2)
	if line := w.line(time.Now()); !strings.Contains(line, "writes    1  reads    1  errors   0") || strings.Contains(line, "(") {
		t.Errorf("after a write: %s", line)
	}
	if err := w.verdict(time.Hour); err != nil {
		t.Errorf("verdict: %v", err)
	}
}

// A watch whose terminal was closed, or whose reader has left a pipe, does not write for ever.
func TestWatchThatNobodyReads(t *testing.T) {
	in, out := io.Pipe()
	in.Close()
	w := newWatcher(admin.Access{Sentinels: []string{nobody(t)}, Master: "mymaster"})
	if err := w.run(t.Context(), out, time.Millisecond, 0); !errors.Is(err, io.ErrClosedPipe) {
		t.Errorf("%v", err)
	}
}
