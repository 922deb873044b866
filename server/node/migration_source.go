package node

import (
	"context"
	"errors"
	"fmt"
	"net"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/vedette-ha/vedette/internal/client"
	"github.com/vedette-ha/vedette/internal/failpoint"
	"github.com/vedette-ha/vedette/internal/resp"
	"github.com/vedette-ha/vedette/internal/slot"
	"github.com/vedette-ha/vedette/server/cluster"
	"github.com/vedette-ha/vedette/server/command"
	"github.com/vedette-ha/vedette/server/keyspace"
	"github.com/vedette-ha/vedette/server/loop"
)

// outgoingMigration is the source side of an atomic slot migration. It sends the target an AOF-like
// command stream: a snapshot of the slots, then all later writes. A dedicated goroutine talks to the
// target and accesses server state through the event loop, which owns all fields except tail.
type outgoingMigration struct {
	node   *Node
	record *migrationRecord
	slots  []int
	to     string // target node ID

	attempt   int  // number of earlier failed attempts
	abandoned bool // the migration was aborted and must not be retried

	stop    context.CancelCauseFunc // nil until the migration starts
	slotSet [cluster.Slots]bool     // slots as a lookup table
	// cancelSnapshot cancels the snapshot of the slots. It is nil until the snapshot starts, and safe
	// to call after it ends.
	cancelSnapshot func()
	snapshotDone   <-chan error // receives the snapshot's result
	// capturing is true while writes to the migrating slots are buffered in tail for the target.
	capturing  bool
	supervised bool // the sentinels commit the change of slot owner
	// prepared is true once prepareCommit has recorded that the sentinels will decide who owns the
	// slots.
	prepared     bool
	pauseTimer   *loop.Timer // non-nil while the slots are paused
	offeredEpoch uint64      // epoch in which the target may claim the slots; 0 if none was offered
	// committing is true once the transfer of slot ownership was requested. The migration can then no
	// longer be aborted.
	committing bool
	tail       tailBuffer
}

// tailBuffer holds the RESP-encoded writes that have not yet been sent to the target.
type tailBuffer struct {
	mu  sync.Mutex // guards buf
	buf []byte
}

const (
	// maxTailBytes limits the size of the writes buffered for a migration target. Exceeding it aborts
	// the migration.
	maxTailBytes = 256 << 20
	// handoverTailBytes is the size to which the unsent writes must shrink before a migration pauses
	// the slots and transfers their ownership. The target applies that much in about a millisecond.
	handoverTailBytes = 64 << 10
	// maxCatchUpRounds limits how many batches of buffered writes a migration sends while trying to
	// shrink the unsent rest to handoverTailBytes.
	maxCatchUpRounds = 100
	// migrationPollInterval is the delay between checks of a condition that a migration waits for.
	migrationPollInterval = 5 * time.Millisecond
	// migrationIOTimeout limits each dial, write and reply on the connection to the other node.
	migrationIOTimeout = 30 * time.Second
	// durabilityTimeout is how long the target may take to fsync or to replicate the latest writes.
	durabilityTimeout = time.Second
)

var (
	errMigrationCanceled    = errors.New("cancelled")
	errFlushed              = errors.New("the dataset was flushed during the migration")
	errTargetLagging        = errors.New("clients are writing to these slots faster than the target can apply the writes")
	errHandoverTimeout      = errors.New("timed out sending the final writes to the target")
	errTakeTimeout          = errors.New("the target did not confirm the handover, so the slots remain on this node")
	errTargetReplicaTimeout = errors.New("timed out waiting for a replica of the target to acknowledge the latest writes")
	errTargetFsyncTimeout   = errors.New("timed out waiting for the target to fsync the latest writes")
	errEpochChanged         = errors.New("this node's config epoch changed during the handover. Try again")
	errNotReady             = errors.New("not ready") // makes retryOnLoop try again
)

// startNextMigration starts the first queued migration, unless it is already running.
func (n *Node) startNextMigration() {
	if len(n.migration.queue) == 0 || n.migration.queue[0].stop != nil {
		return
	}
	m := n.migration.queue[0]
	ctx, stop := context.WithCancelCause(n.loop.Context())
	m.stop, m.supervised = stop, n.LogDecides()
	for _, slot := range m.slots {
		m.slotSet[slot] = true
	}
	addr, o := n.migrationEndpoint(m.to)
	name, from := m.record.name, n.Myself().ID
	n.loop.Go(func() {
		m.backOff(ctx)
		err := m.run(ctx, addr, o, name, from)
		if cause := context.Cause(ctx); err != nil && cause != nil {
			err = cause
		}
		if err != nil && m.offeredEpoch != 0 {
			err = m.reclaim(err)
		}
		stop(nil)
		n.loop.Post(func() { m.finish(err) })
	})
}

