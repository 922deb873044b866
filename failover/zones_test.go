package failover

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/vedette-ha/vedette/failover/internal/promotion"
)

// zonedWatch returns a watch with one healthy server per zone, the first being the master. In no-loss
// mode all of them are in sync.
func zonedWatch(t *testing.T, zones []string, options ...string) *watch {
	t.Helper()
	now := baseTime.Add(time.Hour)
	m := New(Config{ID: "s1", Now: now})
	w := m.newWatch(&Master{Name: "m", Settings: DefaultSettings(2)})
	for pair := range slices.Chunk(options, 2) {
		if err := w.Agreed.Settings.Set(Edit{Option: pair[0], Values: pair[1:]}); err != nil {
			t.Fatal(err)
		}
	}
	safety := &Safety{Term: 1, Kept: true}
	for i, zone := range zones {
		n := candidate(now, Addr{Host: fmt.Sprint("10.0.0.", i+1), Port: 6379}, nil)
		n.RunID, n.Info.Placement.Zone, n.Info.NoLoss.Copy = fmt.Sprint("run", i), zone, fmt.Sprint("c", i)
		w.Servers, safety.Set = append(w.Servers, n), append(safety.Set, Copy{Addr: n.ID.Addr, ID: n.Info.NoLoss.Copy})
	}
	w.Master, safety.Leader = w.Servers[0], safety.Set[0]
	w.Master.Role, w.Agreed.Addr = RoleMaster, w.Master.ID.Addr
	if w.Settings().NoLoss {
		w.Agreed.Safety = safety
	}
	return w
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
		w := zonedWatch(t, zones, c.options...)
		if got := slices.Index(w.Servers, w.judge.Best(promotion.Request{Wanted: c.wanted})); got != c.want {
			t.Errorf("%v, %+v: chose server %d, want %d", c.options, c.wanted, got, c.want)
		}
	}
}

// After a crash, a preferred zone must not cost writes that another candidate has.
func TestNewerDataOutranksPreferredZone(t *testing.T) {
	w := zonedWatch(t, []string{"a", "a", "b"}, "prefer-zones", "a")
	w.Master.SDown.Down, w.Master.SDown.Since = true, w.Now()
	for i, n := range w.Servers {
		n.Info.ReplID, n.Info.Offset, n.Info.Written = strings.Repeat("a", 40), int64(1000+i), -1
		n.Info.MasterOffset = n.Info.Offset
	}
	if w.judge.Best(promotion.Request{}) != w.Servers[2] {
		t.Error("the preferred zone outranks a higher offset")
	}
}

func TestNoLossStateCountsZones(t *testing.T) {
	for zones, want := range map[string]string{"a b c": "safe", "a a b b": "safe", "a a b": "degraded", "a b b": "degraded"} {
		w := zonedWatch(t, strings.Fields(zones), "no-loss", "yes", "no-loss-other-zone", "yes")
		if got := w.noLoss.State(); got != want {
			t.Errorf("zones %s: state %q, want %q", zones, got, want)
		}
	}
}
