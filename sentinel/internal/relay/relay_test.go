package relay

import (
	"context"
	"crypto/tls"
	"errors"
	"io"
	"net"
	"testing"

	"github.com/vedette-ha/vedette/internal/testsupport/memnet"
)

func TestRelayLendsNoPrivilege(t *testing.T) {
	for _, tc := range []struct {
		from, to string
		tls      bool
		want     error
	}{
		{"10.0.0.1", "10.0.0.1", false, nil},
		{"127.0.0.1", "127.0.0.1", false, errLocal},
		{"127.0.0.1", "10.0.0.1", false, errLocal},
		{"10.0.0.1", "10.0.0.2", true, errIdentity},
	} {
		network := memnet.New(1)
		ln, err := network.Host(tc.to).Listen(":6379")
		if err != nil {
			t.Fatal(err)
		}
		r := New(func(ctx context.Context, kind, addr string) (net.Conn, error) {
			nc, err := network.Host(tc.from).Dial(ctx, kind, addr)
			if err == nil && tc.tls {
				nc = tls.Client(nc, &tls.Config{})
			}
			return nc, err
		}, 4)
		if _, err := r.Open(t.Context(), tc.to+":6379"); !errors.Is(err, tc.want) {
			t.Errorf("%+v: %v", tc, err)
		}
		if counted := r.active.Load() > 0; counted != (tc.want == nil) {
			t.Errorf("%+v: counts toward the limit: %v", tc, counted)
		}
		ln.Close()
	}
}

// splicingConn stands for a TCP connection, whose ReadFrom and WriteTo use pipes of the kernel.
type splicingConn struct {
	net.Conn
	t *testing.T
}

func (c splicingConn) ReadFrom(io.Reader) (int64, error) { return c.splice() }

func (c splicingConn) WriteTo(io.Writer) (int64, error) { return c.splice() }

func (c splicingConn) splice() (int64, error) {
	c.t.Error("the relay splices, which takes two more file descriptors per direction")
	return 0, io.ErrClosedPipe
}

func TestRelayOpensNoPipes(t *testing.T) {
	proxy, fromProxy := net.Pipe()
	server, toServer := net.Pipe()
	proxy.Close()
	server.Close()
	pipe(splicingConn{fromProxy, t}, nil, splicingConn{toServer, t})
}
