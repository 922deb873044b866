package client

import (
	"bufio"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"net"
	"strings"
	"time"

	"github.com/vedette-ha/vedette/internal/resp"
	"github.com/vedette-ha/vedette/internal/tlsconfig"
)

// DialFunc makes a connection; net.Dialer.DialContext is one.
type DialFunc func(ctx context.Context, network, addr string) (net.Conn, error)

// Options configures a connection. The zero value uses RESP2 without TLS or authentication.
type Options struct {
	// Dial makes the connection; nil means a net.Dialer.
	Dial DialFunc
	// TLS, if set, is the configuration of a TLS client. Without ServerName and
	// InsecureSkipVerify, the host that is dialled is verified.
	TLS *tls.Config
	// Username and Password are what AUTH sends; no AUTH without a Password.
	Username, Password string
	// AuthOptional tolerates a server that rejects AUTH because it has no password, as Sentinel does
	// for data nodes.
	AuthOptional bool
	// Name, if set, is sent with CLIENT SETNAME. An error reply is ignored.
	Name string
	// RESP3 asks for RESP3 with HELLO 3.
	RESP3 bool
	// Limits bound each reply; zero means [resp.DefaultReaderLimits].
	Limits resp.ReaderLimits
	// Reload, if set, returns the options to use instead of these. Dial calls it for each connection, so
	// that rotated passwords and certificates take effect.
	Reload func(Options) Options
	// Hurry disables TLS detection. By default, if the server closes a plaintext connection
	// without replying, a second connection checks whether it expects TLS, which can take a second.
	Hurry bool
	// BufferBytes is the size of the read buffer; 0 selects a default suitable for pipelining. It does
	// not limit reply size.
	BufferBytes int
}

// ErrBroken is returned, wrapped, after an earlier I/O failure on the Conn, because replies may no
// longer match their commands.
var ErrBroken = errors.New("connection is broken")

// Conn is a connection to a server. Not safe for concurrent use, except for Close
// and NetConn.
type Conn struct {
	nc     net.Conn
	reader *resp.Reader
	out    []byte // commands queued by Send and not yet flushed
	broken error  // first I/O or protocol error
}

// Dial connects to addr, using TLS if configured, and calls [Conn.Setup], all bounded by ctx. An error
// reply during setup is returned as a wrapped [*resp.Error].
func Dial(ctx context.Context, network, addr string, o Options) (*Conn, error) {
	if o.Reload != nil {
		o = o.Reload(o)
	}
	dial := o.Dial
	if dial == nil {
		dial = (&net.Dialer{}).DialContext
	}
	var nc net.Conn
	var err error
	if o.TLS != nil {
		nc, err = handshake(ctx, dial, network, addr, o.TLS)
	} else {
		nc, err = dial(ctx, network, addr)
	}
	if err != nil {
		return nil, err
	}
	var in io.Reader = nc
	if _, overTLS := nc.(*tls.Conn); !overTLS && network != "unix" && !o.Hurry {
		in = &tlsMismatchReader{Reader: nc, explain: func(err error) error {
			return tlsconfig.ProbeMismatch(context.WithoutCancel(ctx), tlsconfig.Dial(dial), network, addr, err)
		}}
	}
	c := newConn(nc, in, o.Limits, o.BufferBytes)
	if err := c.Setup(ctx, o); err != nil {
		c.Close()
		return nil, err
	}
	return c, nil
}

// handshake makes a TLS connection.
func handshake(ctx context.Context, dial DialFunc, network, addr string, conf *tls.Config) (net.Conn, error) {
	if conf.ServerName == "" && !conf.InsecureSkipVerify {
		host, _, err := net.SplitHostPort(addr)
		if err != nil {
			host = addr
		}
		conf = conf.Clone()
		conf.ServerName = host
	}
	nc, err := tlsconfig.Connect(ctx, tlsconfig.Dial(dial), network, addr, conf)
	if err != nil {
		return nil, fmt.Errorf("TLS handshake with %s: %w", addr, err)
	}
	return nc, nil
}

// tlsMismatchReader inspects the first read of a plaintext connection to detect that the server expects
// TLS.
type tlsMismatchReader struct {
	io.Reader
	explain func(error) error // nil after the first read
}

func (o *tlsMismatchReader) Read(p []byte) (int, error) {
	n, err := o.Reader.Read(p)
	if o.explain == nil {
		return n, err
	}
	if n == 0 && err != nil {
		err = o.explain(err)
	} else if mismatch := tlsconfig.MismatchFromReply(p[:n]); mismatch != nil {
		n, err = 0, mismatch
	}
	o.explain = nil
	return n, err
}

// New returns a Conn over a connection that exists. The zero lim means
// [resp.DefaultReaderLimits].
func New(nc net.Conn, lim resp.ReaderLimits) *Conn { return newConn(nc, nc, lim, 0) }

// NewSize is like [New], with [Options.BufferBytes].
func NewSize(nc net.Conn, lim resp.ReaderLimits, bufferBytes int) *Conn {
	return newConn(nc, nc, lim, bufferBytes)
}

