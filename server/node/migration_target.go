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

// Arrival is the target side of an atomic slot migration. The source connects as a client and writes
// keys into staged slots, which are hidden from clients on this node and on its replicas. If the
// connection closes before the handover, the keys are deleted.
type Arrival struct {
	record      *migrationRecord
	slots       []int
	slotSet     [cluster.Slots]bool // slots as a lookup table
	from        string              // source node ID
	lastStateAt time.Duration       // monotonic time of the last RECEIVESLOTS STATE reply
	err         error               // first error; if set, the imported keys are incomplete
	taken       bool
	// promised is true once the replicas were told the epoch in which this node will claim the imported
	// slots.
	promised bool
	// sourceEpoch is the config epoch of the migration source, from RECEIVESLOTS AWAIT. It is 0 before
	// that command.
	sourceEpoch uint64
}

// CLUSTER RECEIVESLOTS BEGIN name source-id slots | STATE | FLUSH milliseconds | PROMISE epoch | TAKE
// epoch | AWAIT epoch
//
// FLUSH replies once the received writes are fsynced to the AOF, or on timeout. In an unsupervised
// cluster, PROMISE replicates the handover epoch and TAKE then claims the slots. Under supervision,
// AWAIT announces that the source will ask the sentinels to commit.
func (n *Node) cmdReceiveSlots(ctx *command.Ctx) error {
	c := clientOf(ctx)
	r := c.InCluster().Receives
	switch subcommand := ctx.Args[2]; {
	case !c.MayWait():
		return resp.Errorf("ERR Slot migration requires a dedicated connection")
	case resp.Is(subcommand, "BEGIN") && len(ctx.Args) == 6:
		return n.beginReceiving(ctx, c)
	case r == nil:
		return resp.Errorf("ERR No slot migration is in progress on this connection")
	case resp.Is(subcommand, "STATE") && len(ctx.Args) == 3:
		if err := r.err; err != nil {
			return importFailedReply(err)
		}
		replicas, err := n.replicasToAwait(targetReplicaDown)
		if err != nil {
			return asErrorReply(err)
		}
		// Ping the other masters now. Before this node takes the imported slots (RECEIVESLOTS TAKE), a
		// majority of the masters must have recently confirmed the slots that it already owns.
		n.Endorsed()
		r.lastStateAt = n.loop.Mono()
		c.AwaitCopies() // all in-sync replicas need the keys before the handover
		ctx.Out.Array(2)
		ctx.Out.Int(int64(n.HighestEpoch()))
		ctx.Out.Int(int64(replicas))
		return nil
	case resp.Is(subcommand, "FLUSH") && len(ctx.Args) == 4:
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
			return importFailedReply(r.err)
		case resp.Is(subcommand, "PROMISE"):
			r.promised = true
			n.propagatePromise(c, epoch)
			ctx.Out.Status("OK")
			return nil
		case resp.Is(subcommand, "TAKE"):
			if err := n.takeSlots(ctx.Out, c, epoch); err != nil {
				// Write the error reply directly, so that the source may retry the transfer of
				// ownership. Returning the error would fail the whole migration.
				ctx.Out.Error(err.Error())
			}
			return nil
		case resp.Is(subcommand, "AWAIT"):
			return n.awaitSlots(ctx.Out, c, epoch)
		}
	}
	return resp.ErrSyntax
}

// Error formats for a migration that is blocked by a failed replica.
const (
	targetReplicaDown = "The target's replica %s is down, and could be promoted without the keys. Start it, or CLUSTER FORGET it"
	sourceReplicaDown = "The source's replica %s is down, and could be promoted with stale keys. Start it, or CLUSTER FORGET it"
)

