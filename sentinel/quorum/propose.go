package quorum

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/vedette-ha/vedette/failover"
	"github.com/vedette-ha/vedette/sentinel/internal/featurelevel"
	"github.com/vedette-ha/vedette/sentinel/internal/peerconn"
	"github.com/vedette-ha/vedette/sentinel/internal/peers"
	"github.com/vedette-ha/vedette/sentinel/internal/raftnode"
	"github.com/vedette-ha/vedette/sentinel/internal/raftstore"
)

// proposeTimeout bounds a proposal, including forwarding to the leader, with the default raft-election-timeout and
// a fast disk.
const proposeTimeout = 1800 * time.Millisecond

// proposer commits commands: locally before a cluster exists, and afterward through the Raft leader. It is safe for
// concurrent use.
type proposer struct {
	local  *raftstore.Local
	raft   *raftServer
	peers  *peers.Table
	conns  *peerconn.Transport
	tasks  *taskGroup
	random randomSource

	// claims tracks the requests to run a failover that are being committed. It maps a master name to a
	// channel that is closed when the proposal completes.
	claims sync.Map
}

// proposeRetryDelay is the delay between proposal attempts while there is no established leader.
const proposeRetryDelay = 20 * time.Millisecond

// propose implements [Quorum.Propose].
func (pr *proposer) propose(ctx context.Context, c failover.Command) (failover.Result, error) {
	pr.stamp(&c)
	ctx, cancel := pr.raft.proposalContext(ctx)
	defer cancel()
	if results, err := pr.applyLocally(ctx, c); results != nil || err != nil {
		return append(results, failover.Result{})[0], err
	}
	if reason := pr.gate().UnsupportedReason(c); reason != "" {
		return failover.Result{Reason: failover.TooNew, Text: reason}, nil
	}
	entry, err := featurelevel.DetectionEditsLast(c).Encode()
	if err != nil {
		return failover.Result{}, err
	}
	p, err := pr.commitEntry(ctx, entry)
	return p.Result, err
}

// proposeAll implements [Quorum.ProposeAll].
func (pr *proposer) proposeAll(ctx context.Context, cs []failover.Command) (results []failover.Result, err error) {
	for i := range cs {
		pr.stamp(&cs[i])
	}
	localCtx, cancel := pr.raft.proposalContext(ctx)
	defer cancel()
	if results, err := pr.applyLocally(localCtx, cs...); results != nil || err != nil {
		return results, err
	}
	for _, c := range cs {
		r, err := pr.propose(ctx, c)
		if err != nil {
			return results, err
		}
		results = append(results, r)
	}
	return results, nil
}

// stamp fills in c's ID and proposer, and converts its timestamp to the median clock of the sentinels.
func (pr *proposer) stamp(c *failover.Command) {
	if c.ID == "" {
		c.ID = pr.random.hex(12)
	}
	if c.From == "" {
		c.From = pr.local.Meta().MyID
	}
	c.At = pr.peers.ClusterTime(c.At)
}

// proposalResult is the Raft index and result of a committed proposal.
type proposalResult struct {
	Index  uint64          `json:"index"`
	Result failover.Result `json:"result"`
}

// commitEntry commits an entry and waits until it is applied locally, so that the proposer reads its
// own write.
func (pr *proposer) commitEntry(ctx context.Context, entry []byte) (proposalResult, error) {
	p, err := retryUntilLeader(ctx, pr.tasks.done, func() (proposalResult, error) { return pr.submit(ctx, entry) })
	if err != nil {
		return p, err
	}
	if _, state := pr.raft.current(); state != nil {
		state.Await(ctx, p.Index) // already committed, so a timeout is not an error
	}
	return p, nil
}

// retryUntilLeader retries try as long as it fails with raftnode.ErrNotLeader or raftnode.ErrLostLeader.
func retryUntilLeader[T any](ctx context.Context, done <-chan struct{}, try func() (T, error)) (T, error) {
	for {
		v, err := try()
		if err == nil || !errors.Is(err, raftnode.ErrNotLeader) && !errors.Is(err, raftnode.ErrLostLeader) {
			return v, err
		}
		select {
		case <-time.After(proposeRetryDelay):
		case <-ctx.Done():
			return v, context.Cause(ctx)
		case <-done:
			return v, ErrStopping
		}
	}
}

// applyLocally applies commands to the local state of a sentinel that is in no cluster yet. It returns
// nil results if the commands must go through Raft.
func (pr *proposer) applyLocally(ctx context.Context, cs ...failover.Command) (results []failover.Result, err error) {
	if _, state := pr.raft.current(); state != nil && state.Released() {
		return nil, nil
	}
	if err := pr.local.LockContext(ctx); err != nil {
		return nil, err
	}
	defer pr.local.Unlock()
	if _, state := pr.raft.current(); pr.local.Meta().Merged || state != nil && state.Released() {
		return nil, nil
	}
	next := pr.local.State().Clone()
	for _, c := range cs {
		results = append(results, next.Apply(0, c))
	}
	if err := pr.local.SaveState(next); err != nil {
		return results, err
	}
	for i, c := range cs {
		pr.raft.deliver(Commit{Command: c, Result: results[i]})
	}
	return results, nil
}

