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

// The keys of slots that another master took are hidden at once, and deleted little by little.
// Replicas hear of both in the replication stream, so whoever takes this server's place, this
// server after a restart too, finishes it.

const (
	// deleteSlice is how long keys of lost slots are deleted in one turn.
	deleteSlice = time.Millisecond
	// deleteAtOnce is how many of them are deleted between two looks at the clock.
	deleteAtOnce = 32
	// deletePause is how long to wait while writes are held back.
	deletePause = 10 * time.Millisecond
)

// deleteSlots begins to delete the keys of slots that another master took.
func (n *Node) deleteSlots(slots []int) {
	db := n.space.DB(0)
	for _, slot := range slots {
		if _, known := n.wasStaged[slot]; !known && !db.IsOutdated(slot) {
			n.wasStaged[slot] = db.IsStaged(slot)
		}
		db.OutdateSlot(slot)
	}
	n.untold = append(n.untold, slots...)
	goesOn := len(n.outdated) > 0
	if n.outdated = append(n.outdated, slots...); !goesOn && len(slots) > 0 {
		n.loop.After(0, n.deleteSome)
	}
}

// A PING in the replication stream and the append-only file can have a message that begins so, and
// names slots of which the keys are old, come from another node, or have come. Redis takes it for any
// other PING.
const (
	outdatedMark = "outdated slots "
	stagedMark   = "staged slots "
	shownMark    = "shown slots "
	promiseMark  = "slots that may be taken by epoch " // 7 0-99
	exportMark   = "exported slots "                   // their handover has begun
	ownerMark    = "slots owned by "                   // ID 7 0-99
)

// tellOutdated lets replicas hide the keys, too. Those that come later in the stream are new. It names the
// owners first: a replica that is promoted before it hears of them on the bus must not claim the empty slots.
func (n *Node) tellOutdated() {
	byOwner := map[string][]int{}
	for _, slot := range n.untold {
		if owner := n.Owner(slot); owner != nil && owner != n.Myself() {
			byOwner[owner.ID] = append(byOwner[owner.ID], slot)
		}
	}
	for _, id := range slices.Sorted(maps.Keys(byOwner)) {
		n.tellSlots(fmt.Sprintf("%s%s %d ", ownerMark, id, n.Node(id).ConfigEpoch), byOwner[id])
	}
	n.tellSlots(outdatedMark, n.untold)
	n.untold = nil
	clear(n.wasStaged)
}

// undoUntold reverts deleteSlots as far as it is not in the replication stream. A replica must be in the state that
// its offset implies, because it may continue with a partial resynchronization.
func (n *Node) undoUntold() {
	db := n.space.DB(0)
	for slot, staged := range n.wasStaged {
		if db.StageSlot(slot); !staged {
			db.ShowSlot(slot)
		}
	}
	n.untold = nil
	clear(n.wasStaged)
}

// leftBehind returns the slots whose keys the previous master has not deleted, although it has migrated them away,
// or their source has overridden its claim.
func (n *Node) leftBehind() (slots []int) {
	for slot := range cluster.Slots {
		if owner := n.Owner(slot); (n.exported.Has(slot) || n.imported.Has(slot)) && owner != nil && owner != n.Myself() && n.slotLen(slot) > 0 {
			slots = append(slots, slot)
		}
	}
	return slots
}

// importSettles is how long after an import a connected replica would have heard that the source has overridden it.
const importSettles = time.Minute

// settleImports forgets imports that can no longer be overridden.
func (n *Node) settleImports() {
	switch {
	case n.importedAt.IsZero():
	case !n.Up() || n.repl.LinkState() != replication.LinkConnected:
		n.importedAt = n.loop.Now()
	case n.loop.Now().Sub(n.importedAt) > importSettles:
		n.imported, n.importedAt = buswire.Slots{}, time.Time{}
	}
}

// tellPromise lets replicas know that slots may be ours by this epoch the next moment.
func (n *Node) tellPromise(c Client, epoch uint64) {
	n.tellSlots(promiseMark+strconv.FormatUint(epoch, 10)+" ", c.InCluster().Receives.slots)
	c.Wrote()
}

// Hear handles the message of a PING of our master, or of a file.
func (n *Node) Hear(message string) {
	if text, ok := strings.CutPrefix(message, migratingMark); ok {
		n.hearMigrating(text)
		return
	}
	if text, ok := strings.CutPrefix(message, promiseMark); ok {
		epoch, slots, _ := strings.Cut(text, " ")
		if by, err := strconv.ParseUint(epoch, 10, 63); err == nil {
			taken, _ := cluster.ParseSlots(slots)
			n.Promise(taken, by)
		}
		return
	}
	if text, ok := strings.CutPrefix(message, ownerMark); ok {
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
	for mark, change := range map[string]func(slot int){outdatedMark: outdate, exportMark: n.exported.Add, stagedMark: db.StageSlot, shownMark: show} {
		if text, ok := strings.CutPrefix(message, mark); ok {
			slots, _ := cluster.ParseSlots(text)
			for _, slot := range slots {
				change(slot)
			}
		}
	}
}

// deleteSome deletes as many of these keys as a turn has time for. Replicas delete them, too.
func (n *Node) deleteSome() {
	n.deleteOutdated()
	switch {
	case len(n.outdated) == 0:
	case !n.mayWrite():
		n.loop.After(deletePause, n.deleteSome)
	default:
		n.loop.After(deleteSlice, n.deleteSome) // half the time is for others
	}
}

// mayWrite reports whether the node may change the dataset and append to the replication stream.
func (n *Node) mayWrite() bool { return !n.host.Paused() && !n.rolePending }

// deleteOutdated does so, but not while writes are held back.
func (n *Node) deleteOutdated() {
	db := n.space.DB(0)
	if !n.mayWrite() {
		return
	}
	n.releaseSlots() // blocked clients get MOVED before their keys disappear
	n.tellOutdated()
	for more := n.loop.Within(deleteSlice); len(n.outdated) > 0 && more(); {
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
		db.SlotKeys(slot, deleteAtOnce, func(key []byte) { keys = append(keys, bytes.Clone(key)) })
		n.host.Delete(keys)
	}
}

// slotLen is how many keys a slot has here, without those that nobody sees.
func (n *Node) slotLen(slot int) int {
	if n.Outdated(slot) || n.space.DB(0).IsStaged(slot) {
		return 0
	}
	return n.space.DB(0).SlotLen(slot)
}
