package quorum

import (
	"context"
	"errors"
	"net"
	"strings"
	"time"

	"github.com/vedette-ha/vedette/internal/client"
	"github.com/vedette-ha/vedette/internal/resp"
	"github.com/vedette-ha/vedette/sentinel/internal/peerconn"
	"github.com/vedette-ha/vedette/sentinel/internal/raftnode"
)

// HandleCommand serves the SENTINEL RAFT subcommands other than CONNECT and PROVE. args starts with the
// subcommand, received on conn. It may block for as long as a proposal. The reply or error is appended
// to w.
func (q *Quorum) HandleCommand(ctx context.Context, conn net.Conn, args [][]byte, w *resp.Writer) {
	reply, err := q.handle(ctx, peerconn.AuthenticatedKey(conn), args)
	var refused *resp.Error
	switch {
	case err == nil:
		w.Bulk(reply)
	case errors.Is(err, raftnode.ErrNotLeader), errors.Is(err, raftnode.ErrLostLeader):
		w.Error(replyNotLeader)
	case errors.As(err, &refused):
		w.Error(refused.Error())
	case errors.Is(err, peerconn.ErrUnauthenticated):
		w.Error(ReplyUnproven)
	default:
		w.Error("ERR " + err.Error())
	}
}

// ReplyUnproven is the error reply to a peer that has not authenticated with the required
// cluster-secret. Peers of all versions compare the exact text, so it must not change.
const ReplyUnproven = "DENIED this sentinel hears only those that have its cluster-secret"

// handle dispatches a subcommand. key is the fingerprint of the key that authenticated the connection,
// or "".
func (q *Quorum) handle(ctx context.Context, key string, args [][]byte) ([]byte, error) {
	sub := strings.ToUpper(string(args[0]))
	if sub != peerconn.SubHello && !q.keys.Load().Authorize(key, sub) {
		return nil, peerconn.ErrUnauthenticated
	}
	switch {
	case sub == peerconn.SubHello && len(args) == 2:
		return q.prober.HandleHello(key, args[1])
	case sub == peerconn.SubJoin && len(args) == 2:
		return q.lifecycle.handleJoin(ctx, args[1])
	case sub == peerconn.SubPropose && len(args) == 6:
		return q.serveMemberRequest(args, func(_ string, entry []byte) ([]byte, error) {
			return q.proposer.handlePropose(ctx, entry)
		})
	case sub == peerconn.SubAsk && len(args) == 6:
		return q.serveMemberRequest(args, q.handleAsk)
	}
	return nil, errors.New("unknown subcommand or wrong number of arguments for 'sentinel|raft' command")
}

// serveMemberRequest authenticates and serves a request to the Raft leader. The arguments after the
// subcommand are cluster ID, server ID, kind, body and HMAC.
func (q *Quorum) serveMemberRequest(args [][]byte, serve func(kind string, body []byte) ([]byte, error)) ([]byte, error) {
	kind, body, err := identityOf(q.local.Meta()).VerifyRequest([6][]byte(args))
	if err != nil {
		return nil, err
	}
	if node, _ := q.raft.current(); node == nil || !node.IsLeader() {
		return nil, raftnode.ErrNotLeader
	}
	return serve(kind, body)
}

// HandleConn serves SENTINEL RAFT CONNECT. args starts with CONNECT, and buffered holds any bytes
// already read past the command. HandleConn authenticates the peer and passes the connection to Raft,
// which closes it. The caller must flush its output first and must not use conn afterward, even on
// error.
func (q *Quorum) HandleConn(conn net.Conn, args [][]byte, buffered []byte) error {
	node, _ := q.raft.current()
	stream, err := q.conns.Accept(conn, args, buffered, identityOf(q.local.Meta()))
	if err == nil && node == nil {
		err = peerconn.ErrNotMember
	}
	if err != nil {
		var w resp.Writer
		w.Error("ERR " + err.Error())
		_ = conn.SetWriteDeadline(time.Now().Add(time.Second))
		_, _ = conn.Write(w.Buf) // best effort: the connection is closed next
		conn.Close()
		return err
	}
	// The peer may have found that a firewall has forgotten the connections between us.
	q.raft.closeIdleConns(string(args[2]))
	return node.Deliver(stream)
}

// IsProof reports whether args, starting with SENTINEL, is SENTINEL RAFT PROVE. The command must be
// allowed before AUTH, because a sentinel sends its password only to an authenticated peer.
func IsProof(args [][]byte) bool {
	return len(args) > 3 && strings.EqualFold(string(args[1]), "RAFT") && strings.EqualFold(string(args[2]), peerconn.SubProve)
}

// HandleProof serves SENTINEL RAFT PROVE. args starts with PROVE, and buffered holds any bytes already
// read past the command. The caller must flush its output first and continue on the returned
// connection. On error, conn is closed.
func (q *Quorum) HandleProof(ctx context.Context, conn net.Conn, args [][]byte, buffered []byte) (net.Conn, error) {
	return q.conns.HandleProof(ctx, conn, args, buffered)
}

// Dialer wraps dial for peer connections, authenticating them with the cluster-secret if the peer
// supports it.
func (q *Quorum) Dialer(dial client.DialFunc) client.DialFunc { return q.conns.Dialer(dial) }

// Credits reports whether conn is sufficiently authenticated to act as the sentinel with the given
// myid.
func (q *Quorum) Credits(conn net.Conn, id string) bool {
	return q.peers.Accepts(peerconn.AuthenticatedKey(conn), id)
}

// SignHello returns the MAC for an outgoing hello message, or "" while there may be peers that cannot
// parse it.
func (q *Quorum) SignHello(text string) string { return q.keys.Load().SignHello(text) }

// Authentic reports whether a hello message has a valid MAC or needs none.
func (q *Quorum) Authentic(text, code string) bool { return q.keys.Load().VerifyHello(text, code) }

// SetSecret changes this sentinel's cluster-secret; "" removes it. The previous secret stays valid
// until every member has the new one.
func (q *Quorum) SetSecret(secret string) error { return q.secrets.set(secret) }

// DropFormerSecrets ends a secret rotation, so that only the current setting is accepted.
func (q *Quorum) DropFormerSecrets() error { return q.secrets.dropFormer() }
