// Package healthcheck measures servers from the client's side. It times PING on the established link, and runs
// connection checks.
//
// A [Check] does what a new client does: it resolves the server's name, connects, performs the TLS handshake and
// authenticates. INFO then shows which process replied. An established link notices a fault in none of these steps.
// Package probe runs the checks, and a [Node] judges their results. Package failover decides what follows.
package healthcheck

import (
	"context"
	"errors"
	"net"
	"os"
	"slices"
	"strings"
	"syscall"
	"time"

	"github.com/vedette-ha/vedette/internal/client"
	"github.com/vedette-ha/vedette/internal/diagnosis"
	"github.com/vedette-ha/vedette/internal/info"
	"github.com/vedette-ha/vedette/internal/probe"
	"github.com/vedette-ha/vedette/internal/resp"
	"github.com/vedette-ha/vedette/internal/tlsconfig"
	"github.com/vedette-ha/vedette/internal/topology"
	"github.com/vedette-ha/vedette/sentinel/link"
)

// Timeout bounds the DNS lookup, and separately the rest of a check. It allows for one SYN
// retransmission, and for a server that delays AUTH by a second after failed logins.
const Timeout = 2 * time.Second

// Target describes how to connect to one server.
type Target struct {
	Addr        string // host:port
	InfoCommand string // after rename-command
	// Login returns the current AUTH commands, and the command that names the connection.
	Login  func() (auth []link.Opening, setName []any)
	Dial   client.DialFunc
	Lookup func(ctx context.Context, host string) ([]string, error)
	LastIP func(host string) string // the address that the established links use
}

// Check is one check, with its results.
type Check struct {
	probe.Result
	number int // counts the node's checks

	name       string // the server's host name; empty if it is known by IP address
	moved      bool   // name no longer resolves to the address that the links use
	replied    bool   // the server sent at least one reply
	authFailed bool   // an AUTH command failed, possibly without harm
	lockedOut  string // the error, if the connection is left unauthenticated
	Info       info.Server
}

// Run performs c and stores the results in it.
func (t *Target) Run(ctx context.Context, c *Check) {
	host, _, _ := net.SplitHostPort(t.Addr)
	linkIP := t.LastIP(host)
	c.Result = probe.Probe{Addr: t.Addr, Timeout: Timeout, Lookup: t.Lookup, Attempt: c.number, Dial: t.Dial,
		Exchange: func(ctx context.Context, nc net.Conn) error {
			return t.identifyServer(ctx, c, client.NewSize(nc, link.ReaderLimits(), link.BufferBytes))
		}}.Run(ctx)
	if c.Resolved != nil {
		c.name, c.moved = host, !slices.Contains(c.Resolved, linkIP)
	}
}

// identifyServer authenticates and reads INFO, in one round trip. Redis before 7 accepts only one
// section per INFO.
func (t *Target) identifyServer(ctx context.Context, c *Check, conn *client.Conn) error {
	commands, setName := t.Login()
	auths := len(commands)
	commands = append(commands, link.Opening{Args: setName},
		link.Opening{Args: []any{t.InfoCommand, "server"}}, link.Opening{Args: []any{t.InfoCommand, "replication"}})
	for _, command := range commands {
		if err := conn.Send(command.Args...); err != nil {
			return err
		}
	}
	if err := conn.Flush(ctx); err != nil {
		return err
	}
	var text, authError string
	for i := range commands {
		v, err := conn.Receive(ctx)
		var refusal *resp.Error
		if err != nil && !errors.As(v.Err(), &refusal) {
			return err
		}
		switch c.replied = true; {
		case refusal == nil && i > auths:
			text += v.Text()
		case refusal == nil:
		case isRejection(refusal):
			return refusal
		case i < auths:
			c.authFailed, authError = true, refusal.Error()
		case refusal.Prefix() == "NOAUTH":
			if c.authFailed, c.lockedOut = true, refusal.Error(); strings.HasPrefix(authError, "WRONGPASS") {
				c.lockedOut = authError
			}
		}
	}
	c.Info = info.ParseServer(text, time.Time{})
	return nil
}

// isRejection reports whether a server sends err to every new connection before it closes it. The link
// reports other error replies, which it also gets.
func isRejection(err *resp.Error) bool {
	return err.Prefix() == "DENIED" || strings.Contains(err.Error(), "max number of clients") ||
		tlsconfig.MismatchFromReply([]byte("-"+err.Error()+"\r\n")) != nil
}

// unanswered reports whether the server's address refused or ignored the connection. A connection that
// is closed without a reply does not count, because that is also how maxclients can appear.
func (c *Check) unanswered() bool {
	return c.Stage != topology.StageResolve && !c.moved && !c.replied &&
		c.FailedWith(syscall.ECONNREFUSED, syscall.EHOSTUNREACH, syscall.ETIMEDOUT, context.DeadlineExceeded, os.ErrDeadlineExceeded)
}

// result returns the outcome for diagnosis. runID identifies the process on the established link.
func (c *Check) result(runID string) diagnosis.Check {
	r := diagnosis.Check{Took: c.Took, Slowest: c.Slowest}
	switch {
	case c.LocalFault():
		r.Failure = &topology.CheckFailure{Stage: topology.StageLocal, Text: client.Reason(c.Err)}
	case c.Err != nil:
		r.Failure = &topology.CheckFailure{Stage: c.Stage, Text: client.Reason(c.Err), Certificate: tlsconfig.DescribeCertError(c.Err) != ""}
		if c.moved {
			r.Failure.OtherIP = c.Host
		}
	case runID != "" && c.Info.RunID != "" && c.Info.RunID != runID:
		r.Reached = &topology.Responder{Name: c.name, IP: c.Host, RunID: strings.Clone(c.Info.RunID), Role: c.Info.RoleName()}
	}
	return r
}

// MovedName returns the server's host name if the check reached it at an address that the links do not use, or "".
func (c *Check) MovedName() string {
	if c.moved && c.Info.RunID != "" {
		return c.name
	}
	return ""
}
