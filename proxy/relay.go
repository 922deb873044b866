package proxy

import (
	"slices"
	"strings"
	"time"

	"github.com/vedette-ha/vedette/internal/client"
	"github.com/vedette-ha/vedette/internal/web"
	"github.com/vedette-ha/vedette/proxy/internal/relay"
)

// This file connects package relay to the proxy.

// NoTLS is the [Options.SecureServer] for data servers that do not use TLS.
func NoTLS(dial client.DialFunc) client.DialFunc { return dial }

// insertRelay returns the proxy's relay dialer. If o allows relays, it makes o.DialServer use that dialer,
// below TLS.
func insertRelay(o *Options) *relay.Dialer {
	d := relay.New(relay.Options{Master: o.Master, Direct: o.DialServer, Sentinel: o.Sentinel, Timeout: o.Timeout, Log: o.Log,
		Hesitation: func() time.Duration { return o.fleet.relayDelay() }})
	if o.SecureServer != nil {
		o.DialServer = o.SecureServer(d.Dial)
	}
	return d
}

// relays returns the trusted sentinels that see no fault in the master. Asking the others would only load
// them during a failover.
func (t *topology) relays() (addrs []string) {
	for _, r := range t.current() {
		flags := strings.Split(r.Field("flags"), ",")
		failing := slices.Contains(flags, "s_down") || slices.Contains(flags, "disconnected") || r.Field("verdict") == "silent"
		if !failing && (r.silence < minSilence || r.Field("verdict") == "busy") {
			addrs = append(addrs, r.Sentinel)
		}
	}
	return addrs
}

func (x *endpoint) gatherRelay(out *web.Samples) {
	fault, name := x.relay.Status(), x.opts.Master
	out.Flag(web.Gauge("vedette_proxy_relayed", "Whether the proxy connects to the master through a sentinel.", "master"), fault.Relay != "", name)
	out.Flag(web.Gauge("vedette_proxy_master_unreachable", "Whether the sentinels can reach the master, but the proxy cannot, even through them.", "master"),
		fault.RelayFault != "", name)
}
