package operations

import (
	"strings"
	"testing"
	"time"

	"github.com/vedette-ha/vedette/integration/internal/harness"
)

// In no-loss mode over Redis, a drill states the guarantee only for the clients behind a proxy.
func TestDrillVerifiesNoLossOverRedis(t *testing.T) {
	harness.Need(t, "redis-server")
	harness.Parallel(t)
	s := harness.StartSet(t, harness.Plain, harness.RedisServers(3), harness.Timeouts(harness.DownAfter, time.Minute),
		harness.SentinelLines("sentinel no-loss mymaster yes"))
	proxy := s.AddProxy()
	s.AwaitNoLossState("safe")
	const verified = "No-loss mode: none of"

	d := startDrill(s, "switchover", "--proxy", "none").awaitStart()
	d.wait(0)
	if out := d.Out.String(); strings.Contains(out, verified) || !strings.Contains(out, "cannot verify no-loss mode") {
		t.Errorf("without a proxy:\n%s", out)
	}

	s.AwaitNoLossState("safe")
	d = startDrill(s, "freeze-master", "--proxy", proxy.Addr()).awaitStart()
	<-d.Done()
	out := d.Out.String()
	if !d.State().Success() || !strings.Contains(out, verified) || !strings.Contains(out, "Direct connections have no such guarantee") {
		t.Errorf("with a proxy: %v\n%s", d.State(), out)
	}
}
