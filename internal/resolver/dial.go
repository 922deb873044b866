package resolver

import (
	"cmp"
	"context"
	"errors"
	"net"
	"time"

	"github.com/vedette-ha/vedette/internal/client"
)

// fallbackDelay is the head start of each address over the next, as in package net.
const fallbackDelay = 300 * time.Millisecond

// NameError is a failure to connect that says nothing about the member: its name has never resolved, or DNS
// fails and its identity cannot be checked.
type NameError struct{ error }

func (e *NameError) Unwrap() error { return e.error }

// StaleError means that a name no longer resolves, and the member is not at its last address. It unwraps to the
// error of the dial, if there was one.
type StaleError struct{ cause, detail error }

func (e *StaleError) Error() string { return e.cause.Error() + " (" + e.detail.Error() + ")" }
func (e *StaleError) Unwrap() error { return e.cause }

// Wrap returns a dialer that passes only IP addresses to dial. TLS that needs the name belongs on top of it.
func (r *Resolver) Wrap(dial client.DialFunc) client.DialFunc {
	if r == nil {
		return dial
	}
	return func(ctx context.Context, network, addr string) (net.Conn, error) {
		name, port, err := net.SplitHostPort(addr)
		if err != nil || network == "unix" || !IsName(name) {
			return dial(ctx, network, addr)
		}
		h, rec := r.query(r.life, name)
		a := attempt{r, h, network, port, dial}
		return a.run(ctx, r.awaitBriefly(ctx, h, rec))
	}
}

// attempt is one dial of a name.
type attempt struct {
	r             *Resolver
	host          *host
	network, port string
	dial          client.DialFunc
}

func (a attempt) run(ctx context.Context, rec record) (net.Conn, error) {
	for len(rec.ips) > 0 {
		nc, err := a.connect(ctx, rec)
		switch {
		case err == nil:
			return nc, nil
		case ctx.Err() != nil:
		case rec.current.Err() != nil:
			_, rec = a.r.query(a.r.life, a.host.name)
			continue
		case rec.pending != nil && (errors.Is(err, errUnproven) || errors.Is(err, errForeign)):
			rec = a.r.await(ctx, a.host, rec) // DNS may only be slow
			if rec.pending == nil {
				continue
			}
		}
		return nil, a.explain(rec, err)
	}
	if rec.resolved {
		return nil, &StaleError{a.lookupError(rec), errors.New("its record was removed")}
	}
	return nil, &NameError{a.lookupError(rec)}
}

func (a attempt) lookupError(rec record) error {
	return cmp.Or[error](rec.err, &net.DNSError{Err: "no response", Name: a.host.name, IsTimeout: true})
}

// explain adds the state of DNS to the error of a dial.
func (a attempt) explain(rec record, err error) error {
	switch {
	case errors.Is(err, errUnproven):
		return &NameError{&StaleError{a.lookupError(rec), err}}
	case rec.err != nil || errors.Is(err, errForeign):
		return &StaleError{err, a.lookupError(rec)}
	}
	return err
}

// connect dials the addresses of rec until DNS replaces them.
func (a attempt) connect(ctx context.Context, rec record) (net.Conn, error) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	defer context.AfterFunc(rec.current, cancel)()
	return race(ctx, rec.ips, func(ctx context.Context, ip string) (net.Conn, error) {
		if !rec.confirmed() {
			if err := a.prove(ctx, ip); err != nil {
				return nil, err
			}
		}
		return a.dial(ctx, a.network, net.JoinHostPort(ip, a.port))
	})
}

// race returns the first connection to any of ips. Each is dialed once its predecessor has failed or is slow.
func race(ctx context.Context, ips []string, dial func(context.Context, string) (net.Conn, error)) (net.Conn, error) {
	if len(ips) == 1 {
		return dial(ctx, ips[0])
	}
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	var preferred net.Conn
	var preferredErr error
	done := make(chan struct{})
	go func() {
		defer close(done)
		if preferred, preferredErr = dial(ctx, ips[0]); preferredErr == nil {
			cancel()
		}
	}()
	select {
	case <-done:
		if preferredErr == nil {
			return preferred, nil
		}
	case <-time.After(fallbackDelay):
	}
	other, err := race(ctx, ips[1:], dial)
	if err == nil {
		cancel()
	}
	switch <-done; {
	case err == nil && preferredErr == nil:
		other.Close()
	case err == nil, preferredErr != nil && errors.Is(err, errUnproven):
		return other, err
	}
	return preferred, preferredErr
}
