package hosts

import (
	"flag"
	"testing"

	"github.com/vedette-ha/vedette/integration/internal/harness"
	"github.com/vedette-ha/vedette/integration/internal/hosts"
)

func TestMain(m *testing.M) { harness.Main(m) }

// TestByHand boots hosts for make hosts.
func TestByHand(t *testing.T) {
	if !*harness.HoldHosts {
		t.Skip("make hosts runs it")
	}
	if names := flag.Args(); len(names) > 0 {
		hosts.New(t).Boot(names...)
	} else {
		hosts.Installed(t)
	}
}
