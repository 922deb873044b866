package shards

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"slices"
	"strings"
	"time"

	"github.com/vedette-ha/vedette/internal/admin/waits"
	"github.com/vedette-ha/vedette/internal/client"
	"github.com/vedette-ha/vedette/internal/resp"
)

// Admin changes the membership of a cluster, and repairs it. Its operations keep no state: each derives its next
// step from what the nodes report, so an interrupted one can be run again.
type Admin struct {
	Options client.Options
	// Timeout limits connecting to a node, and each reply. Zero means DefaultTimeout.
	Timeout time.Duration
	// SyncTimeout limits each wait for replication. Zero means DefaultSyncTimeout.
	SyncTimeout time.Duration
	// HoldTimeout is the longest --hold-timeout of the cluster's proxies. Zero means DefaultHoldTimeout.
	HoldTimeout time.Duration
	// DryRun makes operations stop after their checks.
	DryRun bool
	// Progress, if not nil, receives progress messages, warnings and the reasons for long waits.
	Progress func(line string)
}

// Defaults of [Admin].
const (
	DefaultTimeout     = 10 * time.Second
	DefaultSyncTimeout = 10 * time.Minute
	DefaultHoldTimeout = time.Minute
)

const (
	// gossipTimeouts is the time allowed for the nodes to converge, as a multiple of Admin.Timeout.
	gossipTimeouts = 3

	firstPoll        = 20 * time.Millisecond
	maxPoll          = 500 * time.Millisecond
	firstProgress    = 2 * time.Second
	progressInterval = 5 * time.Second
)

func (a *Admin) timeout() time.Duration { return cmp.Or(a.Timeout, DefaultTimeout) }

// ClientOptions returns Options with Timeout applied.
func (a *Admin) ClientOptions() client.Options { return WithTimeout(a.Options, a.timeout()) }

func (a *Admin) report(format string, args ...any) {
	if a.Progress != nil {
		a.Progress(fmt.Sprintf(format, args...))
	}
}

// WithTimeout returns options for connections on which the dial and each reply may take at most d, unless the
// context of a call has a deadline that is earlier.
func WithTimeout(o client.Options, d time.Duration) client.Options {
	dial := o.Dial
	if dial == nil {
		dial = (&net.Dialer{}).DialContext
	}
	o.Dial = func(ctx context.Context, network, addr string) (net.Conn, error) {
		ctx, cancel := context.WithTimeout(ctx, d)
		defer cancel()
		nc, err := dial(ctx, network, addr)
		if err != nil {
			return nil, err
		}
		c := timeoutConn{nc, d}
		// timeoutConn turns the zero deadline into a timeout of d, which bounds the TLS handshake. If
		// this call fails, so will the handshake.
		_ = c.SetDeadline(time.Time{})
		return c, nil
	}
	return o
}

// timeoutConn caps the deadline that client.Conn sets before each write and each reply.
type timeoutConn struct {
	net.Conn
	timeout time.Duration
}

func (c timeoutConn) SetDeadline(t time.Time) error {
	if limit := time.Now().Add(c.timeout); t.IsZero() || t.After(limit) {
		t = limit
	}
	return c.Conn.SetDeadline(t)
}

// nodeError is a failed request to the server at addr.
type nodeError struct {
	addr string
	err  error
}

func (e nodeError) Error() string { return e.addr + ": " + client.Reason(e.err) }
func (e nodeError) Unwrap() error { return e.err }

// permanentError marks an error that a retry cannot fix.
type permanentError struct{ error }

func (r permanentError) Unwrap() error { return r.error }

func permanentf(format string, args ...any) error { return permanentError{fmt.Errorf(format, args...)} }

// hasPrefix reports whether err is an error reply with one of the prefixes.
func hasPrefix(err error, prefixes ...string) bool {
	var reply *resp.Error
	return errors.As(err, &reply) && slices.Contains(prefixes, reply.Prefix())
}

