package node

import (
	"net"
	"testing"
	"testing/synctest"

	"github.com/vedette-ha/vedette/replication"
)

// beginLoad completes the replica's handshake with a full sync, leaving it in the loading state.
func (h *fakeHost) beginLoad() *replication.FullSync {
	conn, _ := net.Pipe()
	full := &replication.FullSync{Conn: &replication.MasterConn{Conn: conn}, ReplID: replication.NewReplID(), Offset: 100}
	for _, a := range h.actions {
		if c, ok := a.(replication.Connect); ok {
			h.n.repl.Attempted(c.Attempt, replication.Outcome{Full: full}, nil, h.n.loop.Now())
		}
	}
	h.Replicate()
	h.actions = nil
	return full
}

func TestRoleChangeWaitsForLoad(t *testing.T) {
	for _, tc := range []struct {
		commands   []string
		masterPort int
	}{
		{[]string{"REPLICATE " + idB}, 7001},
		{[]string{"REPLICATE " + idB, "REPLICATE " + idA}, 7000},
		{[]string{"FAILOVER TAKEOVER"}, 0},
		{[]string{"REPLICATE " + idB, "REPLICATE " + idA, "FAILOVER TAKEOVER"}, 0},
	} {
		synctest.Test(t, func(t *testing.T) {
			h := newFakeHost(t, idA1, false)
			c, repl := h.client(), h.n.repl
			c.want("REPLICATE "+idA, "+OK")
			full := h.beginLoad()
			for _, line := range tc.commands {
				c.want(line, "+OK")
			}
			if !repl.Loads() || len(h.actions) > 0 {
				t.Fatalf("%q during the load: %v", tc.commands, h.actions)
			}
			c.want("RESET", "-LOADING")
			repl.Loaded(full, nil, h.n.loop.Now())
			h.settle()
			if _, port := repl.Master(); port != tc.masterPort || !repl.Dataset().Chain.Has(string(full.ReplID)) {
				t.Errorf("%q: master port %d, dataset %s", tc.commands, port, repl.Dataset())
			}
		})
	}
}
