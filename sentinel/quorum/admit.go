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

// reconfigure takes the leader's steps until none is left, or none succeeds.
func (q *Quorum) reconfigure(ctx context.Context, node *raftNode, state *agreedReplica) error {
	var failed []membership.Step
	var errs error
	for ctx.Err() == nil {
		steps := slices.DeleteFunc(membership.Decide(q.view(node, state)), func(s membership.Step) bool {
			return s.Action == membership.Leave || slices.Contains(failed, s)
		})
		if len(steps) == 0 {
			break
		}
		if err := q.take(ctx, node, state, steps[0]); err != nil {
			failed, errs = append(failed, steps[0]), errors.Join(errs, err)
			continue
		}
		signal(q.wake)
		signal(q.changed)
	}
	return errs
}

// take carries out one step. A change of the voters must not rest on old greetings, so the members are
// probed and the step is decided again.
func (q *Quorum) take(ctx context.Context, node *raftNode, state *agreedReplica, s membership.Step) error {
	addr := q.addrOf(s.Server)
	if s.Action == membership.Admit {
		return q.admit(ctx, node, state, s.Server, addr)
	}
	if s.Action == membership.Promote {
		if err := q.awaitCaughtUp(ctx, s.Server, addr, state.index.Load()); err != nil {
			return err
		}
	}
	q.probe(ctx, node)
	if !slices.Contains(membership.Decide(q.view(node, state)), s) {
		return errChanged
	}
	if s.Action == membership.Remove {
		return q.dismiss(node, s.Server)
	}
	if err := node.addVoter(s.Server, addr, joinTimeout+q.Slack()); err != nil {
		return err
	}
	q.log.Info().Str("peer", myIDOf(s.Server)).Str("addr", addr).Msg("a sentinel joined our cluster")
	return nil
}

// admit makes a peer a member that receives the log, without a vote.
func (q *Quorum) admit(ctx context.Context, node *raftNode, state *agreedReplica, server, addr string) error {
	if err := q.callIn(ctx, server, addr); err != nil {
		return err
	}
	if err := node.addNonvoter(server, addr, joinTimeout+q.Slack()); err != nil {
		return err
	}
	return q.awaitCaughtUp(ctx, server, addr, max(1, state.index.Load()))
}

// dismiss removes a member. If it comes back, it joins as a newcomer does.
func (q *Quorum) dismiss(node *raftNode, server string) error {
	addr, id := q.addrOf(server), myIDOf(server)
	if err := node.remove(server, joinTimeout+q.Slack()); err != nil {
		return err
	}
	q.mu.Lock()
	p := q.peers[id]
	back := p != nil && q.responds(p) && p.greeting.Server != server
	q.mu.Unlock()
	if back {
		q.log.Warn().Str("peer", id).Msg("a sentinel came back without its store: it is a new voter")
	} else {
		q.log.Warn().Str("peer", id).Str("addr", addr).Msg("a sentinel is gone: it has no vote any more")
	}
	return nil
}

// probe greets the members that seem to respond. If another server has a member's myid, it looks whether
// the member is still at its own address.
func (q *Quorum) probe(ctx context.Context, node *raftNode) {
	ctx, cancel := context.WithTimeout(ctx, greetTimeout)
	defer cancel()
	var calls sync.WaitGroup
	defer calls.Wait()
	members := node.others()
	q.mu.Lock()
	defer q.mu.Unlock()
	for _, m := range members {
		switch p := q.peers[myIDOf(m.ID)]; {
		case p == nil || !q.responds(p):
		case p.greeting.Server == m.ID:
			addr := p.addr
			calls.Go(func() { q.greet(ctx, p, addr) })
		default:
			calls.Go(func() {
				if g, err := q.sayHello(ctx, m.Addr); err == nil && g.Server == m.ID {
					q.reinstate(p, g, m.Addr)
				}
			})
		}
	}
}

