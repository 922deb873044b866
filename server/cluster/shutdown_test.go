package cluster

import (
	"testing"
	"time"
)

// A master that shuts down gracefully fails over before it exits. If its replica does not support that
// (as with Redis), the failover still happens without waiting for the node timeout.
func TestFailoverOnShutdown(t *testing.T) {
	for _, supported := range []bool{true, false} {
		w := newSimulation(t, 1, 6)
		w.bootstrap(3)
		master, replica := w.nodes[0], w.nodes[3]
		began := w.now
		if !supported {
			master.Node(replica.id).Flags &^= Extends
		}
		master.Leave(w.now)
		master.runActions()
		for master.HandingOver(w.now) {
			w.run(10 * time.Millisecond)
		}
		if replica.self.IsMaster() != supported {
			w.failf("failover request supported: %v; replica promoted: %v", supported, !supported)
		}
		master.Farewell()
		master.runActions()
		master.crash()
		for !replica.self.IsMaster() || !replica.Up() {
			if w.run(10 * time.Millisecond); w.now.Sub(began) > simNodeTimeout/2 {
				w.failf("failover request supported: %v; the slots are not served", supported)
			}
		}
	}
}
