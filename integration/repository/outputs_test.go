package repository

import (
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/vedette-ha/vedette/integration/internal/transcript"
)

// Each of the manual's main tasks shows the real output of its command.
func TestTasksShowTheirOutput(t *testing.T) {
	for _, task := range []struct{ page, mark string }{
		{"sentinels-only.md", "adopt-switch"},
		{"install.md", "install-apply"},
		{"kubernetes.md", "helm-install"},
		{"upgrade.md", "upgrade-apply"},
		{"upgrade.md", "rollback-apply"},
		{"hosts.md", "replace-apply"},
		{"capacity.md", "capacity-apply"},
		{"rotation.md", "renew-apply"},
		{"rotation.md", "rotate-ca"},
		{"backup.md", "backup-create"},
		{"restore.md", "restore-all"},
		{"rebuild.md", "rebuild-hosts"},
		{"migrate.md", "migrate-cutover"},
		{"troubleshooting.md", "outage-status"},
	} {
		marks := transcript.Marks(readFile(t, "docs/how-to/"+task.page))
		if !slices.ContainsFunc(marks, func(m transcript.Mark) bool { return m.Name == task.mark }) {
			t.Errorf("docs/how-to/%s has no mark %s", task.page, task.mark)
		}
	}
}

// Each mark has a transcript, and a test that records it. No console block is outside a mark, where it would
// be written by hand.
func TestOutputsAreRecorded(t *testing.T) {
	tests := sourceOfRecordingTests(t)
	seen := map[string]bool{}
	for _, path := range userPages(t) {
		page := readFile(t, path)
		for _, mark := range transcript.Marks(page) {
			if seen[mark.Name] {
				t.Errorf("%s: another mark has the name %s", path, mark.Name)
			}
			seen[mark.Name] = true
			if !strings.Contains(tests, strconv.Quote(mark.Name)) {
				t.Errorf("%s: no test records %s", path, mark.Name)
			}
			if mark.Text == "" {
				t.Errorf("%s: %s is empty; run its test with make test-all SUBJECT=, and then make outputs", path, mark.Name)
			}
			page = strings.Replace(page, mark.String(), "", 1)
		}
		if strings.Contains(page, "```console") || strings.Contains(page, "<!-- output") {
			t.Errorf("%s has a malformed mark, or a console block outside a mark", path)
		}
	}
}

func sourceOfRecordingTests(t *testing.T) string {
	var source strings.Builder
	for _, file := range allFiles(t) {
		runsPages := strings.HasPrefix(file, "integration/e2e/") || strings.HasPrefix(file, "integration/kubernetes/")
		if runsPages && strings.HasSuffix(file, "_test.go") {
			source.WriteString(readFile(t, file))
		}
	}
	return source.String()
}
