package quorum

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/rs/zerolog"

	"github.com/vedette-ha/vedette/sentinel/internal/membership"
)

// reconfigure executes the leader's membership changes until none remains or all remaining ones have
// failed.
func (q *Quorum) reconfigure(ctx context.Context, node *raftNode, state *replicatedState) error {
	var failed []membership.Step
	var errs error
	for ctx.Err() == nil {
		steps := slices.DeleteFunc(membership.Decide(q.view(node, state)), func(s membership.Step) bool {
			return s.Action == membership.Leave || slices.Contains(failed, s)
		})
		if len(steps) == 0 {
			break
		}
		if err := q.executeStep(ctx, node, state, steps[0]); err != nil {
			failed, errs = append(failed, steps[0]), errors.Join(errs, err)
			continue
		}
		signal(q.wake)
		signal(q.changed)
	}
	return errs
}

// executeStep applies one membership change. Voter changes must not rely on stale handshakes, so it
// first probes the members and re-evaluates the step.
func (q *Quorum) executeStep(ctx context.Context, node *raftNode, state *replicatedState, s membership.Step) error {
	addr := q.addrOf(s.Server)
	if s.Action == membership.Admit {
		return q.admit(ctx, node, state, s.Server, addr)
	}
	if s.Action == membership.Promote {
		if err := q.awaitCaughtUp(ctx, s.Server, addr, state.index.Load()); err != nil {
			return err
		}
	}
	q.probeMembers(ctx, node)
	if !slices.Contains(membership.Decide(q.view(node, state)), s) {
		return errStateChanged
	}
	if s.Action == membership.Remove {
		return q.evictMember(node, s.Server)
	}
	if err := node.addVoter(s.Server, addr, joinTimeout+q.Slack()); err != nil {
		return err
	}
	q.log.Info().Str("peer", myIDOf(s.Server)).Str("addr", addr).Msg("a sentinel joined our cluster")
	return nil
}

// admit adds a peer as a non-voter and waits for it to catch up.
func (q *Quorum) admit(ctx context.Context, node *raftNode, state *replicatedState, server, addr string) error {
	if err := q.sendJoin(ctx, server, addr); err != nil {
		return err
	}
	if err := node.addNonvoter(server, addr, joinTimeout+q.Slack()); err != nil {
		return err
	}
	return q.awaitCaughtUp(ctx, server, addr, max(1, state.index.Load()))
}

// evictMember removes a server from the Raft configuration. If the sentinel returns, it joins as a new
// member.
func (q *Quorum) evictMember(node *raftNode, server string) error {
	addr, id := q.addrOf(server), myIDOf(server)
	if err := node.remove(server, joinTimeout+q.Slack()); err != nil {
		return err
	}
	q.mu.Lock()
	p := q.peers[id]
	replaced := p != nil && q.hasOtherServerID(p, server)
	q.mu.Unlock()
	if replaced {
		q.log.Warn().Str("peer", id).Msg("a sentinel restarted with an empty Raft store: it rejoins as a new member")
	} else {
		q.log.Warn().Str("peer", id).Str("addr", addr).Msg("removed an unresponsive sentinel from the Raft configuration")
	}
	return nil
}

// probeMembers refreshes the handshake of every responsive member. If another server claims a member's
// myid, it checks whether the member is still at its configured address.
func (q *Quorum) probeMembers(ctx context.Context, node *raftNode) {
	ctx, cancel := context.WithTimeout(ctx, handshakeTimeout)
	defer cancel()
	var calls sync.WaitGroup
	defer calls.Wait()
	members := node.others()
	q.mu.Lock()
	defer q.mu.Unlock()
	for _, m := range members {
		switch p := q.peers[myIDOf(m.ID)]; {
		case p == nil || !q.responds(p):
		case p.handshake.Server == m.ID:
			addr := p.addr
			calls.Go(func() { q.handshakeWith(ctx, p, addr) })
		default:
			calls.Go(func() {
				if g, err := q.exchangeHandshake(ctx, m.Addr); err == nil && g.Server == m.ID {
					q.reinstate(p, g, m.Addr)
				}
			})
		}
	}
}

