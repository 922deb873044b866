package node

import (
	"maps"
	"slices"
	"strconv"
	"strings"

	buswire "github.com/vedette-ha/vedette/server/cluster/wire"
)

// A master replicates which of its slots are MIGRATING, and to which node. A promoted replica then continues to reply
// ASK for keys that have moved, and knows that its remaining keys are the only copies.

// migratingPrefix starts a control message in a replicated PING. It is followed by the slot and the
// target's ID, which is empty if the slot is stable again.
const migratingPrefix = "migrating slot "

func migratingMessage(slot int, target string) string {
	return migratingPrefix + strconv.Itoa(slot) + " " + target
}

// replicateMigrating propagates the MIGRATING state of slot to the replicas if it has changed.
func (n *Node) replicateMigrating(slot int) {
	target := ""
	if to := n.Migrating(slot); to != nil {
		target = to.ID
	}
	if target != n.migrating[slot] && n.Myself().IsMaster() && n.mayWrite() {
		n.setMigrating(slot, target)
		n.host.Tell([]byte("PING"), []byte(migratingMessage(slot, target)))
	}
}

// replicateAllMigrating propagates the state changes that were caused by bus packets or made while
// writes were paused.
func (n *Node) replicateAllMigrating() {
	for _, slot := range slices.AppendSeq(n.MigratingSlots(), maps.Keys(n.migrating)) {
		n.replicateMigrating(slot)
	}
}

func (n *Node) setMigrating(slot int, target string) {
	// A promoted replica must not delete this slot's keys: in a key-by-key migration they may be the
	// only copies.
	n.exported.Remove(slot)
	n.imported.Remove(slot)
	if target == "" {
		delete(n.migrating, slot)
	} else {
		n.migrating[slot] = target
	}
}

// applyMigratingMessage applies the part of a control message after migratingPrefix.
func (n *Node) applyMigratingMessage(text string) {
	number, target, _ := strings.Cut(text, " ")
	if slot, err := slotArg([]byte(number)); err == nil {
		n.setMigrating(slot, target)
	}
}

// ResetMigrating forgets which slots are MIGRATING. Call it before loading a master's snapshot, which
// carries the current list.
func (n *Node) ResetMigrating() {
	clear(n.migrating)
	n.exported, n.imported = buswire.Slots{}, buswire.Slots{}
}

// resumeMigrating reopens the slots that the previous master was migrating.
func (n *Node) resumeMigrating() {
	for slot, id := range n.migrating {
		if to := n.Node(id); to != nil && to.Master != nil {
			id = to.Master.ID // the target has failed over, too
		}
		if n.VotesDecide() && id != n.Myself().ID {
			_ = n.SetMigrating(slot, id) // fails if the slot or the target is gone
		}
	}
}
