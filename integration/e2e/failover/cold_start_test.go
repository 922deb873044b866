package failover

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/vedette-ha/vedette/integration/internal/harness"
	"github.com/vedette-ha/vedette/internal/testsupport/tier"
)

// The active site restarts while the standby site is down. Status explains the wait, and its command ends it.
func TestLongColdStart(t *testing.T) {
	tier.Need(t, tier.CI)
	harness.Parallel(t)
	s := newZonedSet(t, "", "east", "east", "west", "west")
	s.SetNoLoss("yes")
	s.SentinelCommand(0, "SET", harness.MasterName, "distant-zones", "west")
	s.AwaitStatus(1, "asynchronous standby")
	east, west := s.Servers[:2], s.Servers[2:]
	s.SentinelCommand(0, "PAUSE", harness.MasterName)
	for _, p := range slices.Concat(west, s.Sentinels[2:]) {
		p.Kill()
	}
	for _, p := range slices.Backward(east) {
		harness.Dial(t, p).Do("CONFIG", "SET", "save", "3600 1")
		p.Stop()
	}
	for _, p := range east {
		p.Start()
	}
	s.SentinelCommand(0, "RESUME", harness.MasterName)
	s.AwaitStatus(2, "may have been promoted", west[0].Addr(), "--standby-not-promoted")

	command := harness.CodeOf(t, "how-to/standby.md", "Cold start of the active site", "")[0]
	s.MustTool([]string{"is confirmed"}, strings.Fields(strings.Replace(command, "mymaster", harness.MasterName, 1))[1:]...)
	harness.Eventually(t, func() error {
		for _, p := range east {
			if harness.Dial(t, p).Do("SET", "k", "v").Raw == "+OK\r\n" {
				return nil
			}
		}
		return fmt.Errorf("%s and %s refuse it", east[0].Addr(), east[1].Addr())
	})
}
