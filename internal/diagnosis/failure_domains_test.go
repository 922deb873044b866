package diagnosis

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/vedette-ha/vedette/internal/info"
	"github.com/vedette-ha/vedette/internal/topology"
)

// layout builds healthy facts. Each word places one process as HOST[/ZONE], where HOST is a digit. The
// first server is the master.
func layout(servers, sentinels string) *topology.Set {
	f := &topology.Set{Name: "m", Quorum: 2}
	place := func(word string, port int) (string, info.Placement) {
		host, zone, _ := strings.Cut(word, "/")
		return fmt.Sprintf("10.0.0.%s:%d", host, port), info.Placement{Zone: zone}
	}
	for i, word := range strings.Fields(servers) {
		s := topology.Server{Up: true, Info: Info{Role: info.RoleSlave}}
		s.Addr, s.Info.Placement = place(word, 6379+i)
		f.Replicas = append(f.Replicas, s)
	}
	f.Master, f.Replicas = f.Replicas[0], f.Replicas[1:]
	for i, word := range strings.Fields(sentinels) {
		s := topology.Sentinel{Up: true}
		s.Addr, s.Placement = place(word, 26379+i)
		f.Sentinels = append(f.Sentinels, s)
	}
	return f
}

func TestSinglePointsOfFailure(t *testing.T) {
	noLoss := func(f *topology.Set) { f.Copies = &topology.Copies{Need: 2} }
	for _, c := range []struct {
		servers, sentinels string
		edit               func(*topology.Set)
		want               []string
	}{
		{"1/a 2/b 3/c", "1/a 2/b 3/c", noLoss, nil},
		{"1 1 1", "1 1 1", nil, []string{"the host 10.0.0.1 would take m down: all of its servers and sentinels run there"}},
		{"1 1", "2 3 4", nil, []string{"the host 10.0.0.1 would take m down: no replica that can be promoted would remain"}},
		{"1 2", "1 1 2", nil, []string{"the host 10.0.0.1 would take m down: too few sentinels would remain to replace the master"}},
		{"2 1", "1 1 2", nil, []string{"the host 10.0.0.1 would leave too few sentinels for a failover of m"}},
		{"2 1 3", "1 1 2", noLoss, []string{"the host 10.0.0.1 would take m down: too few sentinels would remain to shrink the in-sync set"}},
		{"1/a 2/a 3/b", "1/a 2/a 3/b", nil, []string{"the zone a would take m down: too few sentinels would remain to replace the master"}},
		{"1/a 2/b 3/b", "1/a 2/b 4/c", noLoss, []string{"the zone b would take m down: too few in-sync servers would remain for no-loss mode"}},
		{"1/a 2/a 3/b", "1/a 3/b 4/c", func(f *topology.Set) { f.Replicas[1].Unfit = topology.UnfitZone }, []string{"the zone a would take m down: only standby replicas would remain"}},
		{"1/a 2/a 3/b 4/b", "1/a 3/b 5/c", func(f *topology.Set) { f.Copies = &topology.Copies{Need: 2, OtherZone: true} },
			[]string{"the zone a would take m down: no-loss-other-zone would block writes", "the zone b would take m down: no-loss-other-zone would block writes"}},
		{"1 2", "3 4 5", func(f *topology.Set) { f.Master.Info.Placement.HostID, f.Replicas[0].Info.Placement.HostID = "x", "x" },
			[]string{"the host that runs 10.0.0.1 and 10.0.0.2 would take m down: no replica that can be promoted would remain"}},
		{"1 1 1", "1 1 1", func(f *topology.Set) { f.Replicas[0].Up = false }, nil},
	} {
		ck := newChecker(layout(c.servers, c.sentinels))
		if c.edit != nil {
			c.edit(ck.f)
		}
		ck.checkFailureDomains()
		var got []string
		for _, found := range ck.found {
			got = append(got, strings.TrimSuffix(strings.TrimPrefix(found.Cause, "Losing "), "."))
		}
		if !slices.Equal(got, c.want) {
			t.Errorf("servers %s, sentinels %s:\n got %q\nwant %q", c.servers, c.sentinels, got, c.want)
		}
	}
}

func TestZoneSettingsThatDoNotMatchTheServers(t *testing.T) {
	for want, edit := range map[string]func(*topology.Set){
		"":                                   func(f *topology.Set) { f.Zones = topology.ZoneRules{Prefer: "a", Exclude: "b"} },
		`exclude-zones names the zone "B"`:   func(f *topology.Set) { f.Zones.Exclude = "B" },
		"10.0.0.1:6379 is in a standby zone": func(f *topology.Set) { f.Zones.Only = "b" },
		"no in-sync replica is known to be o": func(f *topology.Set) {
			f.Copies, f.Replicas[1].Copy = &topology.Copies{OtherZone: true}, topology.CopyBehind
		},
	} {
		ck := newChecker(layout("1/a 2/a 3/b", "1 2 3"))
		edit(ck.f)
		ck.checkZones()
		if want == "" && len(ck.found) > 0 || want != "" && (len(ck.found) != 1 || !strings.Contains(ck.found[0].Cause, want)) {
			t.Errorf("want %q, got %d findings: %+v", want, len(ck.found), ck.found)
		}
	}
}

// HEALTHY requires that writes continue after a failover, and a replica set that serves nothing is down.
func TestHealthOfWritePolicies(t *testing.T) {
	for _, c := range []struct {
		edit   func(*topology.Set)
		kind   string
		health Health
	}{
		{func(f *topology.Set) { f.Master.Info.MinReplicas, f.Master.Info.GoodReplicas = 2, 2 }, "no-spare-replica", Degraded},
		{func(f *topology.Set) {
			f.Copies, f.Replicas[1].Copy, f.Replicas[1].Unfit = &topology.Copies{State: "safe", Need: 2}, topology.CopyUnsupported, "lacks answered writes"
		}, "unfit", Healthy},
		{func(f *topology.Set) {
			f.Copies = &topology.Copies{State: "blocked", Need: 2}
			f.Replicas[0].Copy, f.Replicas[1].Copy = topology.CopyBehind, topology.CopyBehind
		}, "blocked", Down},
	} {
		ck := newChecker(layout("1 2 3", "1 2 3"))
		ck.f.Next = ck.f.Replicas[0].Addr
		c.edit(ck.f)
		ck.checkNoLoss()
		ck.checkReadiness()
		if found := ck.results(); len(found) == 0 || found[0].Kind != c.kind || found[0].Health != c.health {
			t.Errorf("want %s, %v; got %+v", c.kind, c.health, found)
		}
	}
}
