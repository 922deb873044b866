package failover

import (
	"slices"
	"strings"
	"testing"

	"github.com/vedette-ha/vedette/internal/diagnosis"
	"github.com/vedette-ha/vedette/internal/lineage/generation"
)

// In no-loss mode, SENTINEL WHY names the replica missing from the in-sync set and suggests a remedy.
func TestWhyNamesOutOfSyncReplica(t *testing.T) {
	on := []Body{
		formCommand("m", addr1, addr2, addr3),
		Set{Name: "m", Edits: []Edit{{"no-loss", []string{"yes"}}}},
		Lead{Name: "m", Copy: copyA},
	}
	all := CopySet{Name: "m", Term: 1, Set: []Copy{copyA, copyB, copyC}}
	two := CopySet{Name: "m", Term: 1, Set: []Copy{copyA, copyB}}
	for name, c := range map[string]struct {
		off  bool // no-loss mode is off in the replicated state
		set  *CopySet
		edit func(infos map[Addr]*Info)
		dead []Addr
		want string // expected substring; empty if no no-loss finding is expected
	}{
		"safe":         {set: &all},
		"back soon":    {set: &all, edit: func(i map[Addr]*Info) { i[addr3].MasterLinkUp = false }},
		"starting":     {want: "not in force yet"},
		"replica down": {set: &two, dead: []Addr{addr3}, want: "The replica 10.0.0.3:6379 does not run: nobody listens at its address. If one more copy"},
		"old version": {set: &two, edit: func(i map[Addr]*Info) { i[addr3].NoLoss = Standing{} },
			want: "The copy on 10.0.0.3:6379 does not count: its version does not know no-loss operation."},
		"no link": {set: &two, edit: func(i map[Addr]*Info) { i[addr3].MasterLinkUp = false },
			want: "The copy on 10.0.0.3:6379 does not count: it has no link to the master."},
		"behind": {set: &two, want: "The copy on 10.0.0.3:6379 does not count: it lacks answered writes."},
		"no permission": {set: &two, edit: func(i map[Addr]*Info) { i[addr3].NoLoss.On = false },
			want: "The copy on 10.0.0.3:6379 does not count: it does not take part yet."},
		"no permission on the master": {edit: func(i map[Addr]*Info) { i[addr1].NoLoss.On = false },
			want: "The master does not take part in no-loss operation yet."},
		"stuck": {set: &all, edit: func(i map[Addr]*Info) { i[addr1].NoLoss.Stuck = true },
			want: "The lag of each replica shows"},
		"other sentinels": {set: &all, edit: func(i map[Addr]*Info) { i[addr1].NoLoss.Term = generation.Size },
			want: "by the word of other sentinels"},
		"by configuration": {off: true, edit: func(i map[Addr]*Info) {
			for _, info := range i {
				info.NoLoss.Term, info.NoLoss.Leads = 0, false
			}
		}, want: "The master serves nobody: its configuration says no-loss yes"},
		"stores lost": {off: true, want: "its servers refuse to change their roles for these."},
		"last in-sync replica restarted": {set: &two, dead: []Addr{addr1}, edit: func(i map[Addr]*Info) { i[addr2].NoLoss.Copy = "dd" },
			want: "The copy on 10.0.0.2:6379 had every answered write: it restarted without them."},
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
			for end := b.now.Add(DefaultDownAfter + stallThreshold); b.now.Before(end); { // long enough for dead nodes to be SDOWN
				b.now = b.now.Add(stallThreshold / 2)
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
			lines := diagnosis.Lines(b.m.Facts(b.now, "m"))
			got := strings.Join(lines, "\n")
			if c.want == "" && (strings.Contains(got, "cop") || strings.Contains(got, "no link")) || !strings.Contains(got, c.want) {
				t.Errorf("no %q in\n%s", c.want, got)
			}
		})
	}
}
