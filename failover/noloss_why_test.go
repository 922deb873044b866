package failover

import (
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/vedette-ha/vedette/failover/internal/clock"
	"github.com/vedette-ha/vedette/failover/internal/state"
	"github.com/vedette-ha/vedette/internal/diagnosis"
	"github.com/vedette-ha/vedette/internal/lineage"
	"github.com/vedette-ha/vedette/internal/lineage/generation"
)

// In no-loss mode, SENTINEL WHY names the replica missing from the in-sync set and suggests a remedy.
func TestWhyNamesOutOfSyncReplica(t *testing.T) {
	on := []Body{
		formCommand("m", addr1, addr2, addr3),
		Set{Name: "m", Edits: []Edit{{Option: "no-loss", Values: []string{"yes"}}}},
		state.StartTerm{Name: "m", Copy: copyA},
	}
	all := state.ChangeInSyncSet{Name: "m", Term: 1, Set: []Copy{copyA, copyB, copyC}}
	two := state.ChangeInSyncSet{Name: "m", Term: 1, Set: []Copy{copyA, copyB}}
	crashed := func(newest Addr) func(map[Addr]*Info) {
		return func(infos map[Addr]*Info) {
			for addr, info := range infos {
				info.NoLoss.Copy, info.NoLoss.Leads = "new"+addr.Host, false
				info.Dataset = lineage.Dataset{Chain: lineage.Root(strings.Repeat("a", 40)), Offset: 9, Written: 9}
			}
			infos[newest].Dataset.Offset, infos[newest].Dataset.Written = 20, 20
		}
	}
	for name, c := range map[string]struct {
		off  bool // no-loss mode is off in the replicated state
		set  *state.ChangeInSyncSet
		edit func(infos map[Addr]*Info)
		dead []Addr
		want string // expected substring; empty if no no-loss finding is expected

		replicaNewer bool
	}{
		"safe":         {set: &all},
		"back soon":    {set: &all, edit: func(i map[Addr]*Info) { i[addr3].MasterLinkUp = false }},
		"starting":     {want: "not active yet"},
		"replica down": {set: &two, dead: []Addr{addr3}, want: "The replica 10.0.0.3:6379 is not running: connection refused. If one more in-sync server"},
		"old version": {set: &two, edit: func(i map[Addr]*Info) { i[addr3].NoLoss = Standing{} },
			want: "The replica 10.0.0.3:6379 is not in the in-sync set: its version does not support no-loss mode."},
		"no link": {set: &two, edit: func(i map[Addr]*Info) { i[addr3].MasterLinkUp = false },
			want: "The replica 10.0.0.3:6379 is not in the in-sync set: it is disconnected from the master."},
		"behind": {set: &two, want: "The replica 10.0.0.3:6379 is not in the in-sync set: it lacks acknowledged writes."},
		"no permission": {set: &two, edit: func(i map[Addr]*Info) { i[addr3].NoLoss.On = false },
			want: "The replica 10.0.0.3:6379 is not in the in-sync set: it has not entered no-loss mode yet."},
		"no permission on the master": {edit: func(i map[Addr]*Info) { i[addr1].NoLoss.On = false },
			want: "The master has not entered no-loss mode yet."},
		"stuck": {set: &all, edit: func(i map[Addr]*Info) { i[addr1].NoLoss.Stuck = true },
			want: "Check the lag of each replica"},
		"other sentinels": {set: &all, edit: func(i map[Addr]*Info) { i[addr1].NoLoss.Term = generation.Size },
			want: "enabled by another sentinel cluster"},
		"by configuration": {off: true, edit: func(i map[Addr]*Info) {
			for _, info := range i {
				info.NoLoss.Term, info.NoLoss.Leads = 0, false
			}
		}, want: "The master is not serving clients: it is configured with no-loss yes"},
		"stores lost": {off: true, want: "the servers reject role changes from these sentinels."},
		"last in-sync replica restarted": {set: &two, dead: []Addr{addr1}, edit: func(i map[Addr]*Info) { i[addr2].NoLoss.Copy = "dd" },
			want: "The replica 10.0.0.2:6379 had every acknowledged write, but may have lost some in a restart."},
		"all crashed":                         {set: &all, edit: crashed(addr1), want: "The master 10.0.0.1:6379 responds, but may have lost acknowledged writes"},
		"all crashed, and a replica has more": {set: &all, edit: crashed(addr3), replicaNewer: true, want: "10.0.0.1:6379 responds, but"},
	} {
		t.Run(name, func(t *testing.T) {
			b := newFixture(t, nil)
			b.commit(on[0])
			if !c.off {
				b.commit(on[1]).commit(on[2])
			}
			if c.set != nil {
				b.commit(*c.set)
			}
			infos := map[Addr]*Info{}
			for _, k := range []Copy{copyA, copyB, copyC} {
				infos[k.Addr] = &Info{Role: RoleSlave, MasterAddr: addr1, MasterLinkUp: true, Offset: 9, Priority: 100,
					NoLoss: Standing{On: true, Copy: k.ID, Term: 1}}
			}
			infos[addr1].Role, infos[addr1].NoLoss.Leads = RoleMaster, true
			if c.edit != nil {
				c.edit(infos)
			}
			for end := b.now.Add(DefaultDownAfter + clock.StallThreshold); b.now.Before(end); { // long enough for dead nodes to be SDOWN
				b.now = b.now.Add(clock.StallThreshold / 2)
				for addr, info := range infos {
					node := Node{Master: "m", Addr: addr}
					if slices.Contains(c.dead, addr) {
						b.step(LinkDown{At: b.now, Node: node, Fault: FaultRefused})
						continue
					}
					b.step(LinkUp{At: b.now, Node: node})
					b.step(PingReply{At: b.now, Node: node, Reply: ReplyPong})
					b.step(InfoReply{At: b.now, Node: node, Info: *info})
				}
				b.step(Tick{At: b.now})
			}
			facts := b.m.Facts(b.now, "m")
			if facts.ReplicaNewer != c.replicaNewer {
				t.Errorf("ReplicaNewer = %t", facts.ReplicaNewer)
			}
			got := strings.Join(diagnosis.Lines(facts), "\n")
			if c.want == "" && regexp.MustCompile(`(?i)in-sync|no-loss|acknowledg|disconnected`).MatchString(got) || !strings.Contains(got, c.want) {
				t.Errorf("no %q in\n%s", c.want, got)
			}
		})
	}
}
