package failover

import (
	"slices"
	"strings"
	"testing"
)

func TestDeprecatedViewsFollowTheMachine(t *testing.T) {
	for priority, next := range map[int]Addr{0: {}, 100: addr2} {
		b := newFixture(t, nil)
		b.commit(formCommand("m", addr1, addr2))
		b.step(Quorum{At: b.now, Formed: true, Leader: "s1", Voters: []string{"s1"}, Strangers: []string{"10.0.0.9:26379"}})
		node := Node{Master: "m", Addr: addr2}
		b.step(LinkUp{At: b.now, Node: node})
		b.step(PingReply{At: b.now, Node: node, Reply: ReplyPong})
		b.step(InfoReply{At: b.now, Node: node, Info: Info{RunID: "r2", Role: RoleSlave, MasterAddr: addr1,
			MasterLinkUp: true, Priority: priority, Offset: 42, Expiring: 1}})

		if o := b.m.Outlook(b.now, "m"); o.Next != next || (o.Unfit[addr2] != "") != next.IsZero() {
			t.Errorf("priority %d: Outlook = %+v, want Next = %v", priority, o, next)
		}
		obstacles := b.m.Obstacles(b.now, "m")
		if slices.ContainsFunc(obstacles, func(o Obstacle) bool { return o.Code == "NOGOODSLAVE" }) != next.IsZero() {
			t.Errorf("priority %d: Obstacles = %+v", priority, obstacles)
		}
		reason, _ := b.m.Why(b.now, "m")
		for addr, lines := range map[string][]string{addr1.String(): reason, addr2.String(): b.m.Expiring("m"), "10.0.0.9": b.m.Unproven()} {
			if !strings.Contains(strings.Join(lines, "\n"), addr) {
				t.Errorf("%q does not mention %s", lines, addr)
			}
		}
		if _, ok := b.m.Why(b.now, "unknown"); ok {
			t.Error("Why accepts an unknown master")
		}
	}
}
