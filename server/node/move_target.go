package node

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/vedette-ha/vedette/internal/encoding/rdb"
	"github.com/vedette-ha/vedette/internal/resp"
	"github.com/vedette-ha/vedette/internal/slot"
	"github.com/vedette-ha/vedette/server/cluster"
	"github.com/vedette-ha/vedette/server/command"
	"github.com/vedette-ha/vedette/server/persist"
)

// Arrival is a move of slots to here. The source is a client that writes keys of slots which are
// not ours yet: nobody sees them, and replicas know that, too. If its connection ends before the slots
// are ours, the keys are deleted.
type Arrival struct {
	record   *moveRecord
	slots    []int
	moving   [cluster.Slots]bool // the same
	from     string              // id of the source
	told     time.Duration       // when the source last heard of us, since the server started
	err      error               // why the keys here are not those of the source
	taken    bool
	promised bool   // the replicas were told that the slots may be taken
	asked    uint64 // the epoch in which the source asks the log to give us the slots; 0: it does not
}

// CLUSTER RECEIVESLOTS BEGIN name source-id slots | STATE | FLUSH milliseconds | PROMISE epoch | TAKE epoch | AWAIT epoch
//
// FLUSH answers when the append-only file has on disk what has come, or the time is up.
// Where votes decide, the replicas hear PROMISE, and then TAKE makes the slots ours. Where a log decides
// AWAIT says that it is asked.
func (n *Node) cmdReceiveSlots(ctx *command.Ctx) error {
	c := clientOf(ctx)
	r := c.InCluster().Receives
	switch word := ctx.Args[2]; {
	case !c.MayWait():
		return resp.Errorf("ERR A move of slots needs a connection of its own")
	case resp.Is(word, "BEGIN") && len(ctx.Args) == 6:
		return n.beginReceiving(ctx, c)
	case r == nil:
		return resp.Errorf("ERR No slots are moving here on this connection")
	case resp.Is(word, "STATE") && len(ctx.Args) == 3:
		if err := r.err; err != nil {
			return keysMissing(err)
		}
		replicas, err := n.replicasToAwait(targetReplicaDown)
		if err != nil {
			return refusedBy(err)
		}
		n.Endorsed() // renews the endorsements that TAKE needs
		r.told = n.loop.Mono()
		c.AwaitCopies() // all must have the keys before they can be ours
		ctx.Out.Array(2)
		ctx.Out.Int(int64(n.HighestEpoch()))
		ctx.Out.Int(int64(replicas))
		return nil
	case resp.Is(word, "FLUSH") && len(ctx.Args) == 4:
		timeout, err := ctx.TimeoutMillis(ctx.Args[3])
		if err != nil {
			return err
		}
		return c.AwaitDisk(timeout)
	case len(ctx.Args) == 4:
		epoch, err := epochArg(ctx.Args[3])
		switch {
		case err != nil:
			return err
		case r.err != nil:
			return keysMissing(r.err)
		case resp.Is(word, "PROMISE"):
			r.promised = true
			n.tellPromise(c, epoch)
			ctx.Out.Status("OK")
			return nil
		case resp.Is(word, "TAKE"):
			if err := n.takeSlots(ctx.Out, c, epoch); err != nil {
				ctx.Out.Error(err.Error()) // a returned error would fail the migration, but the source may offer again
			}
			return nil
		case resp.Is(word, "AWAIT"):
			return n.awaitSlots(ctx.Out, c, epoch)
		}
	}
	return resp.ErrSyntax
}

// The reasons why a migration needs a replica that is down.
const (
	targetReplicaDown = "The target's replica %s is down, and could be promoted without the keys. Start it, or CLUSTER FORGET it"
	sourceReplicaDown = "The source's replica %s is down, and could be promoted with stale keys. Start it, or CLUSTER FORGET it"
)

