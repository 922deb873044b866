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

// sentMove is a move of slots from here to another master, which gets commands like those of an
// append-only file: first a snapshot of the slots, then each change since. Its goroutine speaks to the
// target. What it does to this server it does on the loop, to which all fields but tail belong.
type sentMove struct {
	node   *Node
	record *moveRecord
	slots  []int
	to     string // id of the target

	attempt   int  // how many have failed before
	abandoned bool // there is to be no other attempt

	stop    context.CancelCauseFunc // nil: it has not begun
	moving  [cluster.Slots]bool     // the same as slots
	endWalk func()                  // gives the snapshot up, unless it has ended; nil: none has begun
	walked  <-chan error            // gets the end of the snapshot
	follows bool                    // changes go to tail
	byLog   bool                    // sentinels decide who has the slots
	asks    bool                    // both ends know that they will be asked
	held    *loop.Timer             // not nil: commands on the slots wait
	taking  uint64                  // the epoch by which the target may take the slots; 0: no log decides, and it may not
	final   bool                    // others know by now that it may
	tail    moveTail
}

// moveTail is what has changed, and was not sent yet.
type moveTail struct {
	mu  sync.Mutex // guards buf
	buf []byte
}

const (
	// tailMost is how many bytes of changes may wait for the target.
	tailMost = 256 << 20
	// tailShort is how few let the slots be held: the target needs about a millisecond for them.
	tailShort = 64 << 10
	// tailRounds is how often the source tries to get there.
	tailRounds = 100
	// movePause is the rest before another look at what a move has to wait for.
	movePause = 5 * time.Millisecond
	// moveSilence is how long the target may take no byte, or give no answer.
	moveSilence = 30 * time.Second
	// copiesWait is how long the target's replicas, and its disk, may take for the last changes.
	copiesWait = time.Second
)

var (
	errMoveCancelled  = errors.New("cancelled")
	errMoveFlushed    = errors.New("all keys were deleted meanwhile")
	errMoveChased     = errors.New("clients change these slots faster than the target can follow")
	errMoveSlow       = errors.New("the target did not get the last changes in time")
	errMoveSilent     = errors.New("the target did not answer when it was to take the slots, so they stay")
	errMoveCopies     = errors.New("a replica of the target did not get the last changes in time")
	errMoveDisk       = errors.New("the disk of the target did not take the last changes in time")
	errMoveOverridden = errors.New("this node got a newer epoch during the handover. Try again")
	errMoveGated      = errors.New("this master has restarted, and its data have not been compared with its replicas' yet. Try again")
	errMoveLater      = errors.New("not now") // never leaves this file
)

// nextMove begins the first move that waits.
func (n *Node) nextMove() {
	if len(n.moves.queue) == 0 || n.moves.queue[0].stop != nil {
		return
	}
	m := n.moves.queue[0]
	ctx, stop := context.WithCancelCause(n.loop.Context())
	m.stop, m.byLog = stop, n.LogDecides()
	for _, slot := range m.slots {
		m.moving[slot] = true
	}
	addr, o := n.moveEndpoint(m.to)
	name, from := m.record.name, n.Myself().ID
	n.loop.Go(func() {
		m.backOff(ctx)
		err := m.run(ctx, addr, o, name, from)
		if cause := context.Cause(ctx); err != nil && cause != nil {
			err = cause
		}
		if err != nil && m.taking != 0 {
			err = m.reclaim(err)
		}
		stop(nil)
		n.loop.Post(func() { m.ended(err) })
	})
}

// moveEndpoint returns how to connect to the other end of a migration.
func (n *Node) moveEndpoint(id string) (string, client.Options) {
	addr := ""
	if to := n.Node(id); to != nil {
		at := n.masterAddr(to)
		addr = net.JoinHostPort(at.Host, fmt.Sprint(at.Port))
	}
	o := client.Options{Dial: client.DialFunc(n.host.Dialer(n.cfg.TLS.Replication)), Username: n.cfg.MasterUser, Password: n.cfg.MasterAuth, AuthOptional: true}
	return addr, o
}

