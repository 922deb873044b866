package diagnosis

import (
	"fmt"
	"strings"
	"testing"
)

// Each case has one finding at most, whichever server has the limit of 150 MB.
func TestMemoryIsJudgedByTheSmallestLimit(t *testing.T) {
	for _, c := range []struct {
		maxmemory, used, rss int64 // MB
		kind                 Kind
		health               Health
		advice               string
	}{
		{0, 1, 30, KindNoMaxmemory, Healthy, "maxmemory 32mb"},
		{0, 110, 144, KindHostMemoryFull, Degraded, "delete keys until 32 MB"},
		{0, 200, 90, KindHostMemoryFull, Degraded, "maxmemory 32mb"},
		{100, 1, 30, KindHostMemoryFull, Healthy, "maxmemory 32mb"},
		{32, 20, 125, "", Healthy, ""},
		{32, 20, 148, KindHostMemoryFull, Degraded, "INFO memory"},
		{25, 25, 90, KindMemoryFull, KindMemoryFull.info().health, "maxmemory 32mb"},
		{32, 32, 110, KindMemoryFull, KindMemoryFull.info().health, "add memory before you raise"},
	} {
		for smallest := range 3 {
			f := healthyFacts()
			for _, s := range f.Servers() {
				i := &s.Info
				i.ReportsCgroup, i.MemorySystem, i.Policy = true, 8<<30, "noeviction"
				i.MemoryMax, i.Memory, i.MemoryCounted, i.MemoryProcess = c.maxmemory<<20, c.used<<20, c.used<<20, c.rss<<20
			}
			f.Servers()[smallest].Info.CgroupLimit = 150 << 20
			expectOnly(t, fmt.Sprint(c, smallest), Diagnose(f), c.kind, c.health, c.advice)
		}
	}
}

func expectOnly(t *testing.T, name string, found []Finding, kind Kind, health Health, advice string) {
	t.Helper()
	if kind == "" && len(found) == 0 {
		return
	}
	if len(found) != 1 || !found[0].Is(kind) || found[0].Health != health || !strings.Contains(found[0].Advice, advice) {
		t.Errorf("%s: %+v", name, found)
	}
}

// The dataset takes 100 MB of memory.
func TestDiskWarningComesWhileARewriteFits(t *testing.T) {
	for _, c := range []struct {
		aof, free int64 // MB
		kind      Kind
		health    Health
		advice    string
	}{
		{190, 160, "", Healthy, ""},
		{190, 140, KindDiskSoon, Degraded, "BGREWRITEAOF"},
		{190, 90, KindDiskSoon, Degraded, "enlarge"},
		{20, 90, "", Healthy, ""}, // it compresses well
		{0, 140, KindDiskSoon, Healthy, "enlarge"},
	} {
		f := healthyFacts()
		f.Master.Info.Memory, f.Master.Info.AOFSize, f.Master.Info.DiskFree = 100<<20, c.aof<<20, c.free<<20
		expectOnly(t, fmt.Sprint(c), Diagnose(f), c.kind, c.health, c.advice)
	}
}
