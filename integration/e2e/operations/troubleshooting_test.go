package operations

import (
	"fmt"
	"strings"
	"testing"

	"github.com/vedette-ha/vedette/integration/internal/harness"
	"github.com/vedette-ha/vedette/integration/internal/transcript"
)

// The commands of docs/how-to/troubleshooting.md explain an outage: the master has crashed while failovers
// were paused. After the remedy, the history shows the failover.
func TestTroubleshootingPage(t *testing.T) {
	harness.Parallel(t)
	s := harness.StartSet(t, harness.BareSentinels)
	commands := harness.Commands(t, harness.CodeOf(t, "how-to/troubleshooting.md", "", "")[0])
	status, why, history := commands[0], commands[1], commands[2]
	// await repeats a command until it prints want, and returns its transcript.
	await := func(want string, command ...string) string {
		t.Helper()
		var out string
		harness.Eventually(t, func() error {
			out, _ = s.RunTool(command...)
			if !strings.Contains(out, want) {
				return fmt.Errorf("vedette %s printed no %q:\n%s", strings.Join(command, " "), want, out)
			}
			return nil
		})
		return transcript.Of("vedette "+strings.Join(command, " "), out)
	}
	names := s.PageNames("10.0.0")
	master := s.Servers[0]
	s.WriteKeys(master, "before")
	await("paused", "pause", harness.MasterName)
	master.Kill()
	transcript.Record(t, "outage-status", await("DOWN", status...), names...)
	transcript.Record(t, "outage-why", await("paused", why...), names...)

	remedy := await("", "resume", harness.MasterName)
	promoted := s.AwaitMaster(master)
	s.CheckKeys(promoted, "before")
	transcript.Record(t, "outage-history", remedy+await(promoted.Addr(), history...), names...)
}
