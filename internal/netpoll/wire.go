package netpoll

import (
	"errors"
	"io"
	"net"
	"runtime"
	"syscall"
	"time"
)

// Greeter lets TLS handshakes compute in turns, so that a crowd of them leaves a processor
// to the event loop. One that waits for its client holds up nobody.
type Greeter struct {
	turns chan struct{}
}

// NewGreeter returns one that leaves a processor free where there are several.
func NewGreeter() *Greeter {
	return &Greeter{turns: make(chan struct{}, max(runtime.GOMAXPROCS(0)-1, 1))}
}

// ErrSaidNothing is the error of a handshake whose client went before it began: a probe that
// looks whether the port is open.
var ErrSaidNothing = errors.New("the client left without a word")

// Greet calls shake, which does the handshake on the [Wire] it gets and returns the
// connection above it. A [Poller] drives that without goroutines where it can.
func (g *Greeter) Greet(nc net.Conn, shake func(net.Conn) (net.Conn, error)) (net.Conn, error) {
	w := &Wire{Conn: nc, turns: g.turns}
	w.turns <- struct{}{}
	secured, err := shake(w)
	<-w.turns
	w.turns = nil
	if !w.heard && (errors.Is(err, io.EOF) || errors.Is(err, syscall.ECONNRESET)) {
		return nil, ErrSaidNothing
	}
	return secured, err
}

// Wire is what is below a TLS connection: a [net.Conn] during the handshake, and
// afterwards a socket of the loop, if a Poller takes it over.
type Wire struct {
	net.Conn
	turns chan struct{} // nil once the handshake is done
	heard bool          // something has come during the handshake
	loop  io.ReadWriter // nil unless a Poller has taken over: it never blocks
}

// Read of a handshake gives its turn to others while it waits.
func (w *Wire) Read(p []byte) (int, error) {
	switch {
	case w.loop != nil:
		return w.loop.Read(p)
	case w.turns == nil:
		return w.Conn.Read(p)
	}
	<-w.turns
	n, err := w.Conn.Read(p)
	w.heard = w.heard || n > 0
	w.turns <- struct{}{}
	return n, err
}

func (w *Wire) Write(p []byte) (int, error) {
	if w.loop != nil {
		return w.loop.Write(p)
	}
	return w.Conn.Write(p)
}

// Close of a wire that was taken over leaves the socket to the loop.
func (w *Wire) Close() error {
	if w.loop != nil {
		return nil
	}
	return w.Conn.Close()
}

// SetWriteDeadline is called for the last alert; a socket of the loop needs none.
func (w *Wire) SetWriteDeadline(t time.Time) error {
	if w.loop != nil {
		return nil
	}
	return w.Conn.SetWriteDeadline(t)
}

// NetConn is the connection below, as for a tls.Conn.
func (w *Wire) NetConn() net.Conn { return w.Conn }
