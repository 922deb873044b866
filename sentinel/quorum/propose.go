package quorum

import (
	"context"
	"crypto/hmac"
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"time"

	"github.com/vedette-ha/vedette/failover"
)

// proposeAgain is the pause before a proposal is tried again: a leader is being
// elected, or does not know of its election yet.
const proposeAgain = 20 * time.Millisecond

// Propose makes c part of the agreed state and returns what Apply said, here or
// at the leader. It gives c an ID if it has none. Within two seconds and Slack it returns
// ErrNoQuorum, or the error of ctx. The goroutine that reads Commits must not call it.
func (q *Quorum) Propose(ctx context.Context, c failover.Command) (failover.Result, error) {
	q.sign(&c)
	ctx, cancel := q.proposalContext(ctx)
	defer cancel()
	if results, err := q.applyLocally(ctx, c); results != nil || err != nil {
		return append(results, failover.Result{})[0], err
	}
	if why := q.tooNew(c); why != "" {
		return failover.Result{Reason: failover.TooNew, Text: why}, nil
	}
	entry, err := c.Encode()
	if err != nil {
		return failover.Result{}, err
	}
	p, err := q.enter(ctx, entry)
	return p.Result, err
}

// ProposeAll is Propose for many commands. An unformed sentinel stores its state once for all of them.
func (q *Quorum) ProposeAll(ctx context.Context, cs []failover.Command) (results []failover.Result, err error) {
	for i := range cs {
		q.sign(&cs[i])
	}
	soon, cancel := q.proposalContext(ctx)
	defer cancel()
	if results, err := q.applyLocally(soon, cs...); results != nil || err != nil {
		return results, err
	}
	for _, c := range cs {
		r, err := q.Propose(ctx, c)
		if err != nil {
			return results, err
		}
		results = append(results, r)
	}
	return results, nil
}

// sign says whose command c is, and when it was given.
func (q *Quorum) sign(c *failover.Command) {
	if c.ID == "" {
		c.ID = q.random(12)
	}
	if c.From == "" {
		c.From = q.cfg.MyID
	}
	c.At = q.common(c.At)
}

// proposed is the outcome of a proposal.
type proposed struct {
	Index  uint64          `json:"index"`
	Result failover.Result `json:"result"`
}

// enter puts an entry into the log and waits until this sentinel has applied it
// too, so that its proposer reads it here.
func (q *Quorum) enter(ctx context.Context, entry []byte) (proposed, error) {
	p, err := again(ctx, q, func() (proposed, error) { return q.submit(ctx, entry) })
	if err != nil {
		return p, err
	}
	if _, state := q.cluster(); state != nil {
		state.await(ctx, p.Index) // it is committed, so it is no failure if this times out
	}
	return p, nil
}

// again repeats try until it does not fail for want of a leader.
func again[T any](ctx context.Context, q *Quorum, try func() (T, error)) (T, error) {
	for {
		v, err := try()
		if err == nil || !errors.Is(err, errNotLeader) && !errors.Is(err, errLostLeader) {
			return v, err
		}
		select {
		case <-time.After(proposeAgain):
		case <-ctx.Done():
			return v, context.Cause(ctx)
		case <-q.done:
			return v, ErrStopping
		}
	}
}

// applyLocally serves an unformed sentinel. There are no results if a cluster decides.
func (q *Quorum) applyLocally(ctx context.Context, cs ...failover.Command) (results []failover.Result, err error) {
	if _, state := q.cluster(); state != nil && state.released.Load() {
		return nil, nil
	}
	select {
	case <-q.turn:
	case <-q.done:
		return nil, ErrStopping
	case <-ctx.Done():
		return nil, context.Cause(ctx)
	}
	defer q.unlock()
	if _, state := q.cluster(); q.readMeta().Merged || state != nil && state.released.Load() {
		return nil, nil
	}
	next := q.localState().Clone()
	for _, c := range cs {
		results = append(results, next.Apply(0, c))
	}
	if err := q.storeLocal(next); err != nil {
		return results, err
	}
	for i, c := range cs {
		q.hand(Commit{Command: c, Result: results[i]})
	}
	return results, nil
}

// storeLocal makes next the state of this unformed sentinel. The caller has the
// turn.
func (q *Quorum) storeLocal(next *failover.Agreed) error {
	b, err := next.Snapshot()
	if err != nil {
		return err
	}
	if err := q.change(func(m *storeMeta) error { m.Local = b; return nil }); err != nil {
		return err
	}
	q.mu.Lock()
	q.local = next
	q.mu.Unlock()
	return nil
}

func (q *Quorum) localState() *failover.Agreed {
	q.mu.Lock()
	defer q.mu.Unlock()
	return q.local
}

