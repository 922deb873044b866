package node

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/vedette-ha/vedette/internal/frontend"
	"github.com/vedette-ha/vedette/internal/info"
	"github.com/vedette-ha/vedette/internal/resp"
	"github.com/vedette-ha/vedette/replication"
	"github.com/vedette-ha/vedette/server/cluster"
)

// This file implements the migration handover under sentinel supervision. The source publishes a
// request in INFO and notifies the sentinels through Pub/Sub. They commit or reject the reassignment in
// the Raft log. Both nodes learn the outcome from their next CLUSTER LEAD. Until then the source keeps
// the slots paused and the target keeps the staged keys.

// assignRequest asks the sentinels to reassign slots to target. A request without slots only gives this
// node a new epoch, and registers target as a shard if it is not one yet.
type assignRequest struct {
	target *cluster.Node
	epoch  uint64 // the target's config epoch
	slots  []int
	// migration is the migration that is paused until the sentinels commit or reject this request, or
	// nil.
	migration *outgoingMigration
	// decided is closed when this node learns whether the sentinels committed or rejected the request.
	decided chan struct{}
}

const (
	// preflightTimeout limits the wait for the sentinels at the start of a migration.
	preflightTimeout = 10 * time.Second
	// prePauseTimeout limits the steps that prepare the transfer of slot ownership, before client
	// commands on the slots are paused.
	prePauseTimeout = 30 * time.Second
)

var (
	errSentinelTimeout   = errors.New("no sentinel responded. The sentinels must be running, and all of them must support slot migration")
	errSentinelsRejected = errors.New("the sentinels rejected the migration because of a concurrent failover or migration. Try again")
	errDemoted           = errors.New("this node is no longer a master. See CLUSTER NODES for the current slot owner")
)

// pendingRequest encodes this node's pending request that the sentinels reassign slots. They read it
// from the INFO field cluster_wish. It returns "" if there is no request.
func (n *Node) pendingRequest() string {
	q := n.migration.request
	switch {
	case !n.MayAskLog():
		return ""
	case n.MustRenew():
		return fmt.Sprint(n.Myself().ConfigEpoch)
	case q == nil:
		return "" // in a migration, only the source asks the sentinels to reassign slots
	case q.target == nil:
		return fmt.Sprint(n.Myself().ConfigEpoch)
	}
	return strings.TrimSpace(fmt.Sprintf("%d %s %s %d %d %s", n.Myself().ConfigEpoch, q.target.ID, q.target.IP, q.target.Port, q.epoch,
		cluster.FormatSlots(q.slots)))
}

func (n *Node) alertIfRequestPending() {
	if n.pendingRequest() != "" {
		n.alertSentinels()
	}
}

// alertSentinels publishes a message that makes the sentinels poll INFO immediately.
func (n *Node) alertSentinels() {
	n.host.Publish([]byte(frontend.HelloChannel), []byte("noloss"), false)
}

// submitRequest publishes q in INFO for the sentinels, as soon as nodes.conf records that this node
// awaits their decision.
func (n *Node) submitRequest(q *assignRequest) {
	n.migration.request = q
	n.step()
	n.alertIfRequestPending()
	n.file.wait(n.file.idle, func(error) { n.alertIfRequestPending() })
}

// preflight sends the sentinels a reassignment request without slots before any keys are sent. This
// verifies that they can commit to their Raft log, and registers the target as a shard.
func (m *outgoingMigration) preflight(ctx context.Context) error {
	ctx, cancel := context.WithTimeoutCause(ctx, preflightTimeout, errSentinelTimeout)
	defer cancel()
	var q *assignRequest
	if err := m.retryOnLoop(ctx, func() error {
		n := m.node
		if n.AwaitsLog() {
			return errNotReady
		}
		n.AskLog()
		q = &assignRequest{target: n.Node(m.to), decided: make(chan struct{})}
		n.submitRequest(q)
		return nil
	}); err != nil {
		return err
	}
	select {
	case <-q.decided:
		return nil
	case <-ctx.Done():
		return context.Cause(ctx)
	}
}

// prepareCommit makes the source and the target persist that the sentinels are about to decide who owns
// the slots. It runs before clients are paused, and returns the target's config epoch.
func (m *outgoingMigration) prepareCommit(ctx context.Context, t *targetConn) (targetEpoch uint64, err error) {
	if err := m.awaitReceipts(ctx); err != nil { // so that a failed replica does not prolong the pause
		return 0, err
	}
	var epoch uint64
	if err := m.retryOnLoop(ctx, func() error {
		n := m.node
		if n.AwaitsLog() || !n.HearsLog() {
			return errNotReady
		}
		m.prepared, epoch = true, n.Myself().ConfigEpoch
		n.AskLog()
		n.step()
		return nil
	}); err != nil {
		return 0, err
	}
	if targetEpoch, err = t.await(ctx, epoch); err != nil {
		return 0, fmt.Errorf("target error: %w", err)
	}
	return targetEpoch, nil
}

// awaitReceipts waits until this node's replicas have the writes so far. The target gets them without their
// receipts, so a replica that lacked one would tell a proxy to send that write again.
func (m *outgoingMigration) awaitReceipts(ctx context.Context) error {
	var end replication.Offset
	n, requested := m.node, false
	err := m.retryOnLoop(ctx, func() error {
		if !requested {
			end = n.repl.Stream().Offset()
		}
		switch guard, ok := n.host.(migrationGuard); {
		case !ok || guard.ReceiptsSurvive(end):
			return nil
		case m.pauseTimer != nil && n.migration.pauseExpired:
			return errSourceReplica
		case !requested:
			requested = true
			n.repl.RequestAcks()
		}
		return errNotReady
	})
	if errors.Is(err, errSentinelTimeout) {
		return errSourceReplica
	}
	return err
}

