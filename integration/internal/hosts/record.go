package hosts

import (
	"os"
	"path/filepath"
	"strings"

	"github.com/vedette-ha/vedette/integration/internal/transcript"
)

// Record saves a transcript for the manual, if the whole test passes and not only the current step. The
// temporary directories get the manual's names. A password or key of the deployment in it fails the test.
func (f *Fleet) Record(name, text string) {
	f.T.Helper()
	for _, secret := range f.secrets() {
		if strings.Contains(text, secret) {
			f.T.Errorf("the transcript %s has a secret", name)
		}
	}
	transcript.Record(f.test, name, text, f.Share+"/store", "/var/backups/vedette", f.Dir, "/home/operator")
}

// secrets returns the passwords and keys in the deployment directory, if there is one.
func (f *Fleet) secrets() (secrets []string) {
	for _, dir := range []string{"secrets", "application/secrets", "users"} {
		files, err := filepath.Glob(filepath.Join(f.Dir, "vedette-deploy", dir, "*"))
		f.Check(err)
		for _, file := range files {
			text, _ := os.ReadFile(file) // it may be a directory
			secrets = append(secrets, strings.Fields(string(text))...)
		}
	}
	return secrets
}
