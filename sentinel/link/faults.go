package link

import (
	"context"
	"errors"
	"net"
	"syscall"

	"github.com/vedette-ha/vedette/failover"
	"github.com/vedette-ha/vedette/internal/resolver"
	"github.com/vedette-ha/vedette/internal/tlsconfig"
)

// This file classifies dial failures and disconnects.

// remoteCloseError wraps a disconnect with the error reply that the node sent before closing.
type remoteCloseError struct {
	text string
	error
}

func (e remoteCloseError) Unwrap() error { return e.error }

// Causes of a disconnect, in addition to the underlying network error.
var (
	errLinkReset = errors.New("closed in order to reconnect")
	errLinkEnded = errors.New("connection lost")
)

// Fault classifies d.Cause.
func (d Down) Fault() failover.Fault {
	err := d.Cause
	var name *resolver.NameError
	var timeout net.Error
	switch {
	case errors.Is(err, errLinkReset):
		return failover.FaultClosed
	case tlsconfig.DescribeCertError(err) != "":
		return failover.FaultCertificate
	case IsRefused(err):
		return failover.FaultRefused
	case errors.As(err, &name):
		return failover.FaultName
	case errors.Is(err, context.DeadlineExceeded), errors.As(err, &timeout) && timeout.Timeout():
		return failover.FaultTimeout
	case errors.Is(err, errLinkEnded):
		return failover.FaultLost
	}
	return failover.FaultUnreachable
}

// Unresolved reports whether the dial failed and the host name no longer resolves.
func (d Down) Unresolved() bool { return errors.As(d.Cause, new(*resolver.StaleError)) }

// Told returns the error reply that the node sent before closing the connection, if any.
func (d Down) Told() (text string, ok bool) {
	var remote remoteCloseError
	ok = errors.As(d.Cause, &remote)
	return remote.text, ok
}

// IsRefused reports whether err is ECONNREFUSED, which is stronger evidence of a crashed process than a
// timeout.
func IsRefused(err error) bool {
	return errors.Is(err, syscall.ECONNREFUSED)
}
