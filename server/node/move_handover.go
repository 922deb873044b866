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

// The handover of a migration without sentinels. The source names an epoch, the target's replicas learn it, and the
// target claims the slots with it. From then on the source serves them again only with a newer epoch, which it takes
// only while a majority of the masters endorses its claim.

const (
	// takeRounds is how often the source offers the slots during one hold.
	takeRounds = 8
	// silentPolls is how often the source looks for the target's claim on the bus after a timeout. It counts polls
	// rather than time, because the timeout may be due to a stall of its own.
	silentPolls = 100
	// moveAttempts is how often a migration is started if it conflicts with others.
	moveAttempts = 5
	// moveBackoff is the longest pause before the second attempt. It grows with each further one.
	moveBackoff = 200 * time.Millisecond
)

var (
	errMoveDisputed  = errors.New("a majority of the masters does not confirm this node's slots")
	errSourceReplica = errors.New("a replica of the source did not acknowledge the migration in time")
)

// prepareHandover tells the replicas which slots are leaving, so that a promoted one deletes their keys, and waits
// until the slots may be held.
func (m *sentMove) prepareHandover(ctx context.Context) error {
	n := m.node
	var told replication.Offset
	if err := m.whenPossible(ctx, func() error {
		if !n.mayWrite() {
			return errMoveLater
		}
		n.tellSlots(exportMark, m.slots)
		told = n.repl.Stream().Offset()
		n.repl.RequestAcks()
		return nil
	}); err != nil || m.byLog {
		return err
	}
	var obstacle error
	err := m.whenPossible(ctx, func() error {
		replicas, err := n.replicasToAwait(sourceReplicaDown)
		switch {
		case err != nil:
			return err
		case !n.Endorsed():
			obstacle = errMoveDisputed
		case n.repl.AckedBy(told) < replicas:
			obstacle = errSourceReplica
		default:
			return nil
		}
		return errMoveLater
	})
	if errors.Is(err, errLogSilent) && obstacle != nil {
		return obstacle
	}
	return err
}

// handOverByEpoch offers the held slots until the target takes them. highest is the target's highest epoch.
func (m *sentMove) handOverByEpoch(ctx context.Context, t *moveTarget, highest uint64, replicas int) error {
	for round := 1; ; round++ {
		err := m.offer(ctx, t, highest, replicas)
		if err == nil || round == takeRounds || !strings.HasPrefix(err.Error(), "NOTYET") && !staleEpoch(err) {
			return err
		}
		time.Sleep(rand.N(time.Duration(round) * movePause))
		if highest, replicas, err = t.follow(ctx, nil); err != nil {
			return err
		}
	}
}

// staleEpoch recognizes the target's reply when another node has used the offered epoch.
func staleEpoch(err error) bool { return strings.Contains(err.Error(), " is not newer than ") }

// offer returns nil if the target has taken the slots.
func (m *sentMove) offer(ctx context.Context, t *moveTarget, highest uint64, replicas int) error {
	n := m.node
	if err := m.whenPossible(ctx, func() error {
		m.taking = max(highest, n.HighestEpoch(), m.taking) + 1
		return nil
	}); err != nil {
		return err
	}
	if _, err := t.Do(ctx, "CLUSTER", "RECEIVESLOTS", "PROMISE", fmt.Sprint(m.taking)); err != nil {
		return fmt.Errorf("the target answers: %w", err)
	}
	if err := t.copied(ctx, replicas, copiesWait); err != nil {
		return err
	}
	if err := m.whenPossible(ctx, func() error {
		switch {
		case n.moves.late:
			return errMoveSlow
		case !n.Endorsed():
			return errMoveLater
		}
		m.final = true
		return nil
	}); err != nil {
		return err
	}
	answer, cancel := context.WithTimeout(context.WithoutCancel(ctx), takeAnswerMost)
	defer cancel()
	v, err := t.Do(answer, "CLUSTER", "RECEIVESLOTS", "TAKE", fmt.Sprint(m.taking))
	if err == nil || v.Err() != nil {
		return err
	}
	for poll := 0; poll < silentPolls || answer.Err() == nil; poll++ {
		if m.poll(m.slotsLeft) {
			break
		}
	}
	return errMoveSilent
}

// poll evaluates done on the loop, and pauses if it is false. It also returns true when the server has stopped.
func (m *sentMove) poll(done func() bool) (ok bool) {
	if m.node.loop.Do(func() error { ok = done(); return nil }) != nil {
		return true
	}
	if !ok {
		time.Sleep(movePause)
	}
	return ok
}

func (m *sentMove) slotsLeft() bool {
	return !slices.ContainsFunc(m.slots, func(slot int) bool { return m.node.Owner(slot) == m.node.Myself() })
}

// reclaim follows a failed handover in which the target, or its successor, may have claimed the slots. They stay
// held until that claim arrives, or this node may override it. It returns nil if the slots have migrated after all.
func (m *sentMove) reclaim(failure error) error {
	for n := m.node; ; {
		if m.poll(func() bool {
			switch {
			case !n.Myself().IsMaster():
				failure = errReplaced
			case m.slotsLeft():
				failure = nil
			case n.Endorsed():
				n.KeepSlots(m.taking)
			default:
				return false
			}
			return true
		}) {
			return failure
		}
	}
}

// retry queues the migration again if it has failed only because of a concurrent one.
func (m *sentMove) retry(failure error) bool {
	conflict := staleEpoch(failure) || strings.HasPrefix(failure.Error(), "NOTYET") || strings.Contains(failure.Error(), ". Try again")
	if !conflict || m.abandoned || m.attempt+1 >= moveAttempts {
		return false
	}
	next := &sentMove{node: m.node, record: m.record, slots: m.slots, to: m.to, attempt: m.attempt + 1}
	m.node.moves.queue = slices.Insert(m.node.moves.queue, 0, next)
	return true
}

// backOff separates the attempts of migrations that have conflicted.
func (m *sentMove) backOff(ctx context.Context) {
	if m.attempt > 0 {
		select {
		case <-time.After(rand.N(moveBackoff << (m.attempt - 1))):
		case <-ctx.Done():
		}
	}
}
