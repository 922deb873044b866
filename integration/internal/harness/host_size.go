package harness

import (
	"errors"
	"strings"
	"testing"

	"github.com/vedette-ha/vedette/integration/internal/hostsize"
)

// HostSize returns and logs the size of host that the test's deployments imitate. Unless -host.size is
// set, it follows from -random.seed and the name of the top-level test.
func HostSize(t *testing.T) hostsize.Size {
	t.Helper()
	size := hostsize.Size(*hostSize)
	if size == "" {
		topLevel, _, _ := strings.Cut(t.Name(), "/")
		size = hostsize.ForName(*randomSeed, topLevel)
	}
	t.Logf("-random.seed %d -host.size %s", *randomSeed, size)
	return size
}

func checkHostSizeFlag() error {
	switch hostsize.Size(*hostSize) {
	case "", hostsize.Small, hostsize.Large:
		return nil
	}
	return errors.New("-host.size must be small or large")
}
