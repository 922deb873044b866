package quorum

import (
	"context"
	"slices"
	"sync"

	"github.com/vedette-ha/vedette/internal/resp"
)

// What a sentinel asks the leader on behalf of an operator.
const (
	removeKind   = "remove"
	transferKind = "transfer"
	absentKind   = "absent"
)

// Remove has the leader take a sentinel that is gone for good out of the cluster. Errors
// are those of [Quorum.Ask].
func (q *Quorum) Remove(ctx context.Context, id string) error {
	_, err := q.Ask(ctx, removeKind, []byte(id))
	return err
}

// Transfer has the leader let another sentinel lead; which one, is left open by an empty
// id. Errors are those of [Quorum.Ask].
func (q *Quorum) Transfer(ctx context.Context, id string) error {
	_, err := q.Ask(ctx, transferKind, []byte(id))
	return err
}

// RemoveAbsent has the leader take out every sentinel that does not answer now. Those that
// come back join again. Without a cluster they are forgotten here. Errors are those of
// [Quorum.Ask].
func (q *Quorum) RemoveAbsent(ctx context.Context) error {
	if node, _ := q.cluster(); node == nil {
		q.forgetSilent()
		return nil
	}
	_, err := q.Ask(ctx, absentKind, nil)
	return err
}

// answer serves what a member asks us as the leader.
func (q *Quorum) answer(kind string, body []byte) ([]byte, error) {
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

// removeAbsent asks all members at once whether they are there.
func (q *Quorum) removeAbsent() error {
	node, _ := q.cluster()
	if node == nil {
		return errNotLeader
	}
	ctx, cancel := context.WithTimeout(context.Background(), greetTimeout)
	defer cancel()
	members := node.others()
	there := make([]bool, len(members))
	var calls sync.WaitGroup
	for i, m := range members {
		if addr := q.addrOf(m.ID); addr != "" {
			m.Addr = addr
		}
		calls.Go(func() {
			g, err := q.sayHello(ctx, m.Addr)
			there[i] = err == nil && g.Server == m.ID
		})
	}
	calls.Wait()
	for i, m := range members {
		if there[i] {
			continue
		}
		if err := q.dismiss(node, m.ID); err != nil {
			return err
		}
		signal(q.wake)
		signal(q.changed)
	}
	return nil
}

// removeMember takes a sentinel that is gone for good out of the cluster. Only the
// leader can; errors are for the client.
func (q *Quorum) removeMember(id string) error {
	node, m, err := q.memberFor(id)
	switch {
	case err != nil:
		return err
	case m.ID == node.id:
		return resp.NewError("ERR That sentinel leads the cluster: SENTINEL RAFT TRANSFER first")
	case q.alive(id):
		return resp.NewError("ERR That sentinel is alive and would come back: stop it first")
	}
	q.log.Warn().Str("peer", id).Msg("a sentinel is removed from our cluster")
	return node.remove(m.ID, joinTimeout)
}

// HandOver makes another sentinel the leader if we lead; which one, is left open by an
// empty id.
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
		return nil // it leads already
	case !m.Voter:
		return resp.NewError("ERR That sentinel does not vote yet")
	}
	return node.transfer(&m)
}

// memberFor finds a member by its myid.
func (q *Quorum) memberFor(id string) (*raftNode, member, error) {
	node, _ := q.cluster()
	if node == nil || !node.leading() {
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

// alive reports that a sentinel answered us lately.
func (q *Quorum) alive(id string) bool {
	q.mu.Lock()
	defer q.mu.Unlock()
	p := q.peers[id]
	return p != nil && q.fresh(p)
}

// dropRemoved forgets the sentinels that were removed from the cluster and are gone.
func (q *Quorum) dropRemoved(node *raftNode) {
	ms := node.configuration()
	q.mu.Lock()
	defer q.mu.Unlock()
	for id, p := range q.peers {
		is := slices.ContainsFunc(ms, func(m member) bool { return myIDOf(m.ID) == id })
		switch {
		case is:
			p.member = true
		case p.member && !q.fresh(p):
			delete(q.peers, id)
			signal(q.changed)
		}
	}
}
