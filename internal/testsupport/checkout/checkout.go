// Package checkout finds the repository's files from a test of any package.
package checkout

import (
	"os"
	"path/filepath"
)

// Path returns the absolute path of a file in the repository, such as docs/concepts/proxy.md.
func Path(name string) string {
	dir, _ := os.Getwd() // go test runs in the package's directory
	for ; dir != filepath.Dir(dir); dir = filepath.Dir(dir) {
		if _, err := os.Stat(filepath.Join(dir, "go.mod")); err == nil {
			break
		}
	}
	return filepath.Join(dir, name)
}

// ResultsVariable is the environment variable in which the test runner names its directory of results.
const ResultsVariable = "VEDETTE_TEST_RESULTS"
