package sentinel

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/http"
	"slices"
	"time"

	"github.com/vedette-ha/vedette/failover"
	"github.com/vedette-ha/vedette/internal/acl/passwords"
	"github.com/vedette-ha/vedette/internal/diagnosis"
	"github.com/vedette-ha/vedette/internal/drill"
	"github.com/vedette-ha/vedette/internal/drill/store"
	"github.com/vedette-ha/vedette/internal/topology"
	"github.com/vedette-ha/vedette/internal/web"
	"github.com/vedette-ha/vedette/sentinel/dashboard"
	"github.com/vedette-ha/vedette/sentinel/overview"
)

// httpPort creates the dashboard's HTTP server, which does not listen until openHTTP is called.
func (s *Sentinel) httpPort() *web.Port {
	return &web.Port{Handler: func() http.Handler { return dashboard.New(&dashboardSource{s}) }, Admit: s.admitHTTP, Log: s.log,
		LoadBalancers: s.opts.Config.ProxyProtocolFrom,
		Listen: func(ctx context.Context, port int) ([]net.Listener, error) {
			listen := listenConfig(&s.opts.Config)
			listen.Kind = "http"
			return s.listeners.ListenOn(ctx, listen, port)
		}}
}

// openHTTP applies the current http-port setting.
func (s *Sentinel) openHTTP(ctx context.Context) error {
	s.signals.Release(httpPortSignal) // SENTINEL CONFIG SET reports its own failure
	c := s.settings()
	if c.TLSPort == 0 {
		return s.http.Open(ctx, c.HTTPPort, nil)
	}
	return s.http.Open(ctx, c.HTTPPort, s.listeners.Secure)
}

// admitHTTP rejects remote clients while protected mode is in effect.
func (s *Sentinel) admitHTTP(context.Context) error {
	if s.protected() {
		return errors.New("protected-mode is on and no password is set: only local clients are accepted")
	}
	return nil
}

// dashboardSource implements [dashboard.Source] for a sentinel.
type dashboardSource struct{ s *Sentinel }

// masterBatchSize limits the masters processed per event-loop iteration, so that rendering a page does
// not delay timers.
const masterBatchSize = 50

// State implements [dashboard.Source].
func (o *dashboardSource) State(ctx context.Context) (*overview.State, error) {
	s := o.s
	now := time.Now()
	st := &overview.State{
		At: s.opts.Wall(now).Round(0),
		Sentinel: overview.Sentinel{ID: s.id, Addr: s.announcedAddr(), Version: s.opts.Version, Started: s.started.Round(0),
			RefusedHandshakes: s.listeners.Refused()},
		Cluster: overview.OfCluster(now, s.id, s.quorum.Status(), s.quorum.Peers(), s.quorum.StoreHealth()),
		Masters: []overview.Master{},
	}
	var names []string
	if err := s.do(ctx, func(lp *loop) {
		names = lp.m.Names()
		_, st.Sentinel.Tilt = lp.m.Tilt()
		if len(names) > 0 {
			st.Cluster.Judge(lp.m.Facts(now, names[0]).Sentinels)
		}
	}); err != nil {
		return nil, err
	}
	w := s.ownFacts()
	for batch := range slices.Chunk(names, masterBatchSize) {
		if err := s.do(ctx, func(lp *loop) {
			v := lp.view(w)
			for _, n := range batch {
				if m, ok := v.Master(n); ok {
					st.Masters = append(st.Masters, m)
				}
			}
		}); err != nil {
			return nil, err
		}
	}
	return st, nil
}

// view returns a view of the current state. It may be used only on the event loop.
func (lp *loop) view(w ownFacts) overview.View {
	return overview.View{
		Now: time.Now(), Wall: lp.s.opts.Wall, Machine: lp.m, Name: w.name,
		Facts: func(name string) *topology.Set { return lp.publicFacts(w, name) },
		Server: func(n failover.Node) (failover.Info, time.Time) {
			if l := lp.links[n]; l != nil {
				return l.parsedInfo, l.infoAt
			}
			return failover.Info{}, time.Time{}
		},
		Beyond: func(n failover.Node, offset int64) (time.Time, bool) {
			if l := lp.links[n]; l != nil {
				return l.offsets.Beyond(offset)
			}
			return time.Time{}, false
		},
	}
}

// News implements [dashboard.Source].
func (o *dashboardSource) News(ctx context.Context, name string) error {
	names := []string{name}
	if name == "" {
		if err := o.s.do(ctx, func(lp *loop) { names = lp.m.Names() }); err != nil {
			return err
		}
	}
	return o.s.refreshInfo(ctx, names...)
}

