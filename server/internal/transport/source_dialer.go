package transport

import (
	"context"
	"net"
	"sync/atomic"

	"github.com/vedette-ha/vedette/internal/resolver"
)

// sourceDialer dials from bind-source-addr when possible. It is safe for concurrent use.
type sourceDialer struct {
	source atomic.Pointer[string] // host name or IP; nil or "" means any
	names  *resolver.Resolver
}

func (d *sourceDialer) setSource(host string) {
	d.source.Store(&host)
	d.names.Prefetch(resolver.Member{Addr: net.JoinHostPort(host, "0")}) // a master first needs it after a failover
}

// DialContext connects to addr. It falls back to the default source address if the configured one
// fails, for example because this host does not have it.
func (d *sourceDialer) DialContext(ctx context.Context, network, addr string) (net.Conn, error) {
	var plain net.Dialer
	source := d.source.Load()
	if source == nil || *source == "" {
		return plain.DialContext(ctx, network, addr)
	}
	if ip := net.ParseIP(d.names.Local(ctx, *source)); ip != nil {
		bound := net.Dialer{LocalAddr: &net.TCPAddr{IP: ip}}
		if nc, err := bound.DialContext(ctx, network, addr); err == nil {
			return nc, nil
		}
	}
	return plain.DialContext(ctx, network, addr)
}
