package server

import (
	"time"

	"github.com/vedette-ha/vedette/internal/client"
	"github.com/vedette-ha/vedette/server/internal/admission"
	"github.com/vedette-ha/vedette/server/internal/pauses"
)

// migrateHost adapts the server to migrate.Host and migrate.Confirmer.
type migrateHost struct{ s *Server }

func (h migrateHost) Dialer() client.DialFunc {
	return client.DialFunc(h.s.transport.Dialer(h.s.cfg.TLS.Cluster))
}

func (h migrateHost) PauseWrites() {
	h.s.paused.Writes(pauses.Migrate)
}

func (h migrateHost) ResumeWrites() { h.s.paused.End(pauses.Migrate) }

func (h migrateHost) NeedsConfirmation() bool {
	return h.s.noLoss.Replicated() && !h.s.repl.LocalReads()
}

// confirmationPollInterval is how often a MIGRATE checks whether the replicas have acknowledged.
const confirmationPollInterval = time.Millisecond

// Confirm uses a read barrier: an ACK for a later offset proves that this server was still the master.
func (h migrateHost) Confirm(done func(error)) {
	s, n := h.s, h.s.noLoss
	at, deadline := s.repl.Stream().Offset(), s.loop.Mono()+time.Duration(s.cfg.NoLossTimeout)*time.Millisecond
	var check func()
	check = func() {
		switch {
		case !n.IsMaster() || n.Conditions() != 0 || s.loop.Mono() >= deadline:
			done(admission.ErrUnconfirmed)
			return
		case n.ConfirmedOffset() > at:
			done(nil)
			return
		case s.repl.Stream().Offset() == at:
			s.replicator.RequestAcks()
		}
		s.loop.After(confirmationPollInterval, check)
	}
	s.loop.After(0, check)
}

func (h migrateHost) Delete(db int, keys [][]byte, late bool) {
	if late && h.s.isReplica() { // demoted during MIGRATE: keep the keys
		return
	}
	h.s.effects.enter()
	h.s.removeKeys(db, keys)
	h.s.effects.leave()
	h.s.flushEffects()
}
