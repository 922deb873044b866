package node

import (
	"bytes"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/vedette-ha/vedette/replication"
	"github.com/vedette-ha/vedette/server/cluster"
	buswire "github.com/vedette-ha/vedette/server/cluster/wire"
)

// When another master takes a slot, its local keys are hidden immediately and deleted incrementally.
// Both steps are propagated, so that a promoted replica or a restarted master can finish the deletion.

const (
	// deleteTimeSlice is the time budget for deleting the keys of lost slots in one event-loop
	// iteration.
	deleteTimeSlice = time.Millisecond
	// deleteBatchSize is the number of keys deleted between clock checks.
	deleteBatchSize = 32
	// deleteRetryDelay is the retry interval while writes are paused.
	deleteRetryDelay = 10 * time.Millisecond
)

// deleteSlots hides the keys of lost slots and schedules their incremental deletion.
func (n *Node) deleteSlots(slots []int) {
	db := n.space.DB(0)
	for _, slot := range slots {
		if _, known := n.wasStaged[slot]; !known && !db.IsOutdated(slot) {
			n.wasStaged[slot] = db.IsStaged(slot)
		}
		db.OutdateSlot(slot)
	}
	n.unpropagated = append(n.unpropagated, slots...)
	running := len(n.outdated) > 0
	if n.outdated = append(n.outdated, slots...); !running && len(slots) > 0 {
		n.loop.After(0, n.deleteStep)
	}
}

// Prefixes of the slot control messages in the replication stream and the AOF. The messages say that a
// slot's keys are to be deleted, are hidden during an import, are visible after an import, and so on.
// Each is sent as the argument of a PING, which Redis ignores.
const (
	outdatedPrefix = "outdated slots "
	stagedPrefix   = "staged slots "
	revealedPrefix = "shown slots "
	promisePrefix  = "slots that may be taken by epoch " // followed by an epoch and slots
	// exportPrefix is followed by the slots whose ownership the master has begun to transfer to a
	// migration target.
	exportPrefix = "exported slots "
	ownerPrefix  = "slots owned by " // followed by a node ID, an epoch and slots
)

// propagateOutdated tells the replicas to hide the existing keys of slots lost to another master; keys
// written later in the stream are valid. It sends the new owners first, so that a replica promoted
// before it learns them from the bus does not claim the empty slots.
func (n *Node) propagateOutdated() {
	byOwner := map[string][]int{}
	for _, slot := range n.unpropagated {
		if owner := n.Owner(slot); owner != nil && owner != n.Myself() {
			byOwner[owner.ID] = append(byOwner[owner.ID], slot)
		}
	}
	for _, id := range slices.Sorted(maps.Keys(byOwner)) {
		n.propagateSlots(fmt.Sprintf("%s%s %d ", ownerPrefix, id, n.Node(id).ConfigEpoch), byOwner[id])
	}
	n.propagateSlots(outdatedPrefix, n.unpropagated)
	n.unpropagated = nil
	clear(n.wasStaged)
}

// undoUnpropagated reverts the hiding of lost slots' keys (see deleteSlots) where that is not yet in
// the replication stream. A node that becomes a replica may do a partial resync, so its state must
// match its replication offset.
func (n *Node) undoUnpropagated() {
	db := n.space.DB(0)
	for slot, staged := range n.wasStaged {
		if db.StageSlot(slot); !staged {
			db.ShowSlot(slot)
		}
	}
	n.unpropagated = nil
	clear(n.wasStaged)
}

// leftoverSlots returns the slots whose keys the previous master should have deleted but did not: slots
// that it migrated away, and imported slots that the migration source took back.
func (n *Node) leftoverSlots() (slots []int) {
	for slot := range cluster.Slots {
		if owner := n.Owner(slot); (n.exported.Has(slot) || n.imported.Has(slot)) && owner != nil && owner != n.Myself() && n.slotLen(slot) > 0 {
			slots = append(slots, slot)
		}
	}
	return slots
}

// importGracePeriod is the time within which a connected replica would learn that the source reclaimed
// an imported slot.
const importGracePeriod = time.Minute

