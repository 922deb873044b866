package tlsconfig

import (
	"crypto/tls"
	"fmt"
	"io"
	"net"
	"testing"
	"time"

	"github.com/vedette-ha/vedette/internal/testsupport/testca"
)

// With TLS 1.2 and 1.3, a client resumes its session with the server that issued it, until that
// server's timeout expires.
func TestSessions(t *testing.T) {
	ca := testca.New(t)
	for _, version := range []string{"TLSv1.2", "TLSv1.3"} {
		for server, want := range map[time.Duration]bool{time.Hour: true, time.Nanosecond: false, 0: false} {
			t.Run(fmt.Sprint(version, server), func(t *testing.T) {
				f := files(ca, "server")
				f.SessionTimeout, f.Protocols = server, version
				one, other := serve(t, open(t, f)), serve(t, open(t, f))
				f = files(ca, "client")
				f.SessionTimeout = time.Hour
				client := open(t, f)
				// Both servers are named 127.0.0.1, so the client must tell their sessions apart by
				// port.
				for i, addr := range []string{one, other, one, other} {
					if got := resumes(t, client, addr); got != (want && i > 1) {
						t.Errorf("connection %d: resumed = %v", i, got)
					}
				}
			})
		}
	}
}

// serve starts a TLS server that sends one byte to each client.
func serve(t *testing.T, id *Identity) (addr string) {
	t.Helper()
	ln, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { ln.Close() })
	go func() {
		for {
			nc, err := ln.Accept()
			if err != nil {
				return
			}
			if nc, err = id.Greet(t.Context(), nc); err == nil {
				_, _ = nc.Write([]byte("x"))
				nc.Close()
			}
		}
	}()
	return ln.Addr().String()
}

func resumes(t *testing.T, client *Identity, addr string) bool {
	t.Helper()
	nc, err := client.Dialer(new(net.Dialer).DialContext)(t.Context(), "tcp", addr)
	if err != nil {
		t.Fatal(err)
	}
	defer nc.Close()
	if _, err := io.ReadAll(nc); err != nil { // TLS 1.3 sends tickets after the handshake
		t.Fatal(err)
	}
	return nc.(*tls.Conn).ConnectionState().DidResume
}
