package dashboard

import (
	_ "embed"
	"encoding/json"
	"errors"
	"math"
	"net/http"
	"strconv"
	"time"

	"github.com/vedette-ha/vedette/internal/web"
	"github.com/vedette-ha/vedette/sentinel/overview"
)

// openAPI is the specification of /api/v1. A test checks it against the actual responses.
//
//go:embed assets/openapi.json
var openAPI []byte

// Defaults and limit for the count parameter.
const (
	defaultFailoverCount = 20
	defaultEventCount    = 100
	maxListCount         = 1000
)

func (d *dashboard) routeAPI(mux *http.ServeMux) {
	mux.HandleFunc("GET /api/v1/openapi.json", func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set("Content-Type", "application/json")
		_, _ = w.Write(openAPI)
	})
	d.routeState(mux, "state", func(st *overview.State) any { return st })
	d.routeState(mux, "cluster", func(st *overview.State) any { return st.Cluster })
	d.routeState(mux, "masters", func(st *overview.State) any { return st.Masters })
	mux.HandleFunc("GET /api/v1/masters/{name}", func(w http.ResponseWriter, r *http.Request) {
		m, err := d.freshMaster(r.Context(), r.PathValue("name"))
		reply(w, m, err)
	})
	mux.HandleFunc("GET /api/v1/failovers", func(w http.ResponseWriter, r *http.Request) {
		fs, err := d.Failovers(r.Context(), r.FormValue("master"), parseCount(r.FormValue("count"), defaultFailoverCount))
		reply(w, fs, err)
	})
	mux.HandleFunc("GET /api/v1/drills", d.apiDrills)
	mux.HandleFunc("GET /api/v1/drills/{id}", d.apiDrill)
	mux.HandleFunc("GET /api/v1/events", d.apiEvents)
	mux.HandleFunc("GET /api/v1/stream", d.apiStream)
	mux.HandleFunc("POST /api/v1/masters/{name}/{action}", d.apiAct)
}

// routeState serves part of the state. The response can be large, so concurrent requests are coalesced.
func (d *dashboard) routeState(mux *http.ServeMux, name string, part func(*overview.State) any) {
	mux.Handle("GET /api/v1/"+name, web.Coalesce(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		st, err := d.freshState(r.Context())
		if err != nil {
			reply(w, nil, err)
			return
		}
		reply(w, part(st), nil)
	})))
}

// apiEvents returns events, oldest first: the most recent ones or, with after=ID, those that directly
// follow ID.
func (d *dashboard) apiEvents(w http.ResponseWriter, r *http.Request) {
	after, err := strconv.ParseInt(r.FormValue("after"), 10, 64)
	if err != nil && r.FormValue("after") != "" {
		fail(w, http.StatusBadRequest, "the after parameter must be an event ID")
		return
	}
	count := parseCount(r.FormValue("count"), defaultEventCount)
	limit := count
	if r.FormValue("after") != "" {
		// With a limit, Events returns the newest events, but a paging client needs the oldest. Fetch
		// all and truncate below.
		limit = math.MaxInt
	}
	events, _ := d.Events(r.FormValue("master"), after, limit)
	reply(w, events[:min(count, len(events))], nil)
}

// parseCount parses a count parameter, capped at maxListCount. It returns fallback for a missing or
// invalid value.
func parseCount(text string, fallback int) int {
	n, err := strconv.Atoi(text)
	if err != nil || n < 1 {
		return fallback
	}
	return min(n, maxListCount)
}

// reply writes v as JSON, or an error response if err is non-nil.
func reply(w http.ResponseWriter, v any, err error) {
	var unknown ErrNoMaster
	switch {
	case errors.As(err, &unknown):
		fail(w, http.StatusNotFound, err.Error())
	case err != nil:
		fail(w, http.StatusServiceUnavailable, err.Error())
	default:
		writeJSON(w, http.StatusOK, v)
	}
}

func fail(w http.ResponseWriter, status int, text string) {
	writeJSON(w, status, map[string]string{"error": text})
}

func writeJSON(w http.ResponseWriter, status int, v any) {
	w.Header().Set("Content-Type", "application/json")
	w.Header().Set("Cache-Control", "no-store")
	w.WriteHeader(status)
	e := json.NewEncoder(w)
	e.SetIndent("", "  ") // for human readers
	_ = e.Encode(v)
}

// actionRequest is the JSON body of a POST action.
type actionRequest struct {
	Confirm string `json:"confirm"` // must equal the master's name
	To      string `json:"to"`      // failover target, optional
	Seconds int64  `json:"seconds"` // pause duration; 0 means until resumed
}

func (d *dashboard) apiAct(w http.ResponseWriter, r *http.Request) {
	var o actionRequest
	if err := json.NewDecoder(r.Body).Decode(&o); err != nil {
		fail(w, http.StatusBadRequest, "the body must be a JSON object: "+err.Error())
		return
	}
	user, password, _ := r.BasicAuth()
	err := d.act(w, r, action{
		verb: r.PathValue("action"), master: r.PathValue("name"), confirmed: o.Confirm, to: o.To,
		duration: time.Duration(o.Seconds) * time.Second, user: user, password: password,
	})
	var refused httpError
	switch {
	case errors.As(err, &refused):
		if refused.status == http.StatusUnauthorized {
			w.Header().Set("WWW-Authenticate", `Basic realm="vedette"`)
		}
		fail(w, refused.status, refused.text)
	case err != nil:
		reply(w, nil, err)
	default:
		writeJSON(w, http.StatusOK, map[string]string{"result": "ok"})
	}
}

// apiStream streams the state as server-sent events whenever it changes.
func (d *dashboard) apiStream(w http.ResponseWriter, r *http.Request) {
	d.stream(w, r, "", func() ([]byte, error) {
		st, err := d.freshState(r.Context())
		if err != nil {
			return nil, err
		}
		return json.Marshal(struct {
			Cluster overview.Cluster  `json:"cluster"`
			Masters []overview.Master `json:"masters"`
		}{st.Cluster, st.Masters})
	})
}
