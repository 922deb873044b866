package node

import (
	"testing"
	"testing/synctest"
)

// A promoted replica deletes the keys of a slot that its master migrated away atomically, unless a
// key-by-key migration of that slot has begun since.
func TestKeyByKeyMigrationClearsExportMark(t *testing.T) {
	for name, open := range map[string]func(*Node){
		"Vedette master": func(n *Node) { n.Hear(migratingMessage(15495, idB)) },
		"Valkey master":  func(n *Node) { n.replicatedSetSlot([][]byte{[]byte("15495"), []byte("MIGRATING"), []byte(idB)}) },
	} {
		synctest.Test(t, func(t *testing.T) {
			h := newFakeHost(t, idA1, false)
			h.set("{a}1")
			if h.n.Hear(exportPrefix + "15495"); len(h.n.leftoverSlots()) != 1 {
				t.Fatal("the exported slot would be kept")
			}
			if open(h.n); len(h.n.leftoverSlots()) != 0 {
				t.Errorf("%s: the remaining keys would be deleted", name)
			}
		})
	}
}
