package server

import (
	"time"

	"github.com/vedette-ha/vedette/server/internal/pauses"
	"github.com/vedette-ha/vedette/server/loop"
)

// gate enforces the startup gate, which blocks writes on a restarted master until its role is
// confirmed. Package replication opens and closes it. Writes are paused at first, since confirmation
// usually takes milliseconds, and are rejected after gateWriteTimeout.
type gate struct {
	grace   time.Duration // see Options.StartupGrace
	refuses bool
	timer   *loop.Timer // sets the refuses field after gateWriteTimeout
}

// DefaultStartupGrace is the [Options.StartupGrace] of the vedette command: twice the interval at which
// sentinels dial a server that is down.
const DefaultStartupGrace = 200 * time.Millisecond

// gateWriteTimeout is how long writes wait for a restarted master's role to be confirmed before they
// are refused.
const gateWriteTimeout = time.Second

// closeGateAtStart closes the startup gate, if required, which blocks writes until this master's role
// is confirmed. It runs once the dataset is loaded.
func (s *Server) closeGateAtStart() {
	if s.cluster != nil {
		s.cluster.CloseGate()
		return
	}
	wait := s.gate.grace
	if s.repl.Monitored() {
		wait = s.repl.Config().GateTimeout
	}
	if wait == 0 || !s.cfg.ReplicaOf.IsZero() {
		return
	}
	if s.repl.Monitored() {
		s.log.Info().Msg("Sentinels monitor this server: writes wait until one of them confirms the master role")
	}
	s.repl.CloseGate(s.loop.Started.Add(s.loop.Mono() + wait))
	s.loop.After(wait, s.replicationTick)
	s.applyReplActions()
}

// gateChanged pauses writes, expiry and eviction when the startup gate closes, and resumes them when it
// opens.
func (s *Server) gateChanged() {
	s.loop.Cancel(s.gate.timer)
	s.gate.refuses, s.gate.timer = false, nil
	if !s.repl.Gated() {
		s.paused.End(pauses.Gate)
		return
	}
	s.paused.Writes(pauses.Gate)
	s.gate.timer = s.loop.After(gateWriteTimeout, func() {
		s.gate.refuses, s.gate.timer = true, nil
		s.paused.Retry() // paused commands now fail
	})
}
