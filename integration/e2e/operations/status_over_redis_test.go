package operations

import (
	"strings"
	"testing"

	"github.com/vedette-ha/vedette/integration/internal/harness"
	"github.com/vedette-ha/vedette/internal/testsupport/tier"
)

// Status stays healthy through each step from Redis Sentinel to Vedette sentinels, and says what can be lost. A
// graceful restart of the master then causes no warning.
func TestLongStatusOverRedis(t *testing.T) {
	tier.Need(t, tier.CI)
	harness.Parallel(t)
	redis := harness.Need(t, "redis-server")
	s := harness.StartSet(t, harness.Plain, harness.Servers(redis, redis, redis), harness.Sentinels(redis, 3), harness.NoSyncDelay,
		harness.ServerLines("save 3600 1"))
	const exposed = "can lose acknowledged writes"
	s.AwaitStatus(0, exposed, "(appendonly no, save", "sentinels-only.md")
	if out, _ := s.RunTool("check", "--live", s.Sentinels[0].ConfFile); !strings.Contains(out, exposed) {
		t.Errorf("vedette check does not say what can be lost:\n%s", out)
	}
	for i, want := range []string{"up, passive", "1 of 3 still run Redis Sentinel", "3 voters"} {
		replaceSentinel(s, i, harness.Vedette)
		s.AwaitStatus(0, want, exposed)
	}
	s.AwaitSettled()

	master := s.Servers[0]
	s.WriteKeys(master, "before")
	master.Stop()
	master.Restart()
	s.AwaitSettled()
	harness.Eventually(t, func() error {
		current, err := s.AgreedMaster() // a slow restart causes a failover
		if err != nil {
			return err
		}
		return s.CheckTopology(current)
	})
	s.AwaitStatus(0, "restarted")
	if out, _ := s.RunTool("status"); strings.Contains(out, " lost") {
		t.Errorf("after a graceful restart:\n%s", out)
	}
}
