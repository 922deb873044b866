package cluster

import (
	"slices"
	"testing"

	"github.com/vedette-ha/vedette/server/cluster/wire"
)

// When all pods restart with new IP addresses, a replica may reach its master by hostname before the
// master pings it. Replication must move to the new address too.
func TestReplicaFollowsMasterReachedByHostname(t *testing.T) {
	w := newSimulation(t, 1, 6)
	w.bootstrap(3)
	master, replica := w.nodes[0], w.nodes[3]
	known := replica.self.Master
	pong := master.heartbeat(wire.Pong, true)
	pong.IP, known.outbound.remote = "", "10.0.9.9"
	for _, want := range []bool{true, false} { // only the change restarts replication
		replica.Received(known.outbound, pong, w.now)
		follows := slices.ContainsFunc(replica.Take(), func(a Action) bool { f, ok := a.(Follow); return ok && f.Master.IP == "10.0.9.9" })
		if follows != want {
			t.Errorf("Follow emitted: %t, want %t", follows, want)
		}
	}
}
