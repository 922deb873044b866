package sentinel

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

// A connection check does what a new client does: it resolves the server's name, connects, performs the
// TLS handshake and authenticates. INFO then shows which process replied. An established link notices a
// fault in none of these steps. This file does the I/O; service.go schedules checks and judges them.

// checkTimeout bounds the DNS lookup, and separately the rest of a check. It allows for one SYN
// retransmission, and for a server that delays AUTH by a second after failed logins.
const checkTimeout = 2 * time.Second

// connectionCheck is one check, with its inputs and results.
type connectionCheck struct {
	node        *nodeLinks
	number      int    // counts the node's checks
	infoCommand string // after rename-command

	began       time.Time
	took        time.Duration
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
	info       info.Server
	err        error
}

// enter ends the current stage and begins the next.
func (c *connectionCheck) enter(stage string) {
	now := time.Now()
	if took := now.Sub(c.stageBegan); took >= c.slowestTook {
		c.slowest, c.slowestTook = c.stage, took
	}
	c.stage, c.stageBegan, c.took = stage, now, now.Sub(c.began)
}

// checkConnection performs c and stores the results in it.
func (s *Sentinel) checkConnection(ctx context.Context, c *connectionCheck) {
	c.stage, c.stageBegan = topology.StageResolve, c.began
	defer func() { c.enter(c.stage) }()
	host, port, _ := net.SplitHostPort(c.node.command.Address())
	ips, err := s.lookupUncached(ctx, host)
	if c.err = err; err != nil {
		return
	}
	if net.ParseIP(host) == nil {
		c.name, c.moved = host, !slices.Contains(ips, s.resolver.Last(host))
	}
	c.enter(topology.StageConnect)
	ctx, cancel := context.WithTimeout(ctx, checkTimeout)
	defer cancel()
	conn, err := s.dialAny(ctx, c, ips, port)
	if c.err = err; err != nil {
		return
	}
	defer conn.Close()
	c.enter(topology.StageReply)
	c.err = s.identifyServer(ctx, c, conn)
}

// lookupUncached bypasses the links' DNS cache. That cache hides failures, and a wrong address in it
// would be announced to clients.
func (s *Sentinel) lookupUncached(ctx context.Context, host string) ([]string, error) {
	if net.ParseIP(host) != nil {
		return []string{host}, nil
	}
	ctx, cancel := context.WithTimeout(ctx, checkTimeout)
	defer cancel()
	ips, err := s.resolver.Lookup(ctx, host)
	if err == nil && len(ips) == 0 {
		err = &net.DNSError{Err: "no such host", Name: host, IsNotFound: true}
	}
	return slices.Sorted(slices.Values(ips)), err
}

// dialAny tries each address in turn, as clients do. Successive checks start with different addresses,
// so that all of them are verified.
func (s *Sentinel) dialAny(ctx context.Context, c *connectionCheck, ips []string, port string) (conn *client.Conn, err error) {
	deadline, _ := ctx.Deadline()
	for i := range ips {
		c.ip = ips[(c.number+i)%len(ips)]
		dialCtx, cancel := context.WithTimeout(ctx, time.Until(deadline)/time.Duration(len(ips)-i))
		var dialErr error
		conn, dialErr = client.Dial(dialCtx, "tcp", net.JoinHostPort(c.ip, port), client.Options{
			Dial: s.opts.Dial, Limits: link.ReaderLimits(), BufferBytes: link.BufferBytes, Hurry: true,
		})
		if cancel(); dialErr == nil {
			return conn, nil
		}
		if err == nil || isLocalFault(err) { // such as an IPv6 address on a host without IPv6
			err = dialErr
		}
	}
	return nil, err
}

// identifyServer authenticates and reads INFO, in one round trip. Redis before 7 accepts only one
// section per INFO.
func (s *Sentinel) identifyServer(ctx context.Context, c *connectionCheck, conn *client.Conn) error {
	g := c.node.settings.get().Greeting
	commands := c.node.settings.authCommands(s.credentialsFor(c.node.command.Node, g), g.Auth)
	auths := len(commands)
	commands = append(commands, link.Opening{Args: []any{g.Client, "SETNAME", s.clientName("check")}},
		link.Opening{Args: []any{c.infoCommand, "server"}}, link.Opening{Args: []any{c.infoCommand, "replication"}})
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
	c.info = info.ParseServer(text, time.Time{})
	return nil
}

// isRejection reports whether a server sends err to every new connection before it closes it. The link
// reports other error replies, which it also gets.
func isRejection(err *resp.Error) bool {
	return err.Prefix() == "DENIED" || strings.Contains(err.Error(), "max number of clients") ||
		tlsconfig.MismatchFromReply([]byte("-"+err.Error()+"\r\n")) != nil
}

// isLocalFault reports whether this process or its host lacks the means to connect.
func isLocalFault(err error) bool {
	return isAny(err, syscall.EMFILE, syscall.ENFILE, syscall.ENOBUFS, syscall.ENOMEM, syscall.EADDRNOTAVAIL, syscall.EAFNOSUPPORT, syscall.ENETUNREACH)
}

func isAny(err error, targets ...error) bool {
	return slices.ContainsFunc(targets, func(target error) bool { return errors.Is(err, target) })
}

// unanswered reports whether the server's address refused or ignored the connection. A connection that
// is closed without a reply does not count, because that is also how maxclients can appear.
func (c *connectionCheck) unanswered() bool {
	return c.stage != topology.StageResolve && !c.moved && !c.replied &&
		isAny(c.err, syscall.ECONNREFUSED, syscall.EHOSTUNREACH, syscall.ETIMEDOUT, context.DeadlineExceeded, os.ErrDeadlineExceeded)
}

// result returns the outcome for diagnosis. runID identifies the process on the established link.
func (c *connectionCheck) result(runID string) diagnosis.Check {
	r := diagnosis.Check{Took: c.took, Slowest: c.slowest}
	switch {
	case isLocalFault(c.err):
		r.Failure = &topology.CheckFailure{Stage: topology.StageLocal, Text: client.Reason(c.err)}
	case c.err != nil:
		r.Failure = &topology.CheckFailure{Stage: c.stage, Text: client.Reason(c.err), Certificate: tlsconfig.DescribeCertError(c.err) != ""}
		if c.moved {
			r.Failure.OtherIP = c.ip
		}
	case runID != "" && c.info.RunID != "" && c.info.RunID != runID:
		r.Reached = &topology.Responder{Name: c.name, IP: c.ip, RunID: strings.Clone(c.info.RunID), Role: c.info.RoleName()}
	}
	return r
}