// cluster is the raft node and what is behind it, nil if there is none.
func (q *Quorum) cluster() (*raftNode, *agreedReplica) {
	q.mu.Lock()
	defer q.mu.Unlock()
	return q.node, q.state
}

// hand gives a commit to the main loop, and lets ours look at a new address.
func (q *Quorum) hand(c Commit) {
	q.noteActivity(c)
	select {
	case q.commits <- c:
	case <-q.done:
	}
	switch c.Command.Body.(type) {
	case failover.Switch, failover.Adopt:
		signal(q.wake)
	}
}

// submit puts an entry into the log, here or through the leader.
func (q *Quorum) submit(ctx context.Context, entry []byte) (proposed, error) {
	node, _ := q.cluster()
	if node == nil {
		return proposed{}, errNotLeader // it was dissolved this moment
	}
	if node.leading() {
		return q.append(ctx, node, entry)
	}
	v, err := q.tellLeader(ctx, node, subPropose, "", entry)
	if err != nil {
		return proposed{}, err
	}
	var p proposed
	if err := json.Unmarshal(v, &p); err != nil {
		return p, fmt.Errorf("the leader's answer: %w", err)
	}
	return p, nil
}

// append proposes as the leader. A store that hangs must not hang the caller, so
// the proposal goes on behind ctx's back.
func (q *Quorum) append(ctx context.Context, node *raftNode, entry []byte) (proposed, error) {
	type outcome struct {
		index  uint64
		answer any
		err    error
	}
	done := make(chan outcome, 1)
	if !q.spawn(func() {
		release, err := q.admitClaim(ctx, entry)
		if err != nil {
			done <- outcome{err: err}
			return
		}
		defer release()
		index, answer, err := node.propose(entry, proposeTimeout+q.Slack())
		done <- outcome{index, answer, err}
	}) {
		return proposed{}, ErrStopping
	}
	select {
	case o := <-done:
		if o.err != nil {
			return proposed{}, o.err
		}
		return proposed{o.index, o.answer.(failover.Result)}, nil
	case <-ctx.Done():
		return proposed{}, context.Cause(ctx)
	}
}

// RefusedError is the text of a peer's error reply.
type RefusedError string

func (e RefusedError) Error() string { return string(e) }

// Ask sends body to the leader, our own Answer if we lead, outside the log: for
// renewals. Errors: ErrUnformed, ErrNoQuorum, ctx's, or the text of the leader's.
func (q *Quorum) Ask(ctx context.Context, kind string, body []byte) ([]byte, error) {
	ctx, cancel := q.proposalContext(ctx)
	defer cancel()
	return again(ctx, q, func() ([]byte, error) {
		node, _ := q.cluster()
		switch {
		case node == nil:
			return nil, ErrUnformed
		case node.leading():
			return q.answer(kind, body)
		}
		return q.tellLeader(ctx, node, subAsk, kind, body)
	})
}

// tellLeader sends a member's request to the leader. A failure on the way is
// errNotLeader: try again.
func (q *Quorum) tellLeader(ctx context.Context, node *raftNode, sub, kind string, body []byte) ([]byte, error) {
	leader := node.leader()
	if leader == "" || leader == node.id {
		return nil, errNotLeader
	}
	addr := q.addrOf(leader)
	if addr == "" {
		return nil, errNotLeader
	}
	meta := q.readMeta()
	v, err := q.calls.do(ctx, addr, "SENTINEL", "RAFT", sub, meta.Cluster, leader, kind, body,
		seal(meta.Key, sub, meta.Cluster, leader, kind, string(body)))
	if err == nil {
		return v.Bytes(), nil
	}
	if isAnswer(err) && err.Error() != replyNotLeader && err.Error() != ReplyUnproven {
		return nil, RefusedError(err.Error())
	}
	return nil, errNotLeader
}

// replyNotLeader tells a member to look for the leader elsewhere.
const replyNotLeader = "NOTLEADER this sentinel does not lead"

// seal proves under the cluster's key that a member said this.
func seal(key []byte, words ...string) string {
	mac := hmac.New(sha256.New, key)
	for _, s := range words {
		fmt.Fprintf(mac, "%d:%s,", len(s), s)
	}
	return hex.EncodeToString(mac.Sum(nil))
}

// Verify returns nil if we lead and a majority confirmed that after the call.
func (q *Quorum) Verify(ctx context.Context) error {
	node, _ := q.cluster()
	if node == nil {
		return ErrUnformed
	}
	done := make(chan error, 1)
	if !q.spawn(func() { done <- node.verify() }) {
		return ErrStopping
	}
	select {
	case err := <-done:
		return err
	case <-ctx.Done():
		return context.Cause(ctx)
	}
}
