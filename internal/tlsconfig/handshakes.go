package tlsconfig

import (
	"container/list"
	"context"
	"crypto/tls"
	"errors"
	"io"
	"net"
	"net/netip"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/rs/zerolog"

	"github.com/vedette-ha/vedette/internal/netpoll"
)

const (
	// maxHandshakes limits concurrent handshakes, which do not count toward maxclients yet.
	maxHandshakes = 4096
	// maxLogsPerMinute rate-limits the logging of failed handshakes, since a misconfigured client
	// retries endlessly.
	maxLogsPerMinute = 5
)

// HandshakeTracker limits the number of concurrent incoming TLS handshakes, and counts and logs
// failures. It is safe for concurrent use.
type HandshakeTracker struct {
	log     *zerolog.Logger
	limiter *netpoll.HandshakeLimiter
	refused atomic.Int64

	mu          sync.Mutex // guards what follows
	active      list.List  // a pendingHandshake for each in progress, oldest first
	windowStart time.Time  // start of the one-minute logging window
	windowCount int        // failures in that window
}

// NewHandshakeTracker returns a tracker that logs failures to log.
func NewHandshakeTracker(log *zerolog.Logger) *HandshakeTracker {
	return &HandshakeTracker{log: log, limiter: netpoll.NewHandshakeLimiter()}
}

// Refused returns how many handshakes have failed. Connections that only test whether the port is open
// do not count.
func (g *HandshakeTracker) Refused() int64 { return g.refused.Load() }

// Handshake runs and tracks a server-side handshake. See [netpoll.HandshakeLimiter.Handshake].
func (g *HandshakeTracker) Handshake(nc net.Conn, handshake func(net.Conn) (net.Conn, error)) (net.Conn, error) {
	defer g.begin(nc)()
	tlsConn, err := g.limiter.Handshake(nc, handshake)
	if err != nil && !isPortCheck(err) {
		g.recordFailure(nc, err)
	}
	return tlsConn, err
}

// Prefer calls [netpoll.HandshakeLimiter.Prefer].
func (g *HandshakeTracker) Prefer(host netip.Addr) { g.limiter.Prefer(host) }

// SniffTLS calls [SniffTLS], counting the wait toward the handshake limit.
func (g *HandshakeTracker) SniffTLS(nc net.Conn) bool {
	defer g.begin(nc)()
	return SniffTLS(nc)
}

// Track counts another wait that precedes the handshake toward its limit, until end is called.
func (g *HandshakeTracker) Track(nc net.Conn) (end func()) { return g.begin(nc) }

type pendingHandshake struct {
	conn  net.Conn
	began time.Time
}

// stalledAfter is the age at which AbortStalled gives up on a handshake.
const stalledAfter = time.Second

// AbortStalled aborts the handshakes that are taking long, to free their file descriptors.
func (g *HandshakeTracker) AbortStalled() {
	g.mu.Lock()
	defer g.mu.Unlock()
	for e := g.active.Front(); e != nil && time.Since(e.Value.(pendingHandshake).began) >= stalledAfter; e = g.active.Front() {
		g.active.Remove(e).(pendingHandshake).conn.Close()
	}
}

// begin registers a handshake. At the limit it aborts the oldest one, since a legitimate client needs
// only milliseconds.
func (g *HandshakeTracker) begin(nc net.Conn) (end func()) {
	g.mu.Lock()
	defer g.mu.Unlock()
	if g.active.Len() >= maxHandshakes {
		g.active.Remove(g.active.Front()).(pendingHandshake).conn.Close()
	}
	at := g.active.PushBack(pendingHandshake{nc, time.Now()})
	return func() {
		g.mu.Lock()
		defer g.mu.Unlock()
		g.active.Remove(at)
	}
}

func (g *HandshakeTracker) recordFailure(nc net.Conn, err error) {
	refused := g.refused.Add(1)
	g.mu.Lock()
	if now := time.Now(); now.Sub(g.windowStart) >= time.Minute {
		g.windowStart, g.windowCount = now, 0
	}
	g.windowCount++
	shouldLog := g.windowCount <= maxLogsPerMinute
	g.mu.Unlock()
	if shouldLog {
		g.log.Warn().Str("client", nc.RemoteAddr().String()).Str("why", failureReason(err)).Int64("refused", refused).
			Msg("Error accepting a client connection: TLS handshake")
	}
}

// isPortCheck reports whether a connection only tested that the port is open, or which protocol it has.
func isPortCheck(err error) bool {
	var plain tls.RecordHeaderError
	return errors.Is(err, netpoll.ErrClosedBeforeHandshake) || errors.As(err, &plain) && strings.HasPrefix(probePing, string(plain.RecordHeader[:]))
}

// ClassifyFailure describes a failed incoming handshake, or returns "" for a port check. scan means that the peer
// did not behave like a Redis client: it sent something other than RESP or TLS, or went away.
func ClassifyFailure(err error) (reason string, scan bool) {
	var plain tls.RecordHeaderError
	var op *net.OpError
	switch {
	case isPortCheck(err):
		return "", true
	case errors.As(err, &plain):
		scan = plain.RecordHeader[0] != '*'
	case errors.As(err, &op):
		scan = op.Op != "remote error" && op.Op != "local error"
	default:
		scan = errors.Is(err, io.EOF) || errors.Is(err, io.ErrUnexpectedEOF) || errors.Is(err, context.DeadlineExceeded) || errors.Is(err, net.ErrClosed)
	}
	return failureReason(err), scan
}

// failureReason describes a failed incoming handshake for the log.
func failureReason(err error) string {
	var plain tls.RecordHeaderError
	switch reason := DescribeCertError(err); {
	case reason != "":
		return reason
	case errors.As(err, &plain):
		return "the client sent plaintext to a TLS-only port"
	case strings.Contains(err.Error(), "client didn't provide a certificate"):
		return "the client sent no TLS certificate, but tls-auth-clients requires one"
	case errors.Is(err, context.DeadlineExceeded):
		return "the handshake timed out after " + handshakeTimeout.String()
	case errors.Is(err, net.ErrClosed):
		return "the handshake was aborted: the port closed, or too many handshakes were in progress"
	case errors.Is(err, io.EOF):
		return "the client disconnected: it may have timed out, or rejected this server's TLS certificate"
	}
	return strings.TrimPrefix(err.Error(), "tls: ")
}
