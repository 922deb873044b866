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

// A client takes up its session again with the server that it was made with, as long as that
// wants it, with both versions.
func TestSessions(t *testing.T) {
	ca := testca.New(t)
	for _, version := range []string{"TLSv1.2", "TLSv1.3"} {
		for server, want := range map[time.Duration]bool{time.Hour: true, time.Nanosecond: false, 0: false} {
			t.Run(fmt.Sprint(version, server), func(t *testing.T) {
				f := files(ca, "server")
				f.Sessions, f.Protocols = server, version
				one, other := serve(t, open(t, f)), serve(t, open(t, f))
				f = files(ca, "client")
				f.Sessions = time.Hour
				client := open(t, f)
				for i, addr := range []string{one, other, one, other} { // both are 127.0.0.1
					if got := resumes(t, client, addr); got != (want && i > 1) {
						t.Errorf("connection %d takes up a session: %v", i, got)
					}
				}
			})
		}
	}
}

// serve greets all who come with one byte.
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
