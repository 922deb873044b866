package node

import (
	"fmt"
	"testing"
	"testing/synctest"
)

// The Raft log gives slots to a target only in the epoch that it named in reply to AWAIT. So as long as that epoch
// is current, the target must hold the keys, whenever another migration gives it a new one.
func TestTargetHoldsKeysInPromisedEpoch(t *testing.T) {
	for at := range 4 {
		synctest.Test(t, func(t *testing.T) {
			h := newFakeHost(t, idA, true)
			source, sentinel := h.client(), h.client()
			sentinel.want(h.lead(1, "0-8191"), "+OK")
			for i, step := range []func(){
				func() { source.want("RECEIVESLOTS BEGIN name "+idB+" 9000", "+OK") },
				func() { source.send(fmt.Sprint("RECEIVESLOTS AWAIT ", logEpoch(2))) },
				h.settle,
				h.settle,
			} {
				if i == at {
					sentinel.send(h.lead(3, "0-8191"))
				}
				step()
			}
			promised := source.reply() == fmt.Sprint(":", logEpoch(3))
			if holds := h.n.space.DB(0).IsStaged(9000); promised != holds {
				t.Fatalf("new epoch before step %d: promised %t, holds the keys %t", at, promised, holds)
			}
			if !promised {
				source.want("RECEIVESLOTS STATE", "-ERR The keys did not arrive")
			}
		})
	}
}
