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

// A load balancer checks each of its servers: is this one the master, is that one a replica
// that may be read? It asks the sentinel on the server's own machine, or names the server
// with addr=HOST:PORT.

// primary is 200 for the server that is the master now, as far as the sentinel can know that.
func (d *dashboard) primary(w http.ResponseWriter, r *http.Request) {
	m, asked, ok := d.asked(w, r)
	if !ok {
		return
	}
	st, err := d.state(r.Context())
	switch {
	case err != nil:
		refuse(w, "the sentinel does not answer: "+err.Error())
	case st.Cluster.CutOff(m.DownAfter):
		refuse(w, "this sentinel is cut off from the others, which may have made another server the master")
	case !asked(m.Addr):
		refuse(w, "it is not the master, that is "+m.Addr)
	case !m.Up:
		refuse(w, m.Addr+" does not answer")
	case m.Trouble == "wrong_role":
		refuse(w, m.Addr+" says that it is a replica")
	default:
		web.WriteText(w, http.StatusOK, m.Addr)
	}
}

// replica is 200 for a server that follows the master and lacks no more than max-lag.
func (d *dashboard) replica(w http.ResponseWriter, r *http.Request) {
	limit, err := parseLag(r.URL.Query().Get("max-lag"))
	if err != nil {
		web.WriteText(w, http.StatusBadRequest, err.Error())
		return
	}
	m, asked, ok := d.asked(w, r)
	if !ok {
		return
	}
	why := "it is not a replica of " + m.Name
	for _, x := range m.Replicas {
		if !asked(x.Addr) {
			continue
		}
		if why = limit.refuses(x); why == "" {
			web.WriteText(w, http.StatusOK, x.Addr)
			return
		}
	}
	refuse(w, why)
}

func refuse(w http.ResponseWriter, why string) { web.WriteText(w, http.StatusServiceUnavailable, why) }

// asked finds the master, and says which servers the question is about. It has answered if ok
// is false.
func (d *dashboard) asked(w http.ResponseWriter, r *http.Request) (m overview.Master, about func(addr string) bool, ok bool) {
	ctx, cancel := context.WithTimeout(r.Context(), healthTimeout)
	defer cancel()
	m, err := d.Master(ctx, r.PathValue("name"))
	var unknown ErrNoMaster
	switch {
	case errors.As(err, &unknown):
		web.WriteText(w, http.StatusNotFound, err.Error())
		return m, nil, false
	case err != nil:
		refuse(w, "the sentinel does not answer: "+err.Error())
		return m, nil, false
	}
	if st, err := d.state(ctx); d.Strict() && (err != nil || st.Cluster.Health == "no-quorum") {
		refuse(w, "this sentinel is cut off from the others (strict-discovery yes)")
		return m, nil, false
	}
	if addr := r.URL.Query().Get("addr"); addr != "" {
		return m, func(a string) bool { return a == addr }, true
	}
	here := map[string]bool{}
	for _, a := range append([]string{m.Addr}, addrsOf(m.Replicas)...) {
		if host, _, err := net.SplitHostPort(a); err == nil && d.Here(ctx, host) {
			here[a] = true
		}
	}
	if len(here) == 0 {
		refuse(w, fmt.Sprintf("no server of %s is on this machine; ask about another with ?addr=HOST:PORT", m.Name))
		return m, nil, false
	}
	return m, func(a string) bool { return here[a] }, true
}

func addrsOf(rs []overview.Replica) (addrs []string) {
	for _, r := range rs {
		addrs = append(addrs, r.Addr)
	}
	return addrs
}

// maxLag is how far a replica may be behind: in bytes, or in time.
type maxLag struct {
	bytes int64
	time  time.Duration
}

// parseLag reads 10mb, as in redis.conf, or 5s. Nothing is no limit.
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
	return l, errors.New("max-lag is a number of bytes such as 10mb, or a time such as 5s")
}

// refuses returns why a replica must not be read, empty if it may be. An unknown lag is too long for any
// limit.
func (l maxLag) refuses(x overview.Replica) string {
	switch {
	case !x.Up:
		return x.Addr + " does not answer"
	case !x.LinkUp:
		return x.Addr + " has no link to the master"
	case l.bytes >= 0 && (x.LagBytes < 0 || x.LagBytes > l.bytes):
		return fmt.Sprintf("%s lacks %d bytes", x.Addr, x.LagBytes)
	case l.time >= 0 && (x.LagSeconds < 0 || x.LagSeconds > l.time.Seconds()):
		return fmt.Sprintf("%s is %.1f s behind", x.Addr, x.LagSeconds)
	}
	return ""
}
