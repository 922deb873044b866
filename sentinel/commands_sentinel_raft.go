package sentinel

import (
	"context"
	"errors"
	"math"
	"net"
	"slices"
	"strconv"
	"time"

	"github.com/vedette-ha/vedette/failover"
	"github.com/vedette-ha/vedette/internal/resp"
	"github.com/vedette-ha/vedette/internal/topology"
	"github.com/vedette-ha/vedette/sentinel/parse"
	"github.com/vedette-ha/vedette/sentinel/quorum"
)

// sentinelRaft implements SENTINEL RAFT. STATUS, REMOVE id, TRANSFER [id] and TAKEOVER are for
// operators; the rest is the peer protocol. REPORT carries a peer's SDOWN state for a master, SIGHT the
// number of data nodes it can reach, and CONNECT hands the connection to the Raft transport. Package
// quorum handles the other subcommands.
func sentinelRaft(ctx context.Context, c *session, args [][]byte) error {
	// Raft retains proposals in memory, so they must not alias the session's read buffer, which the
	// next command overwrites.
	words := cloneArgs(args[2:])
	switch {
	case resp.Is(args[2], "status") && len(args) == 3:
		return sentinelRaftStatus(ctx, c, args)
	case resp.Is(args[2], "remove") && len(args) == 4:
		return c.replyMembershipChange(c.s.quorum.Remove(ctx, string(words[1])))
	case resp.Is(args[2], "transfer") && len(args) <= 4:
		return c.replyMembershipChange(c.s.quorum.Transfer(ctx, string(slices.Concat(words[1:]...))))
	// Unlike FAILOVER … TAKEOVER, this replaces no master, so it does not check whether the lost
	// peers are merely partitioned.
	case resp.Is(args[2], "takeover") && len(args) == 3:
		return c.ok(c.s.takeOver(ctx))
	case resp.Is(args[2], "drop-former-secrets") && len(args) == 3:
		return c.ok(c.s.quorum.DropFormerSecrets())
	case quorum.IsProof(args):
		c.hijack = func(conn net.Conn, first []byte) net.Conn {
			next, err := c.s.quorum.HandleProof(ctx, conn, words, first)
			if err != nil {
				c.s.log.Debug().Err(err).Str("peer", address(conn.RemoteAddr())).Msg("peer failed cluster-secret authentication")
			}
			return next
		}
		return errSessionDone
	case resp.Is(args[2], "report"):
		return c.handleReport(ctx, args[3:])
	case resp.Is(args[2], "sight") && len(args) == 5:
		return c.handleSight(ctx, args[3:])
	case resp.Is(args[2], "observed") && len(args) == 6:
		return c.handleObserved(ctx, args[3:])
	case resp.Is(args[2], "timeline") && len(args) == 6:
		return c.handleTimeline(ctx, args[3:])
	case resp.Is(args[2], "connect"):
		c.hijack = func(conn net.Conn, first []byte) net.Conn {
			if err := c.s.quorum.HandleConn(conn, words, first); err != nil {
				c.s.log.Debug().Err(err).Str("peer", address(conn.RemoteAddr())).Msg("raft connection refused")
			}
			return nil
		}
		return errSessionDone
	}
	c.s.quorum.HandleCommand(ctx, c.conn, words, &c.w)
	return nil
}

// handleReport handles SENTINEL RAFT REPORT id master ip port epoch 0|1 [CAN-PAUSE], as sent by reportToPeers.
func (c *session) handleReport(ctx context.Context, args [][]byte) error {
	canPause := len(args) == 7 && resp.Is(args[6], "can-pause")
	if len(args) != 6 && !canPause {
		return resp.BadArity("sentinel|raft")
	}
	port, err := parse.Port(string(args[3]))
	epoch, err2 := strconv.ParseUint(string(args[4]), 10, 64)
	if err != nil || err2 != nil || !parse.IsRunID(string(args[0])) {
		return resp.ErrSyntax
	}
	if !c.s.quorum.Credits(c.conn, string(args[0])) {
		return resp.NewError(quorum.ReplyUnproven)
	}
	c.s.enqueuePeerReport(ctx, failover.PeerReport{
		At: time.Now(), From: string(args[0]), Master: string(args[1]),
		Addr: failover.Addr{Host: string(args[2]), Port: port}, Epoch: epoch, Down: string(args[5]) == "1", CanPause: canPause,
	})
	return c.ok(nil)
}