// replicasToAwait returns how many replicas must know of a migration. A disconnected one counts, because it could
// be promoted. In no-loss mode only in-sync replicas are promoted, and STATE waits for these.
func (n *Node) replicasToAwait(down string) (int, error) {
	online := n.repl.AckedBy(0)
	known := slices.DeleteFunc(n.Replicas(n.Myself()), func(r *cluster.Node) bool { return r.Flags&cluster.NoFailover != 0 })
	switch {
	case n.repl.Keeping():
		return online, nil
	case online >= len(known): // a silent connection beyond these is left over from a replica's former address
		return max(len(known), min(online, n.repl.GoodReplicas(n.loop.Now()))), nil
	}
	for _, r := range known {
		if r.Flags&cluster.Failed != 0 {
			return 0, fmt.Errorf(down, r.ID)
		}
	}
	return len(known), nil
}

func (n *Node) beginReceiving(ctx *command.Ctx, c Client) error {
	db := n.space.DB(0)
	from := string(ctx.Args[4])
	slots, err := cluster.ParseSlots(string(ctx.Args[5]))
	if err != nil {
		return errBadSlot
	}
	if c.InCluster().Receives != nil {
		return resp.Errorf("ERR Slots are moving here on this connection already")
	}
	if err := n.CanReceive(slots, from); err != nil {
		return moveRefused(err)
	}
	if n.repl.Gated() {
		return moveRefused(errMoveGated)
	}
	if !n.Endorsed() {
		return errTargetDisputed
	}
	r := &Arrival{slots: slots, from: from}
	for _, slot := range slots {
		if db.IsStaged(slot) {
			return resp.Errorf("NOTYET There are keys of slot %d already, from an earlier attempt", slot)
		}
		if db.SlotLen(slot) > 0 {
			return resp.Errorf("ERR There are keys of slot %d already", slot)
		}
		r.moving[slot] = true
	}
	for _, slot := range slots {
		db.StageSlot(slot)
	}
	n.tellSlots(stagedMark, slots)
	r.record = n.newMove(moveRecord{name: string(ctx.Args[3]), slots: moveRanges(slots), source: from, target: n.Myself().ID})
	n.mark(r.record, moveSnapshot, "")
	n.moves.received = append(n.moves.received, r)
	c.InCluster().Receives = r
	ctx.Out.Status("OK")
	return nil
}

// Fail remembers why the keys here are not those of the source: it hears of it with its next question.
func (r *Arrival) Fail(err error) {
	if r.err == nil {
		r.err = err
	}
}

// keysMissing is what the source hears when it asks how the keys are.
func keysMissing(err error) error {
	return resp.Errorf("ERR The keys did not arrive: %s", strings.TrimPrefix(err.Error(), "ERR "))
}

// refusedBy is an error as a reply, which it may be already.
func refusedBy(err error) error {
	if reply := (*resp.Error)(nil); errors.As(err, &reply) {
		return reply
	}
	return resp.Errorf("ERR %s", err)
}

// refusal is why the source may not run a command.
func (r *Arrival) refusal(q *Request) error {
	if r.err != nil {
		return refusedBy(r.err)
	}
	for _, key := range q.Words {
		if !r.moving[slot.Of(key)] {
			return resp.Errorf("ERR A key of slot %d comes with a move of other slots", slot.Of(key))
		}
	}
	return nil
}

// takeSlots makes the slots ours. The source hears of it when nodes.conf has it.
func (n *Node) takeSlots(o *resp.Writer, c Client, epoch uint64) error {
	r := c.InCluster().Receives
	switch {
	case r.taken:
		return resp.Errorf("ERR The slots have been taken")
	case n.overridesExport(epoch):
		return resp.Errorf("ERR The target is handing over other slots. Try again")
	case n.loop.Mono()-r.told > takeWithin:
		return resp.Errorf("ERR It is too late to take the slots: %v since the last question", n.loop.Mono()-r.told)
	case !n.Endorsed():
		return errTargetDisputed
	}
	if err := n.ReceiveSlots(r.slots, r.from, epoch); err != nil {
		return moveRefused(err)
	}
	r.taken = true
	n.mark(r.record, moveHandover, "")
	n.step()
	n.releaseSlots()
	n.whenSaved(r)
	n.file.answerSource(c, func() { o.Status("OK") }) // else nobody knows who has the slots until the disk works again
	return nil
}

