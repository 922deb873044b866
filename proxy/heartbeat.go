package proxy

import (
	"cmp"
	"context"
	"encoding/json"
	"net"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/vedette-ha/vedette/internal/proxymsg"
	"github.com/vedette-ha/vedette/internal/resp"
	"github.com/vedette-ha/vedette/internal/signals"
	"github.com/vedette-ha/vedette/internal/text/bit"
)

const (
	// drainPollInterval is the time between heartbeats while the proxy holds new requests for a planned
	// failover.
	drainPollInterval = time.Millisecond
	// drainedPollInterval applies once the proxy has no more progress to report. The sentinel publishes the
	// end of the drain, unless it is an older version.
	drainedPollInterval = 10 * time.Millisecond
	// heartbeatRetryInterval is the time between heartbeats to a sentinel that rejects them.
	heartbeatRetryInterval = time.Minute
	// leaveTimeout is how long an unresponsive sentinel may delay the proxy's exit.
	leaveTimeout = 250 * time.Millisecond
)

// registers reports whether the link sends heartbeats now.
func (l *sentinelLink) registers() bool {
	return !l.borrows && time.Since(l.rejectedAt) >= heartbeatRetryInterval && (l.d.migration.serves(l.d) || l.owesLeave)
}

// takeOrder handles the reply to a heartbeat.
func (l *sentinelLink) takeOrder(reply resp.Value) proxymsg.DrainOrder {
	order := l.parseOrder(reply)
	l.acknowledged(reply.Err() == nil)
	if !l.d.migration.serves(l.d) { // a failover of the unused side must not hold clients
		return proxymsg.DrainOrder{}
	}
	return order
}

// acknowledged records whether the sentinel has accepted the last heartbeat.
func (l *sentinelLink) acknowledged(accepted bool) {
	l.setRegistered(accepted && !l.sent.Leaving)
	l.owesLeave = l.registered
}

// heartbeat returns the SENTINEL PROXY command of a poll.
func (l *sentinelLink) heartbeat() []any {
	return []any{"SENTINEL", "PROXY", l.opts.Master, l.encodeHeartbeat(false)}
}

// encodeHeartbeat returns a heartbeat with the ports' current state, and records it as sent.
func (l *sentinelLink) encodeHeartbeat(follows bool) []byte {
	o := l.opts
	h := proxymsg.Heartbeat{ID: l.d.id, Host: boundHost(o.Bind), Port: o.Port, ReadPort: o.ReadPort, Version: o.Version, Local: o.isLocal(), Follows: follows}
	if !slices.Equal(o.Sentinels, []string{proxymsg.LocalSentinel}) {
		h.Signals = signals.Of(&o.Log).Notable()
		if process := signals.Of(&o.processLog); process != signals.Of(&o.Log) {
			h.Signals = append(h.Signals, process.Notable()...)
		}
		h.Hostname, _ = os.Hostname() // without one, the sentinels go by its address
	}
	if o.BundleSerial != nil {
		h.BundleSerial = o.BundleSerial()
	}
	h.LinkFault, h.Probe, h.Leaving, h.Sentinel = l.d.relay.Status(), l.d.lastProbe(), l.d.leaving.Load(), o.SentinelID
	h.Leaving = h.Leaving || !l.d.migration.serves(l.d)
	l.d.reportMarkers(&h)
	if l.order.Active {
		h.Drain, h.NoSubscribers = l.order.ID, true // a read port is not drained
	}
	for _, p := range l.d.ports {
		for _, loop := range p.loops {
			s := loop.summary()
			h.Master, h.Clients, h.Waiting = cmp.Or(h.Master, s.master), h.Clients+s.clients, h.Waiting+s.waiting
		}
		if l.order.Active && !p.readOnly {
			d := p.drainProgress()
			h.Master, h.Busy, h.Subscribers = d.master, d.busy, d.subscribers
			h.Blocked = d.blocked[:min(len(d.blocked), proxymsg.MaxBlocked)]
			h.NoSubscribers = !d.subscribed && d.busy == 0 && d.subscribers == 0 // a request in flight may subscribe
		}
	}
	l.sent, l.owesLeave = h, true
	text, _ := json.Marshal(h) // strings and finite numbers always encode
	return text
}

// setRegistered records whether the link's sentinel would miss the proxy if it stopped now.
func (l *sentinelLink) setRegistered(on bool) {
	l.d.registered.Add(int32(bit.Of(on) - bit.Of(l.registered)))
	l.registered = on
}

// leave tells the sentinels that the proxy is shutting down, and waits briefly until they know.
func (d *router) leave(ctx context.Context) {
	d.leaving.Store(true)
	ctx, cancel := context.WithTimeout(ctx, leaveTimeout)
	defer cancel()
	for d.call(ctx, d.wakeLinks); d.registered.Load() > 0 && sleep(ctx, drainedPollInterval, nil); {
	}
}

// drainInterval returns the time until the next heartbeat of a drain, after the report r.
func (l *sentinelLink) drainInterval(r *report) time.Duration {
	if l.sent.Busy > 0 || l.sent.Subscribers > 0 || l.sent.Master != r.Master.Addr {
		return drainPollInterval
	}
	return drainedPollInterval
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
func (l *sentinelLink) parseOrder(reply resp.Value) proxymsg.DrainOrder {
	var r proxymsg.Reply
	err := cmp.Or(reply.Err(), json.Unmarshal(reply.Bytes(), &r))
	l.pushes = r.Pushes
	if err == nil {
		if r.Proxies > 0 {
			l.opts.fleet.size.Store(int64(r.Proxies))
		}
		return r.DrainOrder
	}
	if l.rejectedAt.IsZero() {
		l.opts.Log.Warn().Str("sentinel", l.addr).Err(err).Msg("The proxy cannot register with a sentinel: that sentinel will not drain the proxy before a planned failover")
	}
	l.rejectedAt = time.Now()
	return proxymsg.DrainOrder{}
}
