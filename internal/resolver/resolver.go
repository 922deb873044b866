// Package resolver turns the host names of a deployment's members into connections, for all roles. Established
// connections need no DNS, so a failover must not need it either.
//
// A [Resolver] looks up the members in advance, and remembers their addresses. While DNS answers, its answer is
// final, and that includes NXDOMAIN. While it fails or hangs, a dial uses the last address, but only after the
// process there has proven its identity (proof.go), because addresses are reused.
package resolver

import (
	"context"
	"errors"
	"net"
	"net/netip"
	"slices"
	"sync"
	"time"
)

const (
	// TTL is how long an answer or a proof of identity is used without being repeated.
	TTL = time.Second
	// negativeTTL replaces TTL for a name without an address, whose record may be about to appear.
	negativeTTL = 100 * time.Millisecond
	// prefetchInterval is the time between lookups of a member that is not dialed.
	prefetchInterval = 10 * time.Second
	// patience is how long a lookup may delay a dial that has a last address.
	patience = 50 * time.Millisecond
	// lookupTimeout lets the system resolver reach the last of three name servers.
	lookupTimeout = 15 * time.Second
	// maxHosts bounds the cache, since other processes supply the names.
	maxHosts = 16384
)

// LookupFunc resolves a host name to IP addresses, like [net.Resolver.LookupHost].
type LookupFunc = func(ctx context.Context, host string) ([]string, error)

// System is the LookupFunc of the system resolver.
func System(ctx context.Context, host string) ([]string, error) {
	r := net.DefaultResolver
	ips, err := r.LookupHost(ctx, host)
	if isNotFound(err) { // NXDOMAIN for the bare name hides a failure for the search domain that has the record
		return (&net.Resolver{PreferGo: r.PreferGo, Dial: r.Dial, StrictErrors: true}).LookupHost(ctx, host)
	}
	return ips, err
}

func isNotFound(err error) bool {
	dns, ok := errors.AsType[*net.DNSError](err)
	return ok && dns.IsNotFound
}

// IsName reports whether host needs a lookup.
func IsName(host string) bool {
	_, err := netip.ParseAddr(host)
	return err != nil && host != ""
}

// Config configures a [Resolver].
type Config struct {
	Lookup LookupFunc
	// Login is used for addresses whose [Member] has none. It may be nil.
	Login Login
	// Chosen, if set, limits each name to one of its addresses, which stays the same for as long as DNS lists
	// it. It is called when that address changes.
	Chosen func(ctx context.Context, host, ip string)
}

// Resolver is a DNS cache with at most one lookup in progress per name. It is safe for concurrent use. For
// a caller whose dialer interprets names itself, a nil Resolver supports Wrap, Prefetch and Close.
type Resolver struct {
	cfg     Config
	life    context.Context // lookups outlast the dials that start them
	stop    context.CancelFunc
	lookups sync.WaitGroup

	mu    sync.Mutex // guards hosts and their fields; never held during I/O
	hosts map[string]*host
}

// host is the cache entry of one name.
type host struct {
	record
	name    string
	usedAt  time.Time
	outdate context.CancelFunc // ends record.current
	members map[string]*member // by port
}

// record is what is known about a name at one time.
type record struct {
	ips      []string        // the last addresses; empty after NXDOMAIN
	current  context.Context // ends when ips has changed
	resolved bool            // DNS has returned an address at some time
	answered bool            // DNS has returned an address or NXDOMAIN at some time
	err      error           // of the last lookup
	at       time.Time       // when that ended

	pending      chan struct{} // closed when the lookup in progress ends; nil if there is none
	pendingSince time.Time
}

// confirmed reports whether the addresses are DNS's present answer.
func (rec record) confirmed() bool { return rec.err == nil && rec.pending == nil }

// New returns an empty Resolver. The caller must call Close.
func New(cfg Config) *Resolver {
	r := &Resolver{cfg: cfg, hosts: map[string]*host{}}
	r.life, r.stop = context.WithCancel(context.Background())
	return r
}

// Close ends the lookups in progress.
func (r *Resolver) Close() {
	if r != nil {
		r.locked(r.stop)
		r.lookups.Wait()
	}
}

func (r *Resolver) locked(do func()) {
	r.mu.Lock()
	defer r.mu.Unlock()
	do()
}

// Resolve returns an address of a name, and waits for DNS as long as ctx allows. If DNS fails, it returns the
// last address together with the error.
func (r *Resolver) Resolve(ctx context.Context, name string) (string, error) {
	if !IsName(name) {
		return name, nil
	}
	h, rec := r.query(ctx, name)
	if rec = r.await(ctx, h, rec); rec.pending != nil {
		rec.err = ctx.Err()
	}
	return first(rec.ips), rec.err
}

