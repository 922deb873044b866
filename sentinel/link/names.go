package link

import (
	"context"
	"net"
	"slices"
	"sync"
	"time"

	"github.com/vedette-ha/vedette/internal/client"
)

const (
	// FreshName is the TTL of the DNS cache. Without it, a down node would be looked up several times a
	// second.
	FreshName = time.Second
	// refreshTimeout bounds the lookup of a name that has a cached address to fall back on. A DNS
	// outage must not block a failover.
	refreshTimeout = 300 * time.Millisecond
	// maxCachedNames bounds the cache, since peers and data nodes supply some of the names.
	maxCachedNames = 4096
)

// Names is a DNS cache that coalesces concurrent lookups. Resolve may block, so the event loop must not
// call it. Names is safe for concurrent use.
type Names struct {
	Lookup func(ctx context.Context, host string) ([]string, error)
	News   func(ctx context.Context, host, ip string) // called when the address of a name has changed

	mu    sync.Mutex // guards what follows; never held while looking up
	cache map[string]*cacheEntry
}

type cacheEntry struct {
	ip       string        // last known address; empty if the name never resolved
	err      error         // error of the last lookup; if set, ip is stale
	at       time.Time     // time of the last lookup
	inFlight chan struct{} // closed when the lookup in progress ends; nil if there is none
}

// Resolve returns the IP address for a host name or IP literal. If the lookup fails, it returns the
// last known address along with the error.
func (r *Names) Resolve(ctx context.Context, host string) (string, error) {
	if net.ParseIP(host) != nil {
		return host, nil
	}
	for {
		n, wait := r.beginLookup(host)
		if n.fresh() {
			return n.ip, n.err
		}
		if wait == nil {
			return r.lookup(ctx, host, n.ip)
		}
		select {
		case <-wait:
		case <-ctx.Done():
			return n.ip, ctx.Err()
		}
	}
}

func (n cacheEntry) fresh() bool { return n.ip != "" && time.Since(n.at) < FreshName }

// beginLookup returns the cache entry for host. If it has expired, the caller must wait on wait or, if
// that is nil, call lookup.
func (r *Names) beginLookup(host string) (n cacheEntry, wait <-chan struct{}) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.cache == nil {
		r.cache = map[string]*cacheEntry{}
	}
	if r.cache[host] == nil {
		if len(r.cache) >= maxCachedNames {
			clear(r.cache)
		}
		r.cache[host] = &cacheEntry{}
	}
	entry := r.cache[host]
	if !entry.fresh() && entry.inFlight == nil {
		entry.inFlight = make(chan struct{})
		return *entry, nil
	}
	return *entry, entry.inFlight
}

// lookup resolves host on behalf of all waiters. last is the cached address, if any.
func (r *Names) lookup(ctx context.Context, host, last string) (string, error) {
	lookupCtx := ctx
	if last != "" {
		var cancel context.CancelFunc
		lookupCtx, cancel = context.WithTimeout(ctx, refreshTimeout)
		defer cancel()
	}
	ips, err := r.Lookup(lookupCtx, host)
	if err == nil && len(ips) == 0 {
		err = &net.DNSError{Err: "no such host", Name: host, IsNotFound: true}
	}
	ip := last
	if err == nil && !slices.Contains(ips, last) {
		ip = ips[0]
	}
	r.finishLookup(host, ip, err)
	if err == nil && ip != last {
		r.News(ctx, host, ip)
	}
	return ip, err
}

// finishLookup stores a result and wakes the waiters. After a failure, the stale address is cached for
// another TTL to avoid a lookup on every dial.
func (r *Names) finishLookup(host, ip string, err error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	n := r.cache[host]
	if n == nil { // evicted during the lookup
		return
	}
	n.ip, n.err, n.at = ip, err, time.Now()
	if n.inFlight != nil {
		close(n.inFlight)
		n.inFlight = nil
	}
}

// Last returns the last known address of a host name, empty if there is none. It does not block.
func (r *Names) Last(host string) string {
	r.mu.Lock()
	defer r.mu.Unlock()
	if n := r.cache[host]; n != nil {
		return n.ip
	}
	return ""
}

// Dial resolves the host in addr through the cache and connects with dial.
func (r *Names) Dial(ctx context.Context, dial client.DialFunc, network, addr string) (net.Conn, error) {
	host, port, err := net.SplitHostPort(addr)
	if err != nil {
		return nil, err
	}
	ip, unresolved := r.Resolve(ctx, host)
	if ip == "" {
		return nil, &nameError{unresolved}
	}
	conn, err := dial(ctx, network, net.JoinHostPort(ip, port))
	if err != nil && unresolved != nil {
		return nil, &staleError{err, unresolved}
	}
	return conn, err
}

// nameError is the lookup error for a host name that has never resolved.
type nameError struct{ error }

// staleError combines the dial error for a stale cached address with the DNS error. It unwraps to the
// dial error, because a dead host may also lose its DNS record and must still count as down.
type staleError struct{ error, name error }

func (e *staleError) Error() string { return e.error.Error() + " (" + e.name.Error() + ")" }
func (e *staleError) Unwrap() error { return e.error }
