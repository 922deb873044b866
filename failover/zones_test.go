package failover

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"
)

// zonedWatch returns a watch with one healthy server per zone, the first being the master. In no-loss
// mode all of them are in sync.
func zonedWatch(t *testing.T, zones []string, options ...string) (*Machine, *watch) {
	t.Helper()
	now := baseTime.Add(time.Hour)
	w := &watch{name: "m", agreed: Master{Settings: DefaultSettings(2)}}
	for pair := range slices.Chunk(options, 2) {
		if err := w.agreed.Settings.Set(Edit{pair[0], pair[1:]}); err != nil {
			t.Fatal(err)
		}
	}
	safety := &Safety{Term: 1, Kept: true}
	for i, zone := range zones {
		n := candidate(now, Addr{Host: fmt.Sprint("10.0.0.", i+1), Port: 6379}, nil)
		n.runID, n.info.Placement.Zone, n.info.NoLoss.Copy = fmt.Sprint("run", i), zone, fmt.Sprint("c", i)
		w.nodes, safety.Set = append(w.nodes, n), append(safety.Set, Copy{Addr: n.id.Addr, ID: n.info.NoLoss.Copy})
	}
	w.master, safety.Leader = w.nodes[0], safety.Set[0]
	w.master.role, w.agreed.Addr = RoleMaster, w.master.id.Addr
	if w.settings().NoLoss {
		w.agreed.Safety = safety
	}
	return New(Config{ID: "s1", Now: now}), w
}

func TestZonesRestrictAndRankCandidates(t *testing.T) {
	zones := []string{"a", "", "a", "b", "c"}
	for _, c := range []struct {
		options []string
		wanted  Wanted
		want    int // index of the chosen server, or -1
	}{
		{nil, Wanted{}, 1},
		{[]string{"prefer-zones", "c, b"}, Wanted{}, 4},
		{[]string{"prefer-zones", "x,b"}, Wanted{}, 3},
		{[]string{"prefer-zones", "c,b", "exclude-zones", "c"}, Wanted{}, 3},
		{[]string{"exclude-zones", "a,b,c"}, Wanted{}, 1},
		{[]string{"only-zones", "b"}, Wanted{}, 3},
		{[]string{"only-zones", "x"}, Wanted{}, -1},
		{[]string{"only-zones", "x"}, Wanted{AcceptLoss: true}, -1},
		{[]string{"only-zones", "a"}, Wanted{Zone: "c"}, 4},
		{[]string{"only-zones", "a"}, Wanted{Zone: "x"}, -1},
		{[]string{"exclude-zones", "b"}, Wanted{To: Addr{Host: "10.0.0.4", Port: 6379}}, 3},
	} {
		m, w := zonedWatch(t, zones, c.options...)
		if got := slices.Index(w.nodes, m.bestReplica(w, &Attempt{Wanted: c.wanted})); got != c.want {
			t.Errorf("%v, %+v: chose server %d, want %d", c.options, c.wanted, got, c.want)
		}
	}
}

// After a crash, a preferred zone must not cost writes that another candidate has.
func TestNewerDataOutranksPreferredZone(t *testing.T) {
	m, w := zonedWatch(t, []string{"a", "a", "b"}, "prefer-zones", "a")
	w.master.sdown = sdownState{down: true, since: m.now}
	for i, n := range w.nodes {
		n.info.ReplID, n.info.Offset, n.info.Written = strings.Repeat("a", 40), int64(1000+i), -1
		n.info.MasterOffset = n.info.Offset
	}
	if m.compareCandidates(w, nil, w.nodes[2], w.nodes[1]) >= 0 {
		t.Error("the preferred zone outranks a higher offset")
	}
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
		m, w := zonedWatch(t, zones, "no-loss", "yes", "no-loss-other-zone", "yes")
		old := w.agreed.Safety.Set
		requested := append(old[:1:1], slices.DeleteFunc(slices.Clone(old[1:]), func(Copy) bool { return r.IntN(2) == 0 })...)
		got := m.keepOtherZone(w, requested)
		switch {
		case !m.spansZones(w, got):
			t.Fatalf("zones %q: the request %v became %v, which is in one zone", zones, requested, got)
		case m.spansZones(w, requested) && !slices.Equal(got, requested):
			t.Fatalf("zones %q: the valid request %v became %v", zones, requested, got)
		case !slices.Equal(got[:len(requested)], requested) || slices.ContainsFunc(got, func(c Copy) bool { return !slices.Contains(old, c) }):
			t.Fatalf("zones %q: the request %v became %v", zones, requested, got)
		case len(got) > len(requested):
			amended++
		}
	}
	if amended == 0 {
		t.Error("no request had to be amended")
	}
}

func TestNoLossStateCountsZones(t *testing.T) {
	for zones, want := range map[string]string{"a b c": "safe", "a a b b": "safe", "a a b": "degraded", "a b b": "degraded"} {
		m, w := zonedWatch(t, strings.Fields(zones), "no-loss", "yes", "no-loss-other-zone", "yes")
		if got := m.noLossState(w); got != want {
			t.Errorf("zones %s: state %q, want %q", zones, got, want)
		}
	}
}
