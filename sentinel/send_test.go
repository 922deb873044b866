package sentinel

import (
	"context"
	"slices"
	"testing"
	"time"

	"github.com/vedette-ha/vedette/failover"
	"github.com/vedette-ha/vedette/internal/resp"
	"github.com/vedette-ha/vedette/sentinel/link"
)

// No command is dropped from a burst of commands that require leadership verification.
func TestBurstOfVerifiedCommands(t *testing.T) {
	// Commands per node. Each link can hold this many, but the sum over all nodes exceeds maxJobs, the
	// limit on background jobs.
	const perNode = link.MostPending - 10
	withEnv(t, func(w *testEnv) {
		var leader *testSentinel
		w.await(10*time.Second, "leader", func() bool {
			for _, x := range w.sentinels {
				if x.s.quorum.Status().Leader == x.s.id {
					leader = x
				}
			}
			return leader != nil
		})
		_ = leader.s.do(context.Background(), func(lp *loop) {
			for range perNode {
				for i, n := range w.set.nodes {
					cmd := []string{"SLAVEOF", w.set.nodes[0].ip, "6379"}
					if i == 0 {
						cmd = []string{"SLAVEOF", "NO", "ONE"}
					}
					lp.send(failover.Send{Node: failover.Node{Master: "m", Addr: addrOf(n.ip)}, Verify: true, Commands: [][]string{cmd}})
				}
			}
		})
		w.await(time.Second, "delivery of all commands", func() bool {
			w.set.mu.Lock()
			defer w.set.mu.Unlock()
			return !slices.ContainsFunc(w.set.nodes, func(n *fakeNode) bool { return len(n.replicaOfCalls) != perNode })
		})
	})
}

func TestFirstError(t *testing.T) {
	promote := [][]string{{"MULTI"}, {"SLAVEOF", "NO", "ONE"}, {"CONFIG", "REWRITE"}, {"EXEC"}}
	ok, fault := resp.Value{Kind: resp.KindStatus, Str: []byte("OK")}, resp.Value{Kind: resp.KindError, Str: []byte("ERR x")}
	exec := func(vs ...resp.Value) resp.Value { return resp.Value{Kind: resp.KindArray, Array: vs} }
	tests := []struct {
		name   string
		cmds   [][]string
		values []resp.Value
		want   string
	}{
		{"executed", promote, []resp.Value{ok, ok, ok, exec(ok, ok)}, ""},
		{"CONFIG REWRITE without a file", promote, []resp.Value{ok, ok, ok, exec(ok, fault)}, ""},
		{"SLAVEOF refused", promote, []resp.Value{ok, ok, ok, exec(fault, ok)}, "ERR x"},
		{"MULTI not allowed", promote, []resp.Value{fault, ok, ok, fault}, "ERR x"},
		{"EXEC aborted", promote, []resp.Value{ok, fault, ok, fault}, "ERR x"},
		{"one command", [][]string{{"SCRIPT", "KILL"}}, []resp.Value{fault}, "ERR x"},
	}
	for _, tt := range tests {
		t.Run(tt.name, func(t *testing.T) {
			if got := firstError(tt.cmds, tt.values); got != tt.want {
				t.Errorf("firstError = %q, want %q", got, tt.want)
			}
		})
	}
}
