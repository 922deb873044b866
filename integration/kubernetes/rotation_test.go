package kubernetes

import (
	"fmt"
	"testing"

	"github.com/redis/go-redis/v9"
)

// The password rotation in docs/kubernetes.md needs no restart, and locks nothing out after one. The
// proxies keep running throughout.
func TestHelmPasswordRotation(t *testing.T) {
	t.Parallel()
	r := &release{namespace: newNamespace(t), size: 8}
	r.install()
	old := &release{namespace: r.namespace, password: r.secret("vedette", "password")}
	r.password = "new-password"
	r.wantOnServers("OK", "acl", "setuser", "default", ">"+r.password)
	w := startWriter(r.namespace, r.connect("vedette"))
	r.kubectl("patch", "secret", "vedette", "-p", fmt.Sprintf(`{"stringData": {"password": %q, "sentinel-password": "new-sentinel-password"}}`, r.password))
	awaitRevoked := func() {
		for _, pod := range r.pods("vedette-server") {
			r.eventually(func() error {
				if err := old.connect(pod.Name + ".vedette-server").Ping(t.Context()).Err(); !redis.HasErrorPrefix(err, "WRONGPASS") {
					return fmt.Errorf("the old password on %s: %v", pod.Name, err)
				}
				return nil
			})
		}
	}
	awaitRevoked()
	r.awaitHealthy()
	w.verifyUnnoticed("rotate the passwords")

	r.upgrade("--set", "server.podAnnotations.restart=now,sentinel.podAnnotations.restart=now")
	w.verifyUnnoticed("restart the servers and sentinels")
	awaitRevoked()
	r.verifyReadService(w)
}
