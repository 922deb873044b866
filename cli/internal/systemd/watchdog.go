package systemd

import (
	"strconv"
	"sync/atomic"
	"time"

	"github.com/coreos/go-systemd/v22/daemon"
)

// systemd's watchdog kills a service that stops sending keep-alives. They are sent only while the
// node's event loop makes progress, because a process with a stalled loop is useless even if other
// goroutines still run.

const (
	// extendInterval is how often the startup timeout is extended while the node loads its data.
	extendInterval = 10 * time.Second
	// extendBy is the length of each extension. It allows for stalls of the event loop.
	extendBy = time.Minute
	// pingsPerPeriod is the minimum number of keep-alives per watchdog period.
	pingsPerPeriod = 4
)

// heartbeat tracks whether a node's event loop is making progress. It is safe for concurrent use.
type heartbeat struct {
	beating atomic.Bool // the loop has iterated since the last nextMessage
	ready   atomic.Bool // the dataset is loaded
}

// beat is called on every event-loop iteration. The common path avoids an atomic store.
func (p *heartbeat) beat() {
	if !p.beating.Load() {
		p.beating.Store(true)
	}
}

// nextMessage returns the next systemd notification, or "" if the loop has not iterated since the last
// one.
func (p *heartbeat) nextMessage() string {
	switch {
	case !p.beating.Swap(false):
		return ""
	case p.ready.Load():
		return daemon.SdNotifyWatchdog
	}
	return "EXTEND_TIMEOUT_USEC=" + strconv.FormatInt(extendBy.Microseconds(), 10)
}

// watchdogPeriod returns systemd's watchdog timeout for this process, or 0 if it is disabled; see
// sd_watchdog_enabled(3).
func watchdogPeriod() time.Duration {
	period, _ := daemon.SdWatchdogEnabled(false) // 0 for an invalid value
	return period
}

// startWatchdog periodically passes p's messages to notify, until the returned function is called.
func startWatchdog(p *heartbeat, watchdog time.Duration, notify func(string)) (stop func()) {
	interval := extendInterval
	if watchdog > 0 {
		interval = min(interval, watchdog/pingsPerPeriod)
	}
	quit, done := make(chan struct{}), make(chan struct{})
	go func() {
		defer close(done)
		for tick := time.Tick(interval); ; {
			select {
			case <-quit:
				return
			case <-tick:
				if msg := p.nextMessage(); msg != "" {
					notify(msg)
				}
			}
		}
	}()
	return func() { close(quit); <-done }
}
