package hosts

import (
	"fmt"
	"regexp"
	"testing"

	"github.com/vedette-ha/vedette/integration/internal/harness"
	"github.com/vedette-ha/vedette/integration/internal/hosts"
)

// A deployment is installed as in the manual. The procedures that CI samples then share its hosts, under a
// writing client.
func TestManual(t *testing.T) {
	hosts.Need(t)
	harness.Parallel(t)
	f := hosts.New(t)
	f.Add("10.0.0.1", "10.0.0.2", "10.0.0.3", "app1")
	checkDerivedMaxmemory(f, f.Run(harness.CodeOf(t, "how-to/by-hand.md", "Installation", "")...))
	f.Run(harness.CodeOf(t, "how-to/by-hand.md", "Connecting applications", "")...)
	f.Step("clients", runClientsPage)
	f.Run("vedette cli --profile vedette-deploy/application/profile -e -h 10.0.0.2 -p 6380 config get notify-keyspace-events")
	w := startWriter(f)
	f.Step("rotate", rotateAdminUndisturbed)
	f.Step("interrupted restart", interruptRestart)
	checkAfterProcedure(f, w)
	f.Step("journal", checkJournalPriorities)
	f.Step("purge", purgeHost)
}

func checkDerivedMaxmemory(f *hosts.Fleet, installOutput string) {
	f.T.Helper()
	if !regexp.MustCompile(`maxmemory is \d.*noeviction`).MatchString(installOutput) {
		f.T.Error("the limit was not printed")
	}
	f.Eventually(func() error {
		out, _ := f.Try("grep -h '^maxmemory ' hosts/*/var/lib/vedette/server.conf | uniq -c")
		if !regexp.MustCompile(`^ *3 maxmemory [1-9]\w+\s*$`).MatchString(out) {
			return fmt.Errorf("saved: %s", out)
		}
		return nil
	})
}
