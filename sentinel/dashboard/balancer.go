package dashboard

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/http"
	"strings"
	"time"

	"github.com/vedette-ha/vedette/internal/text/conf"
	"github.com/vedette-ha/vedette/internal/web"
	"github.com/vedette-ha/vedette/sentinel/overview"
)

// Health checks that tell a load balancer whether a backend is the master or a readable replica. The
// backend is given by addr=HOST:PORT and defaults to the data server on the sentinel's own host.

// primary responds 200 if the backend is the current master and this sentinel's view is up to date.
func (d *dashboard) primary(w http.ResponseWriter, r *http.Request) {
	m, isTarget, ok := d.resolveTarget(w, r)
	if !ok {
		return
	}
	st, err := d.state(r.Context())
	switch {
	case err != nil:
		unavailable(w, "the sentinel does not respond: "+err.Error())
	case st.Cluster.CutOff(m.DownAfter):
		unavailable(w, "this sentinel is partitioned from its peers, which may have promoted another master")
	case !isTarget(m.Addr):
		unavailable(w, "not the master; the master is "+m.Addr)
	case !m.Up:
		unavailable(w, m.Addr+" does not respond")
	case m.Trouble == "wrong_role":
		unavailable(w, m.Addr+" reports that it is a replica")
	default:
		web.WriteText(w, http.StatusOK, m.Addr)
	}
}

// replica responds 200 if the backend is a connected replica whose lag is within max-lag.
func (d *dashboard) replica(w http.ResponseWriter, r *http.Request) {
	limit, err := parseLag(r.URL.Query().Get("max-lag"))
	if err != nil {
		web.WriteText(w, http.StatusBadRequest, err.Error())
		return
	}
	m, isTarget, ok := d.resolveTarget(w, r)
	if !ok {
		return
	}
	reason := "not a replica of " + m.Name
	for _, x := range m.Replicas {
		if !isTarget(x.Addr) {
			continue
		}
		if reason = limit.rejectReason(x); reason == "" {
			web.WriteText(w, http.StatusOK, x.Addr)
			return
		}
	}
	unavailable(w, reason)
}

func unavailable(w http.ResponseWriter, reason string) {
	web.WriteText(w, http.StatusServiceUnavailable, reason)
}

// resolveTarget looks up the master and returns a predicate that matches the backend being checked. If
// ok is false, it has already written the response.
func (d *dashboard) resolveTarget(w http.ResponseWriter, r *http.Request) (m overview.Master, isTarget func(addr string) bool, ok bool) {
	ctx, cancel := context.WithTimeout(r.Context(), healthTimeout)
	defer cancel()
	m, err := d.Master(ctx, r.PathValue("name"))
	var unknown ErrNoMaster
	switch {
	case errors.As(err, &unknown):
		web.WriteText(w, http.StatusNotFound, err.Error())
		return m, nil, false
	case err != nil:
		unavailable(w, "the sentinel does not respond: "+err.Error())
		return m, nil, false
	}
	if st, err := d.state(ctx); d.Strict() && (err != nil || st.Cluster.Health == "no-quorum") {
		unavailable(w, "this sentinel is partitioned from its peers (strict-discovery yes)")
		return m, nil, false
	}
	if addr := r.URL.Query().Get("addr"); addr != "" {
		return m, func(a string) bool { return a == addr }, true
	}
	local := map[string]bool{}
	for _, a := range append([]string{m.Addr}, addrsOf(m.Replicas)...) {
		if host, _, err := net.SplitHostPort(a); err == nil && d.Here(ctx, host) {
			local[a] = true
		}
	}
	if len(local) == 0 {
		unavailable(w, fmt.Sprintf("no server of %s runs on this host; specify one with ?addr=HOST:PORT", m.Name))
		return m, nil, false
	}
	return m, func(a string) bool { return local[a] }, true
}

func addrsOf(rs []overview.Replica) (addrs []string) {
	for _, r := range rs {
		addrs = append(addrs, r.Addr)
	}
	return addrs
}

// maxLag is a replication lag limit in bytes or time. Negative fields are unlimited.
type maxLag struct {
	bytes int64
	time  time.Duration
}

// parseLag parses a size such as 10mb or a duration such as 5s. An empty string means no limit.
func parseLag(text string) (l maxLag, err error) {
	l = maxLag{-1, -1}
	if text == "" {
		return l, nil
	}
	if strings.HasSuffix(text, "s") {
		if l.time, err = time.ParseDuration(text); err == nil && l.time >= 0 {
			return l, nil
		}
	} else if n, err := conf.ParseMemory(text); err == nil && n < 1<<62 {
		l.bytes = int64(n)
		return l, nil
	}
	return l, errors.New("max-lag must be a size such as 10mb or a duration such as 5s")
}

// rejectReason returns why a replica must not serve reads, or "". An unknown lag exceeds any limit.
func (l maxLag) rejectReason(x overview.Replica) string {
	switch {
	case !x.Up:
		return x.Addr + " does not respond"
	case !x.LinkUp:
		return x.Addr + " has no link to the master"
	case l.bytes >= 0 && x.LagBytes < 0, l.time >= 0 && x.LagSeconds < 0:
		return "the lag of " + x.Addr + " is unknown"
	case l.bytes >= 0 && x.LagBytes > l.bytes:
		return fmt.Sprintf("%s is %d bytes behind", x.Addr, x.LagBytes)
	case l.time >= 0 && x.LagSeconds > l.time.Seconds():
		return fmt.Sprintf("%s is %.1f s behind", x.Addr, x.LagSeconds)
	}
	return ""
}
