package server

import (
	"bufio"
	"errors"
	"io"
	"net"
	"strings"
	"testing"
	"time"

	"github.com/vedette-ha/vedette/internal/testsupport/hang"
)

// wireClient is a test client that sends and checks raw protocol bytes.
type wireClient struct {
	t    *testing.T
	conn net.Conn
	br   *bufio.Reader
}

func (v *virtualServer) newClient() *wireClient {
	v.t.Helper()
	conn, br := v.dial()
	return &wireClient{v.t, conn, br}
}

func newWire(t *testing.T, conn net.Conn) *wireClient {
	return &wireClient{t, conn, bufio.NewReader(conn)}
}

func (w *wireClient) send(raw string) {
	w.t.Helper()
	if _, err := io.WriteString(w.conn, raw); err != nil {
		w.t.Fatalf("write %.40q: %v", raw, err)
	}
}

func (w *wireClient) expect(want string) {
	w.t.Helper()
	got := make([]byte, len(want))
	_ = w.conn.SetReadDeadline(time.Now().Add(hang.Timeout))
	n, err := io.ReadFull(w.br, got)
	if string(got[:n]) != want {
		w.t.Fatalf("got %.200q (%v), want %.200q", got[:n], err, want)
	}
}

// expectClosed expects the server to close the connection without sending more data.
func (w *wireClient) expectClosed() {
	w.t.Helper()
	_ = w.conn.SetReadDeadline(time.Now().Add(time.Minute))
	if b, err := w.br.ReadByte(); err == nil {
		rest, _ := w.br.Peek(w.br.Buffered())
		w.t.Fatalf("got %q, want a closed connection", string(b)+string(rest))
	} else if errors.Is(err, net.ErrClosed) || strings.Contains(err.Error(), "timeout") {
		w.t.Fatalf("%v, want a closed connection", err)
	}
}
