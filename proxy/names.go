package proxy

import (
	"github.com/vedette-ha/vedette/internal/discovery"
	"github.com/vedette-ha/vedette/internal/resolver"
)

// names connects package resolver to the proxy. The zero value leaves host names to the dialers.
type names struct {
	resolver         *resolver.Resolver
	server, sentinel resolver.Login
}

// insertResolver makes the dialers of o resolve host names with o.Lookup, below TLS and the relay. It also
// applies o.SecureSentinel.
func insertResolver(o *Options) (n names) {
	if o.Lookup != nil {
		n.resolver = resolver.New(resolver.Config{Lookup: o.Lookup})
	}
	n.server, n.sentinel = resolver.LoginWith(o.serverOptions(), o.SecureServer), resolver.LoginWith(o.Sentinel, o.SecureSentinel)
	o.DialServer, o.Sentinel = n.resolver.Wrap(o.DialServer), n.sentinel(n.resolver.Wrap)
	return n
}

// prefetch resolves the members that trusted sentinels list.
func (n names) prefetch(trusted discovery.Group) { trusted.Prefetch(n.resolver, n.server, n.sentinel) }
