package link

import (
	"context"
	"net"
	"sync"
	"time"

	"github.com/vedette-ha/vedette/internal/client"
	"github.com/vedette-ha/vedette/internal/resolver"
)

const (
	// FreshName is the TTL of the DNS cache. Without it, a down node would be looked up several times a
	// second.
	FreshName = resolver.TTL
	// refreshTimeout bounds Resolve for a name that has a cached address.
	refreshTimeout = 300 * time.Millisecond
)

// Names is a sentinel's DNS cache. It keeps one address per name, because that address is announced to
// clients. Resolve and Dial may block, so the event loop must not call them. Names is safe for concurrent use.
type Names struct {
	Lookup func(ctx context.Context, host string) ([]string, error)
	News   func(ctx context.Context, host, ip string) // called when the address of a name has changed

	once   sync.Once
	shared *resolver.Resolver
}

func (r *Names) cache() *resolver.Resolver {
	r.once.Do(func() {
		lookup := func(ctx context.Context, host string) ([]string, error) { return r.Lookup(ctx, host) }
		r.shared = resolver.New(resolver.Config{Lookup: lookup, Chosen: r.News})
	})
	return r.shared
}

// Resolve returns the IP address for a host name or IP literal. If DNS fails, it returns the last known
// address along with the error.
func (r *Names) Resolve(ctx context.Context, host string) (string, error) {
	if r.Last(host) != "" {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, refreshTimeout)
		defer cancel()
	}
	return r.cache().Resolve(ctx, host)
}

// Last returns the last known address of a host name, empty if there is none. It does not block.
func (r *Names) Last(host string) string { return r.cache().Last(host) }

// Expect records how to recognize a node at its last address. It does not block.
func (r *Names) Expect(m resolver.Member) { r.cache().Expect(m) }

// Dial resolves the host in addr through the cache and connects with dial. While DNS fails, it uses the last
// address if the node proves its identity.
func (r *Names) Dial(ctx context.Context, dial client.DialFunc, network, addr string) (net.Conn, error) {
	return r.cache().Wrap(dial)(ctx, network, addr)
}

// Close ends the lookups that have outlasted their dials.
func (r *Names) Close() { r.cache().Close() }
