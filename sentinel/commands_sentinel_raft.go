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
	"github.com/vedette-ha/vedette/sentinel/parse"
	"github.com/vedette-ha/vedette/sentinel/quorum"
)

// SENTINEL RAFT STATUS, REMOVE id, TRANSFER [id] and TAKEOVER are for operators; sentinels send each
// other the rest. REPORT is a peer's view of a master, SIGHT the number of data nodes that it reaches,
// and CONNECT gives the connection to Raft. Package quorum handles all others.
func sentinelRaft(ctx context.Context, c *session, args [][]byte) error {
	// A proposal stays in the log in memory. So it must not share the session's buffer, which the
	// next command overwrites.
	words := cloneWords(args[2:])
	switch {
	case resp.Is(args[2], "status") && len(args) == 3:
		c.raftStatus()
		return nil
	case resp.Is(args[2], "remove") && len(args) == 4:
		return c.changedCluster(c.s.quorum.Remove(ctx, string(words[1])))
	case resp.Is(args[2], "transfer") && len(args) <= 4:
		return c.changedCluster(c.s.quorum.Transfer(ctx, string(slices.Concat(words[1:]...))))
	case resp.Is(args[2], "takeover") && len(args) == 3: // with force: this replaces no master, and one sentinel alone is no quorum
		return c.ok(c.s.takeOver(ctx))
	case resp.Is(args[2], "drop-former-secrets") && len(args) == 3:
		return c.ok(c.s.quorum.DropFormerSecrets())
	case quorum.IsProof(args):
		c.handOver = func(conn net.Conn, first []byte) net.Conn {
			next, err := c.s.quorum.HandleProof(ctx, conn, words, first)
			if err != nil {
				c.s.log.Debug().Err(err).Str("peer", address(conn.RemoteAddr())).Msg("a sentinel did not prove our cluster-secret")
			}
			return next
		}
		return errSessionDone
	case resp.Is(args[2], "report"):
		return c.takeReport(ctx, args[3:])
	case resp.Is(args[2], "sight") && len(args) == 5:
		return c.takeSight(ctx, args[3:])
	case resp.Is(args[2], "connect"):
		c.handOver = func(conn net.Conn, first []byte) net.Conn {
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

// takeReport reads what tellPeers writes: id, master, ip, port, epoch, 0 or 1.
func (c *session) takeReport(ctx context.Context, words [][]byte) error {
	if len(words) != 6 {
		return resp.BadArity("sentinel|raft")
	}
	port, err := parse.Port(string(words[3]))
	epoch, err2 := strconv.ParseUint(string(words[4]), 10, 64)
	if err != nil || err2 != nil || !parse.IsRunID(string(words[0])) {
		return resp.ErrSyntax
	}
	if !c.s.quorum.Credits(c.conn, string(words[0])) {
		return resp.NewError(quorum.ReplyUnproven)
	}
	c.s.reported(ctx, failover.PeerReport{
		At: time.Now(), From: string(words[0]), Master: string(words[1]),
		Addr: failover.Addr{Host: string(words[2]), Port: port}, Epoch: epoch, Down: string(words[5]) == "1",
	})
	return c.ok(nil)
}

// takeSight reads the arguments of SIGHT: id, number of nodes.
func (c *session) takeSight(ctx context.Context, words [][]byte) error {
	nodes, ok := resp.ParseInt(words[1])
	if !ok || nodes < 0 || nodes > math.MaxInt32 || !parse.IsRunID(string(words[0])) {
		return resp.ErrSyntax
	}
	if !c.s.quorum.Credits(c.conn, string(words[0])) {
		return resp.NewError(quorum.ReplyUnproven)
	}
	c.s.reported(ctx, failover.PeerSight{From: string(words[0]), Nodes: int(nodes)})
	return c.ok(nil)
}

func cloneWords(args [][]byte) [][]byte {
	words := make([][]byte, len(args))
	for i, a := range args {
		words[i] = append([]byte(nil), a...)
	}
	return words
}

// changedCluster answers the client after an attempt to change the cluster, which ended with err.
func (c *session) changedCluster(err error) error {
	var refused quorum.RefusedError
	switch {
	case errors.Is(err, quorum.ErrUnformed):
		return resp.NewError("ERR No cluster of sentinels is formed")
	case errors.Is(err, quorum.ErrNoQuorum):
		return errNotAgreed
	case errors.As(err, &refused):
		return resp.NewError(string(refused))
	}
	return c.ok(err)
}

// raftStatus writes the state of our cluster, and its members.
func (c *session) raftStatus() {
	st := c.s.quorum.Status()
	heard := map[string]time.Time{c.s.id: time.Now()}
	for _, p := range c.s.quorum.Peers() {
		heard[p.ID] = p.Seen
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
	f.text("cluster-secret", st.Secret)
	w := &c.w
	w.Map(len(f)/2 + 1)
	for _, s := range f {
		w.BulkString(s)
	}
	w.BulkString("members")
	w.Array(len(st.Members))
	for _, m := range st.Members {
		memberFields(m, st, heard[m.ID]).write(w)
	}
}

func memberFields(m quorum.Member, st quorum.Status, heard time.Time) (f fields) {
	f.text("id", m.ID)
	f.text("addr", m.Addr)
	f.text("voter", yesNo(m.Voter))
	f.text("leader", yesNo(m.ID == st.Leader))
	f.ms("last-heard", ageOf(heard))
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
