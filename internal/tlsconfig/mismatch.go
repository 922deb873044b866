package tlsconfig

import (
	"bufio"
	"context"
	"crypto/tls"
	"errors"
	"io"
	"net"
	"strings"
	"syscall"
	"time"

	"github.com/vedette-ha/vedette/internal/platform/rawsock"
)

// This file detects TLS mismatches. A plaintext port that receives a ClientHello just waits for a
// newline, and a TLS port just closes a plaintext connection. To report the cause, we probe with a
// second connection that uses the other protocol.

// TLSMismatchError means that a connection failed because only one side uses TLS.
type TLSMismatchError struct{ PeerUsesTLS bool }

func (e TLSMismatchError) Error() string {
	if e.PeerUsesTLS {
		return "its port requires TLS, but the connection was made without TLS"
	}
	return "its port does not use TLS, but the connection was made with TLS"
}

const (
	// probeDelay is how long a TLS handshake may stall before a plaintext probe starts in parallel. It
	// is capped at half the time to the caller's deadline.
	probeDelay = time.Second
	// probeTimeout bounds the probe connection.
	probeTimeout = time.Second
)

var errNoResponse = errors.New("no response: the server may not use TLS")

// Connect makes a TLS connection to a server.
func Connect(ctx context.Context, dial Dial, network, addr string, conf *tls.Config) (net.Conn, error) {
	nc, err := dial(ctx, network, addr)
	if err != nil {
		return nil, err
	}
	return secure(ctx, tls.Client(rawsock.Wrap(nc), conf), probeDelayWithin(ctx), func(ctx context.Context) bool {
		return acceptsPlaintext(ctx, dial, network, addr)
	})
}

func probeDelayWithin(ctx context.Context) time.Duration {
	if until, ok := ctx.Deadline(); ok {
		return min(probeDelay, time.Until(until)/2)
	}
	return probeDelay
}

// secure performs a client's handshake, and calls isPlaintext if that takes longer than delay. It closes the
// connection on failure.
func secure(ctx context.Context, tlsConn *tls.Conn, delay time.Duration, isPlaintext func(context.Context) bool) (net.Conn, error) {
	ctx, end := context.WithCancelCause(ctx)
	defer end(nil)
	probe := time.AfterFunc(delay, func() {
		if isPlaintext(ctx) {
			end(TLSMismatchError{})
		}
	})
	defer probe.Stop()
	err := handshakeWithTimeout(ctx, tlsConn)
	if err == nil {
		return tlsConn, nil
	}
	tlsConn.NetConn().Close()
	var plain TLSMismatchError
	var header tls.RecordHeaderError
	switch {
	case errors.As(context.Cause(ctx), &plain):
		return nil, plain
	case errors.As(err, &header) && (header.RecordHeader[0] == '-' || header.RecordHeader[0] == '+'):
		return nil, TLSMismatchError{} // the server sent a RESP reply
	case errors.Is(err, context.DeadlineExceeded) && ctx.Err() == nil:
		return nil, errNoResponse
	}
	return nil, err
}

// tlsRequiredReply is the RESP error that a TLS port sends to a plaintext client. Peers compare the
// exact text.
const tlsRequiredReply = "-ERR this port speaks TLS, and the client does not\r\n"

// rejectPlaintext sends a plaintext client an error in RESP or HTTP.
func rejectPlaintext(plain tls.RecordHeaderError) {
	if plain.Conn == nil {
		return
	}
	text := tlsRequiredReply
	if first := string(plain.RecordHeader[:]); strings.HasPrefix(first, "GET /") || strings.HasPrefix(first, "HEAD ") {
		text = "HTTP/1.0 400 Bad Request\r\n\r\nThis port requires HTTPS.\n"
	}
	_ = plain.Conn.SetWriteDeadline(time.Now().Add(time.Second))
	_, _ = io.WriteString(plain.Conn, text)
}

// MismatchFromReply returns a [TLSMismatchError] if the server's first bytes are tlsRequiredReply, and
// nil otherwise.
func MismatchFromReply(first []byte) error {
	if string(first) == tlsRequiredReply {
		return TLSMismatchError{PeerUsesTLS: true}
	}
	return nil
}

// probePing is spelled so that a TLS port can tell the probe of a slow handshake from a misconfigured client.
const probePing = "pInG\r\n"

// acceptsPlaintext reports whether the server replies to a plaintext PING.
func acceptsPlaintext(ctx context.Context, dial Dial, network, addr string) bool {
	ctx, cancel := context.WithTimeout(ctx, probeTimeout)
	defer cancel()
	nc, err := dial(ctx, network, addr)
	if err != nil {
		return false
	}
	defer nc.Close()
	defer context.AfterFunc(ctx, func() { nc.Close() })()
	if _, err := io.WriteString(nc, probePing); err != nil {
		return false
	}
	// Error replies such as NOAUTH count too, except for tlsRequiredReply.
	line, _ := bufio.NewReader(nc).ReadSlice('\n')
	return len(line) > 0 && (line[0] == '+' || line[0] == '-') && MismatchFromReply(line) == nil
}

// ProbeMismatch diagnoses a plaintext connection that failed with err before receiving any data. It
// returns a [TLSMismatchError] if a probe shows that the server uses TLS, and err otherwise.
func ProbeMismatch(ctx context.Context, dial Dial, network, addr string, err error) error {
	if !errors.Is(err, io.EOF) && !errors.Is(err, syscall.ECONNRESET) && !errors.Is(err, syscall.EPIPE) {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, probeTimeout)
	defer cancel()
	nc, dialErr := dial(ctx, network, addr)
	if dialErr != nil {
		return err
	}
	defer nc.Close()
	// The probe only detects the protocol, so it skips certificate verification. Even a rejection by
	// TLS alert proves that the server uses TLS.
	handshakeErr := tls.Client(nc, &tls.Config{InsecureSkipVerify: true}).HandshakeContext(ctx)
	var alert *net.OpError
	if handshakeErr == nil || errors.As(handshakeErr, &alert) && alert.Op == "remote error" {
		return TLSMismatchError{PeerUsesTLS: true}
	}
	return err
}
