package node

import (
	"fmt"
	"testing"
	"testing/synctest"
)

// The sentinels assign slots to a migration target only in the config epoch that it returned from
// RECEIVESLOTS AWAIT. The target must keep the imported keys while that epoch is current, no matter at
// which step a concurrent migration changes its epoch.
func TestTargetHoldsKeysInPromisedEpoch(t *testing.T) {
	for at := range 4 {
		synctest.Test(t, func(t *testing.T) {
			h := newFakeHost(t, idA, true)
			source, sentinel := h.client(), h.client()
			sentinel.want(h.leadCommand(1, "0-8191"), "+OK")
			for i, step := range []func(){
				func() { source.want("RECEIVESLOTS BEGIN name "+idB+" 9000", "+OK") },
				func() { source.send(fmt.Sprint("RECEIVESLOTS AWAIT ", assignedEpoch(2))) },
				h.settle,
				h.settle,
			} {
				if i == at {
					sentinel.send(h.leadCommand(3, "0-8191"))
				}
				step()
			}
			promised := source.reply() == fmt.Sprint(":", assignedEpoch(3))
			if holds := h.n.space.DB(0).IsStaged(9000); promised != holds {
				t.Fatalf("new epoch before step %d: promised %t, holds the keys %t", at, promised, holds)
			}
			if !promised {
				source.want("RECEIVESLOTS STATE", "-ERR Key import failed")
			}
		})
	}
}
