package kubernetes

import "testing"

// The chart's tests that need no API server are in integration/e2e/packaging.

// With a cluster, the chart needs no existing Secret, even if the namespace does not exist yet.
func TestChartNeedsNoSecretOnline(t *testing.T) {
	if _, err := run("", "helm", "install", "vedette", chart, "--dry-run=server", "--namespace=not-yet-created"); err != nil {
		t.Error(err)
	}
}

// The API server accepts the objects for the options that no other test installs.
func TestChartOptions(t *testing.T) {
	ns := newNamespace(t)
	objects, err := ns.try("helm", "template", "orders", chart, "--values", "testdata/all-options.yaml")
	ns.ok(err)
	_, err = run(objects, "kubectl", "apply", "--dry-run=server", "--warnings-as-errors", "-f", "-")
	ns.ok(err)
}
