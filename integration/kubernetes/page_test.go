package kubernetes

import (
	"fmt"
	"strings"
	"testing"
)

// record saves the transcript of a command for make outputs, once the test has passed. It stands in for package
// transcript, which is in another module. sandbox.sh copies the records to the test runner's results.
func (ns *namespace) record(name, command, output string) {
	ns.Cleanup(func() {
		if !ns.Failed() {
			writeFile("outputs/"+name+".txt", "$ "+command+"\n"+strings.ReplaceAll(output, ns.name, "default")+"\n")
		}
	})
}

// The installation of docs/how-to/kubernetes.md, with the test's image and requests that fit a small machine.
func TestHelmPage(t *testing.T) {
	r := &release{namespace: newNamespace(t), size: 8 + nodes}
	values := writeFile(r.name+"/values.yaml", "nodeProxy: {enabled: true}\n")
	notes := r.helm("install", "vedette", chart, "--values", values, "--wait", "--timeout", patience.String(), smallRequests)
	r.record("helm-install", "helm install vedette deploy/helm/vedette --values values.yaml --wait", notes)
	r.awaitHealthy()
	r.eventually(func() error {
		status, err := r.vedette("vedette-server-0", "status")
		if !strings.Contains(status, "3 of 3 up") { // a loaded machine may be DEGRADED, which is an error
			return fmt.Errorf("vedette status: %v\n%s", err, status)
		}
		r.record("helm-status", "kubectl exec vedette-server-0 -- /vedette status", status)
		return nil
	})
}
