package tlsconfig

import (
	"bytes"
	"io"
	"net"
	"strings"
	"testing"

	"github.com/rs/zerolog"

	"github.com/vedette-ha/vedette/internal/testsupport/testca"
)

// Failed handshakes are counted, and logged with a rate limit. A plaintext client gets an error in its
// own protocol.
func TestRefusedHandshakes(t *testing.T) {
	id := open(t, files(testca.New(t), "server"))
	var out bytes.Buffer
	log := zerolog.New(&out)
	g := NewHandshakeTracker(&log)
	ln, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer ln.Close()
	send := func(text string) (reply string) {
		nc, err := net.Dial("tcp", ln.Addr().String())
		if err != nil {
			t.Fatal(err)
		}
		defer nc.Close()
		accepted, err := ln.Accept()
		if err != nil {
			t.Fatal(err)
		}
		_, _ = io.WriteString(nc, text)
		_ = nc.(*net.TCPConn).CloseWrite()
		if _, err := g.Handshake(accepted, func(nc net.Conn) (net.Conn, error) { return id.Greet(t.Context(), nc) }); err == nil {
			t.Errorf("%q was accepted as a handshake", text)
		}
		got, _ := io.ReadAll(nc)
		return string(got)
	}
	send("") // a TCP health check
	if n := g.Refused(); n != 0 || out.Len() > 0 {
		t.Errorf("a health check was counted as a failure: %d, %s", n, &out)
	}
	for text, want := range map[string]string{"*1\r\n$4\r\nPING\r\n": "-ERR this port speaks TLS", "GET /metrics HTTP/1.1\r\n\r\n": "HTTP/1.0 400 "} {
		if got := send(text); !strings.HasPrefix(got, want) {
			t.Errorf("reply to %q = %q", text, got)
		}
	}
	if got := out.String(); strings.Count(got, "the client sent plaintext") != 2 {
		t.Errorf("the log has %s", got)
	}
	for range 2 * maxLogsPerMinute {
		send("PING\r\n")
	}
	if n, logged := g.Refused(), strings.Count(out.String(), "\n"); n != 2+2*maxLogsPerMinute || logged != maxLogsPerMinute {
		t.Errorf("%d are counted and %d logged", n, logged)
	}
}

// At the concurrency limit, a new handshake aborts the oldest one.
func TestHandshakesAreBounded(t *testing.T) {
	log := zerolog.Nop()
	g := NewHandshakeTracker(&log)
	first, far := net.Pipe()
	end := g.begin(first)
	for range maxHandshakes - 1 {
		near, _ := net.Pipe()
		g.begin(near)
	}
	wrote := make(chan error)
	go func() { _, err := far.Write([]byte("x")); wrote <- err }()
	if _, err := first.Read(make([]byte, 1)); err != nil || <-wrote != nil {
		t.Errorf("oldest handshake aborted too early: %v", err)
	}
	near, _ := net.Pipe()
	defer g.begin(near)()
	if _, err := first.Read(make([]byte, 1)); err != io.ErrClosedPipe {
		t.Errorf("oldest handshake not aborted: %v", err)
	}
	end() // ending an aborted handshake is a no-op
	if n := g.active.Len(); n != maxHandshakes {
		t.Errorf("%d active handshakes", n)
	}
}