// overridesExport reports whether adopting an epoch would win back slots that this node is handing over. It claims
// them until their target replies, and that target would delete the writes that it has acknowledged since.
func (n *Node) overridesExport(epoch uint64) bool {
	return slices.ContainsFunc(n.moves.queue, func(m *sentMove) bool { return m.taking != 0 && epoch >= m.taking })
}

// whenSaved shows the keys once nodes.conf says whose the slots are. After a crash before that, they are
// still the source's.
func (n *Node) whenSaved(r *Arrival) {
	n.file.wait(n.file.idle, func(err error) {
		if err != nil {
			n.whenSaved(r)
			return
		}
		n.mark(r.record, moveSuccess, "")
		n.settleStaged(r.slots)
		n.log.Info().Str("slots", r.record.slots).Str("source", r.from).Msg("Slots have moved here from another master")
	})
}

// SourceLeft follows the end of the connection that a move came on.
func (n *Node) SourceLeft(r *Arrival) {
	if r.asked != 0 {
		return // the log decides, not the source
	}
	n.endReceived(r)
	if !r.taken && !n.loop.Stopped && !r.record.over() {
		n.discard(r, errors.New("the source has ended the move"))
	}
}

// discard fails an incoming migration and deletes its keys. What the source still sends is refused.
func (n *Node) discard(r *Arrival, why error) {
	n.endReceived(r)
	r.Fail(why)
	n.mark(r.record, moveFailed, r.err.Error())
	n.moves.discarding++
	n.loop.After(0, func() {
		n.moves.discarding--
		n.settleStaged(r.slots)
	})
}

var errTargetDisputed = resp.Errorf("NOTYET A majority of the masters does not confirm the target's slots")

var errTargetFull = errors.New("the target has reached maxmemory, and evicts no keys for a migration. Raise maxmemory, or migrate fewer slots")

// FreeMemory is called before keys are evicted. It fails the incoming migrations whose handover has not begun, and
// reports whether hidden keys are being deleted, which eviction should wait for.
func (n *Node) FreeMemory() bool {
	for _, r := range slices.Clone(n.moves.received) {
		if r.asked == 0 && !r.promised && !r.taken {
			n.discard(r, errTargetFull)
		}
	}
	return n.moves.discarding > 0 || len(n.outdated) > 0
}

// Arriving reports whether a key is part of an incoming migration. Writing it causes no keyspace notification.
func (n *Node) Arriving(key []byte) bool {
	number := slot.Of(key)
	return n.space.DB(0).IsStaged(number) && !n.Held().Has(number)
}

func (n *Node) endReceived(r *Arrival) {
	n.moves.received = slices.DeleteFunc(n.moves.received, func(other *Arrival) bool { return other == r })
}

// settleStaged says what becomes of keys that have come for slots: they are ours with the slots, or they
// are deleted. A replica leaves that to its master.
func (n *Node) settleStaged(slots []int) {
	db := n.space.DB(0)
	var ours, others []int
	for _, slot := range slots {
		switch {
		case !db.IsStaged(slot):
		case n.Owner(slot) == n.Myself():
			ours = append(ours, slot)
			db.ShowSlot(slot)
		default:
			others = append(others, slot)
		}
	}
	if n.Myself().IsMaster() {
		n.tellSlots(shownMark, ours)
		n.Outdate(others)
		n.deleteSlots(others)
	}
}

// Staged returns what a snapshot records of staged and MIGRATING slots: commands for [Node.Hear].
func (n *Node) Staged() (all []persist.Aux) {
	add := func(message string) {
		all = append(all, persist.Aux{Key: rdb.AuxIndex, Value: string(resp.AppendCommandString(nil, "PING", message))})
	}
	if slots := n.space.DB(0).StagedSlots(); len(slots) > 0 {
		add(stagedMark + cluster.FormatSlots(slots))
	}
	for _, slot := range slices.Sorted(maps.Keys(n.migrating)) {
		add(migratingMessage(slot, n.migrating[slot]))
	}
	return all
}