// expireImports forgets which slots our master imported recently, once the migration source can no
// longer take them back.
func (n *Node) expireImports() {
	switch {
	case n.importedAt.IsZero():
	case !n.Up() || n.repl.LinkState() != replication.LinkConnected:
		n.importedAt = n.loop.Now()
	case n.loop.Now().Sub(n.importedAt) > importGracePeriod:
		n.imported, n.importedAt = buswire.Slots{}, time.Time{}
	}
}

// propagatePromise tells the replicas that this master is about to claim the imported slots in the
// given epoch.
func (n *Node) propagatePromise(c Client, epoch uint64) {
	n.propagateSlots(promisePrefix+strconv.FormatUint(epoch, 10)+" ", c.InCluster().Receives.slots)
	c.Wrote()
}

// Hear applies a slot control message from a PING in the replication stream, the AOF or an RDB file.
func (n *Node) Hear(message string) {
	if text, ok := strings.CutPrefix(message, migratingPrefix); ok {
		n.applyMigratingMessage(text)
		return
	}
	if text, ok := strings.CutPrefix(message, promisePrefix); ok {
		epoch, slots, _ := strings.Cut(text, " ")
		if by, err := strconv.ParseUint(epoch, 10, 63); err == nil {
			taken, _ := cluster.ParseSlots(slots)
			n.Promise(taken, by)
		}
		return
	}
	if text, ok := strings.CutPrefix(message, ownerPrefix); ok {
		var id, ranges string
		var epoch uint64
		if _, err := fmt.Sscan(text, &id, &epoch, &ranges); err == nil {
			slots, _ := cluster.ParseSlots(ranges)
			n.MasterYielded(slots, id, epoch)
		}
		return
	}
	db := n.space.DB(0)
	outdate := func(slot int) { db.OutdateSlot(slot); n.exported.Remove(slot); n.imported.Remove(slot) }
	show := func(slot int) { db.ShowSlot(slot); n.imported.Add(slot); n.importedAt = n.loop.Now() }
	for prefix, change := range map[string]func(slot int){outdatedPrefix: outdate, exportPrefix: n.exported.Add, stagedPrefix: db.StageSlot, revealedPrefix: show} {
		if text, ok := strings.CutPrefix(message, prefix); ok {
			slots, _ := cluster.ParseSlots(text)
			for _, slot := range slots {
				change(slot)
			}
		}
	}
}

// deleteStep runs deleteOutdated and reschedules itself until all keys of lost slots are deleted.
func (n *Node) deleteStep() {
	n.deleteOutdated()
	switch {
	case len(n.outdated) == 0:
	case !n.mayWrite():
		n.loop.After(deleteRetryDelay, n.deleteStep)
	default:
		n.loop.After(deleteTimeSlice, n.deleteStep) // use at most half of the event loop's time
	}
}

// mayWrite reports whether the node may change the dataset and append to the replication stream.
func (n *Node) mayWrite() bool { return !n.host.Paused() && !n.rolePending }

// deleteOutdated deletes keys of lost slots for up to deleteTimeSlice and propagates the deletions. It
// does nothing while writes are paused.
func (n *Node) deleteOutdated() {
	db := n.space.DB(0)
	if !n.mayWrite() {
		return
	}
	n.releaseSlots() // blocked clients get MOVED before their keys disappear
	n.propagateOutdated()
	for more := n.loop.Within(deleteTimeSlice); len(n.outdated) > 0 && more(); {
		slot := n.outdated[0]
		if !n.Outdated(slot) || db.SlotLen(slot) == 0 {
			n.Deleted(slot)
			n.outdated = n.outdated[1:]
			continue
		}
		if !db.ListSlots(more) {
			break
		}
		var keys [][]byte
		db.SlotKeys(slot, deleteBatchSize, func(key []byte) { keys = append(keys, bytes.Clone(key)) })
		n.host.Delete(keys)
	}
}

// slotLen returns the number of keys in slot that clients can see. It is 0 while the slot is being
// imported atomically, or emptied after another master took it.
func (n *Node) slotLen(slot int) int {
	if n.Outdated(slot) || n.space.DB(0).IsStaged(slot) {
		return 0
	}
	return n.space.DB(0).SlotLen(slot)
}
