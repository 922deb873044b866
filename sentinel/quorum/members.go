package quorum

import (
	"context"
	"slices"
	"sync"

	"github.com/vedette-ha/vedette/internal/resp"
)

// Kinds of operator requests that a sentinel forwards to the Raft leader.
const (
	removeKind   = "remove"
	transferKind = "transfer"
	absentKind   = "absent"
)

// Remove asks the Raft leader to remove a permanently stopped sentinel from the cluster. It returns the
// same errors as [Quorum.Ask].
func (q *Quorum) Remove(ctx context.Context, id string) error {
	_, err := q.Ask(ctx, removeKind, []byte(id))
	return err
}

// Transfer asks the Raft leader to transfer leadership to id, or to any voter if id is empty. It
// returns the same errors as [Quorum.Ask].
func (q *Quorum) Transfer(ctx context.Context, id string) error {
	_, err := q.Ask(ctx, transferKind, []byte(id))
	return err
}

// RemoveAbsent asks the Raft leader to remove all unresponsive sentinels; they rejoin if they return. A
// sentinel that is in no cluster forgets them locally instead. It returns the same errors as
// [Quorum.Ask].
func (q *Quorum) RemoveAbsent(ctx context.Context) error {
	if node, _ := q.cluster(); node == nil {
		q.forgetUnresponsive()
		return nil
	}
	_, err := q.Ask(ctx, absentKind, nil)
	return err
}

// handleAsk serves a member's [Quorum.Ask] request on the Raft leader.
func (q *Quorum) handleAsk(kind string, body []byte) ([]byte, error) {
	switch kind {
	case removeKind:
		return nil, q.removeMember(string(body))
	case transferKind:
		return nil, q.HandOver(string(body))
	case absentKind:
		return nil, q.removeAbsent()
	}
	return q.cfg.Answer(kind, body)
}

// removeAbsent probes all members concurrently and removes those that do not reply.
func (q *Quorum) removeAbsent() error {
	node, _ := q.cluster()
	if node == nil {
		return errNotLeader
	}
	ctx, cancel := context.WithTimeout(context.Background(), handshakeTimeout)
	defer cancel()
	members := node.others()
	reachable := make([]bool, len(members))
	var calls sync.WaitGroup
	for i, m := range members {
		if addr := q.addrOf(m.ID); addr != "" {
			m.Addr = addr
		}
		calls.Go(func() {
			g, err := q.exchangeHandshake(ctx, m.Addr)
			reachable[i] = err == nil && g.Server == m.ID
		})
	}
	calls.Wait()
	for i, m := range members {
		if reachable[i] {
			continue
		}
		if err := q.evictMember(node, m.ID); err != nil {
			return err
		}
		signal(q.wake)
		signal(q.changed)
	}
	return nil
}

// removeMember removes a permanently stopped sentinel. It works only on the Raft leader. Errors are
// sent to the client.
func (q *Quorum) removeMember(id string) error {
	node, m, err := q.memberFor(id)
	switch {
	case err != nil:
		return err
	case m.ID == node.id:
		return resp.NewError("ERR That sentinel is the Raft leader: run SENTINEL RAFT TRANSFER, stop it, then remove it")
	case q.alive(id):
		return resp.NewError("ERR That sentinel is still running and would rejoin automatically: stop it, then remove it")
	}
	q.log.Warn().Str("peer", id).Msg("removing a sentinel from the cluster")
	return node.remove(m.ID, joinTimeout)
}

// HandOver transfers Raft leadership from this sentinel to id, or to any voter if id is empty. It fails
// on a follower.
func (q *Quorum) HandOver(id string) error {
	if id == "" {
		node, _ := q.cluster()
		if node == nil {
			return errNotLeader
		}
		return node.transfer(nil)
	}
	node, m, err := q.memberFor(id)
	switch {
	case err != nil:
		return err
	case m.ID == node.id:
		return nil // already the leader
	case !m.Voter:
		return resp.NewError("ERR That sentinel is not a voter yet")
	}
	return node.transfer(&m)
}

// memberFor finds a member by its myid.
func (q *Quorum) memberFor(id string) (*raftNode, member, error) {
	node, _ := q.cluster()
	if node == nil || !node.isLeader() {
		return nil, member{}, errNotLeader
	}
	for _, m := range node.configuration() {
		if myIDOf(m.ID) == id {
			if addr := q.addrOf(m.ID); addr != "" {
				m.Addr = addr
			}
			return node, m, nil
		}
	}
	return nil, member{}, resp.NewError("ERR No such sentinel in this cluster")
}

// alive reports whether the sentinel replied recently.
func (q *Quorum) alive(id string) bool {
	q.mu.Lock()
	defer q.mu.Unlock()
	p := q.peers[id]
	return p != nil && q.repliedRecently(p)
}

// dropRemoved forgets peers that were removed from the cluster and no longer respond.
func (q *Quorum) dropRemoved(node *raftNode) {
	ms := node.configuration()
	q.mu.Lock()
	defer q.mu.Unlock()
	for id, p := range q.peers {
		isMember := slices.ContainsFunc(ms, func(m member) bool { return myIDOf(m.ID) == id })
		switch {
		case isMember:
			p.member = true
		case p.member && !q.repliedRecently(p):
			delete(q.peers, id)
			signal(q.changed)
		}
	}
}
