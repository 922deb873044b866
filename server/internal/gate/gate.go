// Package gate enforces the startup gate, which blocks writes on a restarted master until its role is confirmed,
// and keeps the marker file that tells the next start to close it. Package replication decides when it opens.
package gate

import (
	"time"

	"github.com/rs/zerolog"

	"github.com/vedette-ha/vedette/internal/platform/durable"
	"github.com/vedette-ha/vedette/replication"
	"github.com/vedette-ha/vedette/server/config"
	"github.com/vedette-ha/vedette/server/internal/pauses"
	"github.com/vedette-ha/vedette/server/loop"
	"github.com/vedette-ha/vedette/server/node"
)

// Gate pauses writes at first, since confirmation usually takes milliseconds, and has them refused after
// writeTimeout. It belongs to the event loop.
type Gate struct {
	cfg     *config.Config
	log     *zerolog.Logger
	loop    *loop.Loop
	repl    *replication.Node
	paused  *pauses.Set
	cluster *node.Node // nil outside cluster mode
	grace   time.Duration

	marker  marker
	refuses bool
	timer   *loop.Timer // sets refuses
}

// New returns an open gate. grace is how long it closes at startup if there is no marker file.
func New(cfg *config.Config, log *zerolog.Logger, l *loop.Loop, repl *replication.Node, paused *pauses.Set, cluster *node.Node, files *durable.Set, grace time.Duration) *Gate {
	file := files.File(durable.FileOptions{Name: "startup gate marker file", Perm: 0o644, Follow: true, Optional: true, NoSync: true, Shared: true})
	return &Gate{cfg: cfg, log: log, loop: l, repl: repl, paused: paused, cluster: cluster, grace: grace, marker: marker{file: file}}
}

// Expired reports whether the gate has been closed for so long that writes are refused.
func (g *Gate) Expired() bool { return g.refuses }

// WillClose reports, after ReadMarker, whether a master must have its role confirmed once it has loaded its data.
func (g *Gate) WillClose() bool { return g.marker.found || g.cluster != nil && g.cluster.StartsGated() }

// writeTimeout is how long writes wait for a restarted master's role to be confirmed before they
// are refused.
const writeTimeout = time.Second

// CloseAtStart closes the startup gate, if required, which blocks writes until this master's role
// is confirmed. It runs once the dataset is loaded, and returns the time after which the gate opens by itself, or 0.
func (g *Gate) CloseAtStart() time.Duration {
	if g.cluster != nil {
		g.cluster.CloseGate()
		return 0
	}
	wait := g.grace
	if g.repl.Monitored() {
		wait = g.repl.Config().GateTimeout
	}
	if wait == 0 || !g.cfg.ReplicaOf.IsZero() {
		return 0
	}
	if g.repl.Monitored() {
		g.log.Info().Msg("Sentinels monitor this server: writes wait until one of them confirms the master role")
	}
	g.repl.CloseGate(g.loop.Started.Add(g.loop.Mono() + wait))
	return wait
}

// Changed pauses writes, expiry and eviction when the startup gate closes, and resumes them when it
// opens.
func (g *Gate) Changed() {
	g.loop.Cancel(g.timer)
	g.refuses, g.timer = false, nil
	if !g.repl.Gated() {
		g.paused.End(pauses.Gate)
		return
	}
	g.paused.Writes(pauses.Gate)
	g.timer = g.loop.After(writeTimeout, func() {
		g.refuses, g.timer = true, nil
		g.paused.Retry() // paused commands now fail
	})
}
