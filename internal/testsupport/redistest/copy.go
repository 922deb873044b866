package redistest

import (
	"os"
	"testing"
)

// CopyLiveDir copies a running server's directory and returns the copy's path. It starts over if the
// server renames or deletes a file meanwhile.
func CopyLiveDir(t testing.TB, dir string) (copied string) {
	t.Helper()
	Eventually(t, "the directory is copied", func() bool {
		copied = t.TempDir()
		return os.CopyFS(copied, os.DirFS(dir)) == nil
	})
	return copied
}
