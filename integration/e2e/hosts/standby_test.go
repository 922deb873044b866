package hosts

import (
	"os"
	"strings"
	"testing"

	"github.com/vedette-ha/vedette/integration/internal/harness"
	"github.com/vedette-ha/vedette/integration/internal/hosts"
	"github.com/vedette-ha/vedette/internal/testsupport/tier"
)

// The file and the commands of docs/how-to/standby.md work.
func TestDistantStandby(t *testing.T) {
	tier.Need(t, tier.Full)
	hosts.Need(t)
	harness.Alone(t)
	f, east, west := hosts.New(t), []string{"10.0.0.1", "10.0.0.2", "10.0.0.3"}, []string{"10.0.0.4", "10.0.0.5"}
	f.Boot(append(append(west, "app1"), east...)...)
	f.Check(os.WriteFile(f.Dir+"/vedette.yaml", []byte(harness.CodeOf(t, "how-to/standby.md", "Setting up", "yaml")[0]), 0o644))
	awaitStandbys := func(site []string) {
		t.Helper()
		for _, host := range site {
			f.AwaitOutput("vedette status | grep 'replica *"+host+"' | grep -E 'online|behind'", "asynchronous standby, lag 0 s")
		}
	}
	f.Run("vedette apply --yes")
	f.AwaitHealthy()
	awaitStandbys(west)

	app := f.StartApplication("app1")
	toWest := harness.CodeOf(t, "how-to/standby.md", "Switching sites", "")[0]
	f.Run("vedette status", toWest)
	awaitStandbys(east)
	f.AwaitOutput("vedette apply --yes --json | tr -d ' '", `"changed":false`)
	awaitStandbys(east)
	f.Run("vedette status || true", strings.Replace(toWest, "west", "east", 1))
	awaitStandbys(west)
	f.Run(hosts.OnEach(west, "systemctl stop vedette-server"))
	f.AwaitOutput("vedette status", "behind the master")
	app.Verify()

	promote := harness.CodeOf(t, "how-to/standby.md", "Losing the active site", "")[0]
	f.PowerOff(east...)
	f.Run(hosts.OnEach(west, "systemctl start vedette-server"))
	f.AwaitOutput("vedette status", "--old-site-stopped")
	f.Run("vedette status || true", promote)
	app = f.StartApplication("app1")
	f.PowerOn(east...)
	awaitStandbys(east)
	f.Run(hosts.OnEach(east, "ls /var/lib/vedette/*.alone-*"), "vedette status || true")
	app.Verify()
}
