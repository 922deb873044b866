package peers

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/vedette-ha/vedette/sentinel/internal/peerconn"
	"github.com/vedette-ha/vedette/sentinel/internal/raftnode"
	"github.com/vedette-ha/vedette/sentinel/internal/raftstore"
)

// HandshakeTimeout is how long a peer may take to reply to a handshake.
const HandshakeTimeout = time.Second

// Prober exchanges handshakes with the peers in a table. It is safe for concurrent use.
type Prober struct {
	Table *Table
	Send  func(ctx context.Context, addr string, args ...any) (peerconn.Reply, error)
	// Dropped and StoreFault supply the fields Dropped and Store of this sentinel's handshake.
	Dropped    func() []string
	StoreFault func() raftstore.Fault
}

// probe is a handshake to send.
type probe struct {
	peer      *peer
	addr      string
	displaced string // the member expected at addr, if another server has claimed its myid
}

// LocalHandshake builds this sentinel's handshake.
func (pr *Prober) LocalHandshake() Handshake {
	g := pr.Table.localHandshake()
	g.Dropped, g.Store = pr.Dropped(), pr.StoreFault().Kind
	return g
}

// SendDue passes each due handshake to spawn, which runs it in the background unless the sentinel is stopping.
func (pr *Prober) SendDue(ctx context.Context, spawn func(func()) bool) {
	for _, due := range pr.Table.takeDueProbes() {
		spawn(func() { pr.handshakeWith(ctx, due.peer, due.addr) })
	}
	for _, addr := range pr.Table.takeLostAddrs() {
		spawn(func() {
			ctx, cancel := context.WithTimeout(ctx, HandshakeTimeout)
			defer cancel()
			if g, err := pr.Exchange(ctx, addr); err == nil {
				pr.Table.applyHandshake(g, true)
			}
		})
	}
}

// handshakeWith sends HELLO to one peer and processes the result.
func (pr *Prober) handshakeWith(ctx context.Context, p *peer, addr string) {
	ctx, cancel := context.WithTimeout(ctx, HandshakeTimeout)
	defer cancel()
	checkLeader := pr.Table.leaderCheck()
	sent := time.Now()
	g, err := pr.Exchange(ctx, addr)
	pr.Table.endProbe(p, time.Since(sent), err)
	switch {
	case err == nil && g.ID == p.id:
		checkLeader(g)
		pr.Table.applyHandshake(g, true)
	case err == nil:
		pr.Table.markAddrReused(p, replacement{g.Server, addr})
		pr.Table.applyHandshake(g, true)
	case errors.Is(err, peerconn.ErrUnauthenticated):
		pr.Table.markUnauthenticated(p, addr)
	case peerconn.IsReply(err):
		pr.Table.handleRefusal(p, replyText(err))
	case ctx.Err() == nil || errors.Is(ctx.Err(), context.DeadlineExceeded):
		pr.Table.markUnresponsive(p)
	}
}

// Exchange sends HELLO to addr and returns the peer's handshake.
func (pr *Prober) Exchange(ctx context.Context, addr string) (Handshake, error) {
	body, err := json.Marshal(pr.LocalHandshake())
	if err != nil {
		return Handshake{}, err
	}
	v, err := pr.Send(ctx, addr, "SENTINEL", "RAFT", peerconn.SubHello, body)
	if err != nil {
		return Handshake{}, err
	}
	g, err := DecodeHandshake(v.Bytes())
	if g.key = v.Key; err == nil && !pr.Table.acceptsHandshake(g) {
		return Handshake{}, peerconn.ErrUnauthenticated
	}
	// A sentinel learns its own address from its first link, and has none while its configured master is down.
	g.Addr = cmp.Or(g.Addr, addr)
	return g, err
}

// HandleHello processes a peer's handshake and replies with the local one.
func (pr *Prober) HandleHello(key string, b []byte) ([]byte, error) {
	g, err := DecodeHandshake(b)
	if err != nil {
		return nil, err
	}
	if g.key = key; !pr.Table.acceptsHandshake(g) {
		return nil, peerconn.ErrUnauthenticated
	}
	pr.Table.applyHandshake(g, false)
	reply := pr.LocalHandshake()
	reply.Copy = pr.Table.clonedServerID(g)
	return json.Marshal(reply)
}

// ProbeMembers refreshes the handshake of every responsive member. If another server claims a member's
// myid, it checks whether the member is still at its configured address.
func (pr *Prober) ProbeMembers(ctx context.Context, members []raftnode.Member) {
	ctx, cancel := context.WithTimeout(ctx, HandshakeTimeout)
	defer cancel()
	var calls sync.WaitGroup
	defer calls.Wait()
	for _, m := range pr.Table.memberProbes(members) {
		calls.Go(func() {
			if m.displaced == "" {
				pr.handshakeWith(ctx, m.peer, m.addr)
			} else if g, err := pr.Exchange(ctx, m.addr); err == nil && g.Server == m.displaced {
				pr.Table.reinstate(m.peer, g, m.addr)
			}
		})
	}
}

// The polling interval of AwaitCaughtUp doubles within these bounds.
const minCatchUpPoll, maxCatchUpPoll = time.Millisecond, 20 * time.Millisecond

// AwaitCaughtUp polls a server until it has applied the Raft log up to index, or ctx is done.
func (pr *Prober) AwaitCaughtUp(ctx context.Context, server, addr string, index uint64) error {
	for delay := minCatchUpPoll; ctx.Err() == nil; delay = min(2*delay, maxCatchUpPoll) {
		g, err := pr.Exchange(ctx, addr)
		if err != nil || g.Server != server {
			pr.Table.OnMissedHeartbeat(server)
			break
		}
		if pr.Table.applyHandshake(g, true); g.Index >= index {
			return nil
		}
		select {
		case <-time.After(delay):
		case <-ctx.Done():
		}
	}
	return fmt.Errorf("sentinel %s is still catching up", MyIDOf(server))
}
