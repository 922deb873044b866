package kubernetes

import (
	"os"
	"strings"
	"testing"

	"github.com/redis/go-redis/v9"
)

// The values for the reference deployment work, as does the sidecar in docs/how-to/kubernetes.md.
func TestHelmReference(t *testing.T) {
	t.Parallel()
	r := &release{namespace: newNamespace(t), size: 9}
	ca := r.createTLSSecret()
	r.values = []string{"--values", chart + "/values-reference.yaml", "--set=tls.existingSecret=certificate,backup.enabled=true,backup.persistence.enabled=true"}
	r.install()
	r.password = r.secret("vedette", "password")
	w := startWriter(r.namespace, r.connect("vedette"))
	r.verifyReadService(w)
	if err := r.connect("vedette").ConfigGet(t.Context(), "dir").Err(); !redis.HasErrorPrefix(err, "NOPERM") {
		t.Errorf("CONFIG GET as the application: %v", err)
	}
	if out, _ := r.try("helm", "test", "vedette", "--logs"); !strings.Contains(out, "3 of 3 up") || strings.Contains(out, "NOPERM") {
		t.Errorf("helm test:\n%s", out)
	}
	r.wantRefused("auth.aclUsers cannot be changed", "--set=auth.aclUsers=false")
	r.deletePods(w)

	cert, key := ca.issue("shop")
	r.createSecret("shop-tls", map[string]string{"tls.crt": cert, "tls.key": key, "ca.crt": ca.pem})
	r.startSidecarPod()
	increment := func(want string) {
		t.Helper()
		if out := r.kubectl("exec", "shop", "-c", "shop", "--", "/bin/sh", "-c", `/vedette cli -e -u "$REDIS_URL" incr visits`); out != want {
			t.Errorf("INCR through the sidecar: %q, want %s", out, want)
		}
	}
	increment("1")
	r.kill(r.master())
	increment("2")
	r.awaitHealthy()
	w.verifyUnnoticed("kill the master")
	r.verifyRestore(w)
}

// startSidecarPod creates the manual's pod, with an idle application, and waits until it is ready.
func (r *release) startSidecarPod() {
	r.Helper()
	_, section, _ := strings.Cut(string(must(os.ReadFile("../../docs/how-to/kubernetes.md"))), "\n## Proxy sidecar\n")
	_, manifest, _ := strings.Cut(section, "```yaml\n")
	manifest, _, _ = strings.Cut(manifest, "```")
	manifest = strings.NewReplacer("registry.example.com/vedette:0.4.0", "vedette",
		"registry.example.com/shop:1.0", "vedette\n      command: [/bin/sh, -c, sleep 86400]").Replace(manifest)
	_, err := run(manifest, "kubectl", "--namespace", r.name, "apply", "-f", "-")
	r.ok(err)
	r.size++
	r.awaitPods(r.size)
}
