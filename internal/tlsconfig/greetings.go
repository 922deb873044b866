package tlsconfig

import (
	"container/list"
	"context"
	"crypto/tls"
	"errors"
	"io"
	"net"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/rs/zerolog"

	"github.com/vedette-ha/vedette/internal/netpoll"
)

const (
	// mostGreetings bounds the handshakes at one time: they come before maxclients counts.
	mostGreetings = 4096
	// mostTold is how many refused handshakes the log has in a minute. One client that was
	// forgotten tries again and again.
	mostTold = 5
)

// Greetings are the handshakes of those who connect to a process: a limited number goes on at
// one time, and the refused ones are counted. Safe for concurrent use.
type Greetings struct {
	log     *zerolog.Logger
	greeter *netpoll.Greeter
	refused atomic.Int64

	mu     sync.Mutex // guards what follows
	going  list.List  // of net.Conn, the oldest first
	minute time.Time  // when the log began to count
	told   int        // what it has had since
}

// NewGreetings returns those of a process that begins.
func NewGreetings(log *zerolog.Logger) *Greetings {
	return &Greetings{log: log, greeter: netpoll.NewGreeter()}
}

// Refused returns how many handshakes have failed. Connections that only test whether the port is open
// do not count.
func (g *Greetings) Refused() int64 { return g.refused.Load() }

// Greet calls shake for the handshake of a client, as [netpoll.Greeter.Greet] does.
func (g *Greetings) Greet(nc net.Conn, shake func(net.Conn) (net.Conn, error)) (net.Conn, error) {
	defer g.begin(nc)()
	secured, err := g.greeter.Greet(nc, shake)
	if err != nil && !errors.Is(err, netpoll.ErrSaidNothing) {
		g.refuse(nc, err)
	}
	return secured, err
}

// BeginsTLS is the function of that name, for a limited number of clients at one time.
func (g *Greetings) BeginsTLS(nc net.Conn) bool {
	defer g.begin(nc)()
	return BeginsTLS(nc)
}

// begin makes room for a handshake: of too many, the one that began first is given up. An
// honest client takes milliseconds.
func (g *Greetings) begin(nc net.Conn) (end func()) {
	g.mu.Lock()
	defer g.mu.Unlock()
	if g.going.Len() >= mostGreetings {
		g.going.Remove(g.going.Front()).(net.Conn).Close()
	}
	at := g.going.PushBack(nc)
	return func() {
		g.mu.Lock()
		defer g.mu.Unlock()
		g.going.Remove(at)
	}
}

func (g *Greetings) refuse(nc net.Conn, err error) {
	refused := g.refused.Add(1)
	g.mu.Lock()
	if now := time.Now(); now.Sub(g.minute) >= time.Minute {
		g.minute, g.told = now, 0
	}
	g.told++
	tell := g.told <= mostTold
	g.mu.Unlock()
	if tell {
		g.log.Warn().Str("client", nc.RemoteAddr().String()).Str("why", refusal(err)).Int64("refused", refused).
			Msg("Error accepting a client connection: TLS handshake")
	}
}

// refusal says in words why the handshake of a client came to nothing.
func refusal(err error) string {
	var plain tls.RecordHeaderError
	switch why := Trouble(err); {
	case why != "":
		return why
	case errors.As(err, &plain):
		return "it speaks no TLS, and this port speaks nothing else"
	case strings.Contains(err.Error(), "client didn't provide a certificate"):
		return "it shows no TLS certificate, and tls-auth-clients wants one"
	case errors.Is(err, context.DeadlineExceeded):
		return "it did not finish within " + handshakeTimeout.String()
	case errors.Is(err, net.ErrClosed):
		return "it had not finished when the port closed, or when too many others came"
	case errors.Is(err, io.EOF):
		return "it hung up: it may not accept the TLS certificate of this side"
	}
	return strings.TrimPrefix(err.Error(), "tls: ")
}
