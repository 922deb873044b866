package stuck

import (
	"context"
	"errors"
	"fmt"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/rs/zerolog"

	"github.com/vedette-ha/vedette/internal/heartbeat"
	"github.com/vedette-ha/vedette/internal/info"
	"github.com/vedette-ha/vedette/internal/quarantine"
	"github.com/vedette-ha/vedette/internal/resp"
	"github.com/vedette-ha/vedette/internal/text/human"
)

const (
	// minGrace is the least time for which a request may delay a shutdown. minGraceWithUnsavedData applies instead if
	// stopping without a final save would lose writes.
	minGrace, minGraceWithUnsavedData = 10 * time.Second, 30 * time.Second
	// abortTime is how long the event loop gets to abort a script and stop by itself.
	abortTime = 2 * time.Second
)

// Grace returns how long a request may delay a shutdown.
func Grace(shutdownTimeout time.Duration, unsavedData bool) time.Duration {
	if unsavedData {
		return max(shutdownTimeout, minGraceWithUnsavedData)
	}
	return max(shutdownTimeout, minGrace)
}

// Terminator ends the process in the middle of a request, which is as safe as a crash: the request has reached
// neither a file nor a replica. It interrupts only what a [Tracker] names, so never a replicated command or a final
// save. It is safe for concurrent use.
type Terminator struct {
	Tracker *Tracker
	Log     *zerolog.Logger
	// Exit ends the process, and Restart replaces it with a new one. They are nil if the server does not own its process.
	Exit    func(reason string)
	Restart func() error
	// Grace returns the current result of [Grace].
	Grace func() time.Duration

	signal    atomic.Pointer[error] // the cause of the first shutdown signal
	abandoned atomic.Bool           // the shutdown that it began has failed or was aborted
	abort     atomic.Pointer[string]
	failed    atomic.Pointer[string] // the ID of the request during which Restart has last failed
}

// Running is like [Tracker.Running]. It adds the effect of a restart, unless one has failed during that request.
func (t *Terminator) Running(effect info.RestartEffect) info.RunningRequest {
	r, failed := t.Tracker.Running(), t.failed.Load()
	if r.ID != "" && (failed == nil || *failed != r.ID) {
		r.Restart = effect
	}
	return r
}

// SetStopping tells t whether the event loop is still shutting down after a signal.
func (t *Terminator) SetStopping(stopping bool) { t.abandoned.Store(!stopping) }

// stopping reports whether a signal has asked for a shutdown that is still wanted.
func (t *Terminator) stopping() bool {
	cause := t.signal.Load()
	if cause == nil {
		return false
	}
	var relay interface{ Again() <-chan syscall.Signal }
	return !t.abandoned.Load() || (errors.As(*cause, &relay) && len(relay.Again()) > 0)
}

// MustAbort reports whether the event loop must abort the running script, and stop without saving.
func (t *Terminator) MustAbort() bool {
	id := t.abort.Load()
	return id != nil && *id == t.Tracker.Running().ID
}

// Run waits until signaled is done. It then bounds the time for which a request delays the shutdown, until ctx is done.
func (t *Terminator) Run(ctx, signaled context.Context) {
	select {
	case <-ctx.Done():
		return
	case <-signaled.Done():
		t.signal.Store(new(context.Cause(signaled)))
	}
	var watched info.RunningRequest // as it was first seen during the shutdown
	for tick := time.Tick(heartbeat.Interval); ; {
		select {
		case <-ctx.Done():
			return
		case <-tick:
		}
		t.Tracker.examine(func(r info.RunningRequest) {
			if r.ID != watched.ID || !t.stopping() {
				watched = r
			}
			t.limitDelay(&r, r.Elapsed-watched.Elapsed)
		})
	}
}

// limitDelay acts on a request that has delayed the shutdown for this long.
func (t *Terminator) limitDelay(r *info.RunningRequest, delay time.Duration) {
	switch grace, aborted := t.Grace(), t.abort.Load(); {
	case delay < grace:
	case aborted == nil || *aborted != r.ID:
		t.Log.Warn().Msg("Shutting down without saving: " + describe(r))
		t.abort.Store(&r.ID)
	case delay >= grace+abortTime && t.Exit != nil:
		t.Exit("it was stopped while " + quarantine.DescribeJob(r.Job) + " was blocking it")
	}
}

// RestartIn restarts the process, if it is still executing the request with this ID. It returns only if it does not.
func (t *Terminator) RestartIn(requestID string) {
	t.Tracker.examine(func(r info.RunningRequest) {
		if r.ID != requestID || t.Restart == nil || t.stopping() { // a restart would forget the signal
			return
		}
		t.Log.Warn().Msg("Restarting as the sentinels have ordered: " + describe(&r))
		err := t.Restart()
		t.failed.Store(&r.ID)
		t.Log.Error().Err(err).Msg("The server cannot restart itself")
	})
}

func describe(r *info.RunningRequest) string {
	return resp.Printable(fmt.Sprintf("%s from %s has been running for %s",
		quarantine.DescribeJob(r.Job), quarantine.DescribeClient(r), human.Duration(r.Elapsed)))
}
