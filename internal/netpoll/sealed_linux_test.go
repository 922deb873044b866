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

// greeterFor returns what does a server's end of a handshake.
func greeterFor(t *testing.T) func(net.Conn) (net.Conn, error) {
	t.Helper()
	cert, key := testca.New(t).Issue("server", time.Hour)
	pair, err := tls.LoadX509KeyPair(cert, key)
	if err != nil {
		t.Fatal(err)
	}
	greeter := NewGreeter()
	return func(nc net.Conn) (net.Conn, error) {
		return greeter.Greet(nc, func(nc net.Conn) (net.Conn, error) {
			s := tls.Server(nc, &tls.Config{Certificates: []tls.Certificate{pair}})
			return s, s.Handshake()
		})
	}
}

// sealedPair is a TLS connection whose server's end a poller drives.
func sealedPair(t *testing.T, p *Poller) (client *tls.Conn, server Conn) {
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
	secured, err := greeterFor(t)(accepted)
	if err != nil {
		t.Fatal(err)
	}
	if server, err = p.Add(secured, "owner"); err != nil {
		t.Fatal(err)
	}
	if _, ok := server.(*socket).native.(*sealed); !ok {
		t.Fatalf("it is a %T", server)
	}
	return client, server
}

// echo answers what it reads until there is an error, as a session does: with a bound on
// what it holds.
func echo(p *Poller, c Conn, most int) error {
	var held []byte
	buf := make([]byte, 10_000) // not a multiple of anything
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
				held = append(held, buf[:n]...)
			}
		}
		for len(held) > 0 {
			n, err := c.Write(held)
			if held = held[n:]; err != nil || n == 0 {
				break
			}
		}
		c.WantWrite(len(held) > 0)
		c.PauseRead(len(held) > most)
	}
}

// Whatever a client sends over TLS comes back, though it reads slowly and in other pieces, and
// it hears of the end.
func TestSealedEcho(t *testing.T) {
	p, err := NewPoller()
	if err != nil {
		t.Fatal(err)
	}
	defer p.Close()
	client, server := sealedPair(t, p)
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
		t.Error("something else came back")
	}
	if err := client.CloseWrite(); err != nil {
		t.Fatal(err)
	}
	if n, err := client.Read(got); n != 0 || !errors.Is(err, io.EOF) {
		t.Errorf("at the end %d bytes and %v come", n, err)
	}
	if err := <-done; !errors.Is(err, io.EOF) {
		t.Errorf("the server's end reads %v", err)
	}
}

// A request that came together with the end of the handshake, and a second record behind a
// short read, are reported though the socket has nothing more.
func TestSealedReportsWhatItHolds(t *testing.T) {
	p, err := NewPoller()
	if err != nil {
		t.Fatal(err)
	}
	defer p.Close()
	client, server := sealedPair(t, p)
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