// migrationEndpoint returns the address and client options for connecting to node id.
func (n *Node) migrationEndpoint(id string) (string, client.Options) {
	addr := ""
	if to := n.Node(id); to != nil {
		at := n.masterAddr(to)
		addr = net.JoinHostPort(at.Host, fmt.Sprint(at.Port))
	}
	o := client.Options{Dial: client.DialFunc(n.host.Dialer(n.cfg.TLS.Replication)), Username: n.cfg.MasterUser, Password: n.cfg.MasterAuth, AuthOptional: true}
	return addr, o
}

// abort cancels the migration, unless the target may already own the slots.
func (m *outgoingMigration) abort(reason error) {
	m.abandoned = true
	switch {
	case m.committing:
	case m.stop != nil:
		m.stop(reason)
	default:
		m.finish(reason)
	}
}

func (m *outgoingMigration) run(ctx context.Context, addr string, o client.Options, name, from string) error {
	if err := m.node.loop.Do(m.checkStillMaster); err != nil {
		return err
	}
	dialCtx, cancel := context.WithTimeout(ctx, migrationIOTimeout)
	defer cancel()
	conn, err := client.Dial(dialCtx, "tcp", addr, o)
	if err != nil {
		return fmt.Errorf("cannot reach the target: %w", err)
	}
	defer conn.Close()
	defer context.AfterFunc(ctx, func() { conn.Close() })()
	t := &targetConn{Conn: conn}
	if m.supervised {
		if err := m.preflight(ctx); err != nil {
			return err
		}
	}
	if err := t.begin(dialCtx, name, from, cluster.FormatSlots(m.slots)); err != nil {
		return fmt.Errorf("target error: %w", err)
	}
	if err := m.sendSnapshot(ctx, t); err != nil {
		return err
	}
	for round := 0; ; round++ {
		tail := m.tail.take()
		if err := t.catchUp(ctx, tail); err != nil { // let the target catch up before pausing clients
			return err
		}
		if round > 0 && len(tail) <= handoverTailBytes {
			return m.handOver(ctx, t)
		}
		if round == maxCatchUpRounds {
			return errTargetLagging
		}
	}
}

// checkStillMaster returns an error if this node was demoted while the migration was queued.
func (m *outgoingMigration) checkStillMaster() error {
	if !m.node.Myself().IsMaster() {
		return errDemoted
	}
	return nil
}

// sendSnapshot returns when all keys of the slots have been written to the target.
func (m *outgoingMigration) sendSnapshot(ctx context.Context, t *targetConn) error {
	if _, err := t.Write(replyOff); err != nil {
		return err
	}
	if err := m.retryOnLoop(ctx, func() error { return m.beginSnapshot(t) }); err != nil {
		return err
	}
	select {
	case err := <-m.snapshotDone:
		return err
	case <-ctx.Done():
		return context.Cause(ctx)
	}
}

// retryOnLoop runs fn on the event loop until it returns something other than errNotReady. Before each
// call it checks that the migration is still valid.
func (m *outgoingMigration) retryOnLoop(ctx context.Context, fn func() error) error {
	for {
		err := m.node.loop.Do(func() error {
			if err := context.Cause(ctx); err != nil {
				return err
			}
			if err := m.node.CanMove(m.slots, m.to); err != nil {
				return err
			}
			if err := m.node.checkMayMoveSlots(); err != nil {
				return err
			}
			return fn()
		})
		if !errors.Is(err, errNotReady) {
			return err
		}
		select {
		case <-time.After(migrationPollInterval):
		case <-ctx.Done():
			return context.Cause(ctx)
		}
	}
}

// beginSnapshot starts a point-in-time snapshot of the slots, and starts capturing later writes in
// m.tail.
func (m *outgoingMigration) beginSnapshot(t *targetConn) error {
	n := m.node
	if slices.ContainsFunc(m.slots, n.space.DB(0).IsStaged) {
		// A slot was just imported, and its keys are hidden until nodes.conf is saved.
		return errNotReady
	}
	if _, err := n.replicasToAwait(sourceReplicaDown); err != nil && !m.supervised {
		return err
	}
	done, cancel, err := n.host.Snapshot(m.slots, t)
	if errors.Is(err, keyspace.ErrSnapshotOpen) {
		return errNotReady
	} else if err != nil {
		return err
	}
	m.snapshotDone, m.cancelSnapshot, m.capturing = done, cancel, true
	n.setState(m.record, stateSnapshot, "")
	return nil
}

