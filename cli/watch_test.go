package cli

import (
	"context"
	"errors"
	"io"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/vedette-ha/vedette/internal/admin"
	"github.com/vedette-ha/vedette/internal/client"
	"github.com/vedette-ha/vedette/internal/testsupport/redistest"
)

const refused = "connect: connection refused"

// closedAddr returns a local address that refuses connections.
func closedAddr(t *testing.T) string {
	return "127.0.0.1:" + strconv.Itoa(redistest.FreePort(t))
}

// If no write ever succeeds, watch fails, and both its output and its error give the cause.
func TestWatchFailsWithoutWrites(t *testing.T) {
	w := newWatcher(admin.Access{Sentinels: []string{closedAddr(t)}, Master: "mymaster"})
	w.target.timeout = time.Minute
	ctx, end := context.WithCancel(t.Context())
	err := w.run(ctx, matchWriter{refused, end}, time.Millisecond, 0)
	if err == nil || !strings.HasPrefix(err.Error(), "no write succeeded: ") || !strings.Contains(err.Error(), refused) {
		t.Errorf("%v", err)
	}
	if status, _, errs := run(t, "vedette", "watch", "--sentinel", closedAddr(t), "--for", "1ms"); status != 1 ||
		!strings.HasPrefix(errs, "vedette: no write succeeded") {
		t.Errorf("%d, %s", status, errs)
	}
}

// matchWriter calls onMatch whenever the written data contains substr.
type matchWriter struct {
	substr  string
	onMatch func()
}

func (u matchWriter) Write(p []byte) (int, error) {
	if strings.Contains(string(p), u.substr) {
		u.onMatch()
	}
	return len(p), nil
}

// A successful write clears the displayed error.
func TestWatchRecovers(t *testing.T) {
	w := newWatcher(admin.Access{Sentinels: []string{closedAddr(t)}, Master: "mymaster"})
	w.target.timeout = time.Minute
	writer := newWatchWriter(w.target, "key")
	w.writers = append(w.writers, writer)
	writer.probe(t.Context(), 1)
	if line := w.line(time.Now()); !strings.Contains(line, "errors   1") || !strings.Contains(line, refused) {
		t.Errorf("after an error: %s", line)
	}
	conn, err := client.Dial(t.Context(), "tcp", "127.0.0.1:"+scriptedServer(t, "+OK\r\n", "$1\r\n2\r\n"), client.Options{})
	if err != nil {
		t.Fatal(err)
	}
	writer.conn = conn
	defer writer.disconnect()
	writer.probe(t.Context(), 2)
	if line := w.line(time.Now()); !strings.Contains(line, "writes    1  reads    1  errors   0") || strings.Contains(line, "(") {
		t.Errorf("after a write: %s", line)
	}
	if err := w.result(time.Hour); err != nil {
		t.Errorf("result: %v", err)
	}
}

// watch stops when its terminal or pipe is closed.
func TestWatchStopsOnClosedOutput(t *testing.T) {
	in, out := io.Pipe()
	in.Close()
	w := newWatcher(admin.Access{Sentinels: []string{closedAddr(t)}, Master: "mymaster"})
	if err := w.run(t.Context(), out, time.Millisecond, 0); !errors.Is(err, io.ErrClosedPipe) {
		t.Errorf("%v", err)
	}
}

func TestWatchedNames(t *testing.T) {
	for _, tt := range []struct{ monitored, selected, want string }{
		{"orders", "", "orders"},
		{"", "", "mymaster"},
		{"orders mymaster", "", "mymaster"},
		{"events/1 events/2", "", "events/1 events/2"},
		{"orders events/1 events/2", "events", "events/1 events/2"},
		{"orders events/1 events/2", "", ""},
		{"pages/1 events/1", "", ""},
		{"orders", "events", ""},
	} {
		if got, err := watchedNames(strings.Fields(tt.monitored), tt.selected); strings.Join(got, " ") != tt.want || (err != nil) != (tt.want == "") {
			t.Errorf("%+v: got %q, %v", tt, got, err)
		}
	}
}