// reinstate handles two sentinels that use the same myid. It makes p describe the one that is a Raft
// member and sent handshake g, and records the other as the duplicate.
func (q *Quorum) reinstate(p *peer, g handshake, addr string) {
	q.mu.Lock()
	p.duplicateID, p.handshake, p.addr = p.handshake.Server, g, addr
	p.lastMessage = time.Now()
	q.mu.Unlock()
	q.applyHandshake(g, true)
}

// warnOfRivalClusters logs once for each other sentinel cluster that monitors the same masters.
func (q *Quorum) warnOfRivalClusters() {
	q.mu.Lock()
	defer q.mu.Unlock()
	for _, p := range q.peers {
		if !q.inRivalClusterLocked(p) {
			continue
		}
		q.logOnceLocked("rival "+p.handshake.Cluster, func(e *zerolog.Event) {
			e.Str("peer", p.id).Str("addr", p.addr).Strs("masters", p.handshake.Masters).
				Str("its_cluster", p.handshake.Cluster).Str("our_cluster", q.meta.Cluster).
				Msg("a sentinel of another sentinel cluster monitors the same masters. A sentinel counts toward the majority of only " +
					"one cluster, and both clusters may fail these masters over. Run separate sentinels for each replica set")
		})
	}
}

// inRivalClusterLocked reports whether p belongs to another operational sentinel cluster. The caller
// holds mu.
func (q *Quorum) inRivalClusterLocked(p *peer) bool {
	g := &p.handshake
	return q.meta.Ready && q.repliedRecently(p) && p.announced && g.Ready && (g.HasLeader || g.Level < levelInherit) &&
		g.Cluster != q.meta.Cluster && !slices.Contains(q.meta.Supersedes, g.Cluster)
}

// contestedLocked lists the masters that another sentinel cluster also monitors. The caller holds mu.
func (q *Quorum) contestedLocked() (names []string) {
	for _, p := range q.peers {
		if !q.inRivalClusterLocked(p) {
			continue
		}
		for _, name := range p.handshake.Masters {
			if q.local.Master(name) != nil {
				names = append(names, name)
			}
		}
	}
	slices.Sort(names)
	return slices.Compact(names)
}

// sendJoin invites a sentinel that has no cluster into this one, with SENTINEL RAFT JOIN.
func (q *Quorum) sendJoin(ctx context.Context, server, addr string) error {
	ctx, cancel := context.WithTimeout(ctx, joinTimeout+q.Slack())
	defer cancel()
	// Send a new handshake first. If the last one that the peer received predates this cluster, the
	// peer would leave again immediately after joining.
	meta := q.readMeta()
	if g, err := q.exchangeHandshake(ctx, addr); err != nil || g.Server == server && g.Cluster == meta.Cluster {
		return err
	}
	body, err := json.Marshal(joinRequest{
		Cluster: meta.Cluster, Key: meta.Key, Founder: meta.Founder, Need: meta.Need,
		Ready: meta.Ready, Server: server, Supersedes: meta.superseded(),
	})
	if err != nil {
		return err
	}
	v, err := q.pool.request(ctx, addr, q.joinNeedsAuth(), "SENTINEL", "RAFT", subJoin, body)
	if err != nil {
		return fmt.Errorf("ask sentinel %s to join: %w", myIDOf(server), err)
	}
	var a joinReply
	if err := json.Unmarshal(v.Bytes(), &a); err != nil {
		return fmt.Errorf("sentinel %s: %w", myIDOf(server), err)
	}
	q.mu.Lock()
	if q.joined == nil {
		q.joined = map[string]joinReply{}
	}
	q.joined[myIDOf(server)] = a
	q.mu.Unlock()
	return nil
}

// awaitCaughtUp polls a server until it has applied the Raft log up to index.
func (q *Quorum) awaitCaughtUp(ctx context.Context, server, addr string, index uint64) error {
	ctx, cancel := context.WithTimeout(ctx, catchUpTimeout+q.Slack())
	defer cancel()
	for delay := minCatchUpPoll; ctx.Err() == nil; delay = min(2*delay, maxCatchUpPoll) {
		g, err := q.exchangeHandshake(ctx, addr)
		if err != nil || g.Server != server {
			q.onMissedHeartbeat(server)
			break
		}
		if q.applyHandshake(g, true); g.Index >= index {
			return nil
		}
		select {
		case <-time.After(delay):
		case <-ctx.Done():
		}
	}
	return fmt.Errorf("sentinel %s is still catching up", myIDOf(server))
}
