package admin

import (
	"context"
	"errors"
	"fmt"
	"net"
	"slices"

	"github.com/vedette-ha/vedette/internal/tlsconfig"
)

// Any client with +sentinel|proxy can register a proxy at any address. This file holds the only code
// that turns a registration into an address to connect to; [Master.Proxies] is for display.

// ProxyAddrs lists registered proxies by host:port, in sorted order. It omits those that listen only on
// the loopback interface of another host.
type ProxyAddrs struct {
	Trusted   []string // a tool may connect to them with [Access.Node]
	Untrusted []string // only their own registration vouches for them
}

// registeredProxy is an entry of SENTINEL PROXIES.
type registeredProxy struct {
	addr     string
	sentinel string // where this tool reached the sentinel that lists it
	embedded bool   // it runs in that sentinel, which is the sentinel's claim and not the proxy's
	local    bool   // it accepts only clients on its own host
}

// Proxies asks the sentinels for the proxies of a master. Unresponsive sentinels and Redis Sentinel
// contribute none.
func (d *Deployment) Proxies(ctx context.Context, name string) ProxyAddrs {
	var all []registeredProxy
	for _, sentinel := range d.access.Sentinels {
		v, _ := d.Sentinel(ctx, sentinel, "SENTINEL", "PROXIES", name)
		for _, f := range toFieldsList(v) {
			all = append(all, registeredProxy{addr: f.addr(), sentinel: sentinel, embedded: f["embedded"] == "1", local: f["local"] == "1"})
		}
	}
	return d.access.classifyProxies(all)
}

// classifyProxies trusts a proxy if there are no credentials to disclose, if the operator's profile
// lists it, or if it is part of a sentinel, which decides where the tools send credentials anyway.
func (a *Access) classifyProxies(all []registeredProxy) (out ProxyAddrs) {
	for _, p := range all {
		switch {
		case !p.reachable():
		case !a.hasNodeCredentials() || p.embedded || a.Listed != nil && a.Listed(p.addr):
			out.Trusted = append(out.Trusted, p.addr)
		default:
			out.Untrusted = append(out.Untrusted, p.addr)
		}
	}
	out.Untrusted = slices.DeleteFunc(out.Untrusted, func(addr string) bool { return slices.Contains(out.Trusted, addr) })
	slices.Sort(out.Trusted)
	slices.Sort(out.Untrusted)
	return ProxyAddrs{slices.Compact(out.Trusted), slices.Compact(out.Untrusted)}
}

func (a *Access) hasNodeCredentials() bool {
	o := a.Node
	return o.Password != "" || o.Reload != nil || o.TLS != nil && (len(o.TLS.Certificates) > 0 || o.TLS.GetClientCertificate != nil)
}

// reachable reports whether the address leads from this host to the proxy.
func (p registeredProxy) reachable() bool {
	if host, port, _ := net.SplitHostPort(p.addr); host == "" || port == "0" {
		return false
	}
	if isLoopback(p.addr) {
		return isLoopback(p.sentinel)
	}
	return !p.local
}

// ForLocalProxy returns the access for a proxy that the operator has named, after a connection to it has failed with
// err. It reports whether that is a local proxy, which serves its host without TLS although the data servers use it.
// The result connects only to loopback addresses.
func (a Access) ForLocalProxy(addr string, err error) (Access, bool) {
	var mismatch tlsconfig.TLSMismatchError
	if !isLoopback(addr) || !errors.As(err, &mismatch) || mismatch.PeerUsesTLS {
		return a, false
	}
	if a.Node.Reload != nil {
		a.Node = a.Node.Reload(a.Node)
	}
	dial := a.Node.Dial
	if dial == nil {
		dial = new(net.Dialer).DialContext
	}
	a.Node.TLS, a.Node.Reload = nil, nil
	a.Node.Dial = func(ctx context.Context, network, addr string) (net.Conn, error) {
		if !isLoopback(addr) {
			return nil, fmt.Errorf("the proxy redirects to %s, which is not a loopback address and so needs TLS", addr)
		}
		return dial(ctx, network, addr)
	}
	return a, true
}

func isLoopback(addr string) bool {
	host, _, _ := net.SplitHostPort(addr)
	return host == "localhost" || net.ParseIP(host).IsLoopback()
}
