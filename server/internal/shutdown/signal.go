package shutdown

import (
	"errors"
	"syscall"

	"github.com/vedette-ha/vedette/server/config"
)

// Signal starts a shutdown after the server's context is canceled. The signal that caused it,
// if any, selects the options. If the save fails or SHUTDOWN ABORT is called, the server keeps running
// until the next signal.
func (s *Sequence) Signal(cause error) {
	if s.stopCause == nil {
		s.stopCause = cause
		var sig interface{ Received() syscall.Signal }
		if errors.As(cause, &sig) {
			s.beginFor(sig.Received())
		} else if s.pending == nil {
			s.begin(config.ShutdownForce, false) // forced, because no later signal can retry it
		}
		return
	}
	var sig interface{ Again() <-chan syscall.Signal }
	if errors.As(cause, &sig) {
		select {
		case again := <-sig.Again():
			s.beginFor(again)
		default:
		}
	}
}

// beginFor starts a shutdown with the options configured for sig.
func (s *Sequence) beginFor(sig syscall.Signal) {
	var opt config.ShutdownOn
	switch sig {
	case syscall.SIGTERM:
		s.log.Warn().Msg("Received SIGTERM scheduling shutdown...")
		opt = s.cfg.ShutdownOnSIGTERM
		if s.pending == nil && opt&config.ShutdownFailover == 0 && (opt&config.ShutdownSafe == 0 || s.cluster == nil) && s.beginHandover(opt) {
			return
		}
	case syscall.SIGINT:
		s.log.Warn().Msg("Received SIGINT scheduling shutdown...")
		opt = s.cfg.ShutdownOnSIGINT
	}
	if s.pending == nil && !s.Begin(opt) {
		s.notifyCanceled()
	}
}

// notifyCanceled tells the signal handler that no shutdown is in progress, so that the next
// SIGINT requests a graceful shutdown instead of an immediate exit.
func (s *Sequence) notifyCanceled() {
	var sig interface{ WentOn() }
	if errors.As(s.stopCause, &sig) {
		sig.WentOn()
	}
}
