package host

import (
	"context"
	"errors"
	"fmt"
	"strconv"
	"strings"
)

// This file controls the units. MainPID and Restart run only systemctl, which may be all that sudo allows.

// MainPID returns the ID of a unit's process, or 0.
func (h *Host) MainPID(ctx context.Context, unit string) (int, error) {
	lines, err := h.collect(ctx, nil, "systemctl", "show", "--property", "MainPID", unit)
	pid, _ := strconv.Atoi(field(lines, "MainPID="))
	return pid, err
}

// Restart restarts a unit, and waits until it is ready. For a data server, that includes loading its data.
func (h *Host) Restart(ctx context.Context, unit string) error {
	return h.WithLog(ctx, unit, h.exec(ctx, nil, nil, "systemctl", "restart", unit))
}

// WithLog adds the end of a unit's log to err, unless that is nil.
func (h *Host) WithLog(ctx context.Context, unit string, err error) error {
	if err == nil || ctx.Err() != nil {
		return err
	}
	lines, unreadable := h.collect(ctx, nil, "journalctl", "--no-pager", "--output=cat", "--lines=12", "--unit", unit)
	if unreadable != nil {
		return err
	}
	return errors.Join(err, fmt.Errorf("the end of journalctl -u %s:\n%s", unit, strings.Join(lines, "\n")))
}

// Start enables and starts units, without waiting for them.
func (h *Host) Start(ctx context.Context, units ...string) error {
	return h.exec(ctx, nil, nil, script("start", units...)...)
}

// Stop stops a unit until it is restarted, or the host boots.
func (h *Host) Stop(ctx context.Context, unit string) error {
	return h.exec(ctx, nil, nil, "systemctl", "stop", unit)
}

// Disable stops and disables those of the units that exist.
func (h *Host) Disable(ctx context.Context, units ...string) error {
	return h.exec(ctx, nil, nil, script("disable", units...)...)
}

// SetEnvironment gives a unit a variable from its next start on. An empty value removes it.
func (h *Host) SetEnvironment(ctx context.Context, unit, name, value string) error {
	return h.exec(ctx, nil, nil, script("environment", unit, name, value)...)
}
