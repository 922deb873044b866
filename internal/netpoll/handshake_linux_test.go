package netpoll

import (
	"io"
	"net"
	"net/netip"
	"testing"
	"testing/synctest"
	"time"
)

func TestNoHandshakeForAClientThatHasGivenUp(t *testing.T) {
	ln, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer ln.Close()
	for givesUp, want := range map[bool]error{true: errAbandoned, false: nil} {
		client, err := net.Dial("tcp", ln.Addr().String())
		if err != nil {
			t.Fatal(err)
		}
		defer client.Close()
		nc, err := ln.Accept()
		if err != nil {
			t.Fatal(err)
		}
		defer nc.Close()
		if _, _ = io.WriteString(client, "hello"); givesUp {
			for client.Close(); !connClosed(nc); {
				time.Sleep(time.Millisecond)
			}
		}
		w := &TLSTransport{Conn: nc, sem: make(chan struct{}, 1), acceptedAt: time.Now().Add(-longQueueTime)}
		w.sem <- struct{}{}
		if _, err := w.Read(make([]byte, 16)); err != want {
			t.Errorf("got %v, want %v", err, want)
		}
	}
}

// connFrom is a connection that has only a remote address.
type connFrom struct {
	net.Conn
	host netip.Addr
}

func (c connFrom) RemoteAddr() net.Addr {
	return net.TCPAddrFromAddrPort(netip.AddrPortFrom(c.host, 1))
}

func TestPreferredHostDoesNotWaitBehindClients(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g, sentinel, application := NewHandshakeLimiter(), netip.MustParseAddr("10.0.0.1"), netip.MustParseAddr("10.0.0.2")
		g.Prefer(sentinel)
		took := func(host netip.Addr) time.Duration {
			began := time.Now()
			_, _ = g.Handshake(connFrom{host: host}, func(nc net.Conn) (net.Conn, error) { time.Sleep(time.Millisecond); return nc, nil })
			return time.Since(began)
		}
		for range 100 * cap(g.sem) {
			go took(application)
		}
		synctest.Wait()
		if d := took(netip.AddrFrom16(sentinel.As16())); d != time.Millisecond {
			t.Errorf("the sentinel's handshake took %v", d)
		}
		if d := took(application); d < 99*time.Millisecond {
			t.Errorf("another client's handshake took only %v", d)
		}
	})
}
