package rolling

import (
	"context"
	"fmt"

	"github.com/vedette-ha/vedette/cli/internal/host"
	"github.com/vedette-ha/vedette/cli/internal/service"
)

// Manager restarts processes through a service manager.
type Manager interface {
	// Command describes how p is restarted. Two processes must not have the same.
	Command(ctx context.Context, p service.Process) (string, error)
	// Check verifies, if it can, that a restart of p would end the process pid.
	Check(ctx context.Context, p service.Process, pid int) error
	Restart(ctx context.Context, p service.Process) error
}

// Template is an operator's shell command, for [service.Expand].
type Template string

// Command implements [Manager].
func (t Template) Command(_ context.Context, p service.Process) (string, error) {
	return service.Expand(string(t), p)
}

// Check implements [Manager]. A template cannot be checked.
func (Template) Check(context.Context, service.Process, int) error { return nil }

// Restart implements [Manager].
func (t Template) Restart(ctx context.Context, p service.Process) error {
	command, err := t.Command(ctx, p)
	if err != nil {
		return err
	}
	if _, err := service.Run(ctx, "sh", "-c", command); err != nil {
		return fmt.Errorf("%s: %w", command, err)
	}
	return nil
}

// Systemd restarts the units of the hosts that it returns.
type Systemd func(ctx context.Context, name string) *host.Host

// Command implements [Manager].
func (hosts Systemd) Command(ctx context.Context, p service.Process) (string, error) {
	if err := service.CheckInert("host name", p.Host()); err != nil { // it comes from the network
		return "", err
	}
	return hosts(ctx, p.Host()).Describe("systemctl restart " + p.Unit()), nil
}

// Check implements [Manager].
func (hosts Systemd) Check(ctx context.Context, p service.Process, pid int) error {
	main, err := hosts(ctx, p.Host()).MainPID(ctx, p.Unit())
	if err == nil && main != pid {
		err = fmt.Errorf("the unit %s does not run this process (PID %d)", p.Unit(), pid)
	}
	return err
}

// Restart implements [Manager].
func (hosts Systemd) Restart(ctx context.Context, p service.Process) error {
	if _, err := hosts.Command(ctx, p); err != nil {
		return err
	}
	return hosts(ctx, p.Host()).Restart(ctx, p.Unit())
}
