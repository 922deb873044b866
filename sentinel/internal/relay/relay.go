// Package relay carries the connections of a proxy that cannot reach the master itself. It only copies bytes. TLS
// and authentication are between the proxy and the data server, which grants the connection nothing for coming from
// a sentinel. The caller decides which addresses may be reached.
package relay

import (
	"context"
	"crypto/tls"
	"io"
	"net"
	"sync"
	"sync/atomic"
	"time"

	"github.com/vedette-ha/vedette/internal/client"
	"github.com/vedette-ha/vedette/internal/frontend"
	"github.com/vedette-ha/vedette/internal/resp"
)

const (
	// maxRelays limits the relayed connections, each of which has two buffers of 32 KB. They may also take
	// only a quarter of maxclients.
	maxRelays   = 1024
	dialTimeout = time.Second
	// drainTimeout is how long the server may still reply after the client has closed its side.
	drainTimeout = 5 * time.Second
)

// ErrTooMany is the reply at the limit. TRYAGAIN tells a proxy that the refusal may end without an operator.
var ErrTooMany = resp.NewError("TRYAGAIN Too many connections are being relayed")

var (
	errLocal    = resp.NewError("ERR The data server would treat a relayed connection as local, because this Sentinel reaches it over loopback")
	errIdentity = resp.NewError("ERR A relayed connection would use this Sentinel's certificate")
)

// Relay opens a bounded number of connections to data servers. It is safe for concurrent use.
type Relay struct {
	dial   client.DialFunc
	limit  int64
	active atomic.Int64
}

// New returns a relay for a sentinel with the given maxclients. dial must not use TLS.
func New(dial client.DialFunc, maxClients int) *Relay {
	return &Relay{dial: dial, limit: int64(min(maxRelays, maxClients/4))}
}

// Upstream is a connection to a data server. It counts toward the limit until Serve returns.
type Upstream struct {
	conn   net.Conn
	active *atomic.Int64
}

// Open connects to the data server at addr. Its errors are replies for the proxy.
func (r *Relay) Open(ctx context.Context, addr string) (*Upstream, error) {
	if r.active.Add(1) > r.limit {
		r.active.Add(-1)
		return nil, ErrTooMany
	}
	conn, err := r.dialUnprivileged(ctx, addr)
	if err != nil {
		r.active.Add(-1)
		return nil, err
	}
	return &Upstream{conn, &r.active}, nil
}

// Serve relays between proxy and the server until either ends or ctx is done, and closes both. first holds the bytes
// already read from proxy.
func (u *Upstream) Serve(ctx context.Context, proxy net.Conn, first []byte) {
	defer u.active.Add(-1)
	defer context.AfterFunc(ctx, func() { u.conn.Close() })()
	pipe(proxy, first, u.conn)
}

// dialUnprivileged opens a connection that has none of the sentinel's privileges.
func (r *Relay) dialUnprivileged(ctx context.Context, addr string) (net.Conn, error) {
	ctx, cancel := context.WithTimeout(ctx, dialTimeout)
	defer cancel()
	nc, err := r.dial(ctx, "tcp", addr)
	if err != nil {
		return nil, resp.Errorf("TRYAGAIN Cannot connect to the data server: %s", client.Reason(err))
	}
	from, _ := nc.LocalAddr().(*net.TCPAddr)
	switch _, secured := nc.(*tls.Conn); {
	case secured:
		err = errIdentity
	case from == nil || from.IP.IsLoopback() || frontend.IsLocal(nc):
		err = errLocal
	default:
		return nc, nil
	}
	nc.Close()
	return nil, err
}

// pipe sends first to server, copies in both directions until either side has ended, and closes both.
func pipe(client net.Conn, first []byte, server net.Conn) {
	var replies sync.WaitGroup
	defer replies.Wait()
	replies.Go(func() {
		_ = forward(client, server) // the client sees any failure as a close
		server.Close()
		client.Close()
	})
	var err error
	if len(first) > 0 {
		_, err = server.Write(first)
	}
	if err == nil {
		err = forward(server, client)
	}
	if half, ok := server.(interface{ CloseWrite() error }); err != nil || !ok || half.CloseWrite() != nil {
		server.Close()
	}
	until := time.Now().Add(drainTimeout)
	_, _ = server.SetDeadline(until), client.SetDeadline(until) // they fail only if already closed
}

// forward copies src to dst through a buffer. Between two sockets io.Copy would splice, and hold a pipe of up to
// 1 MB with two more file descriptors.
func forward(dst io.Writer, src io.Reader) error {
	_, err := io.Copy(struct{ io.Writer }{dst}, struct{ io.Reader }{src})
	return err
}
