package packaging

import (
	"regexp"
	"strings"
	"testing"

	"github.com/vedette-ha/vedette/integration/internal/harness"
)

// The Kustomize base and each overlay in deploy/kubernetes render a complete replica set with the
// intended changes.
func TestKubernetesOverlays(t *testing.T) {
	harness.Parallel(t)
	for overlay, differs := range map[string]struct{ with, without string }{
		"base":       {"podAntiAffinity:", "emptyDir:"},
		"addresses":  {"- announce-hostnames\n        - \"no\"\n", "emptyDir:"},
		"no-volumes": {"emptyDir: {}", "storage: 10Gi"},
		"one-node":   {"storage: 10Gi", "podAntiAffinity:"},
	} {
		text := kustomize(t, overlay)
		switch {
		case strings.Count(text, "\nkind: StatefulSet\n") != 2 || strings.Count(text, "\nkind: PodDisruptionBudget\n") != 2:
			t.Errorf("%s: want two StatefulSets and two PodDisruptionBudgets:\n%s", overlay, text)
		case strings.Count(text, "publishNotReadyAddresses: true") != 2 || strings.Count(text, "podManagementPolicy: Parallel") != 2:
			t.Errorf("%s can deadlock: pods must start and resolve each other before they are ready:\n%s", overlay, text)
		case !strings.Contains(text, differs.with) || strings.Contains(text, differs.without):
			t.Errorf("%s must have %q and not %q:\n%s", overlay, differs.with, differs.without, text)
		}
	}
}

// In deploy/kubernetes/cluster, the StatefulSet's replica count matches the nodes listed in the Job
// that creates the cluster.
func TestKubernetesCluster(t *testing.T) {
	harness.Parallel(t)
	text := kustomize(t, "cluster")
	if !strings.Contains(text, "\n  replicas: 6\n") || strings.Count(text, ".vedette-cluster:6379\n") != 6 {
		t.Errorf("want six replicas, and six nodes in the Job:\n%s", text)
	}
}

// deploy/kubernetes/backup renders a single writer, with the sentinel addresses and passwords of base.
func TestKubernetesBackup(t *testing.T) {
	harness.Parallel(t)
	base, backup := kustomize(t, "base"), kustomize(t, "backup")
	if !strings.Contains(backup, "\n  replicas: 1\n") || !strings.Contains(backup, "type: Recreate") || strings.Contains(base, "vedette-backup") {
		t.Errorf("want one writer, which base does not include:\n%s", backup)
	}
	for _, name := range []string{"VEDETTE_SENTINELS", "VEDETTE_PASSWORD", "VEDETTE_DATA_PASSWORD"} {
		variable := regexp.MustCompile(`- name: ` + name + `\n( {10}.*\n)+`)
		if got := variable.FindString(backup); got == "" || got != variable.FindString(base) {
			t.Errorf("%s differs from base: %q", name, got)
		}
	}
}
