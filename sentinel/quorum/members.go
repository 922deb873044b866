package quorum

import "context"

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
	if node, _ := q.raft.current(); node == nil {
		q.peers.ForgetUnresponsive()
		return nil
	}
	_, err := q.Ask(ctx, absentKind, nil)
	return err
}

// handleAsk serves a member's [Quorum.Ask] request on the Raft leader.
func (q *Quorum) handleAsk(kind string, body []byte) ([]byte, error) {
	switch kind {
	case removeKind:
		return nil, q.reconfigurer.removeMember(string(body))
	case transferKind:
		return nil, q.reconfigurer.handOver(string(body))
	case absentKind:
		return nil, q.reconfigurer.removeAbsent()
	}
	return q.answer(kind, body)
}

// HandOver transfers Raft leadership from this sentinel to id, or to any voter if id is empty. It fails
// on a follower.
func (q *Quorum) HandOver(id string) error { return q.reconfigurer.handOver(id) }
