// Package healthcheck measures servers from the client's side. It times PING on the established link, and runs
// connection checks.
//
// A [Check] does what a new client does: it resolves the server's name, connects, performs the TLS handshake and
// authenticates. INFO then shows which process replied. An established link notices a fault in none of these steps.
// A [Schedule] decides when checks run, and a [Node] judges their results. Package failover decides what follows.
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
	number      int // counts the node's checks
	Began       time.Time
	Took        time.Duration
	stage       string // the current stage, which is the failed one if err is set
	stageBegan  time.Time
	slowest     string
	slowestTook time.Duration

	name       string // the server's host name; empty if it is known by IP address
	moved      bool   // name no longer resolves to the address that the links use
	ip         string // the address that was dialed last
	replied    bool   // the server sent at least one reply
	authFailed bool   // an AUTH command failed, possibly without harm
	lockedOut  string // the error, if the connection is left unauthenticated
	Info       info.Server
	err        error
}

// enter ends the current stage and begins the next.
func (c *Check) enter(stage string) {
	now := time.Now()
	if took := now.Sub(c.stageBegan); took >= c.slowestTook {
		c.slowest, c.slowestTook = c.stage, took
	}
	c.stage, c.stageBegan, c.Took = stage, now, now.Sub(c.Began)
}

// Run performs c and stores the results in it.
func (t *Target) Run(ctx context.Context, c *Check) {
	c.stage, c.stageBegan = topology.StageResolve, c.Began
	defer func() { c.enter(c.stage) }()
	host, port, _ := net.SplitHostPort(t.Addr)
	ips, err := t.lookupUncached(ctx, host)
	if c.err = err; err != nil {
		return
	}
	if net.ParseIP(host) == nil {
		c.name, c.moved = host, !slices.Contains(ips, t.LastIP(host))
	}
	c.enter(topology.StageConnect)
	ctx, cancel := context.WithTimeout(ctx, Timeout)
	defer cancel()
	conn, err := t.dialAny(ctx, c, ips, port)
	if c.err = err; err != nil {
		return
	}
	defer conn.Close()
	c.enter(topology.StageReply)
	c.err = t.identifyServer(ctx, c, conn)
}

// lookupUncached bypasses the links' DNS cache. That cache hides failures, and a wrong address in it
// would be announced to clients.
func (t *Target) lookupUncached(ctx context.Context, host string) ([]string, error) {
	if net.ParseIP(host) != nil {
		return []string{host}, nil
	}
	ctx, cancel := context.WithTimeout(ctx, Timeout)
	defer cancel()
	ips, err := t.Lookup(ctx, host)
	if err == nil && len(ips) == 0 {
		err = &net.DNSError{Err: "no such host", Name: host, IsNotFound: true}
	}
	return slices.Sorted(slices.Values(ips)), err
}

// dialAny tries each address in turn, as clients do. Successive checks start with different addresses,
// so that all of them are verified.
func (t *Target) dialAny(ctx context.Context, c *Check, ips []string, port string) (conn *client.Conn, err error) {
	deadline, _ := ctx.Deadline()
	for i := range ips {
		c.ip = ips[(c.number+i)%len(ips)]
		dialCtx, cancel := context.WithTimeout(ctx, time.Until(deadline)/time.Duration(len(ips)-i))
		var dialErr error
		conn, dialErr = client.Dial(dialCtx, "tcp", net.JoinHostPort(c.ip, port), client.Options{
			Dial: t.Dial, Limits: link.ReaderLimits(), BufferBytes: link.BufferBytes, Hurry: true,
		})
		if cancel(); dialErr == nil {
			return conn, nil
		}
		if err == nil || IsLocalFault(err) { // such as an IPv6 address on a host without IPv6
			err = dialErr
		}
	}
	return nil, err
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

// IsLocalFault reports whether this process or its host lacks the means to connect.
func IsLocalFault(err error) bool {
	return isAny(err, syscall.EMFILE, syscall.ENFILE, syscall.ENOBUFS, syscall.ENOMEM, syscall.EADDRNOTAVAIL, syscall.EAFNOSUPPORT, syscall.ENETUNREACH)
}

func isAny(err error, targets ...error) bool {
	return slices.ContainsFunc(targets, func(target error) bool { return errors.Is(err, target) })
}

// unanswered reports whether the server's address refused or ignored the connection. A connection that
// is closed without a reply does not count, because that is also how maxclients can appear.
func (c *Check) unanswered() bool {
	return c.stage != topology.StageResolve && !c.moved && !c.replied &&
		isAny(c.err, syscall.ECONNREFUSED, syscall.EHOSTUNREACH, syscall.ETIMEDOUT, context.DeadlineExceeded, os.ErrDeadlineExceeded)
}

// result returns the outcome for diagnosis. runID identifies the process on the established link.
func (c *Check) result(runID string) diagnosis.Check {
	r := diagnosis.Check{Took: c.Took, Slowest: c.slowest}
	switch {
	case IsLocalFault(c.err):
		r.Failure = &topology.CheckFailure{Stage: topology.StageLocal, Text: client.Reason(c.err)}
	case c.err != nil:
		r.Failure = &topology.CheckFailure{Stage: c.stage, Text: client.Reason(c.err), Certificate: tlsconfig.DescribeCertError(c.err) != ""}
		if c.moved {
			r.Failure.OtherIP = c.ip
		}
	case runID != "" && c.Info.RunID != "" && c.Info.RunID != runID:
		r.Reached = &topology.Responder{Name: c.name, IP: c.ip, RunID: strings.Clone(c.Info.RunID), Role: c.Info.RoleName()}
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

// CheckPort connects and disconnects without sending anything, which counts as neither a handshake nor a login.
func CheckPort(ctx context.Context, dial client.DialFunc, addr string) error {
	ctx, cancel := context.WithTimeout(ctx, Timeout)
	defer cancel()
	conn, err := dial(ctx, "tcp", addr)
	if err == nil {
		conn.Close()
	}
	return err
}

// DescribeLocalFault explains an error for which IsLocalFault is true.
func DescribeLocalFault(err error) string {
	if errors.Is(err, syscall.EADDRNOTAVAIL) {
		return "its host has no free local port"
	}
	return client.Reason(err)
}