// giveUp ends a move early, unless the target may have the slots by now.
func (m *sentMove) giveUp(why error) {
	m.abandoned = true
	switch {
	case m.final:
	case m.stop != nil:
		m.stop(why)
	default:
		m.ended(why)
	}
}

func (m *sentMove) run(ctx context.Context, addr string, o client.Options, name, from string) error {
	if err := m.node.loop.Do(m.stillOurs); err != nil {
		return err
	}
	dialling, cancel := context.WithTimeout(ctx, moveSilence)
	defer cancel()
	conn, err := client.Dial(dialling, "tcp", addr, o)
	if err != nil {
		return fmt.Errorf("cannot reach the target: %w", err)
	}
	defer conn.Close()
	defer context.AfterFunc(ctx, func() { conn.Close() })()
	t := &moveTarget{Conn: conn}
	if m.byLog {
		if err := m.askFirst(ctx); err != nil {
			return err
		}
	}
	if err := t.begin(dialling, name, from, cluster.FormatSlots(m.slots)); err != nil {
		return fmt.Errorf("the target answers: %w", err)
	}
	if err := m.sendSnapshot(ctx, t); err != nil {
		return err
	}
	for round := 0; ; round++ {
		tail := m.tail.take()
		if err := t.catchUp(ctx, tail); err != nil { // else clients would wait for that
			return err
		}
		if round > 0 && len(tail) <= tailShort {
			return m.handOver(ctx, t)
		}
		if round == tailRounds {
			return errMoveChased
		}
	}
}

// stillOurs fails a queued migration of a node that has been failed over.
func (m *sentMove) stillOurs() error {
	if !m.node.Myself().IsMaster() {
		return errReplaced
	}
	return nil
}

// sendSnapshot returns when all keys of the slots have been written to the target.
func (m *sentMove) sendSnapshot(ctx context.Context, t *moveTarget) error {
	if _, err := t.Write(replyOff); err != nil {
		return err
	}
	if err := m.whenPossible(ctx, func() error { return m.beginSnapshot(t) }); err != nil {
		return err
	}
	select {
	case err := <-m.walked:
		return err
	case <-ctx.Done():
		return context.Cause(ctx)
	}
}

// whenPossible runs fn on the loop, again and again while that says errMoveLater.
func (m *sentMove) whenPossible(ctx context.Context, fn func() error) error {
	for {
		err := m.node.loop.Do(func() error {
			if err := context.Cause(ctx); err != nil {
				return err
			}
			if err := m.node.CanMove(m.slots, m.to); err != nil {
				return err
			}
			if m.node.repl.Gated() {
				return errMoveGated
			}
			return fn()
		})
		if !errors.Is(err, errMoveLater) {
			return err
		}
		select {
		case <-time.After(movePause):
		case <-ctx.Done():
			return context.Cause(ctx)
		}
	}
}

// beginSnapshot takes the slots as they are now. From now on their changes go to the tail.
func (m *sentMove) beginSnapshot(t *moveTarget) error {
	n := m.node
	if slices.ContainsFunc(m.slots, n.space.DB(0).IsStaged) {
		return errMoveLater // they have just arrived, and are hidden until nodes.conf is written
	}
	if _, err := n.replicasToAwait(sourceReplicaDown); err != nil && !m.byLog {
		return err
	}
	walked, giveUp, err := n.host.Snapshot(m.slots, t)
	if errors.Is(err, keyspace.ErrSnapshotOpen) {
		return errMoveLater
	} else if err != nil {
		return err
	}
	m.walked, m.endWalk, m.follows = walked, giveUp, true
	n.mark(m.record, moveSnapshot, "")
	return nil
}

