package netpoll

import (
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"strconv"
	"strings"
	"syscall"
	"time"

	"github.com/tidwall/redcon"
)

// ListenTCP opens a TCP listener on host:port. An empty host or "*" means all IPv4 addresses, and "::"
// all IPv6 addresses. The kernel caps backlog at net.core.somaxconn.
func ListenTCP(ctx context.Context, host string, port, backlog int) (net.Listener, error) {
	return listenTCP(ctx, new(net.ListenConfig), host, port, backlog)
}

// ListenAhead is like ListenTCP for an address that the host may not have yet, such as that of a bridge which starts
// later. Only Linux supports that.
func ListenAhead(ctx context.Context, host string, port, backlog int) (net.Listener, error) {
	return listenTCP(ctx, &net.ListenConfig{Control: allowAbsentAddress}, host, port, backlog)
}

func listenTCP(ctx context.Context, lc *net.ListenConfig, host string, port, backlog int) (net.Listener, error) {
	network := "tcp4"
	switch {
	case host == "*":
		host = ""
	case strings.Contains(host, ":"):
		network = "tcp6"
	case host != "" && net.ParseIP(host) == nil:
		network = "tcp"
	}
	ln, err := lc.Listen(ctx, network, net.JoinHostPort(host, strconv.Itoa(port)))
	if err != nil {
		return nil, err
	}
	if tcp, ok := ln.(*net.TCPListener); ok {
		limitBacklog(tcp, backlog)
	}
	return ln, nil
}

// limitBacklog calls listen(2) again, which only changes the queue's length.
func limitBacklog(ln *net.TCPListener, backlog int) {
	rc, err := ln.SyscallConn()
	if err != nil || backlog <= 0 {
		return
	}
	_ = rc.Control(func(fd uintptr) { _ = syscall.Listen(int(fd), backlog) })
}

// ListenUnix opens a Unix socket at path with the given permission bits (0 keeps
// the umask's). A socket file left behind by a dead process is replaced.
func ListenUnix(path string, perm os.FileMode) (net.Listener, error) {
	if fi, err := os.Lstat(path); err == nil && fi.Mode()&os.ModeSocket != 0 {
		if err := os.Remove(path); err != nil {
			return nil, fmt.Errorf("remove the old socket %s: %w", path, err)
		}
	}
	ln, err := net.Listen("unix", path)
	if err != nil {
		return nil, err
	}
	if perm == 0 {
		return ln, nil
	}
	if err := os.Chmod(path, perm); err != nil {
		ln.Close()
		return nil, err
	}
	return ln, nil
}

const (
	// acceptBackoff is the delay after a failed accept (such as EMFILE), to avoid spinning.
	acceptBackoff = 20 * time.Millisecond
	// acceptReportInterval rate-limits reports of accept errors.
	acceptReportInterval = time.Second
)

// Serve accepts connections until ln is closed. It calls accept on the accepting goroutine, passing
// ownership of the connection. All other accept(2) errors are retried, because Linux also returns the
// new connection's pending network errors there. They are reported to failed at most once a second.
func Serve(ln net.Listener, accept func(net.Conn), failed func(error)) {
	srv := redcon.NewServerNetwork(ln.Addr().Network(), ln.Addr().String(),
		func(redcon.Conn, redcon.Command) {},
		func(c redcon.Conn) bool {
			h := c.NetConn().(*handover)
			h.taken = true
			accept(h.Conn)
			return false // the redcon library now calls handover.Close, which leaves the connection open
		}, nil)
	_ = srv.Serve(&listener{Listener: ln, closed: srv.Close, failed: failed})
}

// handover takes a connection away from the accept loop of the redcon library: once taken is set, Close
// is a no-op.
type handover struct {
	net.Conn
	taken bool
}

func (h *handover) Close() error {
	if h.taken {
		return nil
	}
	return h.Conn.Close()
}

// listener wraps accepted connections and tries again after a failure.
type listener struct {
	net.Listener
	closed     func() error // stops redcon's accept loop, which would retry a closed listener forever
	failed     func(error)
	lastReport time.Time
}

func (l *listener) Accept() (net.Conn, error) {
	for {
		c, err := l.Listener.Accept()
		if err == nil {
			return &handover{Conn: c}, nil
		}
		if errors.Is(err, net.ErrClosed) {
			_ = l.closed()
			return nil, err
		}
		if now := time.Now(); now.Sub(l.lastReport) >= acceptReportInterval {
			l.lastReport = now
			l.failed(err)
		}
		time.Sleep(acceptBackoff)
	}
}
