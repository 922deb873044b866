package server

import (
	"context"
	"errors"
	"net"
	"net/http"
	"strings"
	"time"

	"github.com/vedette-ha/vedette/internal/web"
	"github.com/vedette-ha/vedette/replication"
	"github.com/vedette-ha/vedette/server/board"
	"github.com/vedette-ha/vedette/server/command"
	"github.com/vedette-ha/vedette/server/loop"
	"github.com/vedette-ha/vedette/server/metrics"
)

// httpPort is the port of http-port, closed at first.
func (s *Server) httpPort() *web.Port {
	return &web.Port{Handler: s.httpHandler, Admit: s.admit, Log: s.log,
		Listen: func(ctx context.Context, port int) ([]net.Listener, error) {
			place := s.place()
			place.Kind = "http"
			return s.listeners.On(ctx, place, port)
		}}
}

// httpHandler serves what INFO says, and whether the server is well.
func (s *Server) httpHandler() http.Handler {
	page := metrics.New()
	var measured [][]byte // sections of INFO
	for _, name := range strings.Fields("server clients memory persistence stats replication cpu commandstats errorstats keyspace") {
		measured = append(measured, []byte(name))
	}
	mux := http.NewServeMux()
	mux.Handle("GET /metrics", web.Metrics(func(ctx context.Context, out *web.Samples) error {
		type answer struct {
			text     []byte
			families map[string]metrics.Family
			familyOf map[string]string
		}
		a, err := loop.Ask(ctx, &s.loop, func() answer {
			text := s.info(measured)
			if s.cluster != nil {
				text = append(text, s.cluster.Measures()...)
			}
			return answer{text, s.familyLatencies(), s.commandFamilies()}
		})
		if err == nil {
			page.Put(out, string(a.text), func(command string) string { return a.familyOf[command] }, a.families)
		}
		return err
	}))
	mux.HandleFunc("GET /{$}", s.clusterBoard())
	mux.HandleFunc("GET /healthz", s.probe(func() string { return "" }))
	mux.HandleFunc("GET /readyz", s.probe(s.unready))
	return mux
}

// clusterBoard serves the page of the cluster. A server that is no node has none.
func (s *Server) clusterBoard() http.HandlerFunc {
	page := board.New()
	return func(w http.ResponseWriter, r *http.Request) {
		if s.cluster == nil {
			http.NotFound(w, r)
			return
		}
		ctx, cancel := context.WithTimeoutCause(r.Context(), probeTimeout, errSilent)
		defer cancel()
		view, err := loop.Ask(ctx, &s.loop, s.cluster.View)
		if err != nil {
			web.Answer(w, http.StatusServiceUnavailable, err.Error())
			return
		}
		host, _, _ := net.SplitHostPort(r.Host)
		view.Read(host)
		if err := page.Write(w, &view.Cluster); err != nil {
			s.log.Debug().Err(err).Msg("The page of the cluster was not sent")
		}
	}
}

// openHTTP opens the port that the configuration names: at the addresses of the other ports, and
// with TLS if there is a tls-port.
func (s *Server) openHTTP() error {
	var greet web.Greet
	if s.cfg.TLSPort > 0 {
		greet = s.listeners.Secure
	}
	return s.http.Open(s.loop.Context(), s.cfg.HTTPPort, greet)
}

// admit refuses clients on other machines while protected-mode refuses them on the other ports.
func (s *Server) admit(ctx context.Context) error {
	ctx, cancel := context.WithTimeoutCause(ctx, probeTimeout, errSilent)
	defer cancel()
	protected, err := loop.Ask(ctx, &s.loop, s.protected)
	if protected {
		err = errors.New("protected-mode is on and the default user has no password: only this machine may ask. " +
			"Set a password, or CONFIG SET protected-mode no")
	}
	return err
}

// probeTimeout is how long the loop may take to answer a probe: longer than a slow command.
const probeTimeout = 8 * time.Second

var errSilent = errors.New("the server does not answer")

// probe asks the loop, and answers 200, or 503 with the reason.
func (s *Server) probe(wrong func() string) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		ctx, cancel := context.WithTimeoutCause(r.Context(), probeTimeout, errSilent)
		defer cancel()
		why, err := loop.Ask(ctx, &s.loop, wrong)
		if err != nil {
			why = err.Error()
		}
		if why != "" {
			web.Answer(w, http.StatusServiceUnavailable, why)
			return
		}
		web.Answer(w, http.StatusOK, "ok")
	}
}

// unready says why a client would not get the data it asks for, empty if it would.
func (s *Server) unready() string {
	switch {
	case s.loading != nil:
		return "loading the data set"
	case s.scripts.busy.on:
		return "busy running a script"
	case s.masterDownAndStrict() && s.repl.LinkState() != replication.LinkTransfer:
		return "no link to the master (replica-serve-stale-data no)"
	}
	why := s.repl.NotReady()
	if why == "" && s.indexes.Recovering() {
		return "rebuilding search indexes"
	}
	return why
}

// latencyBounds are the bounds of the latency histograms by family, in microseconds: powers of two,
// as in the statistics of a command.
var latencyBounds = [...]uint64{1, 4, 16, 64, 256, 1 << 10, 1 << 12, 1 << 14, 1 << 16, 1 << 18, 1 << 20, 1 << 23}

// familyLatencies adds up what the commands of each family took.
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

// commandFamilies returns the family of each command, by its name in INFO commandstats.
func (s *Server) commandFamilies() map[string]string {
	all := map[string]string{}
	s.table.Each(func(cmd *command.Command) { all[cmd.Full] = cmd.Group() })
	return all
}
