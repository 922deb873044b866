// Package endpoints serves the data server's http-port: metrics, health probes and the cluster dashboard.
package endpoints

import (
	"cmp"
	"context"
	"errors"
	"net"
	"net/http"
	"strings"
	"time"

	"github.com/rs/zerolog"

	"github.com/vedette-ha/vedette/internal/web"
	"github.com/vedette-ha/vedette/server/board"
	"github.com/vedette-ha/vedette/server/command"
	"github.com/vedette-ha/vedette/server/config"
	"github.com/vedette-ha/vedette/server/internal/admission"
	"github.com/vedette-ha/vedette/server/loop"
	"github.com/vedette-ha/vedette/server/metrics"
	"github.com/vedette-ha/vedette/server/node"
)

// Endpoints holds what the handlers read. They run on other goroutines, and use it only through loop.Ask.
type Endpoints struct {
	Loop      *loop.Loop
	Log       *zerolog.Logger
	Config    *config.Config
	Table     *command.Table
	Cluster   *node.Node // nil outside cluster mode
	Info      func(sections [][]byte) []byte
	Refusal   func(admission.Activity) error
	Liveness  func() error // why the process should be restarted
	Protected func() bool  // whether protected-mode rejects remote clients
}

// Handler serves metrics, health probes and the cluster dashboard.
func (e *Endpoints) Handler() http.Handler {
	page := metrics.New()
	var sections [][]byte // INFO sections exported as metrics
	for name := range strings.FieldsSeq("server clients memory persistence stats replication cpu commandstats errorstats keyspace") {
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
		a, err := loop.Ask(ctx, e.Loop, func() answer {
			text := e.Info(sections)
			if e.Cluster != nil {
				text = append(text, e.Cluster.Measures()...)
			}
			return answer{text, e.familyLatencies(), e.commandFamilies(), []int{e.Config.Port, e.Config.TLSPort, e.Config.ReplicaAnnouncePort}}
		})
		if err == nil {
			page.Put(out, string(a.text), func(command string) string { return a.familyOf[command] }, a.families)
			page.PutPorts(out, a.ports)
		}
		return err
	}))
	mux.HandleFunc("GET /{$}", e.clusterDashboard())
	mux.HandleFunc("GET /healthz", e.probe(e.Liveness))
	mux.HandleFunc("GET /readyz", e.probe(func() error { return e.Refusal(admission.Readiness) }))
	mux.HandleFunc("GET /primary", e.probe(func() error { return e.Refusal(admission.Primary) }))
	return mux
}

// clusterDashboard serves the cluster status page, or 404 outside cluster mode.
func (e *Endpoints) clusterDashboard() http.HandlerFunc {
	page := board.New()
	return func(w http.ResponseWriter, r *http.Request) {
		if e.Cluster == nil {
			http.NotFound(w, r)
			return
		}
		ctx, cancel := context.WithTimeoutCause(r.Context(), probeTimeout, errUnresponsive)
		defer cancel()
		view, err := loop.Ask(ctx, e.Loop, e.Cluster.View)
		if err != nil {
			web.WriteText(w, http.StatusServiceUnavailable, err.Error())
			return
		}
		host, _, _ := net.SplitHostPort(r.Host)
		view.Read(host)
		if err := page.Write(w, &view.Cluster); err != nil {
			e.Log.Debug().Err(err).Msg("Failed to send the cluster dashboard")
		}
	}
}

// Admit enforces protected-mode for remote HTTP clients.
func (e *Endpoints) Admit(ctx context.Context) error {
	ctx, cancel := context.WithTimeoutCause(ctx, probeTimeout, errUnresponsive)
	defer cancel()
	protected, err := loop.Ask(ctx, e.Loop, e.Protected)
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
func (e *Endpoints) probe(check func() error) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		ctx, cancel := context.WithTimeoutCause(r.Context(), probeTimeout, errUnresponsive)
		defer cancel()
		refusal, err := loop.Ask(ctx, e.Loop, check)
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
func (e *Endpoints) familyLatencies() map[string]metrics.Family {
	all := map[string]metrics.Family{}
	e.Table.Each(func(cmd *command.Command) {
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
func (e *Endpoints) commandFamilies() map[string]string {
	all := map[string]string{}
	e.Table.Each(func(cmd *command.Command) { all[cmd.Full] = cmd.Group() })
	return all
}
