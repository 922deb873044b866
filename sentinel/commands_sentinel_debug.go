package sentinel

import (
	"context"
	"os"
	"strconv"
	"strings"
	"time"

	"github.com/vedette-ha/vedette/failover"
	"github.com/vedette-ha/vedette/internal/resp"
	"github.com/vedette-ha/vedette/sentinel/scripts"
)

// debugTimer is a parameter of SENTINEL DEBUG, in milliseconds.
type debugTimer struct {
	name  string
	field func(t *failover.Timers) *time.Duration
}

// debugTimers returns the timers in SENTINEL DEBUG order.
func debugTimers() []debugTimer {
	return []debugTimer{
		{"info-period", func(t *failover.Timers) *time.Duration { return &t.InfoPeriod }},
		{"ping-period", func(t *failover.Timers) *time.Duration { return &t.PingPeriod }},
		{"ask-period", func(t *failover.Timers) *time.Duration { return &t.AskPeriod }},
		{"publish-period", func(t *failover.Timers) *time.Duration { return &t.PublishPeriod }},
		{"default-down-after", func(t *failover.Timers) *time.Duration { return &t.DefaultDownAfter }},
		{"default-failover-timeout", func(t *failover.Timers) *time.Duration { return &t.DefaultFailoverTimeout }},
		{"tilt-trigger", func(t *failover.Timers) *time.Duration { return &t.TiltTrigger }},
		{"tilt-period", func(t *failover.Timers) *time.Duration { return &t.TiltPeriod }},
		{"slave-reconf-timeout", func(t *failover.Timers) *time.Duration { return &t.SlaveReconfTimeout }},
		{"min-link-reconnect-period", func(t *failover.Timers) *time.Duration { return &t.MinLinkReconnect }},
		{"election-timeout", func(t *failover.Timers) *time.Duration { return &t.ElectionTimeout }},
		{"script-max-runtime", func(t *failover.Timers) *time.Duration { return &t.ScriptMaxRuntime }},
		{"script-retry-delay", func(t *failover.Timers) *time.Duration { return &t.ScriptRetryDelay }},
	}
}

// maxTimerMillis limits timers to one year so that sums of timers cannot overflow.
const maxTimerMillis = 365 * 24 * int64(time.Hour/time.Millisecond)

// SENTINEL DEBUG [parameter milliseconds ...]. As in Redis, parameters that precede an invalid one are
// applied.
func sentinelDebug(ctx context.Context, c *session, args [][]byte) error {
	timers := c.s.timers()
	if len(args) == 2 {
		var f fields
		for _, t := range debugTimers() {
			f.ms(strings.ToUpper(t.name), *t.field(&timers))
		}
		f.write(&c.w)
		return nil
	}
	bad := setTimers(&timers, args[2:])
	if err := c.s.do(ctx, func(lp *loop) { lp.setTimers(timers) }); err != nil {
		return err
	}
	return c.ok(bad)
}

func setTimers(timers *failover.Timers, args [][]byte) error {
	for len(args) > 0 {
		t := findTimer(args[0])
		if t == nil || len(args) == 1 {
			return resp.Errorf("ERR Unknown option or number of arguments for SENTINEL DEBUG '%s'", args[0])
		}
		n, ok := resp.ParseInt(args[1])
		if !ok || n <= 0 || n > maxTimerMillis {
			return resp.Errorf("ERR Invalid argument '%s' for SENTINEL DEBUG '%s'", args[1], args[0])
		}
		*t.field(timers) = time.Duration(n) * time.Millisecond
		args = args[2:]
	}
	return nil
}

func findTimer(name []byte) *debugTimer {
	for _, t := range debugTimers() {
		if resp.Is(name, t.name) {
			return &t
		}
	}
	return nil
}

// timers returns the current timer values. It is safe to call from any goroutine.
func (s *Sentinel) timers() failover.Timers { return *s.periods.Load() }

func (lp *loop) setTimers(t failover.Timers) {
	lp.s.periods.Store(&t)
	lp.step(failover.SetTimers{At: time.Now(), Timers: t})
	lp.s.scripts.Wake()
}

// Bits of the INFO field sentinel_simulate_failure_flags.
const (
	crashAfterElection  = 1 << 0
	crashAfterPromotion = 1 << 1
)

// crashStatus is the exit status of a simulated failure.
const crashStatus = 99

// SENTINEL SIMULATE-FAILURE [crash-after-election] [crash-after-promotion] [help]
func sentinelSimulateFailure(_ context.Context, c *session, args [][]byte) error {
	c.s.failures.Store(0)
	for _, a := range args[2:] {
		switch lowerOption(a) {
		case "crash-after-election":
			c.s.failures.Or(crashAfterElection)
			c.s.log.Warn().Msg("Failure simulation: this Sentinel will crash after being successfully elected as failover leader")
		case "crash-after-promotion":
			c.s.failures.Or(crashAfterPromotion)
			c.s.log.Warn().Msg("Failure simulation: this Sentinel will crash after promoting the selected replica to master")
		case "help":
			c.w.Array(2)
			c.w.BulkString("crash-after-election")
			c.w.BulkString("crash-after-promotion")
			return nil
		default:
			return resp.NewError("ERR Unknown failure simulation specified")
		}
	}
	c.w.Status("OK")
	return nil
}

// maybeSimulateCrash exits the process if SENTINEL SIMULATE-FAILURE requested a crash after this event.
func (s *Sentinel) maybeSimulateCrash(event string) {
	flags := s.failures.Load()
	if event == "+elected-leader" && flags&crashAfterElection != 0 ||
		event == "+promoted-slave" && flags&crashAfterPromotion != 0 {
		s.log.Warn().Msg("Sentinel CRASH because of SENTINEL simulate-failure")
		s.opts.Exit(crashStatus)
	}
}

// exit is the default for [Options.Exit].
func exit(status int) { os.Exit(status) }

// SENTINEL PENDING-SCRIPTS
func sentinelPendingScripts(_ context.Context, c *session, _ [][]byte) error {
	list := c.s.scripts.Pending()
	c.w.Array(len(list))
	for _, p := range list {
		c.writePending(p)
	}
	return nil
}

func (c *session) writePending(p scripts.Pending) {
	state, clock := "scheduled", "run-delay"
	if p.Running {
		state, clock = "running", "run-time"
	}
	w := &c.w
	w.Map(5)
	w.BulkString("argv")
	w.Array(len(p.Argv))
	for _, a := range p.Argv {
		w.BulkString(a)
	}
	for _, s := range []string{
		"flags", state,
		"pid", strconv.Itoa(p.PID),
		clock, strconv.FormatInt(p.Time.Milliseconds(), 10),
		"retry-num", strconv.Itoa(p.Retries),
	} {
		w.BulkString(s)
	}
}
