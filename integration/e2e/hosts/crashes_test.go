package hosts

import (
	"strings"
	"testing"

	"github.com/vedette-ha/vedette/integration/internal/harness"
	"github.com/vedette-ha/vedette/integration/internal/hosts"
)

// The check that ends every test on hosts finds a crash, even after the host has lost power.
func TestCrashIsInTheJournal(t *testing.T) {
	hosts.Need(t)
	harness.Parallel(t)
	f := hosts.New(t)
	f.MayCrash = true
	f.Add("10.0.0.1", "10.0.0.2")
	f.Run(hosts.OnEach([]string{"10.0.0.1", "10.0.0.2"},
		"systemd-run --service-type notify vedette server --supervised systemd --enable-debug-command local"))
	f.Fails(hosts.On("10.0.0.1", "vedette cli -e debug panic"))
	f.AwaitOutput(hosts.On("10.0.0.1", "journalctl --sync; journalctl --output cat"), "Main process exited")
	f.PowerOff("10.0.0.1")

	journals := f.Journals()
	if harness.CrashReport(journals["10.0.0.1"]) == "" {
		t.Errorf("found no crash in the journal of 10.0.0.1:\n%s", journals["10.0.0.1"])
	}
	if journal := journals["10.0.0.2"]; !strings.Contains(journal, "Started") || harness.CrashReport(journal) != "" {
		t.Errorf("want a started server and no crash in the journal of 10.0.0.2:\n%s", journal)
	}
}
