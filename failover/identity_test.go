package failover

import "testing"

// The target of a running failover is not reported as manually promoted.
func TestTargetIsNotManuallyPromoted(t *testing.T) {
	b := newFixture(t, nil)
	b.commit(formCommand("m", addr1, addr2))
	id := Node{Master: "m", Addr: addr2}
	for _, info := range []Info{{RunID: "r", Role: RoleSlave, MasterAddr: addr1}, {RunID: "r", Role: RoleMaster, Keys: 9}} {
		b.step(LinkUp{At: b.now, Node: id}).step(InfoReply{At: b.now, Node: id, Info: info})
	}
	if f := b.m.Facts(b.now, "m"); f.Replicas[0].Raised == 0 {
		t.Error("manual promotion not reported")
	}
	b.m.watch("m").Agreed.Claim = &Attempt{ID: 1, Step: StepSelected, Target: addr2, Manual: true}
	if f := b.m.Facts(b.now, "m"); f.Replicas[0].Raised != 0 {
		t.Error("failover target reported as manually promoted")
	}
}
