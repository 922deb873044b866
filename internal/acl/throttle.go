package acl

import (
	"hash/maphash"
	"net/netip"
	"slices"
	"sync"
	"time"
)

// AuthThrottle slows down password guessing per source address. After several failures, every attempt
// from that address is delayed before it is checked. Correct passwords are delayed too, since otherwise
// the delay itself would reveal a wrong guess. The delay is short enough for legitimate clients that
// share the address.
//
// Repeating the same wrong password, as a client with stale credentials does, counts once. The zero
// value is ready to use and safe for concurrent use.
type AuthThrottle struct {
	mu      sync.Mutex // guards what follows
	seed    maphash.Seed
	sources map[netip.Prefix]*throttleState
}

// throttleState tracks failures from one IPv4 address or IPv6 /64 network.
type throttleState struct {
	failures  int                    // distinct failed attempts, after decay
	lastDecay time.Time              // time up to which decay has been applied
	recent    [recentAttempts]uint64 // ring buffer of hashes of failed credentials
	next      int
}

const (
	// freeFailures is the number of distinct failures allowed without delay, to tolerate typos.
	freeFailures = 10
	// The delay starts at initialDelay and doubles with each further failure up to maxDelay, which is
	// below typical client timeouts.
	initialDelay, maxDelay = 50 * time.Millisecond, time.Second
	// maxFailures caps the counter, so that it decays to zero within 90 seconds even after a long
	// attack.
	maxFailures    = 18
	decayInterval  = 5 * time.Second // the counter drops by one per interval
	recentAttempts = 8
	// maxSources limits the number of tracked addresses.
	maxSources = 10_000
)

// sourcePrefix returns the throttling key for a. IPv6 addresses are grouped by /64, since one host
// usually controls a whole /64.
func sourcePrefix(a netip.Addr) netip.Prefix {
	a = a.Unmap().WithZone("")
	bits := a.BitLen()
	if a.Is6() {
		bits = 64
	}
	p, _ := a.Prefix(bits)
	return p
}

// Wait returns how long to delay an authentication attempt from a.
func (g *AuthThrottle) Wait(a netip.Addr, now time.Time) time.Duration {
	g.mu.Lock()
	defer g.mu.Unlock()
	if len(g.sources) == 0 {
		return 0
	}
	from := sourcePrefix(a)
	s := g.sources[from]
	if s == nil {
		return 0
	}
	if s.decay(now); s.failures == 0 {
		delete(g.sources, from)
	}
	if s.failures <= freeFailures {
		return 0
	}
	return min(initialDelay<<(s.failures-freeFailures-1), maxDelay)
}

// RecordFailure records a failed authentication attempt.
func (g *AuthThrottle) RecordFailure(a netip.Addr, user string, password []byte, now time.Time) {
	g.mu.Lock()
	defer g.mu.Unlock()
	if g.sources == nil {
		g.seed, g.sources = maphash.MakeSeed(), map[netip.Prefix]*throttleState{}
	}
	from := sourcePrefix(a)
	s := g.sources[from]
	if s == nil {
		g.makeRoom(now)
		s = &throttleState{lastDecay: now}
		g.sources[from] = s
	}
	s.decay(now)
	hash := maphash.Comparable(g.seed, [2]string{user, string(password)})
	if slices.Contains(s.recent[:], hash) {
		return
	}
	s.recent[s.next] = hash
	s.next = (s.next + 1) % recentAttempts
	s.failures = min(s.failures+1, maxFailures)
}

// decay subtracts one failure per elapsed decayInterval.
func (s *throttleState) decay(now time.Time) {
	n := int(now.Sub(s.lastDecay) / decayInterval)
	s.lastDecay = s.lastDecay.Add(time.Duration(n) * decayInterval)
	s.failures = max(s.failures-n, 0)
}

// makeRoom bounds memory use. When the table is full, it drops fully decayed sources, and then
// arbitrary ones if necessary.
func (g *AuthThrottle) makeRoom(now time.Time) {
	if len(g.sources) < maxSources {
		return
	}
	for from, s := range g.sources {
		if s.decay(now); s.failures == 0 {
			delete(g.sources, from)
		}
	}
	for from := range g.sources {
		if len(g.sources) < maxSources {
			return
		}
		delete(g.sources, from)
	}
}
