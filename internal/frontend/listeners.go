package frontend

import (
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"

	"github.com/rs/zerolog"

	"github.com/vedette-ha/vedette/internal/netpoll"
	"github.com/vedette-ha/vedette/internal/platform/errno"
	"github.com/vedette-ha/vedette/internal/tlsconfig"
)

// Place is where clients are accepted, as the configuration says it.
type Place struct {
	Port, TLSPort  int      // 0: none. If they are the same, a client may speak either way there
	Bind           []string // addresses; one with a leading '-' may be missing on this machine
	Backlog        int
	UnixSocket     string // a path; "": none
	UnixSocketPerm os.FileMode
	Kind           string // of port, for the log; "": tcp or tls
}

// kindOf is what the log calls a port of this place.
func (p Place) kindOf(port int) string {
	switch {
	case p.Kind != "":
		return p.Kind
	case port == p.TLSPort && port != p.Port:
		return "tls"
	}
	return "tcp"
}

// Listeners accept the clients of a process. Its methods are for one goroutine, but for
// [Listeners.On], [Listeners.Secure] and [Listeners.Refused].
type Listeners struct {
	// Greet does the handshake of a client over TLS, and closes the connection if that comes to
	// nothing; nil: there is no TLS.
	Greet func(ctx context.Context, nc net.Conn) (net.Conn, error)
	// Arrive takes over a connection that was accepted. Several goroutines may call it.
	Arrive func(nc net.Conn)
	// Listen opens a port on an address, "" for any of IPv4; nil: TCP. With one of somebody
	// else's, an optional address may fail for any reason: it may be the same to him.
	Listen func(ctx context.Context, host string, port, backlog int) (net.Listener, error)

	log       *zerolog.Logger
	greetings *tlsconfig.HandshakeTracker
	accepting sync.WaitGroup // and the handshakes

	place Place
	open  map[int][]net.Listener // by port
	unix  net.Listener
	given []net.Listener // instead of the configuration's

	port, tlsPort atomic.Int64 // those of place, for who accepts
}

// NewListeners returns some that are closed.
func NewListeners(log *zerolog.Logger) *Listeners {
	return &Listeners{log: log, greetings: tlsconfig.NewHandshakeTracker(log), open: map[int][]net.Listener{}}
}

// opened is a listener that nobody accepts from yet, and the port that it was opened for, or 0.
type opened struct {
	net.Listener
	port int
}

// Open listens and accepts until Close. The end of ctx ends the handshakes.
func (l *Listeners) Open(ctx context.Context, place Place) error {
	fresh, err := l.listen(ctx, place)
	if err == nil && place.UnixSocket != "" { // last: its file may be that of a process that has our port
		if l.unix, err = netpoll.ListenUnix(place.UnixSocket, place.UnixSocketPerm); err != nil {
			err = fmt.Errorf("Failed opening Unix socket: bind: %w", errno.Error(err))
		}
		fresh = append(fresh, opened{l.unix, 0})
	}
	if err == nil && len(fresh) == 0 {
		err = errors.New("Configured to not listen anywhere, exiting.")
	}
	if err != nil {
		l.Close()
		return err
	}
	l.accept(ctx, fresh)
	return nil
}

// Use accepts from listeners that somebody else has opened, instead of Open and Move.
func (l *Listeners) Use(ctx context.Context, given []net.Listener) {
	l.given = given
	for _, ln := range given {
		l.accept(ctx, []opened{{ln, 0}})
	}
}

// Move follows a change of the configuration, but for the Unix socket. A port that stays open
// is not closed in between, even if it is to speak TLS from now on, or not any more: no client
// is refused. With rebind the addresses are others: the old sockets are closed first, which may
// stand in the new ones' way. After an error the caller moves back. Open connections stay.
func (l *Listeners) Move(ctx context.Context, place Place, rebind bool) error {
	for port, lns := range l.open {
		if rebind || port != place.Port && port != place.TLSPort {
			closeAll(lns)
			delete(l.open, port)
		}
	}
	fresh, err := l.listen(ctx, place)
	l.accept(ctx, fresh)
	return err
}

// listen opens the ports of place that are not open.
func (l *Listeners) listen(ctx context.Context, place Place) (fresh []opened, err error) {
	if place.TLSPort > 0 && l.Greet == nil {
		return nil, errors.New("tls-port needs certificates")
	}
	l.place = place
	l.port.Store(int64(place.Port))
	l.tlsPort.Store(int64(place.TLSPort))
	for _, port := range []int{place.Port, place.TLSPort} {
		if port == 0 || l.open[port] != nil {
			continue
		}
		lns, err := l.On(ctx, place, port)
		if err != nil {
			return fresh, fmt.Errorf("%w, aborting.", err)
		}
		l.open[port] = lns
		for _, ln := range lns {
			fresh = append(fresh, opened{ln, port})
		}
	}
	return fresh, nil
}