// await tells the target to keep the imported keys for the sentinels' decision (RECEIVESLOTS AWAIT). It
// returns the config epoch during which the target keeps them. An older Vedette may reply with a later
// epoch, in which it has already dropped the keys. The reply must therefore match the epoch that the
// target had before the request.
func (t *targetConn) await(ctx context.Context, sourceEpoch uint64) (uint64, error) {
	before, err := t.Do(ctx, "CLUSTER", "INFO")
	if err != nil && before.Err() == nil { // ignore error replies, since an ACL may deny CLUSTER INFO
		return 0, err
	}
	v, err := t.Do(ctx, "CLUSTER", "RECEIVESLOTS", "AWAIT", fmt.Sprint(sourceEpoch))
	if err == nil && info.Int(info.Map(before.Text())["cluster_my_epoch"], v.Int) != v.Int {
		err = errSentinelsRejected
	}
	return uint64(v.Int), err
}

// handOverBySentinels asks the sentinels to reassign the paused slots to the target, and waits for
// their decision.
func (m *outgoingMigration) handOverBySentinels(ctx context.Context, t *targetConn, targetEpoch uint64, replicas int) error {
	if err := t.awaitDurable(ctx, replicas, durabilityTimeout); err != nil {
		return err
	}
	if err := m.awaitReceipts(ctx); err != nil {
		return err
	}
	var q *assignRequest
	if err := m.retryOnLoop(ctx, func() error {
		n := m.node
		switch {
		case n.migration.pauseExpired:
			return errHandoverTimeout
		case !n.AwaitsLog():
			return errSentinelsRejected // this shard was assigned a new epoch in the meantime
		}
		q = &assignRequest{target: n.Node(m.to), epoch: targetEpoch, slots: m.slots, migration: m, decided: make(chan struct{})}
		m.committing = true
		n.submitRequest(q)
		return nil
	}); err != nil {
		return err
	}
	// Wait without a timeout, because only the sentinels can decide who owns the slots now.
	select {
	case <-q.decided:
	case <-m.node.loop.Context().Done():
		return context.Canceled
	}
	return m.node.loop.Do(func() error {
		switch n := m.node; {
		case !n.Myself().IsMaster():
			return errDemoted
		case n.Owner(m.slots[0]) == n.Myself():
			return errSentinelsRejected
		}
		return nil
	})
}

// awaitSlots handles RECEIVESLOTS AWAIT on a migration target. It replies with this node's config epoch
// and guarantees to keep the imported keys while that epoch is current. The sentinels reassign the
// slots only in that epoch, so their commit proves that the source may delete its keys.
func (n *Node) awaitSlots(o *resp.Writer, c Client, epoch uint64) error {
	r := c.InCluster().Receives
	if err := n.CanReceive(r.slots, r.from); err != nil {
		return migrationErrorReply(err)
	}
	if !n.LogDecides() {
		return resp.Errorf("ERR This node is not supervised by sentinels")
	}
	r.sourceEpoch = epoch
	n.setState(r.record, stateHandover, "")
	n.AskLog()
	n.step()
	// Read the epoch now: another migration may change it before the reply is sent.
	promised := n.Myself().ConfigEpoch
	n.file.replyToSource(c, func() { o.Int(int64(promised)) })
	return nil
}

// applySentinelDecision completes or aborts the migrations that the sentinels have decided.
func (n *Node) applySentinelDecision() {
	for _, r := range slices.Clone(n.migration.incoming) {
		switch {
		case r.sourceEpoch == 0:
		case n.Owner(r.slots[0]) == n.Myself():
			r.taken = true
			n.removeIncoming(r)
			n.revealWhenSaved(r)
		case n.AwaitsLog():
			// Another node claims the slot in a newer epoch, so the migration seems aborted. Confirm
			// that with the sentinels before deleting the imported keys.
			if n.migration.request == nil && n.Overruled(r.slots[0], r.sourceEpoch) {
				n.submitRequest(&assignRequest{decided: make(chan struct{})})
			}
		default:
			n.discard(r, errSentinelsRejected)
		}
	}
	if n.migration.stagedUnresolved && !n.AwaitsLog() {
		n.migration.stagedUnresolved = false
		n.resolveStaged(n.orphanedStagedSlots())
	}
	switch q := n.migration.request; {
	case q != nil && !n.AwaitsLog():
		n.migration.request = nil
		close(q.decided)
		if q.migration != nil {
			q.migration.unpause()
		}
	case q == nil && n.AwaitsLog() && !n.MustRenew() && !slices.ContainsFunc(n.migration.incoming, func(r *Arrival) bool { return r.sourceEpoch != 0 }) &&
		(len(n.migration.queue) == 0 || !n.migration.queue[0].prepared):
		n.WithdrawQuestion()
	}
}

// orphanedStagedSlots returns the slots that hold imported, still hidden keys but belong to no active
// incoming migration.
func (n *Node) orphanedStagedSlots() []int {
	return slices.DeleteFunc(n.space.DB(0).StagedSlots(), func(slot int) bool {
		return slices.ContainsFunc(n.migration.incoming, func(r *Arrival) bool { return r.slotSet[slot] })
	})
}

// migrationErrorReply converts err to a NOTYET reply if it is retryable, and to an ERR reply otherwise.
func migrationErrorReply(err error) error {
	if errors.Is(err, cluster.ErrNotYet) {
		return resp.Errorf("NOTYET %s", err)
	}
	return resp.NewError("ERR " + err.Error())
}
