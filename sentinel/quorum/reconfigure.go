package quorum

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/rs/zerolog"

	"github.com/vedette-ha/vedette/internal/resp"
	"github.com/vedette-ha/vedette/sentinel/internal/membership"
	"github.com/vedette-ha/vedette/sentinel/internal/peerconn"
	"github.com/vedette-ha/vedette/sentinel/internal/peers"
	"github.com/vedette-ha/vedette/sentinel/internal/raftnode"
	"github.com/vedette-ha/vedette/sentinel/internal/raftstore"
)

// Timeouts for adding members.
const (
	joinTimeout = 2 * time.Second
	// catchUpTimeout is how long a new member may take to apply the Raft log. After that it stays a
	// non-voter until the next tick.
	catchUpTimeout = 2 * time.Second
)

// reconfigurer changes the Raft configuration on the leader, as package membership or an operator decides. It is
// safe for concurrent use.
type reconfigurer struct {
	wakeups
	local  *raftstore.Local
	raft   *raftServer
	peers  *peers.Table
	prober *peers.Prober
	conns  *peerconn.Transport
	keys   *peerconn.Keyring
	log    zerolog.Logger

	mu     sync.Mutex           // guards joined
	joined map[string]joinReply // by myid
}

// reconfigure executes the leader's membership changes until none remains or all remaining ones have
// failed.
func (r *reconfigurer) reconfigure(ctx context.Context, node *raftnode.Node, state *raftnode.State) error {
	var failed []membership.Step
	var errs error
	for ctx.Err() == nil {
		steps := slices.DeleteFunc(membership.Decide(r.peers.View(node, state)), func(s membership.Step) bool {
			return s.Action == membership.Leave || slices.Contains(failed, s)
		})
		if len(steps) == 0 {
			break
		}
		if err := r.executeStep(ctx, node, state, steps[0]); err != nil {
			failed, errs = append(failed, steps[0]), errors.Join(errs, err)
			continue
		}
		signal(r.wake)
		signal(r.changed)
	}
	return errs
}

// executeStep applies one membership change. Voter changes must not rely on stale handshakes, so it
// first probes the members and re-evaluates the step.
func (r *reconfigurer) executeStep(ctx context.Context, node *raftnode.Node, state *raftnode.State, s membership.Step) error {
	addr := r.peers.AddrOf(s.Server)
	if s.Action == membership.Admit {
		return r.admit(ctx, node, state, s.Server, addr)
	}
	if s.Action == membership.Promote {
		if err := r.catchUp(ctx, s.Server, addr, state.Index()); err != nil {
			return err
		}
	}
	r.prober.ProbeMembers(ctx, node.Others())
	if !slices.Contains(membership.Decide(r.peers.View(node, state)), s) {
		return errStateChanged
	}
	if s.Action == membership.Remove {
		return r.evictMember(node, s.Server)
	}
	if err := node.AddVoter(s.Server, addr, joinTimeout+r.raft.slack()); err != nil {
		return err
	}
	r.log.Info().Str("peer", peers.MyIDOf(s.Server)).Str("addr", addr).Msg("a sentinel joined our cluster")
	return nil
}

// admit adds a peer as a non-voter and waits for it to catch up.
func (r *reconfigurer) admit(ctx context.Context, node *raftnode.Node, state *raftnode.State, server, addr string) error {
	if err := r.sendJoin(ctx, server, addr); err != nil {
		return err
	}
	if err := node.AddNonvoter(server, addr, joinTimeout+r.raft.slack()); err != nil {
		return err
	}
	return r.catchUp(ctx, server, addr, max(1, state.Index()))
}

// catchUp gives a server catchUpTimeout to apply the Raft log up to index.
func (r *reconfigurer) catchUp(ctx context.Context, server, addr string, index uint64) error {
	ctx, cancel := context.WithTimeout(ctx, catchUpTimeout+r.raft.slack())
	defer cancel()
	return r.prober.AwaitCaughtUp(ctx, server, addr, index)
}

// evictMember removes a server from the Raft configuration. If the sentinel returns, it joins as a new
// member.
func (r *reconfigurer) evictMember(node *raftnode.Node, server string) error {
	addr, id := r.peers.AddrOf(server), peers.MyIDOf(server)
	replaced := r.peers.Replaced(server)
	if replaced { // logged first, because a removal can time out and still commit
		r.log.Warn().Str("peer", id).Msg("a sentinel restarted with an empty Raft store: it rejoins as a new member")
	}
	if err := node.Remove(server, joinTimeout+r.raft.slack()); err != nil {
		return err
	}
	if !replaced {
		r.log.Warn().Str("peer", id).Str("addr", addr).Msg("removed an unresponsive sentinel from the Raft configuration")
	}
	return nil
}

