package netpoll

import (
	"bytes"
	"crypto/tls"
	"errors"
	"io"
	"math/rand/v2"
	"net"
	"testing"
	"time"

	"github.com/vedette-ha/vedette/internal/testsupport/testca"
)

// newServerHandshake returns a function that performs the server side of a TLS handshake.
func newServerHandshake(t *testing.T) func(net.Conn) (net.Conn, error) {
	t.Helper()
	cert, key := testca.New(t).Issue("server", time.Hour)
	pair, err := tls.LoadX509KeyPair(cert, key)
	if err != nil {
		t.Fatal(err)
	}
	limiter := NewHandshakeLimiter()
	return func(nc net.Conn) (net.Conn, error) {
		return limiter.Handshake(nc, func(nc net.Conn) (net.Conn, error) {
			s := tls.Server(nc, &tls.Config{Certificates: []tls.Certificate{pair}})
			return s, s.Handshake()
		})
	}
}

// newTLSPair returns both ends of a TLS connection. The server end is registered with p.
func newTLSPair(t *testing.T, p *Poller) (client *tls.Conn, server Conn) {
	t.Helper()
	ln, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer ln.Close()
	nc, err := net.Dial("tcp", ln.Addr().String())
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { nc.Close() })
	client = tls.Client(nc, &tls.Config{InsecureSkipVerify: true})
	go func() { _ = client.Handshake() }()
	accepted, err := ln.Accept()
	if err != nil {
		t.Fatal(err)
	}
	secured, err := newServerHandshake(t)(accepted)
	if err != nil {
		t.Fatal(err)
	}
	if server, err = p.Add(secured, "owner"); err != nil {
		t.Fatal(err)
	}
	if _, ok := server.(*socket).native.(*tlsConn); !ok {
		t.Fatalf("server is a %T, want a socket wrapping *tlsConn", server)
	}
	return client, server
}

// echo writes back its input until an error occurs. Like a session, it pauses reading while more than
// maxPending bytes are unsent.
func echo(p *Poller, c Conn, maxPending int) error {
	var pending []byte
	buf := make([]byte, 10_000) // deliberately not aligned with any buffer size
	for {
		evs, err := p.Wait(nil, -1)
		if err != nil {
			return err
		}
		for _, ev := range evs {
			if ev.Readable {
				n, err := c.Read(buf)
				if err != nil && !errors.Is(err, ErrAgain) {
					return err
				}
				pending = append(pending, buf[:n]...)
			}
		}
		for len(pending) > 0 {
			n, err := c.Write(pending)
			if pending = pending[n:]; err != nil || n == 0 {
				break
			}
		}
		c.WantWrite(len(pending) > 0)
		c.PauseRead(len(pending) > maxPending)
	}
}

// Data echoed over TLS arrives intact with mismatched read and write sizes, and both sides see EOF.
func TestTLSEcho(t *testing.T) {
	p, err := NewPoller()
	if err != nil {
		t.Fatal(err)
	}
	defer p.Close()
	client, server := newTLSPair(t, p)
	done := make(chan error, 1)
	go func() {
		err := echo(p, server, 1<<20)
		server.Close()
		done <- err
	}()
	sent := make([]byte, 2<<20)
	for i := range sent {
		sent[i] = byte(rand.Uint32())
	}
	go func() {
		for rest := sent; len(rest) > 0; {
			n, err := client.Write(rest[:min(rand.IntN(100_000)+1, len(rest))])
			if err != nil {
				t.Error(err)
				return
			}
			rest = rest[n:]
		}
	}()
	got := make([]byte, len(sent))
	for at := 0; at < len(got); {
		n, err := io.ReadFull(client, got[at:min(at+300_000, len(got))])
		if err != nil {
			t.Fatalf("after %d bytes: %v", at, err)
		}
		at += n
	}
	if !bytes.Equal(got, sent) {
		t.Error("echoed data differs from sent data")
	}
	if err := client.CloseWrite(); err != nil {
		t.Fatal(err)
	}
	if n, err := client.Read(got); n != 0 || !errors.Is(err, io.EOF) {
		t.Errorf("final Read = %d, %v, want EOF", n, err)
	}
	if err := <-done; !errors.Is(err, io.EOF) {
		t.Errorf("server read error = %v, want EOF", err)
	}
}

// Input buffered in the TLS layer triggers Readable events even though the socket is empty. This covers
// data that arrived with the handshake and records left over after a short read.
func TestTLSReportsBufferedInput(t *testing.T) {
	p, err := NewPoller()
	if err != nil {
		t.Fatal(err)
	}
	defer p.Close()
	client, server := newTLSPair(t, p)
	defer server.Close()
	for _, text := range []string{"one", "two", "three"} {
		if _, err := io.WriteString(client, text); err != nil {
			t.Fatal(err)
		}
	}
	var got []byte
	for buf := make([]byte, 4); string(got) != "onetwothree"; {
		evs, err := p.Wait(nil, time.Minute)
		if err != nil || len(evs) == 0 {
			t.Fatalf("after %q: %v, %v", got, evs, err)
		}
		n, err := server.Read(buf)
		if err != nil && !errors.Is(err, ErrAgain) {
			t.Fatal(err)
		}
		got = append(got, buf[:n]...)
	}
}
