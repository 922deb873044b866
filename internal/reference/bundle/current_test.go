package bundle

import (
	"testing"
	"time"

	"github.com/vedette-ha/vedette/internal/reference"
)

// After vedette rotate-password, the operator writes the new password to the directory.
func TestEditedSecretOutdatesBundles(t *testing.T) {
	d := saved(t, time.Now())
	host := d.BundlePath(d.Spec.Hosts[0].Name)
	for secret, path := range map[reference.Secret]string{reference.ServerUsers()[0].Password: host, reference.ServerLocalProxy: d.ApplicationBundlePath()} {
		if d.Secrets[secret] = "rotated"; d.IsCurrent(path) {
			t.Errorf("%s counts as current without the new %s", path, secret)
		}
		if check(t, d.Save(time.Now(), false)); !d.IsCurrent(path) {
			t.Errorf("%s is not current after Save", path)
		}
	}
}
