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
)

// TLS on one side only. A port that speaks plainly waits for the end of a line when a client of
// TLS greets it, and one that speaks TLS closes a plain connection: neither says why. A second
// connection in the other language tells.

// LanguageError is why a connection came to nothing: one side speaks TLS and the other does not.
type LanguageError struct{ TheyUseTLS bool }

func (e LanguageError) Error() string {
	if e.TheyUseTLS {
		return "it speaks TLS on this port, and this side does not"
	}
	return "it speaks no TLS on this port, and this side does"
}

const (
	// silence is how long a server may say nothing to a greeting of TLS until it is asked
	// plainly, next to that. If the caller has less patience, half of his is left for it.
	silence = time.Second
	// answerTime is how long the second connection may take.
	answerTime = time.Second
)

// Connect makes a TLS connection to a server.
func Connect(ctx context.Context, dial Dial, network, addr string, conf *tls.Config) (net.Conn, error) {
	nc, err := dial(ctx, network, addr)
	if err != nil {
		return nil, err
	}
	patience := silence
	if until, ok := ctx.Deadline(); ok {
		patience = min(patience, time.Until(until)/2)
	}
	ctx, end := context.WithCancelCause(ctx)
	defer end(nil)
	ask := time.AfterFunc(patience, func() {
		if speaksPlainly(ctx, dial, network, addr) {
			end(LanguageError{})
		}
	})
	defer ask.Stop()
	secure := tls.Client(nc, conf)
	if err = shake(ctx, secure); err == nil {
		return secure, nil
	}
	nc.Close()
	var plain LanguageError
	var header tls.RecordHeaderError
	switch {
	case errors.As(context.Cause(ctx), &plain):
		return nil, plain
	case errors.As(err, &header) && (header.RecordHeader[0] == '-' || header.RecordHeader[0] == '+'):
		return nil, LanguageError{} // it answers with a line
	case errors.Is(err, context.DeadlineExceeded) && ctx.Err() == nil:
		return nil, errors.New("no answer: it may not speak TLS")
	}
	return nil, err
}

// onlyTLS is the answer of a TLS port to a client that does not use TLS, in the protocol that it uses.
const onlyTLS = "-ERR this port speaks TLS, and the client does not\r\n"

// turnAway answers such a client, who may also speak HTTP.
func turnAway(plain tls.RecordHeaderError) {
	if plain.Conn == nil {
		return
	}
	text := onlyTLS
	if first := string(plain.RecordHeader[:]); strings.HasPrefix(first, "GET /") || strings.HasPrefix(first, "HEAD ") {
		text = "HTTP/1.0 400 Bad Request\r\n\r\nThis port speaks HTTPS.\n"
	}
	_ = plain.Conn.SetWriteDeadline(time.Now().Add(time.Second))
	_, _ = io.WriteString(plain.Conn, text)
}

// TurnedAway returns a [LanguageError] if the first bytes of a server say that it speaks TLS.
func TurnedAway(first []byte) error {
	if string(first) == onlyTLS {
		return LanguageError{TheyUseTLS: true}
	}
	return nil
}

// speaksPlainly reports whether a server answers a command that comes without TLS.
func speaksPlainly(ctx context.Context, dial Dial, network, addr string) bool {
	ctx, cancel := context.WithTimeout(ctx, answerTime)
	defer cancel()
	nc, err := dial(ctx, network, addr)
	if err != nil {
		return false
	}
	defer nc.Close()
	defer context.AfterFunc(ctx, func() { nc.Close() })()
	if _, err := io.WriteString(nc, "PING\r\n"); err != nil {
		return false
	}
	// An error is an answer, as when it wants a password; but not the error of a port with TLS.
	line, _ := bufio.NewReader(nc).ReadSlice('\n')
	return len(line) > 0 && (line[0] == '+' || line[0] == '-') && TurnedAway(line) == nil
}

// Explain returns a [LanguageError] if a plain connection ended with err, before it brought
// anything, because the server speaks TLS; otherwise err.
func Explain(ctx context.Context, dial Dial, network, addr string, err error) error {
	if !errors.Is(err, io.EOF) && !errors.Is(err, syscall.ECONNRESET) && !errors.Is(err, syscall.EPIPE) {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, answerTime)
	defer cancel()
	nc, dialed := dial(ctx, network, addr)
	if dialed != nil {
		return err
	}
	defer nc.Close()
	// Who it is does not matter, nor whether it accepts us: that is an answer, too.
	shaken := tls.Client(nc, &tls.Config{InsecureSkipVerify: true}).HandshakeContext(ctx)
	var alert *net.OpError
	if shaken == nil || errors.As(shaken, &alert) && alert.Op == "remote error" {
		return LanguageError{TheyUseTLS: true}
	}
	return err
}
