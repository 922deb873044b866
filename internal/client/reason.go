package client

import (
	"context"
	"errors"
	"net"
	"os"
	"strings"

	"github.com/vedette-ha/vedette/internal/tlsconfig"
)

// OneSidedTLS reports whether a server was not reached because only one side speaks TLS.
func OneSidedTLS(err error) bool {
	var language tlsconfig.LanguageError
	return errors.As(err, &language)
}

// Reason says in a few words why a server was not reached, such as "connection refused" or "no answer in
// time". The text has neither the address, which its reader knows, nor a full stop.
func Reason(err error) string {
	var op *net.OpError
	var call *os.SyscallError
	var name *net.DNSError
	var language tlsconfig.LanguageError
	why := tlsconfig.Trouble(err)
	switch {
	case errors.As(err, &language):
		return language.Error()
	case why != "":
		return why
	case errors.Is(err, context.DeadlineExceeded), errors.Is(err, os.ErrDeadlineExceeded):
		return "no answer in time"
	case errors.As(err, &name):
		return "the name " + name.Name + " does not resolve"
	case errors.As(err, &call):
		return call.Err.Error()
	case errors.As(err, &op) && op.Err != nil:
		return op.Err.Error()
	}
	return strings.TrimSuffix(err.Error(), ".")
}
