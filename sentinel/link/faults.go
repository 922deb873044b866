package link

import (
	"context"
	"errors"
	"net"
	"syscall"

	"github.com/vedette-ha/vedette/failover"
	"github.com/vedette-ha/vedette/internal/tlsconfig"
)

// Why a connection has ended, or never came about.

// toldError is the end of a connection with the reason that the other side gave.
type toldError struct {
	text string
	error
}

func (e toldError) Unwrap() error { return e.error }

// Why a connection ended, apart from what the network says.
var (
	errLinkReset = errors.New("closed for a new connection")
	errLinkEnded = errors.New("connection lost")
)

// Fault returns the kind of fault behind it.
func (d Down) Fault() failover.Fault {
	err := d.Cause
	var name *nameError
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

// Unresolved reports whether the last address of a host name was tried, since it does not resolve any more.
func (d Down) Unresolved() bool { return errors.As(d.Cause, new(*staleError)) }

// Told returns the error with which the other side ended the connection, if it did.
func (d Down) Told() (text string, ok bool) {
	var told toldError
	ok = errors.As(d.Cause, &told)
	return told.text, ok
}

// IsRefused reports whether a host is alive and no process listens at the port: a stronger sign than
// silence.
func IsRefused(err error) bool {
	return errors.Is(err, syscall.ECONNREFUSED)
}