// Master implements [dashboard.Source].
func (o *dashboardSource) Master(ctx context.Context, name string) (m overview.Master, err error) {
	known, w := false, o.s.ownFacts()
	err = o.s.do(ctx, func(lp *loop) {
		lp.step(failover.Look{At: time.Now(), Master: name})
		if m, known = lp.view(w).Master(name); known {
			m.Why = diagnosis.Lines(lp.publicFacts(w, name))
		}
	})
	if err == nil && !known {
		err = dashboard.ErrNoMaster{Name: name}
	}
	return m, err
}

// Failovers implements [dashboard.Source].
func (o *dashboardSource) Failovers(ctx context.Context, name string, count int) (fs []overview.Failover, err error) {
	w := o.s.ownFacts()
	err = o.s.do(ctx, func(lp *loop) { fs = lp.view(w).Failovers(name, count) })
	return fs, err
}

// Finished implements [dashboard.Source].
func (o *dashboardSource) Finished(ctx context.Context) (fs []overview.Finished, err error) {
	err = o.s.do(ctx, func(lp *loop) { fs = lp.view(ownFacts{}).Finished(o.s.opts.Wall(o.s.started)) })
	return fs, err
}

// Events implements [dashboard.Source].
func (o *dashboardSource) Events(name string, after int64, count int) ([]overview.Event, <-chan struct{}) {
	entries, more := o.s.journal.About(name, after, count)
	events := make([]overview.Event, 0, len(entries))
	for _, e := range entries {
		events = append(events, overview.Event{ID: e.ID, At: e.At.Round(0), Name: e.Name, Master: e.Master, Text: e.Payload})
	}
	return events, more
}

// Drills implements [dashboard.Source].
func (o *dashboardSource) Drills(name string) ([]store.Entry, error) {
	if o.s.drills == nil {
		return nil, nil
	}
	return o.s.drills.List(name)
}

// Drill implements [dashboard.Source].
func (o *dashboardSource) Drill(id string) (*drill.Report, error) {
	if o.s.drills == nil {
		return nil, nil
	}
	return o.s.drills.Report(id)
}

// Here implements [dashboard.Source].
func (o *dashboardSource) Here(ctx context.Context, host string) bool {
	ips := []string{host}
	if net.ParseIP(host) == nil {
		ips, _ = o.s.opts.Lookup(ctx, host)
	}
	return slices.ContainsFunc(ips, func(text string) bool {
		ip := net.ParseIP(text)
		return ip != nil && (ip.IsLoopback() || o.s.isOwnIP(ip))
	})
}

// Strict implements [dashboard.Source].
func (o *dashboardSource) Strict() bool { return o.s.settings().StrictDiscovery }

// Credentials implements [dashboard.Source]. It rereads the password file on every call, so changes
// take effect immediately.
func (o *dashboardSource) Credentials() (user, password string, ok bool, err error) {
	c := o.s.settings()
	if c.HTTPUser == "" || c.HTTPPasswordFile == "" {
		return "", "", false, nil
	}
	if password, err = (passwords.Source{File: c.HTTPPasswordFile}).Read(); err != nil {
		o.s.log.Error().Err(err).Msg("cannot load the dashboard password: all dashboard actions are refused")
		return "", "", false, err
	}
	return c.HTTPUser, password, true, nil
}

// FailOver implements [dashboard.Source].
func (o *dashboardSource) FailOver(ctx context.Context, name, to string) error {
	var request failover.FailoverRequest
	if to != "" {
		addr, err := failover.ParseAddr(to)
		if err != nil {
			return err
		}
		request.To = addr
	}
	return o.logAction("failover", name, o.s.failOver(ctx, name, request))
}

// Pause implements [dashboard.Source].
func (o *dashboardSource) Pause(ctx context.Context, name string, d time.Duration) error {
	return o.logAction("pause", name, o.s.commit(ctx, failover.Pause{Name: name, For: d}))
}

// Resume implements [dashboard.Source].
func (o *dashboardSource) Resume(ctx context.Context, name string) error {
	return o.logAction("resume", name, o.s.commit(ctx, failover.Resume{Name: name}))
}

// logAction logs a dashboard action and converts its error for the dashboard.
func (o *dashboardSource) logAction(verb, name string, err error) error {
	o.s.log.Info().Err(err).Str("master", name).Str("user", o.s.settings().HTTPUser).Msgf("%s requested over HTTP", verb)
	if err == errNoSuchMaster {
		return dashboard.ErrNoMaster{Name: name}
	}
	if err != nil {
		return fmt.Errorf("%s: %w", verb, err)
	}
	return nil
}
