package failover

import "testing"

// A sentinel that starts after the master's pod is gone never learns its address. It votes only if the
// replicas have lost the master too: otherwise its own resolver is at fault.
func TestUnresolvedMasterIsDownIfReplicasLostIt(t *testing.T) {
	for _, tc := range []struct {
		linksUp  [2]bool
		abstains bool
	}{{[2]bool{false, false}, false}, {[2]bool{false, true}, true}, {[2]bool{true, true}, true}} {
		b := newFixture(t, nil)
		replicas := []Addr{addr2, {Host: "10.0.0.3", Port: 6379}}
		b.commit(formCommand("m", addr1, replicas...))
		b.step(LinkDown{At: b.now, Node: Node{Master: "m", Addr: addr1}, Fault: FaultName})
		b.runFor(2 * DefaultDownAfter)
		for i, addr := range replicas {
			node := Node{Master: "m", Addr: addr}
			b.step(LinkUp{At: b.now, Node: node}).step(PingReply{At: b.now, Node: node, Reply: ReplyPong})
			b.step(InfoReply{At: b.now, Node: node, Info: Info{Role: RoleSlave, MasterAddr: addr1, MasterLinkUp: tc.linksUp[i]}})
		}
		if got := b.m.watch("m").Abstains(); got != tc.abstains {
			t.Errorf("replication links up %v: abstains %t, want %t", tc.linksUp, got, tc.abstains)
		}
	}
}
