package memnet

import (
	"context"
	"fmt"
	"net"
	"net/netip"
	"os"
	"strconv"
	"syscall"
	"time"
)

// Host is a simulated host on the network. Safe for concurrent use.
type Host struct {
	net *Network
	ip  string

	// Guarded by net.mu.
	listeners map[int]*listener
	nextPort  int
	exists    bool // created by Network.Host, not merely referenced by a dial or fault
	frozen    bool // its processes are suspended
	off       bool // powered off: it neither sends nor receives
}

const (
	firstEphemeral = 32768
	lastPort       = 65535
	// connectTimeout is how long Linux tries to connect before ETIMEDOUT.
	connectTimeout = 127 * time.Second
)

// IP returns the host's address.
func (h *Host) IP() string { return h.ip }

// Listen listens on "ip:port", ":port" or "0.0.0.0:port"; port 0 picks a free one. The IP is ignored:
// the listener accepts connections to the host's address and local connections to 127.0.0.1. Listen
// fails with EADDRINUSE if the port is taken.
func (h *Host) Listen(addr string) (net.Listener, error) {
	_, port, err := splitAddr(addr)
	if err != nil {
		return nil, &net.OpError{Op: "listen", Net: "tcp", Err: err}
	}
	h.net.mu.Lock()
	defer h.net.mu.Unlock()
	if port == 0 {
		port = h.freePort()
	}
	if h.listeners[port] != nil {
		err := os.NewSyscallError("bind", syscall.EADDRINUSE)
		return nil, &net.OpError{Op: "listen", Net: "tcp", Addr: h.addr(port), Err: err}
	}
	l := &listener{host: h, port: port, wake: make(chan struct{})}
	h.listeners[port] = l
	return l, nil
}

// Dial connects to "ip:port" from this host, like net.Dialer.DialContext for TCP. The connection is
// refused if the port has no listener. If the target is unknown, powered off or partitioned, Dial
// blocks until ctx is done or Linux's connect timeout expires.
func (h *Host) Dial(ctx context.Context, network, addr string) (net.Conn, error) {
	c, err := h.dial(ctx, network, addr)
	if err != nil {
		return nil, &net.OpError{Op: "dial", Net: network, Addr: textAddr(addr), Err: err}
	}
	return c, nil
}

// Kill simulates the death of the host's processes, even frozen ones, by closing all its connections
// and listeners. Peers read any data already sent, then EOF. Dials are refused until the host listens
// again.
func (h *Host) Kill() {
	h.net.change(func() {
		h.frozen = false
		h.closeListeners()
		for _, e := range h.ends() {
			e.shut(finSegment)
		}
	})
}

// Reset resets all of the host's connections but keeps its listeners open.
func (h *Host) Reset() {
	h.net.change(func() {
		for _, e := range h.ends() {
			e.reset = true
			e.shut(rstSegment)
		}
	})
}

// PowerOff simulates a power loss. Peers are not notified: their connections and dials hang, and data
// in flight from the host is lost. Code on the host itself immediately sees closed connections and
// listeners.
func (h *Host) PowerOff() {
	h.net.change(func() {
		h.off, h.frozen = true, false
		h.closeListeners()
		for _, e := range h.ends() {
			e.peer.dropInFlight()
			e.closeSilently()
		}
	})
}

// PowerOn undoes PowerOff. A peer that writes to an old connection gets a reset.
func (h *Host) PowerOn() { h.net.change(func() { h.off = false }) }

// Freeze simulates SIGSTOP: the host's reads, writes, accepts and dials block, ignoring deadlines.
// Peers can still connect until the accept backlog is full, and write until the buffers are full.
func (h *Host) Freeze() { h.net.change(func() { h.frozen = true }) }

// Thaw undoes Freeze.
func (h *Host) Thaw() { h.net.change(func() { h.frozen = false }) }