// replicasToAwait returns how many replicas must acknowledge a migration. A disconnected replica
// counts, because it could be promoted. In no-loss mode (synchronous replication) only in-sync replicas
// are promoted, and RECEIVESLOTS STATE already waits for those.
func (n *Node) replicasToAwait(downFormat string) (int, error) {
	online := n.repl.AckedBy(0)
	known := slices.DeleteFunc(n.Replicas(n.Myself()), func(r *cluster.Node) bool { return r.Flags&cluster.NoFailover != 0 })
	switch {
	case n.repl.Keeping():
		return min(online, len(n.repl.AwaitedReplicas())), nil
	case online >= len(known): // ignore extra unresponsive connections left by a replica that changed address
		return max(len(known), min(online, n.repl.GoodReplicas(n.loop.Now()))), nil
	}
	for _, r := range known {
		if r.Flags&cluster.Failed != 0 {
			return 0, fmt.Errorf(downFormat, r.ID)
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
		return resp.Errorf("ERR A slot migration is already in progress on this connection")
	}
	if err := n.CanReceive(slots, from); err != nil {
		return migrationErrorReply(err)
	}
	if err := n.checkMayMoveSlots(); err != nil {
		return migrationErrorReply(err)
	}
	if !n.Endorsed() {
		return errTargetDisputed
	}
	r := &Arrival{slots: slots, from: from}
	for _, slot := range slots {
		if db.IsStaged(slot) {
			return resp.Errorf("NOTYET Slot %d still has keys from an earlier attempt", slot)
		}
		if db.SlotLen(slot) > 0 {
			return resp.Errorf("ERR Slot %d already has keys on the target", slot)
		}
		r.slotSet[slot] = true
	}
	for _, slot := range slots {
		db.StageSlot(slot)
	}
	n.propagateSlots(stagedPrefix, slots)
	r.record = n.recordMigration(migrationRecord{name: string(ctx.Args[3]), slots: formatSlotRanges(slots), source: from, target: n.Myself().ID})
	n.setState(r.record, stateSnapshot, "")
	n.migration.incoming = append(n.migration.incoming, r)
	c.InCluster().Receives = r
	ctx.Out.Status("OK")
	return nil
}

// Fail records the first error of the import. The source receives it in reply to its next request.
func (r *Arrival) Fail(err error) {
	if r.err == nil {
		r.err = err
	}
}

// importFailedReply returns the error reply that reports a failed import to the source.
func importFailedReply(err error) error {
	return resp.Errorf("ERR Key import failed: %s", strings.TrimPrefix(err.Error(), "ERR "))
}

// asErrorReply converts err to an error reply, unless it already is one.
func asErrorReply(err error) error {
	if reply := (*resp.Error)(nil); errors.As(err, &reply) {
		return reply
	}
	return resp.Errorf("ERR %s", err)
}

// checkRequest returns an error if the import has failed or q has a key outside the migrating slots.
func (r *Arrival) checkRequest(q *Request) error {
	if r.err != nil {
		return asErrorReply(r.err)
	}
	for _, key := range q.Words {
		if !r.slotSet[slot.Of(key)] {
			return resp.Errorf("ERR Slot %d is not part of this migration", slot.Of(key))
		}
	}
	return nil
}

// takeSlots handles RECEIVESLOTS TAKE: it claims the slots and replies once nodes.conf is saved.
func (n *Node) takeSlots(o *resp.Writer, c Client, epoch uint64) error {
	r := c.InCluster().Receives
	switch {
	case r.taken:
		return resp.Errorf("ERR The slots have already been handed over")
	case n.overridesExport(epoch):
		return resp.Errorf("ERR The target is handing over other slots. Try again")
	case n.loop.Mono()-r.lastStateAt > takeWindow:
		return resp.Errorf("ERR The handover window has expired: the last STATE request was %v ago", n.loop.Mono()-r.lastStateAt)
	case !n.Endorsed():
		return errTargetDisputed
	}
	if err := n.ReceiveSlots(r.slots, r.from, epoch); err != nil {
		return migrationErrorReply(err)
	}
	r.taken = true
	n.setState(r.record, stateHandover, "")
	n.step()
	n.releaseSlots()
	n.revealWhenSaved(r)
	// If nodes.conf cannot be saved, ownership of the slots is undecided until the disk recovers.
	n.file.replyToSource(c, func() { o.Status("OK") })
	return nil
}

// overridesExport reports whether adopting epoch would win back slots that this node is migrating away.
// This node still claims those slots until the target replies. On losing them, the target would delete
// the writes that it has acknowledged since the handover.
func (n *Node) overridesExport(epoch uint64) bool {
	return slices.ContainsFunc(n.migration.queue, func(m *outgoingMigration) bool { return m.offeredEpoch != 0 && epoch >= m.offeredEpoch })
}

// revealWhenSaved makes the imported keys visible to clients once nodes.conf records the new ownership.
// After a crash before that point, the source still owns the slots.
func (n *Node) revealWhenSaved(r *Arrival) {
	n.file.wait(n.file.idle, func(err error) {
		if err != nil {
			n.revealWhenSaved(r)
			return
		}
		n.setState(r.record, stateSuccess, "")
		n.resolveStaged(r.slots)
		n.log.Info().Str("slots", r.record.slots).Str("source", r.from).Msg("Slots imported from another master")
	})
}

// SourceLeft must be called when the source's connection closes. It aborts an unfinished import.
func (n *Node) SourceLeft(r *Arrival) {
	if r.sourceEpoch != 0 {
		return // keep the imported keys until the sentinels decide who owns the slots
	}
	n.removeIncoming(r)
	if !r.taken && !n.loop.Stopped && !r.record.finished() {
		n.discard(r, errors.New("the source closed the migration connection"))
	}
}

// discard fails an incoming migration and deletes its keys. Further writes from the source are
// rejected.
func (n *Node) discard(r *Arrival, reason error) {
	n.removeIncoming(r)
	r.Fail(reason)
	n.setState(r.record, stateFailed, r.err.Error())
	n.migration.discarding++
	n.loop.After(0, func() {
		n.migration.discarding--
		n.resolveStaged(r.slots)
	})
}

var errTargetDisputed = resp.Errorf("NOTYET A majority of the masters has not confirmed the target's slot ownership")

var errTargetFull = errors.New("the target has reached maxmemory, and evicts no keys for a migration. Raise maxmemory, or migrate fewer slots")

// FreeMemory is called before keys are evicted. It fails the incoming migrations that have not begun to
// transfer slot ownership. It reports whether keys of failed imports or lost slots are being deleted,
// in which case eviction should wait.
func (n *Node) FreeMemory() bool {
	for _, r := range slices.Clone(n.migration.incoming) {
		if r.sourceEpoch == 0 && !r.promised && !r.taken {
			n.discard(r, errTargetFull)
		}
	}
	return n.migration.discarding > 0 || len(n.outdated) > 0
}

// Arriving reports whether a key is part of an incoming migration. Writing it causes no keyspace notification.
func (n *Node) Arriving(key []byte) bool {
	number := slot.Of(key)
	return n.space.DB(0).IsStaged(number) && !n.Held().Has(number)
}

func (n *Node) removeIncoming(r *Arrival) {
	n.migration.incoming = slices.DeleteFunc(n.migration.incoming, func(other *Arrival) bool { return other == r })
}

// resolveStaged makes the imported, still hidden keys visible in the slots that this node owns, and
// deletes them in the other slots. A replica leaves the deletion to its master.
func (n *Node) resolveStaged(slots []int) {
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
		n.propagateSlots(revealedPrefix, ours)
		n.Outdate(others)
		n.deleteSlots(others)
	}
}

// Staged returns the RDB aux fields that record which slots are MIGRATING or staged (being imported,
// with their keys hidden). On load, the field values are passed to [Node.Hear].
func (n *Node) Staged() (all []persist.Aux) {
	add := func(message string) {
		all = append(all, persist.Aux{Key: rdb.AuxIndex, Value: string(resp.AppendCommandString(nil, "PING", message))})
	}
	if slots := n.space.DB(0).StagedSlots(); len(slots) > 0 {
		add(stagedPrefix + cluster.FormatSlots(slots))
	}
	for _, slot := range slices.Sorted(maps.Keys(n.migrating)) {
		add(migratingMessage(slot, n.migrating[slot]))
	}
	return all
}
