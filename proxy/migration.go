package proxy

import (
	"cmp"
	"context"
	"slices"
	"sync"

	"github.com/vedette-ha/vedette/internal/cutover"
)

// During `vedette migrate run`, the proxy has a router for the source and one for the target. The target's
// sentinels report the phase, which decides whose routes the ports get. To the sessions, a cutover or a rollback
// is a planned failover.

// migration chooses between the two routers. It is safe for concurrent use.
type migration struct {
	source, target *router

	mu      sync.Mutex
	routes  map[*router][]route // the latest, by port
	serving *router
	phase   cutover.Phase // empty if there is no migration
	holding bool
}

// newMigrationTarget returns an endpoint for o.MigrateTo with o's other options, or nil.
func newMigrationTarget(o Options) *endpoint {
	to := o.MigrateTo
	if to == nil {
		return nil
	}
	o.Master, o.Sentinels, o.Sentinel, o.DialServer, o.SecureServer = to.Master, to.Sentinels, to.Sentinel, to.DialServer, to.SecureServer
	o.ServerUser, o.ServerPassword, o.ServerReload, o.MigrateTo = to.ServerUser, to.ServerPassword, to.ServerReload, nil
	o.SecureSentinel, o.Lookup, o.ReloadSentinels = to.SecureSentinel, to.Lookup, to.ReloadSentinels
	o.Log = o.Log.With().Str("side", "target").Logger()
	return newEndpoint(o)
}

// followMigration creates the target's router, if there is a target. x.router must not be running yet.
func (x *endpoint) followMigration(fail func(error)) {
	t := x.target
	if t == nil {
		return
	}
	t.router = newRouter(&t.opts, x.ports, fail)
	m := &migration{source: x.router, target: t.router, serving: x.router, routes: map[*router][]route{}}
	t.router.relay, t.router.names, t.router.migration, x.router.migration = t.relay, t.names, m, m
}

// sides returns x, and the target of its migration if there is one.
func (x *endpoint) sides() []*endpoint {
	if x.target == nil {
		return []*endpoint{x}
	}
	return []*endpoint{x, x.target}
}

// leave tells the sentinels of both sides that the proxy is shutting down.
func (x *endpoint) leave(ctx context.Context) {
	var leaving sync.WaitGroup
	for _, side := range x.sides() {
		leaving.Go(func() { side.router.leave(ctx) })
	}
	leaving.Wait()
}

// active returns the side that serves the clients.
func (x *endpoint) active() *endpoint {
	if x.router.migration.serves(x.router) {
		return x
	}
	return x.target
}

// upstream returns the options for connections to the servers of the current route.
func (l *eventLoop) upstream() *Options { return cmp.Or(l.route.side, l.opts) }

// serves reports whether the ports use d's routes. m may be nil.
func (m *migration) serves(d *router) bool {
	if m == nil {
		return true
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.serving == d
}

// watchedBy reports whether d must poll often, to see the next phase within [cutover.ProxyNotice]. m may be nil.
func (m *migration) watchedBy(d *router) bool {
	if m == nil {
		return false
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	return d == m.target && m.phase != ""
}

// publish records d's routes, and gives the ports those of the serving side. It runs on d's goroutine.
func (m *migration) publish(d *router, routes []route) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.routes[d] = routes
	if members := d.topology.tracker.Members(); d == m.target && len(members) > 0 {
		m.phase = ""
		for _, r := range members { // the furthest, because a sentinel may lag
			if p := cutover.Phase(r.Field(cutover.Field)); r.Field("no-quorum") == "" && p.Rank() > m.phase.Rank() {
				m.phase = p
			}
		}
	}
	before, held := m.serving, m.holding
	if m.phase != "" { // after vedette migrate finish, clients stay where they are
		if m.serving = m.source; m.phase.OnTarget() {
			m.serving = m.target
		}
	}
	if m.serving != before {
		d.opts.Log.Info().Str("phase", string(m.phase)).Msg("Switching clients to the other side of the migration")
	}
	// Until the target's sentinels have been polled, the source may be the stale side.
	if m.holding = m.phase.Switching(); m.routes[m.target] == nil || m.routes[m.serving] == nil {
		return
	}
	routes = slices.Clone(m.routes[m.serving])
	for i := range routes {
		r := &routes[i]
		r.side, r.migrating = m.serving.opts, m.holding || m.phase == cutover.Reopening
		if !d.ports[i].readOnly {
			r.draining = r.draining || m.holding
			r.planned, r.lossless = r.planned || m.serving != before, r.lossless || held && !m.holding
		}
	}
	postRoutes(d.ports, routes)
}