// sendJoin invites a sentinel that has no cluster into this one, with SENTINEL RAFT JOIN.
func (r *reconfigurer) sendJoin(ctx context.Context, server, addr string) error {
	ctx, cancel := context.WithTimeout(ctx, joinTimeout+r.raft.slack())
	defer cancel()
	// Send a new handshake first. If the last one that the peer received predates this cluster, the
	// peer would leave again immediately after joining.
	meta := r.local.Meta()
	if g, err := r.prober.Exchange(ctx, addr); err != nil || g.Server == server && g.Cluster == meta.Cluster {
		return err
	}
	body, err := json.Marshal(joinRequest{
		Cluster: meta.Cluster, Key: meta.Key, Founder: meta.Founder, Need: meta.Need,
		Ready: meta.Ready, Server: server, Supersedes: meta.Superseded(),
	})
	if err != nil {
		return err
	}
	v, err := r.conns.Request(ctx, addr, r.keys.Load().RequiredToJoin(), "SENTINEL", "RAFT", peerconn.SubJoin, body)
	if err != nil {
		return fmt.Errorf("ask sentinel %s to join: %w", peers.MyIDOf(server), err)
	}
	var a joinReply
	if err := json.Unmarshal(v.Bytes(), &a); err != nil {
		return fmt.Errorf("sentinel %s: %w", peers.MyIDOf(server), err)
	}
	r.mu.Lock()
	if r.joined == nil {
		r.joined = map[string]joinReply{}
	}
	r.joined[peers.MyIDOf(server)] = a
	r.mu.Unlock()
	return nil
}

// joinReplies returns the states of the sentinels that this one has admitted, sorted by myid.
func (r *reconfigurer) joinReplies() (replies []joinReply) {
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, id := range slices.Sorted(maps.Keys(r.joined)) {
		replies = append(replies, r.joined[id])
	}
	return replies
}

func (r *reconfigurer) forgetJoinReplies() {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.joined = nil
}

// removeAbsent probes all members concurrently and removes those that do not reply.
func (r *reconfigurer) removeAbsent() error {
	node, _ := r.raft.current()
	if node == nil {
		return raftnode.ErrNotLeader
	}
	ctx, cancel := context.WithTimeout(context.Background(), peers.HandshakeTimeout)
	defer cancel()
	members := node.Others()
	reachable := make([]bool, len(members))
	var calls sync.WaitGroup
	for i, m := range members {
		if addr := r.peers.AddrOf(m.ID); addr != "" {
			m.Addr = addr
		}
		calls.Go(func() {
			g, err := r.prober.Exchange(ctx, m.Addr)
			reachable[i] = err == nil && g.Server == m.ID
		})
	}
	calls.Wait()
	for i, m := range members {
		if reachable[i] {
			continue
		}
		if err := r.evictMember(node, m.ID); err != nil {
			return err
		}
		signal(r.wake)
		signal(r.changed)
	}
	return nil
}

// removeMember removes a permanently stopped sentinel. It works only on the Raft leader. Errors are
// sent to the client.
func (r *reconfigurer) removeMember(id string) error {
	node, m, err := r.memberFor(id)
	switch {
	case err != nil:
		return err
	case m.ID == node.ID():
		return resp.NewError("ERR That sentinel is the Raft leader: run SENTINEL RAFT TRANSFER, stop it, then remove it")
	case r.peers.Alive(id):
		return resp.NewError("ERR That sentinel is still running and would rejoin automatically: stop it, then remove it")
	}
	r.log.Warn().Str("peer", id).Msg("removing a sentinel from the cluster")
	return node.Remove(m.ID, joinTimeout)
}

// handOver transfers Raft leadership from this sentinel to id, or to any voter if id is empty. It fails
// on a follower.
func (r *reconfigurer) handOver(id string) error {
	if id == "" {
		node, _ := r.raft.current()
		if node == nil {
			return raftnode.ErrNotLeader
		}
		return node.Transfer(nil)
	}
	node, m, err := r.memberFor(id)
	switch {
	case err != nil:
		return err
	case m.ID == node.ID():
		return nil // already the leader
	case !m.Voter:
		return resp.NewError("ERR That sentinel is not a voter yet")
	}
	return node.Transfer(&m)
}

// memberFor finds a member by its myid.
func (r *reconfigurer) memberFor(id string) (*raftnode.Node, raftnode.Member, error) {
	node, _ := r.raft.current()
	if node == nil || !node.IsLeader() {
		return nil, raftnode.Member{}, raftnode.ErrNotLeader
	}
	for _, m := range node.Configuration() {
		if peers.MyIDOf(m.ID) == id {
			if addr := r.peers.AddrOf(m.ID); addr != "" {
				m.Addr = addr
			}
			return node, m, nil
		}
	}
	return nil, raftnode.Member{}, resp.NewError("ERR No such sentinel in this cluster")
}
