package noloss

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/vedette-ha/vedette/failover/internal/monitor"
	"github.com/vedette-ha/vedette/failover/internal/state"
	"github.com/vedette-ha/vedette/internal/info"
)

// inSyncAcross returns a reconciler with one in-sync server per zone, the first being the master.
func inSyncAcross(zones []string) *Reconciler {
	rs := &monitor.ReplicaSet{Agreed: state.Master{Settings: state.Settings{NoLoss: true, OtherZone: true}, Safety: &state.Safety{Term: 1, Kept: true}}}
	for i, zone := range zones {
		n := &monitor.Server{ID: monitor.Node{Addr: info.Addr{Host: fmt.Sprint("10.0.0.", i+1), Port: 6379}}, InfoAt: time.Unix(1, 0)}
		n.Up, n.Info.Placement.Zone, n.Info.NoLoss.Copy = true, zone, fmt.Sprint("c", i)
		rs.Servers, rs.Agreed.Safety.Set = append(rs.Servers, n), append(rs.Agreed.Safety.Set, n.Copy())
	}
	rs.Master = rs.Servers[0]
	return New(rs, nil, nil)
}

// Whatever the master requests, the committed in-sync set keeps two zones. It differs from the request
// only by members that were already committed, which the master still waits for.
func TestInSyncSetKeepsTwoZones(t *testing.T) {
	r := rand.New(rand.NewPCG(1, 2))
	amended := 0
	for range 2000 {
		zones := []string{"a", "b"}
		for range r.IntN(4) {
			zones = append(zones, []string{"a", "b", "c", ""}[r.IntN(4)])
		}
		r.Shuffle(len(zones), func(i, j int) { zones[i], zones[j] = zones[j], zones[i] })
		w := inSyncAcross(zones)
		old := w.Agreed.Safety.Set
		requested := append(old[:1:1], slices.DeleteFunc(slices.Clone(old[1:]), func(info.Copy) bool { return r.IntN(2) == 0 })...)
		got := w.keepOtherZone(requested)
		switch {
		case !w.SpansZones(got):
			t.Fatalf("zones %q: the request %v became %v, which is in one zone", zones, requested, got)
		case w.SpansZones(requested) && !slices.Equal(got, requested):
			t.Fatalf("zones %q: the valid request %v became %v", zones, requested, got)
		case !slices.Equal(got[:len(requested)], requested) || slices.ContainsFunc(got, func(c info.Copy) bool { return !slices.Contains(old, c) }):
			t.Fatalf("zones %q: the request %v became %v", zones, requested, got)
		case len(got) > len(requested):
			amended++
		}
	}
	if amended == 0 {
		t.Error("no request had to be amended")
	}
}
