package frontend

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"os"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/rs/zerolog"

	"github.com/vedette-ha/vedette/internal/netpoll"
	"github.com/vedette-ha/vedette/internal/platform/errno"
	"github.com/vedette-ha/vedette/internal/proxyproto"
	"github.com/vedette-ha/vedette/internal/signals"
	"github.com/vedette-ha/vedette/internal/tlsconfig"
)

// ListenConfig specifies the sockets on which clients are accepted.
type ListenConfig struct {
	Port, TLSPort  int      // 0 disables; if equal, the port accepts both protocols
	Bind           []string // a leading '-' marks an address as optional
	Ahead          []string // further addresses, which the host may not have yet
	Backlog        int
	UnixSocket     string // path; empty disables
	UnixSocketPerm os.FileMode
	Kind           string // label for log messages; defaults to tcp or tls
}

// kindOf returns the label for port in log messages.
func (p ListenConfig) kindOf(port int) string {
	switch {
	case p.Kind != "":
		return p.Kind
	case port == p.TLSPort && port != p.Port:
		return "tls"
	}
	return "tcp"
}

// Listeners accepts client connections. Only [Listeners.ListenOn], [Listeners.Secure] and
// [Listeners.Refused] are safe for concurrent use.
type Listeners struct {
	// TLSHandshake performs the server-side handshake and closes nc on failure. It is nil if TLS is not
	// configured.
	TLSHandshake func(ctx context.Context, nc net.Conn) (net.Conn, error)
	// OnAccept takes ownership of an accepted connection. It may be called concurrently.
	OnAccept func(nc net.Conn)
	// Listen, if set, replaces the TCP listener; an empty host means all IPv4 addresses. Any error for
	// an optional address is then ignored, because a custom transport may treat several addresses as
	// one.
	Listen func(ctx context.Context, host string, port, backlog int) (net.Listener, error)
	// Reuse returns a listener for an address that is already open, or else calls open. By default there is none.
	Reuse func(address string, open func() (net.Listener, error)) (net.Listener, error)
	// LoadBalancers must begin each connection with a PROXY protocol header. Set it before Open or Use.
	LoadBalancers proxyproto.Senders

	log            *zerolog.Logger
	headerFailures zerolog.Sampler // limits their log messages
	signals        *signals.Recorder
	handshakes     *tlsconfig.HandshakeTracker
	accepting      sync.WaitGroup // accept loops and handshakes in progress

	cfg      ListenConfig
	open     map[int][]net.Listener // by port
	unix     net.Listener
	external []net.Listener // supplied by Use instead of opened from cfg

	port, tlsPort atomic.Int64 // copied from cfg for the accept goroutines
}

// NewListeners returns a Listeners with no open sockets.
func NewListeners(log *zerolog.Logger) *Listeners {
	return &Listeners{log: log, signals: signals.Of(log), handshakes: tlsconfig.NewHandshakeTracker(log), open: map[int][]net.Listener{},
		headerFailures: &zerolog.BurstSampler{Burst: 5, Period: time.Minute},
		Reuse:          func(_ string, open func() (net.Listener, error)) (net.Listener, error) { return open() }}
}

// portListener is a newly opened listener and its configured port, or 0 if it has none.
type portListener struct {
	net.Listener
	port int
}

