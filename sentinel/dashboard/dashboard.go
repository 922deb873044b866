package dashboard

import (
	"context"
	"net/http"
	"sync"
	"time"

	"github.com/vedette-ha/vedette/internal/tools/drill"
	"github.com/vedette-ha/vedette/internal/tools/drill/store"
	"github.com/vedette-ha/vedette/internal/web"
	"github.com/vedette-ha/vedette/sentinel/overview"
)

// Source is the sentinel. Its methods are safe for concurrent use.
type Source interface {
	// State returns everything there is now.
	State(ctx context.Context) (*overview.State, error)
	// News has the servers of a master asked for news, or of all masters if name is empty and they
	// are few, and waits a moment for that.
	News(ctx context.Context, name string) error
	// Master returns one master, with Why, and has its nodes asked for news.
	Master(ctx context.Context, name string) (overview.Master, error)
	// Failovers returns up to count of a master, or of all if name is empty.
	Failovers(ctx context.Context, name string, count int) ([]overview.Failover, error)
	// Finished returns those that have ended since the sentinel started.
	Finished(ctx context.Context) ([]overview.Finished, error)
	// Events returns up to count events of a master, or of all, after the one of an id, oldest
	// first, and a channel that is closed at the next. With an id of 0 they are the last ones.
	Events(name string, after int64, count int) ([]overview.Event, <-chan struct{})
	// Drills returns the reports of drills on a master, or of all, the latest first, and Drill one
	// of them; nil if it is not there.
	Drills(name string) ([]store.Entry, error)
	Drill(id string) (*drill.Report, error)
	// Here reports whether a host is the sentinel's own machine.
	Here(ctx context.Context, host string) bool
	// Strict reports whether the master's address must be kept back while the quorum cannot be reached.
	Strict() bool

	// Credentials are those that an action needs; ok is false where there are none, and
	// nothing may be changed.
	Credentials() (user, password string, ok bool, err error)
	FailOver(ctx context.Context, name, to string) error
	Pause(ctx context.Context, name string, d time.Duration) error // 0: for ever
	Resume(ctx context.Context, name string) error
}

// ErrNoMaster is what a [Source] answers about a master it does not know.
type ErrNoMaster struct{ Name string }

func (e ErrNoMaster) Error() string { return "there is no master named " + e.Name }

// stateAge is how old a state may be that is shown again: many clients may ask at the same time.
const stateAge = 200 * time.Millisecond

// dashboard serves one sentinel.
type dashboard struct {
	Source
	pages   *pages
	counts  *counts
	streams chan struct{} // a token for each live page
	acting  chan struct{} // a token for each action

	mu     sync.Mutex // guards what follows; held while the state is gathered
	latest *overview.State
	at     time.Time
}

// New returns everything that is served.
func New(s Source) http.Handler {
	d := &dashboard{Source: s, pages: newPages(), counts: newCounts(),
		streams: make(chan struct{}, streamsMax), acting: make(chan struct{}, actingMax)}
	mux := http.NewServeMux()
	mux.Handle("GET /metrics", web.Metrics(d.metrics))
	mux.HandleFunc("GET /healthz", d.healthz)
	mux.HandleFunc("GET /readyz", d.readyz)
	mux.HandleFunc("GET /primary/{name}", d.primary)
	mux.HandleFunc("GET /replica/{name}", d.replica)
	d.routeAPI(mux)
	d.routePages(mux)
	return mux
}

// state returns the current state, or one that is at most stateAge old.
func (d *dashboard) state(ctx context.Context) (*overview.State, error) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.latest != nil && time.Since(d.at) < stateAge {
		return d.latest, nil
	}
	st, err := d.State(ctx)
	if err != nil {
		return nil, err
	}
	d.latest, d.at = st, time.Now()
	return st, nil
}

// fresh is the state for somebody who wants to know how the servers are.
func (d *dashboard) fresh(ctx context.Context) (*overview.State, error) {
	if err := d.News(ctx, ""); err != nil {
		return nil, err
	}
	return d.state(ctx)
}

// freshMaster is the same of one master.
func (d *dashboard) freshMaster(ctx context.Context, name string) (overview.Master, error) {
	if err := d.News(ctx, name); err != nil {
		return overview.Master{}, err
	}
	return d.Master(ctx, name)
}

// healthTimeout is how long the sentinel may take to answer a probe.
const healthTimeout = 3 * time.Second

// healthz: the sentinel works. Whether it reaches others does not count: a restart would not
// help.
func (d *dashboard) healthz(w http.ResponseWriter, r *http.Request) {
	ctx, cancel := context.WithTimeout(r.Context(), healthTimeout)
	defer cancel()
	if _, err := d.state(ctx); err != nil {
		web.WriteText(w, http.StatusServiceUnavailable, "the sentinel does not answer: "+err.Error())
		return
	}
	web.WriteText(w, http.StatusOK, "ok")
}

// readyz: the sentinel takes part in decisions, and what it says is current.
func (d *dashboard) readyz(w http.ResponseWriter, r *http.Request) {
	ctx, cancel := context.WithTimeout(r.Context(), healthTimeout)
	defer cancel()
	st, err := d.state(ctx)
	switch {
	case err != nil:
		web.WriteText(w, http.StatusServiceUnavailable, "the sentinel does not answer: "+err.Error())
	case st.Sentinel.Tilt:
		web.WriteText(w, http.StatusServiceUnavailable, "tilt: the sentinel was held up and does not trust what it sees")
	case st.Cluster.Health != "ok":
		web.WriteText(w, http.StatusServiceUnavailable, st.Cluster.Health)
	default:
		web.WriteText(w, http.StatusOK, "ok")
	}
}
