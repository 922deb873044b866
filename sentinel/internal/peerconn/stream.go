package peerconn

import (
	"bytes"
	"context"
	"crypto/hmac"
	"errors"
	"fmt"
	"io"
	"net"
	"time"

	"github.com/vedette-ha/vedette/internal/client"
	"github.com/vedette-ha/vedette/internal/resp"
)

// A Raft stream starts as a RESP connection with a mutual challenge-response:
//
//	SENTINEL RAFT CONNECT <cluster> <from> <to> <nonce>   from and to are server IDs
//	:*2 <nonce> <proof>                                    sent by the acceptor
//	<proof>\r\n                                            sent by the dialer, as a bare line
//
// Raft RPCs follow. Each proof is an HMAC, under the cluster key, of the transcript and the sender's
// role, which prevents replay and reflection. Non-members cannot connect, and a server that reuses
// another server's address is not mistaken for it.

// connectTimeout limits the acceptor's side of the exchange.
const connectTimeout = 2 * time.Second

const nonceBytes = 16

// Errors of requests that only members may make.
var (
	ErrNotMember  = errors.New("not a member of this sentinel's cluster")
	ErrWrongProof = errors.New("cluster key authentication failed")
)

// transcript holds the values exchanged in SENTINEL RAFT CONNECT.
type transcript struct {
	cluster, from, to string
	dialer, acceptor  string // nonces
}

// mac returns the HMAC of the transcript for the given role under the cluster key.
func (i transcript) mac(key []byte, role string) string {
	return requestMAC(key, "vedette raft 1", role, i.cluster, i.from, i.to, i.dialer, i.acceptor)
}

func equalMAC(a, b string) bool { return hmac.Equal([]byte(a), []byte(b)) }

// Connect opens a Raft stream to another member.
func (t *Transport) Connect(ctx context.Context, self Identity, server, addr string) (net.Conn, error) {
	tr := transcript{cluster: self.Cluster, from: self.Server, to: server, dialer: t.cfg.RandomHex(nonceBytes)}
	conn, err := client.Dial(ctx, "tcp", addr, t.peerOptions())
	if err != nil {
		return nil, err
	}
	if err := authenticateStream(ctx, conn, tr, self.Key); err != nil {
		conn.Close()
		return nil, fmt.Errorf("raft stream to %s: %w", addr, err)
	}
	return t.trackStream(conn.NetConn(), AuthenticatedKey(conn.NetConn())), conn.NetConn().SetDeadline(time.Time{})
}

// raftStream is a connection that carries Raft RPCs. It is closed when the key that authenticated it is
// retired.
type raftStream struct {
	net.Conn
	key string
	t   *Transport
}

func (t *Transport) trackStream(conn net.Conn, key string) net.Conn {
	s := &raftStream{conn, key, t}
	t.mu.Lock()
	defer t.mu.Unlock()
	t.streams[s] = true
	return s
}

func (s *raftStream) Close() error {
	s.t.mu.Lock()
	delete(s.t.streams, s)
	s.t.mu.Unlock()
	return s.Conn.Close()
}

func authenticateStream(ctx context.Context, conn *client.Conn, tr transcript, key []byte) error {
	v, err := conn.Do(ctx, "SENTINEL", "RAFT", SubConnect, tr.cluster, tr.from, tr.to, tr.dialer)
	if err != nil {
		return err
	}
	if len(v.Array) != 2 {
		return ErrWrongProof
	}
	tr.acceptor = v.Array[0].Text()
	if !equalMAC(v.Array[1].Text(), tr.mac(key, "acceptor")) {
		return ErrWrongProof
	}
	deadline, _ := ctx.Deadline()
	if err := conn.NetConn().SetWriteDeadline(deadline); err != nil {
		return err
	}
	_, err = io.WriteString(conn.NetConn(), tr.mac(key, "dialer")+"\r\n")
	return err
}

// Accept runs the acceptor's side of the challenge-response and returns the authenticated stream. args starts
// with CONNECT, and buffered holds any bytes already read past the command. On error, the caller closes conn.
func (t *Transport) Accept(conn net.Conn, args [][]byte, buffered []byte, self Identity) (net.Conn, error) {
	if len(args) != 5 {
		return nil, errors.New("wrong number of arguments for 'sentinel|raft|connect' command")
	}
	tr := transcript{
		cluster: string(args[1]), from: string(args[2]), to: string(args[3]),
		dialer: string(args[4]), acceptor: t.cfg.RandomHex(nonceBytes),
	}
	if self.Cluster == "" || tr.cluster != self.Cluster || tr.to != self.Server {
		return nil, ErrNotMember
	}
	if !t.cfg.Policy.AcceptsServer(AuthenticatedKey(conn), tr.from) {
		return nil, ErrUnauthenticated
	}
	if err := conn.SetDeadline(time.Now().Add(connectTimeout)); err != nil {
		return nil, err
	}
	var w resp.Writer
	w.Array(2)
	w.BulkString(tr.acceptor)
	w.BulkString(tr.mac(self.Key, "acceptor"))
	if _, err := conn.Write(w.Buf); err != nil {
		return nil, err
	}
	stream := prefixedConn{conn, io.MultiReader(bytes.NewReader(bytes.Clone(buffered)), conn)}
	want := tr.mac(self.Key, "dialer")
	got := make([]byte, len(want)+2)
	if _, err := io.ReadFull(stream, got); err != nil {
		return nil, err
	}
	if !equalMAC(string(got), want+"\r\n") {
		return nil, ErrWrongProof
	}
	return t.trackStream(stream, AuthenticatedKey(conn)), conn.SetDeadline(time.Time{})
}

// prefixedConn is a net.Conn that returns already buffered bytes first.
type prefixedConn struct {
	net.Conn
	r io.Reader
}

func (c prefixedConn) Read(b []byte) (int, error) { return c.r.Read(b) }
