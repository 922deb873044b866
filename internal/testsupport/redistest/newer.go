package redistest

import (
	"os"
	"testing"

	"github.com/vedette-ha/vedette/internal/testsupport/checkout"
	"github.com/vedette-ha/vedette/internal/testsupport/skip"
)

// Recordings is the directory with the replies and files of Redis 8, Valkey 9 and RediSearch, relative to
// the repository. It is not part of the repository.
const Recordings = "../shared/facts/recorded"

// NeedRecordings returns the absolute path of [Recordings], or skips the test if that is missing.
func NeedRecordings(t testing.TB) string {
	t.Helper()
	dir := checkout.Path(Recordings)
	if _, err := os.Stat(dir); err != nil {
		skip.Missing(t, Recordings)
	}
	return dir
}