// submit proposes an entry directly on the leader, or forwards it from a follower.
func (pr *proposer) submit(ctx context.Context, entry []byte) (proposalResult, error) {
	node, _ := pr.raft.current()
	if node == nil {
		return proposalResult{}, raftnode.ErrNotLeader // this sentinel has just left its cluster
	}
	if node.IsLeader() {
		return pr.proposeAsLeader(ctx, node, entry)
	}
	v, err := pr.forwardToLeader(ctx, node, peerconn.SubPropose, "", entry)
	if err != nil {
		return proposalResult{}, err
	}
	var p proposalResult
	if err := json.Unmarshal(v, &p); err != nil {
		return p, fmt.Errorf("decode the leader's reply: %w", err)
	}
	return p, nil
}

// proposeAsLeader appends an entry and waits for its result. The proposal runs on its own goroutine and
// may outlive ctx, so that a hung disk does not block the caller.
func (pr *proposer) proposeAsLeader(ctx context.Context, node *raftnode.Node, entry []byte) (proposalResult, error) {
	type outcome struct {
		index  uint64
		result any
		err    error
	}
	done := make(chan outcome, 1)
	if !pr.tasks.spawn(func() {
		release, err := pr.admitClaim(ctx, entry)
		if err != nil {
			done <- outcome{err: err}
			return
		}
		defer release()
		index, result, err := node.Propose(entry, proposeTimeout+pr.raft.slack())
		done <- outcome{index, result, err}
	}) {
		return proposalResult{}, ErrStopping
	}
	select {
	case o := <-done:
		if o.err != nil {
			return proposalResult{}, o.err
		}
		return proposalResult{o.index, o.result.(failover.Result)}, nil
	case <-ctx.Done():
		return proposalResult{}, context.Cause(ctx)
	}
}

// forwardToLeader sends a request to the Raft leader. Transport failures are returned as raftnode.ErrNotLeader
// so that the caller retries.
func (pr *proposer) forwardToLeader(ctx context.Context, node *raftnode.Node, sub, kind string, body []byte) ([]byte, error) {
	leader := node.Leader()
	if leader == "" || leader == node.ID() {
		return nil, raftnode.ErrNotLeader
	}
	addr := pr.peers.AddrOf(leader)
	if addr == "" {
		return nil, raftnode.ErrNotLeader
	}
	if sub == peerconn.SubPropose { // it is idempotent, so it need not wait for a frozen leader that has a successor
		tenure := node.CurrentTenure()
		if tenure.Leader != leader {
			return nil, raftnode.ErrNotLeader
		}
		var cancel context.CancelFunc
		ctx, cancel = context.WithCancel(ctx)
		defer cancel()
		defer context.AfterFunc(tenure.Context, cancel)()
	}
	v, err := pr.conns.Do(ctx, addr, identityOf(pr.local.Meta()).SignRequest(sub, leader, kind, body)...)
	if err == nil {
		return v.Bytes(), nil
	}
	if peerconn.IsReply(err) && err.Error() != replyNotLeader && err.Error() != ReplyUnproven {
		return nil, RefusedError(err.Error())
	}
	return nil, raftnode.ErrNotLeader
}

// replyNotLeader tells a member to retry with another leader. Peers of all versions compare the exact
// text, so it must not change.
const replyNotLeader = "NOTLEADER this sentinel does not lead"

func (pr *proposer) handlePropose(ctx context.Context, entry []byte) ([]byte, error) {
	ctx, cancel := pr.raft.proposalContext(ctx)
	defer cancel()
	node, _ := pr.raft.current()
	if node == nil {
		return nil, raftnode.ErrNotLeader
	}
	p, err := pr.proposeAsLeader(ctx, node, entry)
	if err != nil {
		return nil, err
	}
	return json.Marshal(p)
}

// commitInternal commits a command that originates in this package and waits until it is applied
// locally.
func (pr *proposer) commitInternal(ctx context.Context, b failover.Body) error {
	ctx, cancel := pr.raft.proposalContext(ctx)
	defer cancel()
	entry, err := failover.Command{ID: pr.random.hex(12), From: pr.local.Meta().MyID, At: pr.peers.ClusterTime(time.Now()), Body: b}.Encode()
	if err != nil {
		return err
	}
	if _, err = pr.commitEntry(ctx, entry); err != nil {
		return err
	}
	return context.Cause(ctx) // after a timeout the entry may not be applied locally yet
}

var errClaimed = errors.New("the failover is already claimed")

// admitClaim filters proposals before they reach the Raft log. It rejects a sentinel's request to run
// an automatic failover if another sentinel has already won that right, because the extra write would
// delay the winner. All other entries are admitted. Call release once the proposal completes.
func (pr *proposer) admitClaim(ctx context.Context, entry []byte) (release func(), err error) {
	c, _ := failover.DecodeCommand(entry)
	claim, ok := c.Body.(failover.Claim)
	if !ok || claim.Manual {
		return func() {}, nil
	}
	ours := make(chan struct{})
	for {
		other, pending := pr.claims.LoadOrStore(claim.Name, ours)
		if !pending {
			break
		}
		select {
		case <-other.(chan struct{}):
		case <-ctx.Done():
			return nil, context.Cause(ctx)
		}
	}
	release = func() { pr.claims.Delete(claim.Name); close(ours) }
	if _, state := pr.raft.current(); state != nil && state.ClaimedBefore(claim.Name, c.ID) {
		release()
		return nil, errClaimed
	}
	return release, nil
}

// gate describes the feature levels of the current cluster.
func (pr *proposer) gate() *featurelevel.Gate {
	g := &featurelevel.Gate{MemberBelow: pr.peers.MemberBelowLevel, Master: func(string) *failover.Master { return nil }}
	if _, state := pr.raft.current(); state != nil {
		g.Required = state.Level()
		g.Master = func(name string) *failover.Master { return state.Clone().Master(name) }
	}
	return g
}
