package repository

import (
	"os"
	"regexp"
	"strings"
	"testing"
)

// Only package discovery decides which sentinel to believe about the master. Other code must use
// admin.Deployment.MasterAddr, Find, Masters or Inspect, or a discovery.Tracker.
func TestOnlyDiscoveryFindsTheMaster(t *testing.T) {
	// The number of queries in each file that is not finding the master, or is part of the finder.
	allowed := map[string]int{
		"internal/discovery/report.go":       2,
		"internal/admin/find.go":             2, // master names
		"internal/admin/inspect.go":          1, // filtered by excludeForeign
		"internal/admin/switch.go":           2, // progress of a failover, on the sentinel that runs it
		"cli/internal/install/wait.go":       1, // no-loss state, from Inspect's source
		"cli/internal/gate/state.go":         1, // the same
		"cli/internal/manage/manage.go":      1, // the same
		"cli/internal/demo/partition.go":     1, // the same, through Any
		"cli/internal/drill/runner/facts.go": 1, // settings, through Any
		"cli/internal/migration/check.go":    1, // lists the configuration of one given sentinel
		"internal/admin/shards/replace.go":   1, // matches a known master's run ID
		"cli/internal/importer/cutover.go":   1, // no-loss state, through Any
		"cli/internal/importer/plan.go":      1, // master names
		"cli/internal/importer/roles.go":     1, // each source sentinel's quorum, and that all agree
		"cli/internal/adopt/observe.go":      1, // checks that all sentinels agree
		"vedettetest/wait.go":                1, // checks that all sentinels agree
	}
	query := regexp.MustCompile(`(?i)"sentinel",\s*"masters?"|"get-master-addr-by-name"`)
	for _, file := range allFiles(t) {
		if !strings.HasSuffix(file, ".go") || strings.HasSuffix(file, "_test.go") || strings.HasPrefix(file, "integration/") {
			continue
		}
		text, err := os.ReadFile(file)
		if err != nil {
			t.Fatal(err)
		}
		if n := len(query.FindAll(text, -1)); n != allowed[file] {
			t.Errorf("%s has %d queries for the master, want %d: use package discovery", file, n, allowed[file])
		}
	}
}