// reinstate makes g, a member, the sentinel we know under its id, though another
// one was heard under that id first.
func (q *Quorum) reinstate(p *peer, g greeting, addr string) {
	q.mu.Lock()
	p.twin, p.greeting, p.addr = p.greeting.Server, g, addr
	p.said = time.Now()
	q.mu.Unlock()
	q.hears(g, true)
}

// warnOfRivals logs, once for each, the other clusters that monitor our masters.
func (q *Quorum) warnOfRivals() {
	q.mu.Lock()
	defer q.mu.Unlock()
	for _, p := range q.peers {
		if !q.rivalLocked(p) {
			continue
		}
		q.complainLocked("stranger "+p.greeting.Cluster, func(e *zerolog.Event) {
			e.Str("peer", p.id).Str("addr", p.addr).Strs("masters", p.greeting.Masters).
				Str("its_cluster", p.greeting.Cluster).Str("our_cluster", q.meta.Cluster).
				Msg("a sentinel of another cluster watches the same masters. A sentinel belongs to one cluster: it counts for " +
					"no majority of the other one, and both may fail these masters over. Run a sentinel of its own for each set")
		})
	}
}

// rivalLocked reports whether p belongs to another cluster that can decide. The caller holds mu.
func (q *Quorum) rivalLocked(p *peer) bool {
	g := &p.greeting
	return q.meta.Ready && q.fresh(p) && p.announced && g.Ready && (g.HasLeader || g.Level < levelInherit) &&
		g.Cluster != q.meta.Cluster && !slices.Contains(q.meta.Supersedes, g.Cluster)
}

// contestedLocked lists our masters that members of another cluster watch, too. The caller
// holds mu.
func (q *Quorum) contestedLocked() (names []string) {
	for _, p := range q.peers {
		if !q.rivalLocked(p) {
			continue
		}
		for _, name := range p.greeting.Masters {
			if q.local.Master(name) != nil {
				names = append(names, name)
			}
		}
	}
	slices.Sort(names)
	return slices.Compact(names)
}

// callIn asks an unformed sentinel to enter our cluster.
func (q *Quorum) callIn(ctx context.Context, server, addr string) error {
	ctx, cancel := context.WithTimeout(ctx, joinTimeout+q.Slack())
	defer cancel()
	// What it heard of us last may be from before we had a cluster: it would leave ours at once.
	meta := q.readMeta()
	if g, err := q.sayHello(ctx, addr); err != nil || g.Server == server && g.Cluster == meta.Cluster {
		return err
	}
	body, err := json.Marshal(joinRequest{
		Cluster: meta.Cluster, Key: meta.Key, Founder: meta.Founder, Need: meta.Need,
		Ready: meta.Ready, Server: server, Supersedes: meta.superseded(),
	})
	if err != nil {
		return err
	}
	v, err := q.calls.ask(ctx, addr, q.demands(), "SENTINEL", "RAFT", subJoin, body)
	if err != nil {
		return fmt.Errorf("ask sentinel %s to join: %w", myIDOf(server), err)
	}
	var a joinAnswer
	if err := json.Unmarshal(v.Bytes(), &a); err != nil {
		return fmt.Errorf("sentinel %s: %w", myIDOf(server), err)
	}
	q.mu.Lock()
	if q.joined == nil {
		q.joined = map[string]joinAnswer{}
	}
	q.joined[myIDOf(server)] = a
	q.mu.Unlock()
	return nil
}

// awaitCaughtUp asks a server until it has applied the log up to index.
func (q *Quorum) awaitCaughtUp(ctx context.Context, server, addr string, index uint64) error {
	ctx, cancel := context.WithTimeout(ctx, catchUpTimeout+q.Slack())
	defer cancel()
	for pause := catchUpLook; ctx.Err() == nil; pause = min(2*pause, catchUpLookMost) {
		g, err := q.sayHello(ctx, addr)
		if err != nil || g.Server != server {
			q.missed(server)
			break
		}
		if q.hears(g, true); g.Index >= index {
			return nil
		}
		select {
		case <-time.After(pause):
		case <-ctx.Done():
		}
	}
	return fmt.Errorf("sentinel %s is still catching up", myIDOf(server))
}
