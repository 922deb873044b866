// Package systemd notifies systemd of a service's state, and reads and writes unit files.
package systemd

import (
	"context"
	"os"

	"github.com/coreos/go-systemd/v22/daemon"
)

// Notifier sends the notifications of sd_notify(3). It is safe for concurrent use.
type Notifier struct {
	enabled   bool
	heartbeat heartbeat
}

// NewNotifier returns the Notifier for a value of the supervised directive. "auto" and "systemd" require
// NOTIFY_SOCKET; upstart is not supported.
func NewNotifier(supervised string) *Notifier {
	return &Notifier{enabled: (supervised == "auto" || supervised == "systemd") && os.Getenv("NOTIFY_SOCKET") != ""}
}

// Enabled reports whether systemd expects notifications. If so, the process must not daemonize.
func (n *Notifier) Enabled() bool { return n.enabled }

// Beat must be called on every event-loop iteration.
func (n *Notifier) Beat() { n.heartbeat.beat() }

// Ready reports that the process accepts clients.
func (n *Notifier) Ready() {
	n.heartbeat.ready.Store(true)
	n.notify(daemon.SdNotifyReady + "\nSTATUS=Ready to accept connections\n")
}

// Supervise calls run. Meanwhile it sends keep-alives, and announces the shutdown when ctx is done.
func (n *Notifier) Supervise(ctx context.Context, run func(context.Context) error) error {
	if n.enabled {
		defer startWatchdog(&n.heartbeat, watchdogPeriod(), n.notify)()
		defer context.AfterFunc(ctx, func() { n.notify(daemon.SdNotifyStopping + "\nSTATUS=Shutting down\n") })()
	}
	return run(ctx)
}

func (n *Notifier) notify(state string) {
	if n.enabled {
		_, _ = daemon.SdNotify(false, state) // systemd acts on a missing notification
	}
}
