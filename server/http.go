package server

import (
	"cmp"
	"context"
	"errors"
	"net"
	"net/http"
	"strings"
	"time"

	"github.com/vedette-ha/vedette/internal/web"
	"github.com/vedette-ha/vedette/server/board"
	"github.com/vedette-ha/vedette/server/command"
	"github.com/vedette-ha/vedette/server/internal/startup"
	"github.com/vedette-ha/vedette/server/internal/admission"
	"github.com/vedette-ha/vedette/server/loop"
	"github.com/vedette-ha/vedette/server/metrics"
)

// httpPort returns the HTTP endpoint for http-port. It is not listening yet.
func (s *Server) httpPort() *web.Port {
	return &web.Port{Handler: s.httpHandler, Admit: s.admit, Log: s.log,
		Listen: func(ctx context.Context, port int) ([]net.Listener, error) {
			listenCfg := startup.ListenConfig(s.cfg)
			listenCfg.Kind = "http"
			return s.listeners.ListenOn(ctx, listenCfg, port)
		}}
}

// httpHandler serves metrics, health probes and the cluster dashboard.
func (s *Server) httpHandler() http.Handler {
	page := metrics.New()
	var sections [][]byte // INFO sections exported as metrics
	for _, name := range strings.Fields("server clients memory persistence stats replication cpu commandstats errorstats keyspace") {
		sections = append(sections, []byte(name))
	}
	mux := http.NewServeMux()
	mux.Handle("GET /metrics", web.Metrics(func(ctx context.Context, out *web.Samples) error {
		type answer struct {
			text     []byte
			families map[string]metrics.Family
			familyOf map[string]string
			ports    []int
		}
		a, err := loop.Ask(ctx, &s.loop, func() answer {
			text := s.info(sections)
			if s.cluster != nil {
				text = append(text, s.cluster.Measures()...)
			}
			return answer{text, s.familyLatencies(), s.commandFamilies(), []int{s.cfg.Port, s.cfg.TLSPort, s.cfg.ReplicaAnnouncePort}}
		})
		if err == nil {
			page.Put(out, string(a.text), func(command string) string { return a.familyOf[command] }, a.families)
			page.PutPorts(out, a.ports)
		}
		return err
	}))
	mux.HandleFunc("GET /{$}", s.clusterDashboard())
	mux.HandleFunc("GET /healthz", s.probe(func() error { return nil }))
	mux.HandleFunc("GET /readyz", s.probe(func() error { return s.refusal(admission.Readiness) }))
	mux.HandleFunc("GET /primary", s.probe(func() error { return s.refusal(admission.Primary) }))
	return mux
}

// clusterDashboard serves the cluster status page, or 404 outside cluster mode.
func (s *Server) clusterDashboard() http.HandlerFunc {
	page := board.New()
	return func(w http.ResponseWriter, r *http.Request) {
		if s.cluster == nil {
			http.NotFound(w, r)
			return
		}
		ctx, cancel := context.WithTimeoutCause(r.Context(), probeTimeout, errUnresponsive)
		defer cancel()
		view, err := loop.Ask(ctx, &s.loop, s.cluster.View)
		if err != nil {
			web.WriteText(w, http.StatusServiceUnavailable, err.Error())
			return
		}
		host, _, _ := net.SplitHostPort(r.Host)
		view.Read(host)
		if err := page.Write(w, &view.Cluster); err != nil {
			s.log.Debug().Err(err).Msg("Failed to send the cluster dashboard")
		}
	}
}

// openHTTP listens on http-port at the bind addresses. It uses TLS if tls-port is set.
func (s *Server) openHTTP() error {
	var handshake web.HandshakeFunc
	if s.cfg.TLSPort > 0 {
		handshake = s.listeners.Secure
	}
	s.signals.Release(httpPortSignal) // CONFIG SET reports its own failure
	return s.http.Open(s.loop.Context(), s.cfg.HTTPPort, handshake)
}

// admit enforces protected-mode for remote HTTP clients.
func (s *Server) admit(ctx context.Context) error {
	ctx, cancel := context.WithTimeoutCause(ctx, probeTimeout, errUnresponsive)
	defer cancel()
	protected, err := loop.Ask(ctx, &s.loop, s.protected)
	if protected {
		err = errors.New("protected-mode is on and the default user has no password: only local requests are accepted. " +
			"Set a password, or CONFIG SET protected-mode no")
	}
	return err
}

// probeTimeout is how long an HTTP probe waits for the event loop. It is long enough to outlast a slow
// command.
const probeTimeout = 8 * time.Second

var errUnresponsive = errors.New("the server is not responding")

// probe returns a handler that runs check on the event loop and responds with 200, or with 503 and the
// reason.
func (s *Server) probe(check func() error) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		ctx, cancel := context.WithTimeoutCause(r.Context(), probeTimeout, errUnresponsive)
		defer cancel()
		refusal, err := loop.Ask(ctx, &s.loop, check)
		if err = cmp.Or(err, refusal); err != nil {
			web.WriteText(w, http.StatusServiceUnavailable, err.Error())
			return
		}
		web.WriteText(w, http.StatusOK, "ok")
	}
}

// latencyBounds are the bucket bounds of the per-family latency histograms, in microseconds. They are
// powers of two to align with the per-command histograms.
var latencyBounds = [...]uint64{1, 4, 16, 64, 256, 1 << 10, 1 << 12, 1 << 14, 1 << 16, 1 << 18, 1 << 20, 1 << 23}

// familyLatencies aggregates command latencies by command family.
func (s *Server) familyLatencies() map[string]metrics.Family {
	all := map[string]metrics.Family{}
	s.table.Each(func(cmd *command.Command) {
		st := &cmd.Stats
		if st.Calls == 0 {
			return
		}
		f := all[cmd.Group()]
		if f.Buckets == nil {
			f.Buckets = make(map[float64]uint64, len(latencyBounds))
		}
		f.Calls += st.Calls
		f.Seconds += float64(st.Usec) / 1e6
		var below [len(latencyBounds)]uint64
		st.Cumulative(func(usec, count uint64) {
			for i, bound := range latencyBounds {
				if usec <= bound {
					below[i] = count
				}
			}
		})
		for i, bound := range latencyBounds {
			f.Buckets[float64(bound)/1e6] += below[i]
		}
		all[cmd.Group()] = f
	})
	return all
}

// commandFamilies maps each command name in INFO commandstats to its family.
func (s *Server) commandFamilies() map[string]string {
	all := map[string]string{}
	s.table.Each(func(cmd *command.Command) { all[cmd.Full] = cmd.Group() })
	return all
}