// Local returns an address of one of this host's own names, or "". Its last address needs no proof.
func (r *Resolver) Local(ctx context.Context, name string) string {
	if !IsName(name) {
		return name
	}
	h, rec := r.query(r.life, name)
	return first(r.awaitBriefly(ctx, h, rec).ips)
}

// Last returns the last address of a name, or "". It does not block.
func (r *Resolver) Last(name string) string {
	r.mu.Lock()
	defer r.mu.Unlock()
	if h := r.hosts[name]; h != nil {
		return first(h.ips)
	}
	return ""
}

func first(ips []string) string {
	if len(ips) == 0 {
		return ""
	}
	return ips[0]
}

// entry returns the cache entry of a name, and evicts the least recently used one if necessary. r.mu must be held.
func (r *Resolver) entry(name string) *host {
	h := r.hosts[name]
	if h == nil {
		if len(r.hosts) >= maxHosts {
			r.evict()
		}
		h = &host{name: name, members: map[string]*member{}}
		h.current, h.outdate = context.WithCancel(context.Background())
		r.hosts[name] = h
	}
	h.usedAt = time.Now()
	return h
}

func (r *Resolver) evict() {
	var oldest *host
	for _, h := range r.hosts {
		if oldest == nil || h.usedAt.Before(oldest.usedAt) {
			oldest = h
		}
	}
	delete(r.hosts, oldest.name)
}

// query returns the record of a name. If that has expired, it starts a lookup that ends with ctx.
func (r *Resolver) query(ctx context.Context, name string) (*host, record) {
	r.mu.Lock()
	defer r.mu.Unlock()
	h, ttl := r.entry(name), TTL
	if len(h.ips) == 0 {
		ttl = negativeTTL
	}
	r.refresh(ctx, h, ttl)
	return h, h.record
}

// refresh starts a lookup unless one is in progress or has ended within maxAge. r.mu must be held.
func (r *Resolver) refresh(ctx context.Context, h *host, maxAge time.Duration) {
	switch {
	case h.pending != nil || time.Since(h.at) < maxAge:
	case r.life.Err() != nil:
		h.err = net.ErrClosed
	default:
		done := make(chan struct{})
		h.pending, h.pendingSince = done, time.Now()
		r.lookups.Go(func() {
			defer close(done)
			r.lookup(ctx, h)
		})
	}
}

func (r *Resolver) lookup(ctx context.Context, h *host) {
	ctx, cancel := context.WithTimeout(ctx, lookupTimeout)
	defer cancel()
	defer context.AfterFunc(r.life, cancel)()
	ips, err := r.cfg.Lookup(ctx, h.name)
	if err != nil {
		ips = nil
	} else if len(ips) == 0 {
		err = &net.DNSError{Err: "no such host", Name: h.name, IsNotFound: true}
	}
	if r.store(h, ips, err) && err == nil && r.cfg.Chosen != nil {
		r.cfg.Chosen(r.life, h.name, ips[0])
	}
}

// store records the result of a lookup, and reports whether the addresses have changed.
func (r *Resolver) store(h *host, ips []string, err error) (changed bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	h.err, h.at, h.pending = err, time.Now(), nil
	if err != nil && !isNotFound(err) {
		return false
	}
	h.answered, h.resolved = true, h.resolved || err == nil
	if err == nil && r.cfg.Chosen != nil {
		ips = []string{ips[max(slices.Index(ips, first(h.ips)), 0)]}
	}
	return h.replace(ips)
}

// replace sets the addresses. If they differ in more than their order, the dials in progress start again.
func (h *host) replace(ips []string) (changed bool) {
	if changed = !slices.Equal(slices.Sorted(slices.Values(ips)), slices.Sorted(slices.Values(h.ips))); changed {
		h.outdate()
		h.current, h.outdate = context.WithCancel(context.Background())
	}
	h.ips = ips
	return changed
}

// await returns h's record once the lookup that is pending in rec, or ctx, has ended.
func (r *Resolver) await(ctx context.Context, h *host, rec record) record {
	if rec.pending == nil {
		return rec
	}
	select {
	case <-rec.pending:
		r.locked(func() { rec = h.record })
		rec.pending = nil // the next one may have begun
	case <-ctx.Done():
	}
	return rec
}

// awaitBriefly waits for an address if there is none. Otherwise an outage costs patience, and only once.
func (r *Resolver) awaitBriefly(ctx context.Context, h *host, rec record) record {
	if len(rec.ips) == 0 && rec.pending != nil {
		select {
		case <-rec.pending:
		case <-rec.current.Done(): // a sentinel may have supplied an address
		case <-ctx.Done():
		}
		r.locked(func() { rec = h.record })
		return rec
	}
	if rec.err != nil || rec.pending == nil {
		return rec
	}
	ctx, cancel := context.WithDeadline(ctx, rec.pendingSince.Add(patience))
	defer cancel()
	return r.await(ctx, h, rec)
}