func isPermanent(err error) bool {
	return errors.As(err, new(permanentError)) || hasPrefix(err, "NOAUTH", "WRONGPASS", "NOPERM")
}

func errorContains(err error, text string) bool {
	return err != nil && strings.Contains(err.Error(), text)
}

func dial(ctx context.Context, addr string, o client.Options) (*client.Conn, error) {
	conn, err := client.Dial(ctx, "tcp", addr, o)
	if err != nil {
		return nil, nodeError{addr, err}
	}
	return conn, nil
}

// pipeline sends commands on a new connection. It returns the replies, and the first error reply as an
// error.
func pipeline(ctx context.Context, addr string, o client.Options, commands ...[]any) ([]resp.Value, error) {
	conn, err := dial(ctx, addr, o)
	if err != nil {
		return nil, err
	}
	defer conn.Close()
	replies, err := sendBatch(ctx, conn, commands)
	if err != nil {
		return replies, nodeError{addr, err}
	}
	return replies, nil
}

// do sends one command to a node.
func (a *Admin) do(ctx context.Context, m *member, command ...any) (resp.Value, error) {
	replies, err := pipeline(ctx, m.endpoint, a.ClientOptions(), command)
	if err != nil {
		return resp.Value{}, err
	}
	return replies[0], nil
}

// transaction runs commands on m inside MULTI/EXEC and returns the first error.
func (a *Admin) transaction(ctx context.Context, m *member, commands ...[]any) error {
	replies, err := pipeline(ctx, m.endpoint, a.ClientOptions(), slices.Concat([][]any{{"MULTI"}}, commands, [][]any{{"EXEC"}})...)
	if err != nil {
		return err
	}
	for _, v := range replies[len(replies)-1].Array {
		if v.Err() != nil {
			return nodeError{m.endpoint, v.Err()}
		}
	}
	return nil
}

// connect opens a connection to a node. The caller closes it.
func (a *Admin) connect(ctx context.Context, m *member) (Node, error) {
	conn, err := dial(ctx, m.endpoint, a.ClientOptions())
	return Node{ID: m.ID, Addr: m.Addr, Conn: conn, credentials: credentialsOf(a.Options)}, err
}

func (a *Admin) awaitGossip(ctx context.Context, try func() error) error {
	return retry(ctx, gossipTimeouts*a.timeout(), a.Progress, try)
}

// awaitSync waits for replicas. try records their progress in its argument.
func (a *Admin) awaitSync(ctx context.Context, try func(waits.Sample) error) error {
	seen := waits.Sample{}
	deadline := waits.NewDeadline(cmp.Or(a.SyncTimeout, DefaultSyncTimeout), func() waits.Sample { return seen })
	return retryUntil(ctx, deadline, a.Progress, func() error { return try(seen) })
}

// retry calls try with exponential backoff until it succeeds, fails permanently or exceeds limit. If
// limit is zero, only ctx bounds it. progress may be nil.
func retry(ctx context.Context, limit time.Duration, progress func(string), try func() error) error {
	return retryUntil(ctx, waits.NewDeadline(limit, nil), progress, try)
}

func retryUntil(ctx context.Context, deadline *waits.Deadline, progress func(string), try func() error) error {
	start, nextReport := time.Now(), firstProgress
	var last error
	for delay := firstPoll; ; delay = min(delay+delay/4, maxPoll) {
		err := try()
		if err == nil || isPermanent(err) {
			return err
		}
		if last == nil || ctx.Err() == nil {
			last = err
		}
		elapsed := time.Since(start)
		if deadline.Limit > 0 && deadline.Expired() {
			return fmt.Errorf("timed out after %v: %w", deadline.Limit, last)
		}
		if progress != nil && elapsed >= nextReport && ctx.Err() == nil {
			progress("Waiting: " + last.Error())
			nextReport = elapsed + progressInterval
		}
		if ended := sleep(ctx, delay); ended != nil {
			return fmt.Errorf("%w: %w", ended, last)
		}
	}
}