// handleSight handles SENTINEL RAFT SIGHT id count, where count is the number of data nodes the peer
// can reach.
func (c *session) handleSight(ctx context.Context, args [][]byte) error {
	nodes, ok := resp.ParseInt(args[1])
	if !ok || nodes < 0 || nodes > math.MaxInt32 || !parse.IsRunID(string(args[0])) {
		return resp.ErrSyntax
	}
	if !c.s.quorum.Credits(c.conn, string(args[0])) {
		return resp.NewError(quorum.ReplyUnproven)
	}
	c.s.enqueuePeerReport(ctx, failover.PeerSight{From: string(args[0]), Nodes: int(nodes)})
	return c.ok(nil)
}

func cloneArgs(args [][]byte) [][]byte {
	words := make([][]byte, len(args))
	for i, a := range args {
		words[i] = append([]byte(nil), a...)
	}
	return words
}

// replyMembershipChange maps the result of a member removal or leadership transfer to a reply.
func (c *session) replyMembershipChange(err error) error {
	var refused quorum.RefusedError
	switch {
	case errors.Is(err, quorum.ErrUnformed):
		return resp.NewError("ERR The sentinel cluster has not formed yet")
	case errors.Is(err, quorum.ErrNoQuorum):
		return errNoQuorum
	case errors.As(err, &refused):
		return resp.NewError(string(refused))
	}
	return c.ok(err)
}

// SENTINEL RAFT-STATUS
func sentinelRaftStatus(_ context.Context, c *session, _ [][]byte) error {
	st := c.s.quorum.Status()
	lastSeen := map[string]time.Time{c.s.id: time.Now()}
	for _, p := range c.s.quorum.Peers() {
		lastSeen[p.ID] = p.Seen
	}
	var f fields
	f.text("myid", c.s.id)
	f.text("formed", yesNo(st.Formed))
	f.text("cluster", st.Cluster)
	f.text("leader", st.Leader)
	f.text("term", strconv.FormatUint(st.Term, 10))
	f.text("commit-index", strconv.FormatUint(st.Commit, 10))
	f.ms("last-contact", ageOf(st.LastContact))
	f.num("foreign-sentinels", int64(st.Foreign))
	f.text("votes-for-redis", "yes") // older versions lack the field
	f.text("cluster-secret", st.Secret)
	if state := st.Health(); state != quorum.HealthOK {
		f.text("state", state)
	}
	if st.Store.Kind != "" {
		f.text("store", st.Store.Kind)
	}
	if excess := c.s.excessPermissions(); len(excess) > 0 {
		f.text("excess-permissions", topology.EncodeExcess(excess))
	}
	w := &c.w
	w.Map(len(f)/2 + 1)
	for _, s := range f {
		w.BulkString(s)
	}
	w.BulkString("members")
	w.Array(len(st.Members))
	for _, m := range st.Members {
		memberFields(m, st, lastSeen[m.ID]).write(w)
	}
	return nil
}

func memberFields(m quorum.Member, st quorum.Status, lastSeen time.Time) (f fields) {
	f.text("id", m.ID)
	f.text("addr", m.Addr)
	f.text("voter", yesNo(m.Voter))
	f.text("leader", yesNo(m.ID == st.Leader))
	f.ms("last-heard", ageOf(lastSeen))
	return f
}

// ageOf returns how long ago t was, -1 ms for the zero time.
func ageOf(t time.Time) time.Duration {
	if t.IsZero() {
		return -time.Millisecond
	}
	return max(time.Since(t), 0)
}

func yesNo(on bool) string {
	if on {
		return "yes"
	}
	return "no"
}
