package hosts

import (
	"flag"
	"testing"

	"github.com/vedette-ha/vedette/integration/internal/harness"
	"github.com/vedette-ha/vedette/integration/internal/hosts"
	"github.com/vedette-ha/vedette/internal/testsupport/skip"
)

func TestMain(m *testing.M) { harness.Main(m) }

// TestByHand boots hosts for make hosts.
func TestByHand(t *testing.T) {
	if !*harness.HoldHosts {
		skip.Manual(t, "make hosts")
	}
	if names := flag.Args(); len(names) > 0 {
		hosts.New(t).Boot(names...)
	} else {
		hosts.Installed(t)
	}
}