// follow adds a change to the tail.
func (m *sentMove) follow(cmd *command.Command, args [][]byte) {
	if cmd == nil {
		m.giveUp(fmt.Errorf("the target cannot be told of the command %.100q", args[0]))
		return
	}
	if cmd.Has(command.PubSub) {
		return
	}
	keys := cmd.InSlots(nil, args)
	in := slices.DeleteFunc(slices.Clone(keys), func(key []byte) bool { return !m.moving[slot.Of(key)] })
	switch {
	case len(in) == 0:
		return
	case len(in) < len(keys): // a DEL of this server's own: no other command has keys of several slots
		args = append([][]byte{args[0]}, in...)
	}
	if !m.tail.add(args) {
		m.giveUp(errMoveChased)
	}
}

// add returns false if too much waits already.
func (t *moveTail) add(args [][]byte) bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.buf = resp.AppendCommand(t.buf, args...)
	return len(t.buf) < tailMost
}

func (t *moveTail) take() []byte {
	t.mu.Lock()
	defer t.mu.Unlock()
	buf := t.buf
	t.buf = nil
	return buf
}

// handOver holds the slots, sends the rest, and has the target take them.
func (m *sentMove) handOver(ctx context.Context, t *moveTarget) error {
	soon, cancel := context.WithTimeoutCause(ctx, holdWithin, errLogSilent)
	defer cancel()
	if err := m.prepareHandover(soon); err != nil {
		return err
	}
	var led uint64
	if m.byLog {
		var err error
		if led, err = m.announce(soon, t); err != nil {
			return err
		}
	}
	if _, _, err := t.follow(soon, m.tail.take()); err != nil { // the changes since then, or clients would wait for them
		return err
	}
	if err := m.whenPossible(soon, m.hold); err != nil {
		return err
	}
	ctx, cancel = context.WithTimeout(ctx, takeAnswerMost) // clients wait from here on
	defer cancel()
	epoch, replicas, err := t.follow(ctx, m.tail.take())
	if err != nil {
		return err
	}
	if m.byLog {
		return m.handOverByLog(ctx, t, led, replicas)
	}
	return m.handOverByEpoch(ctx, t, epoch, replicas)
}

// hold makes clients wait for these slots.
func (m *sentMove) hold() error {
	n := m.node
	if n.host.Paused() || n.HandingOver(n.now()) {
		return errMoveLater
	}
	switch {
	case m.byLog && !n.AwaitsLog():
		return errLogRefuses
	case m.byLog && !n.HearsLog():
		return errMoveLater
	}
	slots := m.slots
	if failpoint.Made(failpoint.OpenHold) {
		slots = nil
	}
	m.held, m.follows = n.holdSlots(slots, m.to), false
	n.mark(m.record, moveHandover, "")
	return nil
}

// release lets clients go on that wait for the slots.
func (m *sentMove) release() {
	if m.held != nil {
		m.node.releaseHeld(m.held)
		m.held = nil
	}
}

// ended settles who has the slots, and begins the next move.
func (m *sentMove) ended(err error) {
	n := m.node
	if n.loop.Stopped {
		return
	}
	if m.follows = false; m.endWalk != nil {
		m.endWalk()
	}
	if err == nil && !m.slotsLeft() {
		n.YieldSlots(m.slots, m.to, m.taking)
		if !m.byLog && !m.slotsLeft() {
			err = errMoveOverridden
		}
	}
	n.step()
	n.releaseSlots()
	m.release()
	if m.byLog && n.AwaitsLog() && n.moves.question == nil {
		n.ask(&question{decided: make(chan struct{})}) // the target may wait for the word of the log
	}
	n.moves.queue = slices.DeleteFunc(n.moves.queue, func(other *sentMove) bool { return other == m })
	switch log := n.log.Info().Str("slots", m.record.slots).Str("target", m.to); {
	case err == nil:
		n.mark(m.record, moveSuccess, "")
		log.Msg("Slots have moved to another master")
	case errors.Is(err, errMoveCancelled):
		n.mark(m.record, moveCancelled, "")
		log.Msg("A move of slots was cancelled")
	case m.retry(err):
		n.mark(m.record, moveWaits, err.Error())
		log.Err(err).Msg("Retrying a slot migration")
	default:
		n.mark(m.record, moveFailed, err.Error())
		log.Err(err).Msg("Slots could not be moved and stay here")
	}
	n.nextMove()
}

