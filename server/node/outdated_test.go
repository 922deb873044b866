package node

import (
	"testing"
	"testing/synctest"
)

func TestReplicaUndoesUnreplicatedDeletion(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h := newFakeHost(t, idA, false)
		db := h.n.space.DB(0)
		db.StageSlot(9000)
		// Discard the slot's imported keys, as a node does when it restarts during a migration.
		h.n.resolveStaged([]int{9000})
		h.n.becomeReplicaOf(h.n.Node(idA1))
		h.settle()
		if !db.IsStaged(9000) || len(h.stream) > 0 {
			t.Errorf("staged: %v, stream: %q", db.IsStaged(9000), h.stream)
		}
	})
}
