package node

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"time"

	"github.com/vedette-ha/vedette/replication"
)

// This file transfers slot ownership at the end of a migration in a cluster without sentinels. The
// source chooses a config epoch, and the target sends it to its replicas and claims the slots in that
// epoch. From then on the source may serve the slots again only in a newer epoch, which it takes only
// while a majority of the masters confirms its slot ownership.

const (
	// maxTakeAttempts is how many times a migration source asks the target to take ownership of the
	// slots while their clients are paused.
	maxTakeAttempts = 8
	// minClaimPolls is how many times, after a handover times out, the source checks whether the target
	// has claimed the slots on the cluster bus. It counts polls rather than time, because the source
	// itself may have stalled.
	minClaimPolls = 100
	// maxMigrationAttempts limits the attempts of a migration that conflicts with others.
	maxMigrationAttempts = 5
	// migrationBackoff is the maximum random delay before the first retry. It doubles with each retry.
	migrationBackoff = 200 * time.Millisecond
)

var (
	errSourceDisputed = errors.New("this node's slot ownership is not confirmed by a majority of the masters")
	errSourceReplica  = errors.New("a replica of the source did not acknowledge the migration in time")
)

// prepareHandover tells the replicas which slots are migrating away, so that a promoted replica deletes
// the keys in them. In a cluster without sentinels, it then waits for the replicas to acknowledge and
// for a majority of the masters to confirm this node's slot ownership.
func (m *outgoingMigration) prepareHandover(ctx context.Context) error {
	n := m.node
	var exportOffset replication.Offset
	if err := m.retryOnLoop(ctx, func() error {
		if !n.mayWrite() {
			return errNotReady
		}
		n.propagateSlots(exportPrefix, m.slots)
		exportOffset = n.repl.Stream().Offset()
		n.repl.RequestAcks()
		return nil
	}); err != nil || m.supervised {
		return err
	}
	var blockedBy error
	err := m.retryOnLoop(ctx, func() error {
		replicas, err := n.replicasToAwait(sourceReplicaDown)
		switch {
		case err != nil:
			return err
		case !n.Endorsed():
			blockedBy = errSourceDisputed
		case n.repl.AckedBy(exportOffset) < replicas:
			blockedBy = errSourceReplica
		default:
			return nil
		}
		return errNotReady
	})
	if errors.Is(err, errSentinelTimeout) && blockedBy != nil {
		return blockedBy
	}
	return err
}

// handOverByEpoch asks the target to claim the paused slots in a new config epoch, retrying until it
// does. highest is the highest epoch known to the target.
func (m *outgoingMigration) handOverByEpoch(ctx context.Context, t *targetConn, highest uint64, replicas int) error {
	for round := 1; ; round++ {
		err := m.offer(ctx, t, highest, replicas)
		if err == nil || round == maxTakeAttempts || !strings.HasPrefix(err.Error(), "NOTYET") && !staleEpoch(err) {
			return err
		}
		time.Sleep(rand.N(time.Duration(round) * migrationPollInterval))
		if highest, replicas, err = t.sendWrites(ctx, nil); err != nil {
			return err
		}
	}
}

// staleEpoch reports whether the target rejected the offered epoch as already used.
func staleEpoch(err error) bool { return strings.Contains(err.Error(), " is not newer than ") }

// offer asks the target to replicate a new config epoch (RECEIVESLOTS PROMISE) and to claim the slots
// in it (TAKE). It returns nil if the target took the slots.
func (m *outgoingMigration) offer(ctx context.Context, t *targetConn, highest uint64, replicas int) error {
	n := m.node
	if err := m.retryOnLoop(ctx, func() error {
		m.offeredEpoch = max(highest, n.HighestEpoch(), m.offeredEpoch) + 1
		return nil
	}); err != nil {
		return err
	}
	if _, err := t.Do(ctx, "CLUSTER", "RECEIVESLOTS", "PROMISE", fmt.Sprint(m.offeredEpoch)); err != nil {
		return fmt.Errorf("target error: %w", err)
	}
	if err := t.awaitDurable(ctx, replicas, durabilityTimeout); err != nil {
		return err
	}
	if err := m.retryOnLoop(ctx, func() error {
		switch {
		case n.migration.pauseExpired:
			return errHandoverTimeout
		case !n.Endorsed():
			return errNotReady
		}
		m.committing = true
		return nil
	}); err != nil {
		return err
	}
	replyCtx, cancel := context.WithTimeout(context.WithoutCancel(ctx), takeReplyTimeout)
	defer cancel()
	v, err := t.Do(replyCtx, "CLUSTER", "RECEIVESLOTS", "TAKE", fmt.Sprint(m.offeredEpoch))
	if err == nil || v.Err() != nil {
		return err
	}
	for poll := 0; poll < minClaimPolls || replyCtx.Err() == nil; poll++ {
		if m.poll(m.slotsReassigned) {
			break
		}
	}
	return errTakeTimeout
}

// poll evaluates done on the event loop, and sleeps briefly if it is false. It also returns true if the
// server has stopped.
func (m *outgoingMigration) poll(done func() bool) (ok bool) {
	if m.node.loop.Do(func() error { ok = done(); return nil }) != nil {
		return true
	}
	if !ok {
		time.Sleep(migrationPollInterval)
	}
	return ok
}

func (m *outgoingMigration) slotsReassigned() bool {
	return !slices.ContainsFunc(m.slots, func(slot int) bool { return m.node.Owner(slot) == m.node.Myself() })
}

// reclaim resolves a failed transfer of slot ownership. The target, or its promoted replica, may still
// have claimed the slots. The slots stay paused until that claim arrives, or until this node may
// override it with a higher epoch. It returns nil if the slots did migrate.
func (m *outgoingMigration) reclaim(failure error) error {
	for n := m.node; ; {
		if m.poll(func() bool {
			switch {
			case !n.Myself().IsMaster():
				failure = errDemoted
			case m.slotsReassigned():
				failure = nil
			case n.Endorsed():
				n.KeepSlots(m.offeredEpoch)
			default:
				return false
			}
			return true
		}) {
			return failure
		}
	}
}

// retry requeues a migration that failed with a transient conflict, and reports whether it did.
// Conflicts are recognized by their error text, which must stay stable across versions.
func (m *outgoingMigration) retry(failure error) bool {
	conflict := staleEpoch(failure) || strings.HasPrefix(failure.Error(), "NOTYET") || strings.Contains(failure.Error(), ". Try again")
	if !conflict || m.abandoned || m.attempt+1 >= maxMigrationAttempts {
		return false
	}
	next := &outgoingMigration{node: m.node, record: m.record, slots: m.slots, to: m.to, attempt: m.attempt + 1}
	m.node.migration.queue = slices.Insert(m.node.migration.queue, 0, next)
	return true
}

// backOff sleeps before a retry, using randomized exponential backoff.
func (m *outgoingMigration) backOff(ctx context.Context) {
	if m.attempt > 0 {
		select {
		case <-time.After(rand.N(migrationBackoff << (m.attempt - 1))):
		case <-ctx.Done():
		}
	}
}
