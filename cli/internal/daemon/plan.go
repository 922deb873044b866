package daemon

import (
	"cmp"
	"context"
	"errors"
	"io"
	"os"

	"github.com/vedette-ha/vedette/internal/platform/fscheck"
	"github.com/vedette-ha/vedette/server"
)

// A plan is the loaded configuration of a server or sentinel. A start and its check begin with the same plan.
type plan interface {
	settings() settings
	// start creates the node, which calls ready once it accepts clients.
	start(ctx context.Context, p *process, ready func()) (node, error)
	// check runs the steps of start that change nothing, and probes what the others need.
	check() error
	// compare returns an error if the plan conflicts with the state of the node that p runs.
	compare(ctx context.Context, p *process) error
}

var errNoSentinelFile = errors.New("Sentinel needs config file on disk to save state. Exiting...")

func loadPlan(inv Invocation, stdin io.Reader) (plan, error) {
	if inv.Role == Sentinel && inv.File == "" {
		return nil, errNoSentinelFile
	}
	ds, err := inv.Directives(stdin)
	if err != nil {
		return nil, err
	}
	if inv.Role == Sentinel {
		return loadSentinelPlan(inv.File, ds)
	}
	cfg, err := server.LoadConfig(inv.File, ds)
	return serverPlan{cfg}, err
}

// CheckStart returns an error if inv would not start. Like a start, it changes the working directory to dir.
func CheckStart(inv Invocation, stdin io.Reader) error {
	pl, err := loadPlan(inv, stdin)
	if err != nil {
		return err
	}
	if err := os.Chdir(pl.settings().dir); err != nil {
		return err
	}
	return checkPlan(pl)
}

func checkPlan(pl plan) error {
	return cmp.Or(fscheck.Creatable("open the log file", pl.settings().log.File), pl.check())
}