// On listens on any port at the addresses of a place. The caller accepts and closes.
func (l *Listeners) On(ctx context.Context, place Place, port int) (lns []net.Listener, err error) {
	listen := l.Listen
	if listen == nil {
		listen = netpoll.ListenTCP
	}
	for _, addr := range place.Bind {
		addr, optional := strings.CutPrefix(addr, "-")
		ln, err := listen(ctx, strings.TrimSuffix(addr, "*"), port, place.Backlog) // "*" is any of IPv4, "::*" any of IPv6
		if err == nil {
			lns = append(lns, ln)
			continue
		}
		l.log.Warn().Msgf("Warning: Could not create server TCP listening socket %s:%d: bind: %v", addr, port, errno.Error(err))
		if !mayBeMissing(err, optional) && !(optional && l.Listen != nil) {
			closeAll(lns)
			return nil, fmt.Errorf("Failed listening on port %d (%s)", port, place.kindOf(port))
		}
	}
	return lns, nil
}

// mayBeMissing reports whether a process goes on without the address that failed so: one with
// a leading '-' that this machine does not have, or any of a protocol that it does not have.
func mayBeMissing(err error, optional bool) bool {
	var no syscall.Errno
	if !errors.As(err, &no) {
		return optional // a name that does not resolve, an address without its protocol
	}
	switch no {
	case syscall.EADDRNOTAVAIL:
		return optional
	case syscall.ENOPROTOOPT, syscall.EPROTONOSUPPORT, syscall.ESOCKTNOSUPPORT, syscall.EPFNOSUPPORT, syscall.EAFNOSUPPORT:
		return true
	}
	return false
}

// accept hands on who connects, until the listeners close.
func (l *Listeners) accept(ctx context.Context, fresh []opened) {
	for _, ln := range fresh {
		l.accepting.Go(func() {
			netpoll.Serve(ln.Listener, func(nc net.Conn) { l.take(ctx, ln.port, nc) }, func(err error) {
				l.log.Warn().Msgf("Accepting client connection: %s", err)
			})
		})
	}
}

// take hands on a connection to a port, which may have become another kind of port since it was
// opened. A handshake takes its client's time, not that of others.
func (l *Listeners) take(ctx context.Context, port int, nc net.Conn) {
	switch {
	case port == 0 || l.tlsPort.Load() != int64(port):
		l.Arrive(nc)
	case l.port.Load() != int64(port):
		l.accepting.Go(func() { l.takeTLS(ctx, nc) })
	default:
		l.accepting.Go(func() { l.takeEither(ctx, nc) })
	}
}

func (l *Listeners) takeTLS(ctx context.Context, nc net.Conn) {
	if secured, err := l.Secure(ctx, nc); err == nil {
		l.Arrive(secured)
	}
}

// takeEither takes a connection to a port that is port and tls-port at once: the client's first
// byte tells which of the two he wants.
func (l *Listeners) takeEither(ctx context.Context, nc net.Conn) {
	stop := context.AfterFunc(ctx, func() { nc.Close() })
	isTLS := l.greetings.SniffTLS(nc)
	if !stop() {
		return // closed
	}
	if isTLS {
		l.takeTLS(ctx, nc)
	} else {
		l.Arrive(nc)
	}
}

// Secure does the handshake of a client over TLS. The port for HTTP needs it, too.
func (l *Listeners) Secure(ctx context.Context, nc net.Conn) (net.Conn, error) {
	return l.greetings.Handshake(nc, func(nc net.Conn) (net.Conn, error) { return l.Greet(ctx, nc) })
}

// Refused is how many handshakes came to nothing.
func (l *Listeners) Refused() int64 { return l.greetings.Refused() }

// Close closes all, and returns when nobody accepts any more. The context of Open must have
// ended, or handshakes hold it up.
func (l *Listeners) Close() {
	for port, lns := range l.open {
		closeAll(lns)
		delete(l.open, port)
	}
	closeAll(l.given)
	if l.unix != nil {
		l.unix.Close()
	}
	l.accepting.Wait()
}

func closeAll(lns []net.Listener) {
	for _, ln := range lns {
		ln.Close()
	}
}

// Kinds names the kinds of sockets there are, as the log does.
func (l *Listeners) Kinds() (names []string) {
	if len(l.given)+len(l.open[l.place.Port]) > 0 {
		names = append(names, "tcp")
	}
	if len(l.open[l.place.TLSPort]) > 0 {
		names = append(names, "tls")
	}
	if l.unix != nil {
		names = append(names, "unix")
	}
	return names
}

// Info is what INFO says of them, as names and values: a line for TCP and one for TLS, of all
// addresses as they were asked for, and one for the Unix socket.
func (l *Listeners) Info() (fields [][2]string) {
	add := func(number int, format string, args ...any) {
		fields = append(fields, [2]string{fmt.Sprintf("listener%d", number), fmt.Sprintf(format, args...)})
	}
	bind := strings.Join(l.place.Bind, ",bind=")
	if len(l.open[l.place.Port]) > 0 {
		add(0, "name=tcp,bind=%s,port=%d", bind, l.place.Port)
	}
	for i, ln := range l.given {
		host, port, err := net.SplitHostPort(ln.Addr().String())
		if err != nil {
			host, port = ln.Addr().String(), "0"
		}
		add(i, "name=tcp,bind=%s,port=%s", host, port)
	}
	if l.unix != nil {
		add(1, "name=unix,bind=%s", l.place.UnixSocket)
	}
	if len(l.open[l.place.TLSPort]) > 0 {
		add(2, "name=tls,bind=%s,port=%d", bind, l.place.TLSPort)
	}
	return fields
}
