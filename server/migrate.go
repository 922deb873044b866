package server

import (
	"github.com/vedette-ha/vedette/internal/client"
	"github.com/vedette-ha/vedette/internal/frontend"
)

// migrateHost adapts the server to migrate.Host.
type migrateHost struct{ s *Server }

func (h migrateHost) Dialer() client.DialFunc {
	return client.DialFunc(h.s.dialerFor(h.s.cfg.TLS.Cluster, h.s.dial))
}

func (h migrateHost) PauseWrites() {
	h.s.setPause(&h.s.paused.migrate, frontend.Pause{Kind: frontend.PauseWrite, Until: h.s.loop.TurnWall + indefinitePauseMs})
}

func (h migrateHost) ResumeWrites() { h.s.unpause(&h.s.paused.migrate) }

func (h migrateHost) Delete(db int, keys [][]byte, late bool) {
	if late && h.s.isReplica() { // demoted during MIGRATE: keep the keys
		return
	}
	h.s.effects.enter()
	h.s.removeKeys(db, keys)
	h.s.effects.leave()
	h.s.flushEffects()
}
