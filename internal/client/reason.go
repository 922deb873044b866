package client

import (
	"context"
	"errors"
	"net"
	"os"
	"strings"

	"github.com/vedette-ha/vedette/internal/resp"
	"github.com/vedette-ha/vedette/internal/tlsconfig"
)

// IsTLSMismatch reports whether err means that only one side of the connection uses TLS.
func IsTLSMismatch(err error) bool {
	var mismatch tlsconfig.TLSMismatchError
	return errors.As(err, &mismatch)
}

// IsLoginError reports whether err means that the server has rejected the credentials, or requires some.
func IsLoginError(err error) bool {
	var reply *resp.Error
	return errors.As(err, &reply) && (reply.Prefix() == "NOAUTH" || reply.Prefix() == "WRONGPASS")
}

// Reason returns a short description of a connection error, such as "connection refused", without the
// address or a trailing period.
func Reason(err error) string {
	var op *net.OpError
	var call *os.SyscallError
	var name *net.DNSError
	var mismatch tlsconfig.TLSMismatchError
	reason := tlsconfig.DescribeCertError(err)
	switch {
	case errors.As(err, &mismatch):
		return mismatch.Error()
	case reason != "":
		return reason
	case errors.Is(err, context.DeadlineExceeded), errors.Is(err, os.ErrDeadlineExceeded):
		return "timed out waiting for a response"
	case errors.As(err, &name):
		return "the name " + name.Name + " does not resolve"
	case errors.As(err, &call):
		return call.Err.Error()
	case errors.As(err, &op) && op.Err != nil:
		return op.Err.Error()
	}
	return strings.TrimSuffix(err.Error(), ".")
}
