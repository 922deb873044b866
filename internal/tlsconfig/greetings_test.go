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

// Refused handshakes are counted, and a few of them logged with their reason. A client that
// speaks no TLS is told so in its own language.
func TestRefusedHandshakes(t *testing.T) {
	id := open(t, files(testca.New(t), "server"))
	var out bytes.Buffer
	log := zerolog.New(&out)
	g := NewGreetings(&log)
	ln, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer ln.Close()
	say := func(text string) (answer string) {
		nc, err := net.Dial("tcp", ln.Addr().String())
		if err != nil {
			t.Fatal(err)
		}
		defer nc.Close()
		here, err := ln.Accept()
		if err != nil {
			t.Fatal(err)
		}
		_, _ = io.WriteString(nc, text)
		_ = nc.(*net.TCPConn).CloseWrite()
		if _, err := g.Greet(here, func(nc net.Conn) (net.Conn, error) { return id.Greet(t.Context(), nc) }); err == nil {
			t.Errorf("%q is a handshake", text)
		}
		got, _ := io.ReadAll(nc)
		return string(got)
	}
	say("") // somebody who looks whether the port is open
	if n := g.Refused(); n != 0 || out.Len() > 0 {
		t.Errorf("a probe counts: %d, %s", n, &out)
	}
	for text, want := range map[string]string{"*1\r\n$4\r\nPING\r\n": "-ERR this port speaks TLS", "GET /metrics HTTP/1.1\r\n\r\n": "HTTP/1.0 400 "} {
		if got := say(text); !strings.HasPrefix(got, want) {
			t.Errorf("%q is answered with %q", text, got)
		}
	}
	if got := out.String(); strings.Count(got, "it speaks no TLS") != 2 {
		t.Errorf("the log has %s", got)
	}
	for range 2 * mostTold {
		say("PING\r\n")
	}
	if n, told := g.Refused(), strings.Count(out.String(), "\n"); n != 2+2*mostTold || told != mostTold {
		t.Errorf("%d are counted and %d logged", n, told)
	}
}

// Of too many handshakes at one time the one that began first makes room.
func TestHandshakesAreBounded(t *testing.T) {
	log := zerolog.Nop()
	g := NewGreetings(&log)
	first, far := net.Pipe()
	end := g.begin(first)
	for range mostGreetings - 1 {
		near, _ := net.Pipe()
		g.begin(near)
	}
	wrote := make(chan error)
	go func() { _, err := far.Write([]byte("x")); wrote <- err }()
	if _, err := first.Read(make([]byte, 1)); err != nil || <-wrote != nil {
		t.Errorf("the first is given up too early: %v", err)
	}
	near, _ := net.Pipe()
	defer g.begin(near)()
	if _, err := first.Read(make([]byte, 1)); err != io.ErrClosedPipe {
		t.Errorf("the first goes on: %v", err)
	}
	end() // that it comes to its end later changes nothing
	if n := g.going.Len(); n != mostGreetings {
		t.Errorf("%d go on", n)
	}
}