func (h *Host) dial(ctx context.Context, network, addr string) (*conn, error) {
	switch network {
	case "tcp", "tcp4", "tcp6":
	default:
		return nil, net.UnknownNetworkError(network)
	}
	ip, port, err := splitAddr(addr)
	if err != nil {
		return nil, err
	}
	timeout := time.NewTimer(connectTimeout)
	defer timeout.Stop()
	h.net.mu.Lock()
	defer h.net.mu.Unlock()
	to := h
	if ip != netip.AddrFrom4([4]byte{127, 0, 0, 1}) {
		to = h.net.host(ip.String())
	}
	trip := h.net.latency(h, to) + h.net.latency(to, h)
	if err := h.sleep(ctx, trip, timeout.C); err != nil {
		return nil, err
	}
	for {
		c, err := h.connect(to, port)
		if c != nil || err != nil {
			return c, err
		}
		if err := h.await(ctx, h.net.wake, timeout.C); err != nil {
			return nil, err
		}
	}
}

// connect tries to establish a connection without blocking. It returns nil, nil if the caller should
// retry after the network changes.
func (h *Host) connect(to *Host, port int) (*conn, error) {
	if h.frozen || !h.net.reachable(h, to) || !h.net.reachable(to, h) {
		return nil, nil
	}
	l := to.listeners[port]
	if l == nil {
		return nil, os.NewSyscallError("connect", syscall.ECONNREFUSED)
	}
	if len(l.backlog) >= backlogMax {
		return nil, nil
	}
	near, far := newLink(h.net, h, h.freePort(), to, port)
	l.backlog = append(l.backlog, far)
	l.notify()
	return &conn{near}, nil
}

// sleep waits for d. The caller must hold net.mu, which is released while waiting.
func (h *Host) sleep(ctx context.Context, d time.Duration, timeout <-chan time.Time) error {
	if d == 0 {
		return context.Cause(ctx)
	}
	arrived := make(chan struct{})
	t := time.AfterFunc(d, func() { close(arrived) })
	defer t.Stop()
	return h.await(ctx, arrived, timeout)
}

// await waits for wake. The caller must hold net.mu, which is released while waiting.
func (h *Host) await(ctx context.Context, wake <-chan struct{}, timeout <-chan time.Time) error {
	h.net.mu.Unlock()
	defer h.net.mu.Lock()
	select {
	case <-wake:
		return nil
	case <-ctx.Done():
		return ctx.Err()
	case <-timeout:
		return os.NewSyscallError("connect", syscall.ETIMEDOUT)
	}
}

// The methods below require net.mu.

// up reports whether the host exists and is powered on.
func (h *Host) up() bool { return h.exists && !h.off }

// freePort returns an ephemeral port that has no listener. Ports are assigned round-robin.
func (h *Host) freePort() int {
	for range lastPort - firstEphemeral {
		port := h.nextPort
		if h.nextPort++; h.nextPort > lastPort {
			h.nextPort = firstEphemeral
		}
		if h.listeners[port] == nil {
			return port
		}
	}
	panic("memnet: " + h.ip + " has no free port")
}

// ends returns the host's open connection endpoints, in creation order.
func (h *Host) ends() (ends []*end) {
	for _, l := range h.net.links {
		for i := range l.ends {
			if e := &l.ends[i]; e.host == h && !e.closed {
				ends = append(ends, e)
			}
		}
	}
	return ends
}

func (h *Host) closeListeners() {
	for _, l := range h.listeners {
		l.shut()
	}
}

func (h *Host) addr(port int) *net.TCPAddr {
	return &net.TCPAddr{IP: net.ParseIP(h.ip), Port: port}
}

// textAddr is the address of a failed dial, as given.
type textAddr string

func (a textAddr) Network() string { return "tcp" }
func (a textAddr) String() string  { return string(a) }

func splitAddr(addr string) (netip.Addr, int, error) {
	host, portText, err := net.SplitHostPort(addr)
	if err != nil {
		return netip.Addr{}, 0, err
	}
	port, err := strconv.ParseUint(portText, 10, 16)
	if err != nil {
		return netip.Addr{}, 0, fmt.Errorf("port %q: %w", portText, err)
	}
	if host == "" {
		return netip.Addr{}, int(port), nil
	}
	ip, err := netip.ParseAddr(host)
	if err != nil {
		return netip.Addr{}, 0, &net.DNSError{Err: "no such host", Name: host, IsNotFound: true}
	}
	return ip, int(port), nil
}