// moveTarget is the connection to the target.
type moveTarget struct{ *client.Conn }

// What the target executes between the two has no reply.
var (
	replyOff = resp.AppendCommandString(nil, "CLIENT", "REPLY", "OFF")
	replyOn  = resp.AppendCommandString(nil, "CLIENT", "REPLY", "ON")
)

// Write sends commands. The target may take long for all of them, but not for some.
func (t *moveTarget) Write(p []byte) (n int, err error) {
	const some = 64 << 10
	for n < len(p) && err == nil {
		if err = t.NetConn().SetWriteDeadline(time.Now().Add(moveSilence)); err != nil {
			break
		}
		var done int
		done, err = t.NetConn().Write(p[n:min(len(p), n+some)])
		n += done
	}
	if err != nil {
		err = fmt.Errorf("the target cannot be written to: %w", err)
	}
	return n, err
}

// begin names the move. A target that was no shard until now may have to hear first that it is one.
func (t *moveTarget) begin(ctx context.Context, name, from, slots string) error {
	for {
		v, err := t.Do(ctx, "CLUSTER", "RECEIVESLOTS", "BEGIN", name, from, slots)
		if v.Err() == nil || !strings.HasPrefix(v.Text(), "NOTYET") {
			return err
		}
		select {
		case <-time.After(movePause):
		case <-ctx.Done():
			return err
		}
	}
}

// catchUp sends changes, and waits up to moveSilence until the target has replicated and persisted them. It waits
// in steps, because the target's replicas may change.
func (t *moveTarget) catchUp(ctx context.Context, changes []byte) error {
	for began := time.Now(); ; changes = nil {
		_, replicas, err := t.follow(ctx, changes)
		if err == nil {
			err = t.copied(ctx, replicas, copiesWait)
		}
		if !errors.Is(err, errMoveCopies) && !errors.Is(err, errMoveDisk) || time.Since(began) >= moveSilence {
			return err
		}
	}
}

// copied waits until the target's replicas and its append-only file have everything that was sent: one of
// them may have to lead the next moment, and keys that were safe here must not depend on its power.
func (t *moveTarget) copied(ctx context.Context, replicas int, patience time.Duration) error {
	ctx, cancel := context.WithTimeout(ctx, moveSilence)
	defer cancel()
	v, err := t.Do(ctx, "CLUSTER", "RECEIVESLOTS", "FLUSH", patience.Milliseconds())
	switch {
	case err != nil && v.Err() == nil: // an older target does not know the word
		return err
	case len(v.Array) > 0 && v.Array[0].Int == 0:
		return errMoveDisk
	case replicas == 0 || failpoint.Made(failpoint.BareTarget):
		return nil
	}
	v, err = t.Do(ctx, "WAIT", replicas, patience.Milliseconds())
	if err == nil && int(v.Int) < replicas {
		err = errMoveCopies
	}
	return err
}

// follow has the target execute changes, and returns the highest epoch that it knows, and how many
// replicas it has.
func (t *moveTarget) follow(ctx context.Context, changes []byte) (epoch uint64, replicas int, err error) {
	for _, p := range [][]byte{replyOff, changes, replyOn} {
		if _, err := t.Write(p); err != nil {
			return 0, 0, err
		}
	}
	ctx, cancel := context.WithTimeout(ctx, moveSilence)
	defer cancel()
	if err := errors.Join(t.Send("CLUSTER", "RECEIVESLOTS", "STATE"), t.Flush(ctx)); err != nil {
		return 0, 0, err
	}
	if _, err := t.Receive(ctx); err != nil { // to replyOn
		return 0, 0, err
	}
	v, err := t.Receive(ctx)
	if err != nil {
		return 0, 0, fmt.Errorf("the target answers: %w", err)
	}
	if len(v.Array) != 2 {
		return 0, 0, errors.New("the target does not say how it is")
	}
	return uint64(v.Array[0].Int), int(v.Array[1].Int), nil
}
