package failover

import (
	"time"

	"github.com/vedette-ha/vedette/failover/internal/clock"
)

// Timers are the periods that SENTINEL DEBUG may change.
type Timers = clock.Timers

// DefaultTimers returns the defaults of Redis Sentinel.
func DefaultTimers() Timers {
	return Timers{
		InfoPeriod:             10 * time.Second,
		PingPeriod:             time.Second,
		AskPeriod:              time.Second,
		PublishPeriod:          2 * time.Second,
		DefaultDownAfter:       DefaultDownAfter,
		DefaultFailoverTimeout: DefaultFailoverTimeout,
		TiltTrigger:            2 * time.Second,
		TiltPeriod:             30 * time.Second,
		SlaveReconfTimeout:     10 * time.Second,
		MinLinkReconnect:       15 * time.Second,
		ElectionTimeout:        10 * time.Second,
		ScriptMaxRuntime:       60 * time.Second,
		ScriptRetryDelay:       30 * time.Second,
	}
}
