package proxy

import (
	"cmp"
	"encoding/json"
	"net"
	"slices"
	"strings"
	"time"

	"github.com/vedette-ha/vedette/internal/resp"
)

const (
	// DrainChannel is where a sentinel publishes a master's name to request an immediate [Heartbeat].
	DrainChannel = "__sentinel__:proxy"
	// MaxBlocked limits the length of [Heartbeat.Blocked]. Later heartbeats report the rest.
	MaxBlocked = 1024

	// drainPollInterval replaces pollInterval while the proxy holds new requests for a planned
	// failover.
	drainPollInterval = time.Millisecond
	// heartbeatRetryInterval is the time between heartbeats to a sentinel that rejects them.
	heartbeatRetryInterval = time.Minute
)

// Heartbeat is the status that a proxy sends to a sentinel, as the JSON argument of SENTINEL PROXY. The
// two may run different versions, so field names must not change.
type Heartbeat struct {
	ID       string `json:"id"`             // changes on every restart
	Host     string `json:"host,omitempty"` // if empty, the sentinel uses the connection's address
	Port     int    `json:"port"`
	ReadPort int    `json:"read_port,omitempty"`
	Version  string `json:"version,omitempty"`
	Master   string `json:"master"` // host:port to which clients are routed
	Clients  int    `json:"clients"`
	Waiting  int    `json:"waiting"`
	Local    bool   `json:"local,omitempty"` // it accepts only clients on its own host

	// Drain acknowledges a sentinel's request to hold traffic, by its [DrainOrder.ID]. The fields below
	// then report the progress; see drainState.
	Drain       string  `json:"drain,omitempty"`
	Busy        int     `json:"busy,omitempty"`
	Blocked     []int64 `json:"blocked,omitempty"`
	Subscribers int     `json:"subscribers,omitempty"`
}

// DrainOrder is the JSON reply to a [Heartbeat]. It describes the sentinel's latest drain: a request
// that proxies hold new commands during a planned failover.
type DrainOrder struct {
	ID     string `json:"id,omitempty"`
	Active bool   `json:"active,omitempty"` // the proxy must hold new requests
	// Lossless means that the failover from config epoch FromEpoch to ToEpoch is proven to have lost no
	// write.
	Lossless  bool   `json:"lossless,omitempty"`
	FromEpoch uint64 `json:"from_epoch,omitempty"`
	ToEpoch   uint64 `json:"to_epoch,omitempty"`

	// PlannedEpoch is the config epoch of the running or latest failover, if that is a planned one. It also
	// covers those without a drain, such as the handover after SIGTERM.
	PlannedEpoch uint64 `json:"planned_epoch,omitempty"`

	// RunID is the process that the sentinels have confirmed as the master of config epoch RunEpoch, if any.
	RunID    string `json:"run_id,omitempty"`
	RunEpoch uint64 `json:"run_epoch,omitempty"`
}

// heartbeat returns the SENTINEL PROXY command for the ports' current state.
func (l *sentinelLink) heartbeat() []any {
	o := l.opts
	h := Heartbeat{ID: l.d.id, Host: boundHost(o.Bind), Port: o.Port, ReadPort: o.ReadPort, Version: o.Version, Local: o.isLocal()}
	for _, p := range l.d.ports {
		p.call(func() {
			h.Master, h.Clients, h.Waiting = cmp.Or(h.Master, p.route.master), h.Clients+p.conns.Len(), h.Waiting+p.stats.Waiting
		})
		if l.order.Active && !p.readOnly {
			d := p.drainProgress()
			h.Drain, h.Master, h.Busy, h.Subscribers = l.order.ID, d.master, d.busy, d.subscribers
			h.Blocked = d.blocked[:min(len(d.blocked), MaxBlocked)]
		}
	}
	text, _ := json.Marshal(h) // strings and integers always encode
	return []any{"SENTINEL", "PROXY", o.Master, text}
}

// boundHost returns the first bind address that remote clients can use, or "".
func boundHost(bind []string) string {
	for _, host := range bind {
		if net.ParseIP(host).IsGlobalUnicast() {
			return host
		}
	}
	return ""
}

// isLocal reports whether the proxy listens only on loopback addresses or a Unix socket.
func (o *Options) isLocal() bool {
	remote := func(host string) bool {
		return !net.ParseIP(strings.TrimPrefix(host, "-")).IsLoopback() && host != "localhost"
	}
	return o.Port == 0 && o.ReadPort == 0 || len(o.Bind) > 0 && !slices.ContainsFunc(o.Bind, remote)
}

// parseOrder reads the reply to a heartbeat. Redis Sentinel and older Vedette sentinels reply with an
// error.
func (l *sentinelLink) parseOrder(reply resp.Value) (o DrainOrder) {
	err := cmp.Or(reply.Err(), json.Unmarshal(reply.Bytes(), &o))
	if err == nil {
		return o
	}
	if l.rejectedAt.IsZero() {
		l.opts.Log.Warn().Str("sentinel", l.addr).Err(err).Msg("The proxy cannot register with a sentinel: that sentinel will not drain the proxy before a planned failover")
	}
	l.rejectedAt = time.Now()
	return DrainOrder{}
}