func newConn(nc net.Conn, in io.Reader, lim resp.ReaderLimits, bufferBytes int) *Conn {
	if lim == (resp.ReaderLimits{}) {
		lim = resp.DefaultReaderLimits()
	}
	if bufferBytes > 0 {
		in = bufio.NewReaderSize(in, bufferBytes)
	}
	return &Conn{nc: nc, reader: resp.NewReader(in, lim)}
}

// Setup sends AUTH, HELLO and CLIENT SETNAME, as required by o, in one round trip.
func (c *Conn) Setup(ctx context.Context, o Options) error {
	steps := setupSteps(o)
	for _, s := range steps {
		if err := c.Send(s.args...); err != nil {
			return err
		}
	}
	if err := c.Flush(ctx); err != nil {
		return err
	}
	var refused error
	for _, s := range steps {
		v, err := c.Receive(ctx)
		if err != nil && v.Err() == nil {
			return err // an I/O or protocol error, not an error reply
		}
		if err != nil && refused == nil && !s.mayFail(err, o) {
			refused = fmt.Errorf("%s: %w", s.name, err)
		}
	}
	return refused
}

type setupStep struct {
	name string
	args []any
}

// mayFail reports whether the error reply err to step s can be ignored.
func (s setupStep) mayFail(err error, o Options) bool {
	switch s.name {
	case "CLIENT SETNAME":
		return true
	case "AUTH":
		// The error texts of Redis 6.0 and later, and of older versions.
		return o.AuthOptional && (strings.Contains(err.Error(), "without any password configured") ||
			strings.Contains(err.Error(), "no password is set"))
	}
	return false
}

func setupSteps(o Options) (steps []setupStep) {
	auth := []any{"AUTH", o.Password}
	if o.Username != "" {
		auth = []any{"AUTH", o.Username, o.Password}
	}
	if o.Password != "" {
		steps = append(steps, setupStep{"AUTH", auth})
	}
	if o.RESP3 {
		steps = append(steps, setupStep{"HELLO", []any{"HELLO", "3"}})
	}
	if o.Name != "" {
		steps = append(steps, setupStep{"CLIENT SETNAME", []any{"CLIENT", "SETNAME", o.Name}})
	}
	return steps
}

// Do sends one command and returns its reply. Arguments are strings, byte slices or integers. An error
// reply is returned both in v and as a [*resp.Error]. An I/O or protocol error breaks the connection.
func (c *Conn) Do(ctx context.Context, args ...any) (v resp.Value, err error) {
	if err := c.Send(args...); err != nil {
		return resp.Value{}, err
	}
	if err := c.Flush(ctx); err != nil {
		return resp.Value{}, err
	}
	return c.Receive(ctx)
}

// Send queues one command for [Conn.Flush]. It does no I/O.
func (c *Conn) Send(args ...any) error {
	if c.broken != nil {
		return c.brokenError()
	}
	out, err := appendArgs(c.out, args)
	if err != nil {
		return err
	}
	c.out = out
	return nil
}

// Flush writes what Send queued.
func (c *Conn) Flush(ctx context.Context) error {
	if c.broken != nil {
		return c.brokenError()
	}
	return c.withContext(ctx, func() error {
		_, err := c.nc.Write(c.out)
		c.out = c.out[:0]
		return err
	})
}

// Receive returns the next reply, or push message, with errors as in [Conn.Do].
func (c *Conn) Receive(ctx context.Context) (v resp.Value, err error) {
	if c.broken != nil {
		return resp.Value{}, c.brokenError()
	}
	err = c.withContext(ctx, func() error {
		v, err = c.reader.Read()
		return err
	})
	if err == nil {
		err = v.Err()
	}
	return v, err
}

// Reader returns the buffered reader, for callers that take over the stream, as a replica does after
// PSYNC.
func (c *Conn) Reader() *bufio.Reader { return c.reader.Buffered() }

// NetConn returns the connection itself. Reading from it directly misses what
// [Conn.Reader] holds.
func (c *Conn) NetConn() net.Conn { return c.nc }

// Close closes the connection; calls under way fail.
func (c *Conn) Close() error { return c.nc.Close() }

// withContext runs the I/O operation do and interrupts it when ctx is done. A failure marks the Conn
// broken.
func (c *Conn) withContext(ctx context.Context, do func() error) error {
	deadline, _ := ctx.Deadline() // the zero time means none
	if err := c.nc.SetDeadline(deadline); err != nil {
		c.broken = err
		return err
	}
	interrupted := make(chan struct{})
	stop := context.AfterFunc(ctx, func() {
		c.nc.SetDeadline(time.Unix(1, 0))
		close(interrupted)
	})
	err := do()
	if !stop() {
		<-interrupted // otherwise the expired deadline could hit a later call
	}
	if err == nil {
		return nil
	}
	if cause := context.Cause(ctx); cause != nil {
		err = fmt.Errorf("%w (%w)", cause, err)
	}
	c.broken = err
	return err
}

func (c *Conn) brokenError() error { return fmt.Errorf("%w: %w", ErrBroken, c.broken) }
