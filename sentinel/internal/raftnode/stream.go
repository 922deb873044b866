package raftnode

import (
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"net"
	"os"
	"slices"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/vedette-ha/vedette/sentinel/internal/raftstore"
)

// errStreamClosed is returned by a closed peerStream.
var errStreamClosed = errors.New("the sentinel's raft stream is closed")

// maxRPCBytes limits the size of one Raft request or response. It also bounds memory, because the
// decoder allocates only for bytes received. The largest message is a snapshot of the replicated state.
const maxRPCBytes = raftstore.MaxStateBytes + 1<<20

// peerStream supplies Raft with authenticated inbound and outbound connections on the sentinel port. It
// implements net.Listener except for Addr, and is safe for concurrent use.
type peerStream struct {
	// connect dials and authenticates a server.
	connect func(ctx context.Context, server, addr string) (net.Conn, error)

	incoming chan net.Conn // never closed; Accept returns when ctx is done
	hangUps  chan struct{} // signaled when a peer closes a connection
	// ctx is canceled by Close. It is stored because raft.StreamLayer methods take no context.
	ctx  context.Context
	stop context.CancelFunc

	mu    sync.Mutex // guards conns; not held while closing connections
	conns map[*streamConn]struct{}
}

func newPeerStream(connect func(context.Context, string, string) (net.Conn, error)) *peerStream {
	ctx, stop := context.WithCancel(context.Background())
	return &peerStream{
		connect:  connect,
		incoming: make(chan net.Conn),
		hangUps:  make(chan struct{}, 1),
		ctx:      ctx,
		stop:     stop,
		conns:    map[*streamConn]struct{}{},
	}
}

// Accept returns the next inbound peer connection.
func (s *peerStream) Accept() (net.Conn, error) {
	select {
	case c := <-s.incoming:
		return c, nil
	case <-s.ctx.Done():
		return nil, errStreamClosed
	}
}

// deliver passes ownership of conn to Accept. If the stream is closed, it closes conn and returns an
// error.
func (s *peerStream) deliver(conn net.Conn) error {
	c, err := s.track(conn, "")
	if err != nil {
		return err
	}
	select {
	case s.incoming <- c:
		return nil
	case <-s.ctx.Done():
		c.Close()
		return errStreamClosed
	}
}

// dial opens a connection to a server of the cluster.
func (s *peerStream) dial(to string, timeout time.Duration) (net.Conn, error) {
	ctx, cancel := context.WithTimeout(s.ctx, timeout)
	defer cancel()
	server, addr := splitTarget(to)
	conn, err := s.connect(ctx, server, addr)
	if err != nil {
		return nil, err
	}
	return s.track(conn, server)
}

// discard closes the connections to server that were opened before the given time. Their RPCs fail with
// errDiscarded.
func (s *peerStream) discard(server string, before time.Time) {
	s.mu.Lock()
	conns := slices.Collect(maps.Keys(s.conns))
	s.mu.Unlock()
	for _, c := range conns {
		if c.to == server && c.openedAt.Before(before) {
			c.discarded.Store(true)
			c.Close()
		}
	}
}

// track registers conn to be closed by Close, and limits it to reading maxRPCBytes between writes.
func (s *peerStream) track(conn net.Conn, to string) (*streamConn, error) {
	c := &streamConn{Conn: conn, stream: s, to: to, openedAt: time.Now(), left: maxRPCBytes}
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.ctx.Err() != nil {
		conn.Close()
		return nil, errStreamClosed
	}
	s.conns[c] = struct{}{}
	return c, nil
}

// Close unblocks Accept and closes all connections.
func (s *peerStream) Close() error {
	s.stop()
	s.mu.Lock()
	conns := s.conns
	s.conns = nil
	s.mu.Unlock()
	for c := range conns {
		_ = c.Conn.Close() // best effort
	}
	return nil
}

// streamConn is a peerStream connection with a per-message size limit. Requests and responses
// alternate, so each write marks the end of the message read before it.
type streamConn struct {
	net.Conn
	stream    *peerStream
	to        string // server ID; empty for an inbound connection
	openedAt  time.Time
	discarded atomic.Bool

	mu     sync.Mutex // guards the fields below
	left   int        // bytes that may be read before the next write
	reused bool       // a write has followed a read
}

var errRPCTooBig = errors.New("raft message exceeds the limit")

func (c *streamConn) Read(b []byte) (int, error) {
	c.mu.Lock()
	left := c.left
	c.mu.Unlock()
	if left <= 0 {
		c.Close()
		return 0, errRPCTooBig
	}
	n, err := c.Conn.Read(b[:min(len(b), left)])
	if !c.discarded.Load() && (errors.Is(err, io.EOF) || errors.Is(err, syscall.ECONNRESET)) {
		signal(c.stream.hangUps)
	}
	c.mu.Lock()
	c.left -= n
	c.mu.Unlock()
	return n, c.explain(err)
}

func (c *streamConn) Write(b []byte) (int, error) {
	c.mu.Lock()
	c.reused = c.reused || c.left < maxRPCBytes
	c.left = maxRPCBytes
	c.mu.Unlock()
	n, err := c.Conn.Write(b)
	return n, c.explain(err)
}

// explain returns errDiscarded for an error that a new connection may not have. A pooled connection may have
// been closed while it was idle, which says nothing about the peer.
func (c *streamConn) explain(err error) error {
	if err == nil {
		return nil
	}
	c.mu.Lock()
	pooled := c.to != "" && c.reused
	c.mu.Unlock()
	if c.discarded.Load() || (pooled && !errors.Is(err, os.ErrDeadlineExceeded)) {
		return fmt.Errorf("%w: %v", errDiscarded, err)
	}
	return err
}

func (c *streamConn) Close() error {
	c.stream.mu.Lock()
	delete(c.stream.conns, c)
	c.stream.mu.Unlock()
	return c.Conn.Close()
}
