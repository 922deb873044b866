// Package probe tests peers with new connections. It finds what PING and heartbeats on established connections
// cannot: faults of DNS, firewalls, listeners, certificates and passwords.
//
// A [Probe] goes through the stages of a new client, and a [Prober] decides when. Callers judge the results.
package probe

import (
	"context"
	"errors"
	"net"
	"slices"
	"syscall"
	"time"

	"github.com/vedette-ha/vedette/internal/client"
	"github.com/vedette-ha/vedette/internal/topology"
)

// Probe describes up to three stages: resolving the peer's name, connecting, and exchanging messages.
type Probe struct {
	Addr    string        // host:port
	Timeout time.Duration // for Lookup, and separately for the rest
	// Lookup must not use a cache, which would hide failures. If it is nil, Dial gets the name.
	Lookup func(ctx context.Context, host string) ([]string, error)
	// Attempt selects the address that is tried first, so that successive probes verify all of them.
	Attempt int
	Dial    client.DialFunc
	// Exchange may be nil. A peer counts a TCP connection without data as neither a handshake nor a login.
	Exchange func(ctx context.Context, nc net.Conn) error
}

// Result is the outcome of a probe. Its stages are those of [topology.CheckFailure].
type Result struct {
	Began   time.Time
	Took    time.Duration
	Stage   string // the last one, which has failed if Err is set
	Slowest string
	Err     error

	Resolved []string // the sorted reply of Lookup; nil if there was none
	Host     string   // the host that was dialed last

	slowestTook time.Duration
}

// Run performs the stages until one fails, and closes the connection.
func (p Probe) Run(ctx context.Context) (r Result) {
	r.Began = time.Now()
	host, port, _ := net.SplitHostPort(p.Addr)
	addrs := []string{p.Addr}
	if p.Lookup != nil && net.ParseIP(host) == nil {
		var err error
		if r.Resolved, err = p.resolve(ctx, host); !r.endStage(topology.StageResolve, err) {
			return r
		}
		addrs = nil
		for _, ip := range r.Resolved {
			addrs = append(addrs, net.JoinHostPort(ip, port))
		}
	}
	ctx, cancel := context.WithTimeout(ctx, p.Timeout)
	defer cancel()
	nc, err := p.dialAny(ctx, addrs, &r)
	if !r.endStage(topology.StageConnect, err) {
		return r
	}
	defer nc.Close()
	if p.Exchange != nil {
		r.endStage(topology.StageReply, p.Exchange(ctx, nc))
	}
	return r
}

func (r *Result) endStage(stage string, err error) (ok bool) {
	took := time.Since(r.Began) - r.Took
	if took >= r.slowestTook {
		r.Slowest, r.slowestTook = stage, took
	}
	r.Stage, r.Err, r.Took = stage, err, r.Took+took
	return err == nil
}

func (p Probe) resolve(ctx context.Context, host string) ([]string, error) {
	ctx, cancel := context.WithTimeout(ctx, p.Timeout)
	defer cancel()
	ips, err := p.Lookup(ctx, host)
	if err != nil {
		return nil, err
	} else if len(ips) == 0 {
		return nil, &net.DNSError{Err: "no such host", Name: host, IsNotFound: true}
	}
	return slices.Sorted(slices.Values(ips)), nil
}

// dialAny tries each address in turn, as clients do.
func (p Probe) dialAny(ctx context.Context, addrs []string, r *Result) (_ net.Conn, err error) {
	deadline, _ := ctx.Deadline()
	for i := range addrs {
		addr := addrs[(p.Attempt+i)%len(addrs)]
		r.Host, _, _ = net.SplitHostPort(addr)
		dialCtx, cancel := context.WithTimeout(ctx, time.Until(deadline)/time.Duration(len(addrs)-i))
		nc, dialErr := p.Dial(dialCtx, "tcp", addr)
		if cancel(); dialErr == nil {
			return nc, nil
		}
		if err == nil || isLocalFault(err) { // such as an IPv6 address on a host without IPv6
			err = dialErr
		}
	}
	return nil, err
}

// Connected reports whether Dial has succeeded.
func (r Result) Connected() bool { return r.Err == nil || r.Stage == topology.StageReply }

// FailedWith reports whether the error is one of targets.
func (r Result) FailedWith(targets ...error) bool { return isAny(r.Err, targets...) }

// LocalFault reports whether this process or its host lacked the means to connect.
func (r Result) LocalFault() bool { return isLocalFault(r.Err) }

// Reason describes the error, which must not be nil.
func (r Result) Reason() string {
	if r.FailedWith(syscall.EADDRNOTAVAIL) {
		return "its host has no free local port"
	}
	return client.Reason(r.Err)
}

func isLocalFault(err error) bool {
	return isAny(err, syscall.EMFILE, syscall.ENFILE, syscall.ENOBUFS, syscall.ENOMEM, syscall.EADDRNOTAVAIL, syscall.EAFNOSUPPORT, syscall.ENETUNREACH)
}

func isAny(err error, targets ...error) bool {
	return slices.ContainsFunc(targets, func(target error) bool { return errors.Is(err, target) })
}
