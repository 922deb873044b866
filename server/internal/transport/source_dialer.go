package transport

import (
	"context"
	"net"
	"sync/atomic"
)

// sourceDialer dials from bind-source-addr when possible. It is safe for concurrent use.
type sourceDialer struct {
	source atomic.Pointer[string] // host name or IP; nil or "" means any
}

func (d *sourceDialer) setSource(host string) { d.source.Store(&host) }

// DialContext connects to addr. It falls back to the default source address if the configured one
// fails, for example because this host does not have it.
func (d *sourceDialer) DialContext(ctx context.Context, network, addr string) (net.Conn, error) {
	var plain net.Dialer
	source := d.source.Load()
	if source == nil || *source == "" {
		return plain.DialContext(ctx, network, addr)
	}
	ips, err := net.DefaultResolver.LookupIP(ctx, "ip", *source)
	if err == nil && len(ips) > 0 {
		bound := net.Dialer{LocalAddr: &net.TCPAddr{IP: ips[0]}}
		if nc, err := bound.DialContext(ctx, network, addr); err == nil {
			return nc, nil
		}
	}
	return plain.DialContext(ctx, network, addr)
}
