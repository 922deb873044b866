package client

import (
	"errors"
	"strings"

	"github.com/vedette-ha/vedette/internal/resp"
	"github.com/vedette-ha/vedette/internal/tlsconfig"
)

// UnavailableError marks a failure that can end without a change to the client's settings, such as a
// server that has not started yet.
type UnavailableError struct{ Err error }

func (e UnavailableError) Error() string { return e.Err.Error() }
func (e UnavailableError) Unwrap() error { return e.Err }

// IsTransient reports whether the error of a connection or a request may go away by itself. Rejected
// credentials, certificates and commands do not.
func IsTransient(err error) bool {
	if reply := (*resp.Error)(nil); errors.As(err, &reply) {
		prefix := reply.Prefix()
		return prefix == "LOADING" || prefix == "BUSY" || prefix == "MASTERDOWN" || strings.HasPrefix(reply.Error(), "ERR max number of clients")
	}
	return !IsTLSMismatch(err) && tlsconfig.DescribeCertError(err) == ""
}