// captureWrite appends a propagated command to m.tail if it affects a migrating slot.
func (m *outgoingMigration) captureWrite(cmd *command.Command, args [][]byte) {
	if cmd == nil {
		m.abort(fmt.Errorf("cannot forward the unknown command %.100q to the target", args[0]))
		return
	}
	if cmd.Has(command.PubSub) {
		return
	}
	keys := cmd.InSlots(nil, args)
	in := slices.DeleteFunc(slices.Clone(keys), func(key []byte) bool { return !m.slotSet[slot.Of(key)] })
	switch {
	case len(in) == 0:
		return
	case len(in) < len(keys): // only a server-generated DEL can span several slots
		args = append([][]byte{args[0]}, in...)
	}
	if !m.tail.add(args) {
		m.abort(errTargetLagging)
	}
}

// add appends a command. It returns false once the buffer reaches maxTailBytes.
func (t *tailBuffer) add(args [][]byte) bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.buf = resp.AppendCommand(t.buf, args...)
	return len(t.buf) < maxTailBytes
}

func (t *tailBuffer) take() []byte {
	t.mu.Lock()
	defer t.mu.Unlock()
	buf := t.buf
	t.buf = nil
	return buf
}

// handOver pauses the slots, sends the remaining writes and transfers ownership to the target.
func (m *outgoingMigration) handOver(ctx context.Context, t *targetConn) error {
	prepareCtx, cancel := context.WithTimeoutCause(ctx, prePauseTimeout, errSentinelTimeout)
	defer cancel()
	if err := m.prepareHandover(prepareCtx); err != nil {
		return err
	}
	var targetEpoch uint64
	if m.supervised {
		var err error
		if targetEpoch, err = m.prepareCommit(prepareCtx, t); err != nil {
			return err
		}
	}
	// Send the buffered writes before pausing clients, to keep the pause short.
	if _, _, err := t.sendWrites(prepareCtx, m.tail.take()); err != nil {
		return err
	}
	if err := m.retryOnLoop(prepareCtx, m.pause); err != nil {
		return err
	}
	ctx, cancel = context.WithTimeout(ctx, takeReplyTimeout) // clients are paused from here on
	defer cancel()
	epoch, replicas, err := t.sendWrites(ctx, m.tail.take())
	if err != nil {
		return err
	}
	if m.supervised {
		return m.handOverBySentinels(ctx, t, targetEpoch, replicas)
	}
	return m.handOverByEpoch(ctx, t, epoch, replicas)
}

// pause blocks client commands on the migrating slots. It runs on the event loop.
func (m *outgoingMigration) pause() error {
	n := m.node
	if n.host.Paused() || n.HandingOver(n.now()) {
		return errNotReady
	}
	switch {
	case m.supervised && !n.AwaitsLog():
		return errSentinelsRejected
	case m.supervised && !n.HearsLog():
		return errNotReady
	}
	slots := m.slots
	if failpoint.Enabled(failpoint.OpenHold) {
		slots = nil
	}
	m.pauseTimer, m.capturing = n.pauseSlots(slots, m.to), false
	n.setState(m.record, stateHandover, "")
	return nil
}

// unpause resumes the clients blocked by pause, if any.
func (m *outgoingMigration) unpause() {
	if m.pauseTimer != nil {
		m.node.unpauseSlots(m.pauseTimer)
		m.pauseTimer = nil
	}
}

// finish applies and records the migration's outcome, and starts the next one.
func (m *outgoingMigration) finish(err error) {
	n := m.node
	if n.loop.Stopped {
		return
	}
	if m.capturing = false; m.cancelSnapshot != nil {
		m.cancelSnapshot()
	}
	if err == nil && !m.slotsReassigned() {
		n.YieldSlots(m.slots, m.to, m.offeredEpoch)
		if !m.supervised && !m.slotsReassigned() {
			err = errEpochChanged
		}
	}
	n.step()
	n.releaseSlots()
	m.unpause()
	if m.supervised && n.AwaitsLog() && n.migration.request == nil {
		// The target may be waiting for the migration's outcome. Ask the sentinels for a new epoch
		// without reassigning any slots. Seeing this node keep the slots in that epoch tells the target
		// that the migration was aborted.
		n.submitRequest(&assignRequest{decided: make(chan struct{})})
	}
	n.migration.queue = slices.DeleteFunc(n.migration.queue, func(other *outgoingMigration) bool { return other == m })
	switch log := n.log.Info().Str("slots", m.record.slots).Str("target", m.to); {
	case err == nil:
		n.setState(m.record, stateSuccess, "")
		log.Msg("Slots migrated to another master")
	case errors.Is(err, errMigrationCanceled):
		n.setState(m.record, stateCanceled, "")
		log.Msg("Slot migration canceled")
	case m.retry(err):
		n.setState(m.record, stateWaiting, err.Error())
		log.Err(err).Msg("Retrying a slot migration")
	default:
		n.setState(m.record, stateFailed, err.Error())
		log.Err(err).Msg("Slot migration failed. The slots remain on this node")
	}
	n.startNextMigration()
}

