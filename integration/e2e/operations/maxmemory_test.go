package operations

import (
	"fmt"
	"strings"
	"testing"

	"github.com/vedette-ha/vedette/integration/internal/harness"
)

// A full replica set refuses writes, and serves reads and deletes through a planned failover and a crash. A new
// server takes its limit.
func TestFullSetKeepsServing(t *testing.T) {
	harness.Parallel(t)
	s := harness.StartSet(t, harness.ServerLines("maxmemory 24mb"))
	s.AwaitNoLossState("safe")
	x := s.AddProxy()
	c, value, keys := harness.Dial(t, x.Process), strings.Repeat("v", 100<<10), 0
	for c.Do("SET", fmt.Sprint(keys), value).Text == "OK" {
		keys++
	}
	s.MustTool(nil, "config", "set", "maxmemory", "4mb", "--force") // so that no deletion below makes room
	check := func() {
		t.Helper()
		for _, c := range []*harness.Client{c, harness.Dial(t, x.Process)} {
			keys--
			harness.Equal(t, strings.Contains(c.Do("SET", "k", "v").Text, "OOM"), true)
			harness.Equal(t, len(c.Do("GET", fmt.Sprint(keys)).Text), len(value))
			harness.Equal(t, c.Do("DEL", fmt.Sprint(keys)).Text, "1")
		}
		x.Get("/readyz")
	}
	check()
	s.MustTool(nil, "config", "unset", "maxmemory")
	s.MustTool(nil, "failover", "--yes")
	master := s.AwaitMaster(s.Servers[0])
	check()
	s.AwaitNoLossState("safe")
	master.Kill()
	s.AwaitMaster(master)
	check()

	master.AppendConf("maxmemory auto:3")
	master.Start()
	harness.Eventually(t, func() error { return harness.CheckConfContains(master, "auto:3", false) })
	harness.Must(t, harness.CheckConfContains(master, "maxmemory 4mb", true))
	s.AwaitNoLossState("safe")
	check()
}