// Open starts accepting connections, until Close. Canceling ctx aborts TLS handshakes.
func (l *Listeners) Open(ctx context.Context, cfg ListenConfig) error {
	fresh, err := l.listen(ctx, cfg)
	// Open the Unix socket last: if another server already has the TCP port, its socket file must not
	// be replaced.
	if err == nil && cfg.UnixSocket != "" {
		open := func() (net.Listener, error) { return netpoll.ListenUnix(cfg.UnixSocket, cfg.UnixSocketPerm) }
		if l.unix, err = l.Reuse(fmt.Sprintf("%s %o", cfg.UnixSocket, cfg.UnixSocketPerm), open); err != nil {
			err = fmt.Errorf("Failed opening Unix socket: bind: %w", errno.Error(err))
		}
		fresh = append(fresh, portListener{l.unix, 0})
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

// Use accepts on listeners opened by the caller. It is an alternative to Open and Reconfigure.
func (l *Listeners) Use(ctx context.Context, given []net.Listener) {
	l.external = given
	for _, ln := range given {
		l.accept(ctx, []portListener{{ln, 0}})
	}
}

// Reconfigure applies a new configuration, except for the Unix socket. A port that remains in use stays
// open even if it switches to or from TLS, so no client is refused. Set rebind if the addresses
// changed; the old sockets are then closed first to avoid conflicts. On error, the caller must reapply
// the old configuration. Established connections are unaffected.
func (l *Listeners) Reconfigure(ctx context.Context, cfg ListenConfig, rebind bool) error {
	for port, lns := range l.open {
		if rebind || port != cfg.Port && port != cfg.TLSPort {
			closeAll(lns)
			delete(l.open, port)
		}
	}
	fresh, err := l.listen(ctx, cfg)
	l.accept(ctx, fresh)
	return err
}

// listen opens the ports in cfg that are not open yet.
func (l *Listeners) listen(ctx context.Context, cfg ListenConfig) (fresh []portListener, err error) {
	if cfg.TLSPort > 0 && l.TLSHandshake == nil {
		return nil, errors.New("tls-port needs certificates")
	}
	l.cfg = cfg
	l.port.Store(int64(cfg.Port))
	l.tlsPort.Store(int64(cfg.TLSPort))
	for _, port := range []int{cfg.Port, cfg.TLSPort} {
		if port == 0 || l.open[port] != nil {
			continue
		}
		lns, err := l.ListenOn(ctx, cfg, port)
		if err != nil {
			return fresh, fmt.Errorf("%w, aborting.", err)
		}
		l.open[port] = lns
		for _, ln := range lns {
			fresh = append(fresh, portListener{ln, port})
		}
	}
	return fresh, nil
}

// ListenOn opens port on each bind address of cfg. The caller owns the listeners.
func (l *Listeners) ListenOn(ctx context.Context, cfg ListenConfig, port int) (lns []net.Listener, err error) {
	for i, addr := range slices.Concat(cfg.Bind, cfg.Ahead) {
		listen := l.Listen
		if listen == nil && i < len(cfg.Bind) {
			listen = netpoll.ListenTCP
		} else if listen == nil {
			listen = netpoll.ListenAhead
		}
		addr, optional := strings.CutPrefix(addr, "-")
		ln, err := l.Reuse(fmt.Sprintf("%s:%d", addr, port), func() (net.Listener, error) {
			return listen(ctx, strings.TrimSuffix(addr, "*"), port, cfg.Backlog) // "*" and "::*" are the wildcard addresses
		})
		if err == nil {
			lns = append(lns, ln)
			continue
		}
		l.log.Warn().Msgf("Warning: Could not create server TCP listening socket %s:%d: bind: %v", addr, port, errno.Error(err))
		if !isIgnorableBindError(err, optional) && !(optional && l.Listen != nil) {
			closeAll(lns)
			return nil, fmt.Errorf("Failed listening on port %d (%s)", port, cfg.kindOf(port))
		}
	}
	return lns, nil
}

// isIgnorableBindError reports whether an address can be skipped: it is optional and not available on
// this host, or its protocol is unsupported.
func isIgnorableBindError(err error, optional bool) bool {
	var no syscall.Errno
	if !errors.As(err, &no) {
		return optional // for example, a DNS failure
	}
	switch no {
	case syscall.EADDRNOTAVAIL:
		return optional
	case syscall.ENOPROTOOPT, syscall.EPROTONOSUPPORT, syscall.ESOCKTNOSUPPORT, syscall.EPFNOSUPPORT, syscall.EAFNOSUPPORT:
		return true
	}
	return false
}

// accept starts an accept loop for each listener.
func (l *Listeners) accept(ctx context.Context, fresh []portListener) {
	for _, ln := range fresh {
		l.accepting.Go(func() {
			netpoll.Serve(ln.Listener, func(nc net.Conn) { l.handleAccepted(ctx, ln.port, nc) }, func(err error) {
				l.log.Warn().Msgf("Accepting client connection: %s", err)
				l.handshakes.AbortStalled() // they may hold the descriptors that the Reserve needs
			})
		})
	}
}

func (l *Listeners) handleAccepted(ctx context.Context, port int, nc net.Conn) {
	if l.LoadBalancers.Include(nc) {
		l.accepting.Go(func() { l.handleForwarded(ctx, port, nc) })
	} else {
		l.handleConn(ctx, port, nc)
	}
}

// handleConn dispatches a new connection according to the port's current TLS setting. Handshakes run in
// their own goroutines, so a slow client does not block others.
func (l *Listeners) handleConn(ctx context.Context, port int, nc net.Conn) {
	switch {
	case port == 0 || l.tlsPort.Load() != int64(port):
		l.OnAccept(nc)
	case l.port.Load() != int64(port):
		l.accepting.Go(func() { l.handleTLS(ctx, nc) })
	default:
		l.accepting.Go(func() { l.handleMixed(ctx, nc) })
	}
}

func (l *Listeners) handleTLS(ctx context.Context, nc net.Conn) {
	if secured, err := l.Secure(ctx, nc); err == nil {
		l.OnAccept(secured)
	} else if reason, scan := tlsconfig.ClassifyFailure(err); reason != "" && ctx.Err() == nil {
		l.signals.Handshake(nc, reason, scan)
	}
}

// handleMixed handles a connection when port equals tls-port. The client's first byte selects TLS or
// plaintext.
func (l *Listeners) handleMixed(ctx context.Context, nc net.Conn) {
	stop := context.AfterFunc(ctx, func() { nc.Close() })
	isTLS := l.handshakes.SniffTLS(nc)
	if !stop() {
		return // ctx was canceled and nc is closed
	}
	if isTLS {
		l.handleTLS(ctx, nc)
	} else {
		l.OnAccept(nc)
	}
}

// Secure performs and tracks a server-side TLS handshake. The HTTP port also uses it.
func (l *Listeners) Secure(ctx context.Context, nc net.Conn) (net.Conn, error) {
	return l.handshakes.Handshake(nc, func(nc net.Conn) (net.Conn, error) { return l.TLSHandshake(ctx, nc) })
}

// Prefer keeps the TLS handshakes of a host that runs a sentinel or a replica from waiting behind those of clients.
// It is safe for concurrent use.
func (l *Listeners) Prefer(host netip.Addr) { l.handshakes.Prefer(host) }

// Refused returns the number of failed TLS handshakes.
func (l *Listeners) Refused() int64 { return l.handshakes.Refused() }

// Close closes all listeners and waits for the accept loops. Cancel the context passed to Open first,
// or Close also waits for pending handshakes.
func (l *Listeners) Close() {
	for port, lns := range l.open {
		closeAll(lns)
		delete(l.open, port)
	}
	closeAll(l.external)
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

// Kinds returns the types of the open listeners (tcp, tls, unix), for logging.
func (l *Listeners) Kinds() (names []string) {
	if len(l.external)+len(l.open[l.cfg.Port]) > 0 {
		names = append(names, "tcp")
	}
	if len(l.open[l.cfg.TLSPort]) > 0 {
		names = append(names, "tls")
	}
	if l.unix != nil {
		names = append(names, "unix")
	}
	return names
}

// Info returns the listener fields of INFO as name-value pairs: one each for TCP, TLS and the Unix
// socket. Bind addresses appear as configured.
func (l *Listeners) Info() (fields [][2]string) {
	add := func(number int, format string, args ...any) {
		fields = append(fields, [2]string{fmt.Sprintf("listener%d", number), fmt.Sprintf(format, args...)})
	}
	bind := strings.Join(l.cfg.Bind, ",bind=")
	if len(l.open[l.cfg.Port]) > 0 {
		add(0, "name=tcp,bind=%s,port=%d", bind, l.cfg.Port)
	}
	for i, ln := range l.external {
		host, port, err := net.SplitHostPort(ln.Addr().String())
		if err != nil {
			host, port = ln.Addr().String(), "0"
		}
		add(i, "name=tcp,bind=%s,port=%s", host, port)
	}
	if l.unix != nil {
		add(1, "name=unix,bind=%s", l.cfg.UnixSocket)
	}
	if len(l.open[l.cfg.TLSPort]) > 0 {
		add(2, "name=tls,bind=%s,port=%d", bind, l.cfg.TLSPort)
	}
	return fields
}