// targetConn is the source's connection to the migration target.
type targetConn struct{ *client.Conn }

// These commands bracket the streamed writes, to suppress the target's replies.
var (
	replyOff = resp.AppendCommandString(nil, "CLIENT", "REPLY", "OFF")
	replyOn  = resp.AppendCommandString(nil, "CLIENT", "REPLY", "ON")
)

// Write sends raw commands to the target. The timeout applies to each 64 KiB chunk, not to all of p.
func (t *targetConn) Write(p []byte) (n int, err error) {
	const chunkSize = 64 << 10
	for n < len(p) && err == nil {
		if err = t.NetConn().SetWriteDeadline(time.Now().Add(migrationIOTimeout)); err != nil {
			break
		}
		var done int
		done, err = t.NetConn().Write(p[n:min(len(p), n+chunkSize)])
		n += done
	}
	if err != nil {
		err = fmt.Errorf("cannot write to the target: %w", err)
	}
	return n, err
}

// begin asks the target to start importing slots (RECEIVESLOTS BEGIN). It retries on a NOTYET error,
// since the sentinels may not have assigned an epoch to a new shard yet.
func (t *targetConn) begin(ctx context.Context, name, from, slots string) error {
	for {
		v, err := t.Do(ctx, "CLUSTER", "RECEIVESLOTS", "BEGIN", name, from, slots)
		if v.Err() == nil || !strings.HasPrefix(v.Text(), "NOTYET") {
			return err
		}
		select {
		case <-time.After(migrationPollInterval):
		case <-ctx.Done():
			return err
		}
	}
}

// catchUp sends changes, and waits up to migrationIOTimeout until the target has replicated and persisted them. It waits
// in steps, because the target's replicas may change.
func (t *targetConn) catchUp(ctx context.Context, changes []byte) error {
	for began := time.Now(); ; changes = nil {
		_, replicas, err := t.sendWrites(ctx, changes)
		if err == nil {
			err = t.awaitDurable(ctx, replicas, durabilityTimeout)
		}
		if !errors.Is(err, errTargetReplicaTimeout) && !errors.Is(err, errTargetFsyncTimeout) || time.Since(began) >= migrationIOTimeout {
			return err
		}
	}
}

// awaitDurable waits until the target has fsynced and replicated everything sent so far, so that the
// keys survive a failover or power loss right after the handover.
func (t *targetConn) awaitDurable(ctx context.Context, replicas int, timeout time.Duration) error {
	ctx, cancel := context.WithTimeout(ctx, migrationIOTimeout)
	defer cancel()
	v, err := t.Do(ctx, "CLUSTER", "RECEIVESLOTS", "FLUSH", timeout.Milliseconds())
	switch {
	// Ignore error replies, since older targets lack RECEIVESLOTS FLUSH.
	case err != nil && v.Err() == nil:
		return err
	case len(v.Array) > 0 && v.Array[0].Int == 0:
		return errTargetFsyncTimeout
	case replicas == 0 || failpoint.Enabled(failpoint.BareTarget):
		return nil
	}
	v, err = t.Do(ctx, "WAIT", replicas, timeout.Milliseconds())
	if err == nil && int(v.Int) < replicas {
		err = errTargetReplicaTimeout
	}
	return err
}

// sendWrites sends changes and waits until the target has applied them. It returns the highest epoch
// known to the target and the number of its replicas to wait for.
func (t *targetConn) sendWrites(ctx context.Context, changes []byte) (epoch uint64, replicas int, err error) {
	for _, p := range [][]byte{replyOff, changes, replyOn} {
		if _, err := t.Write(p); err != nil {
			return 0, 0, err
		}
	}
	ctx, cancel := context.WithTimeout(ctx, migrationIOTimeout)
	defer cancel()
	if err := errors.Join(t.Send("CLUSTER", "RECEIVESLOTS", "STATE"), t.Flush(ctx)); err != nil {
		return 0, 0, err
	}
	if _, err := t.Receive(ctx); err != nil { // reply to CLIENT REPLY ON
		return 0, 0, err
	}
	v, err := t.Receive(ctx)
	if err != nil {
		return 0, 0, fmt.Errorf("target error: %w", err)
	}
	if len(v.Array) != 2 {
		return 0, 0, errors.New("unexpected reply to RECEIVESLOTS STATE from the target")
	}
	return uint64(v.Array[0].Int), int(v.Array[1].Int), nil
}
