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
	// FreshName is how long the result of a look-up is used: links to a node that is away are
	// dialled several times a second.
	FreshName = time.Second
	// staleName is how long a look-up may take before the last result is used, if there is one:
	// a name server that is away must not stop a failover.
	staleName = 300 * time.Millisecond
	// mostNames is how many names are remembered; some come from other sentinels and data
	// nodes.
	mostNames = 4096
)

// Names looks up the IP addresses of host names and remembers them. It may block, so the loop does not
// call Resolve. Safe for concurrent use.
type Names struct {
	Lookup func(ctx context.Context, host string) ([]string, error)
	News   func(ctx context.Context, host, ip string) // called when the address of a name has changed

	mu    sync.Mutex // guards what follows; never held while looking up
	known map[string]*name
}

// name is what is known of a host name.
type name struct {
	ip     string        // its last known address; empty: it never had one
	err    error         // of the last look-up: then ip is from an earlier one
	at     time.Time     // of the last look-up
	asking chan struct{} // closed at the end of the running look-up; nil: none runs
}

// Resolve returns the IP address of a host, which may be one already. If a name does not resolve any more,
// it returns its last address together with the error.
func (r *Names) Resolve(ctx context.Context, host string) (string, error) {
	if net.ParseIP(host) != nil {
		return host, nil
	}
	for {
		n, wait := r.enter(host)
		if n.fresh() {
			return n.ip, n.err
		}
		if wait == nil {
			return r.ask(ctx, host, n.ip)
		}
		select {
		case <-wait:
		case <-ctx.Done():
			return n.ip, ctx.Err()
		}
	}
}

func (n name) fresh() bool { return n.ip != "" && time.Since(n.at) < FreshName }

// enter returns what is known of a host. If that is old, the caller waits for the running look-up, or
// calls ask if wait is nil.
func (r *Names) enter(host string) (n name, wait <-chan struct{}) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.known == nil {
		r.known = map[string]*name{}
	}
	if r.known[host] == nil {
		if len(r.known) >= mostNames {
			clear(r.known)
		}
		r.known[host] = &name{}
	}
	entry := r.known[host]
	if !entry.fresh() && entry.asking == nil {
		entry.asking = make(chan struct{})
		return *entry, nil
	}
	return *entry, entry.asking
}

// ask looks a name up, also for the others that wait for it. last is its address so far, if any.
func (r *Names) ask(ctx context.Context, host, last string) (string, error) {
	asking := ctx
	if last != "" {
		var cancel context.CancelFunc
		asking, cancel = context.WithTimeout(ctx, staleName)
		defer cancel()
	}
	ips, err := r.Lookup(asking, host)
	if err == nil && len(ips) == 0 {
		err = &net.DNSError{Err: "no such host", Name: host, IsNotFound: true}
	}
	ip := last
	if err == nil && !slices.Contains(ips, last) {
		ip = ips[0]
	}
	r.leave(host, ip, err)
	if err == nil && ip != last {
		r.News(ctx, host, ip)
	}
	return ip, err
}

// leave notes the result of a look-up and wakes those that wait for it. After a failed one the last
// address counts as fresh for a while, so that the name is not looked up with each dial.
func (r *Names) leave(host, ip string, err error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	n := r.known[host]
	if n == nil { // forgotten meanwhile
		return
	}
	n.ip, n.err, n.at = ip, err, time.Now()
	if n.asking != nil {
		close(n.asking)
		n.asking = nil
	}
}

// Last returns the last known address of a host name, empty if there is none. It does not block.
func (r *Names) Last(host string) string {
	r.mu.Lock()
	defer r.mu.Unlock()
	if n := r.known[host]; n != nil {
		return n.ip
	}
	return ""
}

// Dial has dial connect to the IP address that the host in addr has.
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

// nameError is the error of a host name that never had an address.
type nameError struct{ error }

// staleError says why the last address of a host name could not be reached, and why the name does not
// resolve any more. It unwraps to the former: a host that is gone may lose its name, too, and must count
// as down.
type staleError struct{ error, name error }

func (e *staleError) Error() string { return e.error.Error() + " (" + e.name.Error() + ")" }
func (e *staleError) Unwrap() error { return e.error }
