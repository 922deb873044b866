package host

import (
	"context"
	"errors"
	"io"
	"maps"
	"net"
	"os"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"time"
)

// Router connects to the ports of hosts directly if it can, and otherwise through their ssh connections. The zero
// value knows no host. It is safe for concurrent use.
type Router struct {
	mu     sync.Mutex // guards the maps; not held during I/O
	hosts  map[string]routed
	direct map[string]bool      // by address: whether the last direct attempt has succeeded or has failed slowly
	silent map[string]time.Time // by address: when a forwarded connection has last failed slowly
	ips    map[string]net.IP
}

type routed struct {
	*Host
	nat bool
}

// Add makes h the way to the ports at name, and a way to those of other names. With nat, the host itself cannot
// reach that name.
func (r *Router) Add(name string, h *Host, nat bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.hosts == nil {
		r.hosts, r.direct, r.ips = map[string]routed{}, map[string]bool{}, map[string]net.IP{}
		r.silent = map[string]time.Time{}
	}
	r.hosts[name] = routed{h, nat}
}

// directTimeout is how long a direct connection may take if ssh offers another way.
const directTimeout = 700 * time.Millisecond

// Dial is a [net.Dialer.DialContext]. It waits for no ssh connection, because its callers have short deadlines. An
// error of a forwarded connection appears when that is first used.
func (r *Router) Dial(ctx context.Context, network, addr string) (net.Conn, error) {
	via, target := r.wayTo(addr)
	worked, known := r.lastDirect(addr)
	if via == nil && known && !worked {
		r.reopen()
	}
	var dialer net.Dialer
	switch {
	case via == nil, worked, network != "tcp":
		conn, err := dialer.DialContext(ctx, network, addr)
		if err == nil {
			r.noteDirect(true, addr)
		}
		return conn, err
	case !known:
		dialer.Timeout = directTimeout
		conn, err := dialer.DialContext(ctx, network, addr)
		// A refusal is quick, and may only mean that the port is not open yet.
		if ctx.Err() == nil && !errors.Is(err, syscall.ECONNREFUSED) {
			r.noteDirect(err == nil, addr)
		}
		if err == nil || ctx.Err() != nil {
			return conn, err
		}
	}
	if r.isSilent(addr) {
		return nil, &net.OpError{Op: "dial", Net: "ssh", Err: os.ErrDeadlineExceeded}
	}
	conn, err := via.forward(ctx, target, sync.OnceValue(func() net.Addr { return r.resolve(context.WithoutCancel(ctx), addr) }))
	if err != nil {
		return nil, err
	}
	conn.onSilence = func() { r.noteSilence(addr) }
	return conn, nil
}

// reopen replaces the ssh connections that have ended, as all do when a jump host restarts.
func (r *Router) reopen() {
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, h := range r.hosts {
		h.conn.reopen()
	}
}

// isSilent reports whether addr has just failed to respond, and ssh does not reach its host either.
func (r *Router) isSilent(addr string) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	name, _, _ := net.SplitHostPort(addr)
	h := r.hosts[name]
	return time.Since(r.silent[addr]) < retryDelay && (h.Host == nil || h.conn.running() == nil)
}

func (r *Router) noteSilence(addr string) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.silent[addr] = time.Now()
}

// resolveTimeout allows for two attempts of a host's resolver.
const resolveTimeout = 12 * time.Second

// resolve is like [Router.Resolve] for an address. Cluster nodes meet at its result.
func (r *Router) resolve(ctx context.Context, addr string) net.Addr {
	name, port, _ := net.SplitHostPort(addr)
	resolved := &net.TCPAddr{IP: r.Resolve(ctx, name)}
	resolved.Port, _ = strconv.Atoi(port)
	return resolved
}

// Resolve returns the IP address of a host as the other hosts see it, or nil if none knows.
func (r *Router) Resolve(ctx context.Context, name string) net.IP {
	ip := net.ParseIP(name)
	r.mu.Lock()
	if ip == nil {
		ip = r.ips[name]
	}
	hosts := maps.Clone(r.hosts)
	r.mu.Unlock()
	ctx, cancel := context.WithTimeout(ctx, resolveTimeout)
	defer cancel()
	for other, h := range hosts {
		if ip == nil && other != name && h.conn.running() != nil { // a host may resolve its own name to loopback
			lines, _ := h.collect(ctx, nil, script("resolve", name)...)
			if ip = net.ParseIP(field(lines, "address ")); ip != nil {
				r.mu.Lock()
				r.ips[name] = ip
				r.mu.Unlock()
			}
		}
	}
	return ip
}

func (r *Router) lastDirect(addr string) (worked, known bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	worked, known = r.direct[addr]
	return worked, known
}

func (r *Router) noteDirect(worked bool, addrs ...string) {
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, addr := range addrs {
		if r.direct != nil {
			r.direct[addr] = worked
		}
	}
}

// wayTo returns a connected host that forwards ports, preferably that of addr, and the address to use there.
func (r *Router) wayTo(addr string) (via *Host, target string) {
	r.mu.Lock()
	defer r.mu.Unlock()
	name, port, _ := net.SplitHostPort(addr)
	for _, candidate := range append([]string{name}, slices.Sorted(maps.Keys(r.hosts))...) {
		switch h := r.hosts[candidate]; {
		case h.Host == nil || h.conn.running() == nil || h.conn.running().prohibitsForwarding():
		case candidate == name && h.nat:
			return h.Host, "127.0.0.1:" + port
		default:
			return h.Host, addr
		}
	}
	return nil, ""
}

// Prohibited reports whether the sshd of a host has refused to forward a port.
func (r *Router) Prohibited() bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	return slices.ContainsFunc(slices.Collect(maps.Values(r.hosts)), func(h routed) bool { return h.conn.running().prohibitsForwarding() })
}

func (m *master) prohibitsForwarding() bool {
	return m != nil && strings.Contains(m.log.String(), "administratively prohibited")
}

// stragglerWait is for how long other hosts may take to connect once one has.
const stragglerWait = 2 * time.Second

// Prepare connects to the hosts, unless one address of each group can be reached directly. It reports whether
// any connection needs ssh.
func (r *Router) Prepare(ctx context.Context, groups ...[]string) (usesSSH bool) {
	var probes sync.WaitGroup
	var filtered atomic.Bool
	for _, addrs := range groups {
		probes.Go(func() {
			if !anyAccepts(ctx, addrs) {
				filtered.Store(true)
				r.noteDirect(false, addrs...)
			}
		})
	}
	probes.Wait()
	if !filtered.Load() {
		return false
	}
	r.mu.Lock()
	hosts := slices.Collect(maps.Values(r.hosts))
	r.mu.Unlock()
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	var logins sync.WaitGroup
	var connected atomic.Bool
	for _, h := range hosts {
		logins.Go(func() {
			if _, err := h.conn.connect(ctx); err == nil && !connected.Swap(true) {
				time.AfterFunc(stragglerWait, cancel)
			}
		})
	}
	logins.Wait()
	return connected.Load()
}

func anyAccepts(ctx context.Context, addrs []string) bool {
	ctx, cancel := context.WithTimeout(ctx, directTimeout)
	defer cancel()
	var dials sync.WaitGroup
	var accepted atomic.Bool
	for _, addr := range addrs {
		dials.Go(func() {
			if conn, err := new(net.Dialer).DialContext(ctx, "tcp", addr); err == nil {
				conn.Close()
				accepted.Store(true)
				cancel()
			}
		})
	}
	dials.Wait()
	return accepted.Load()
}

// forward returns a connection from h to addr, whose RemoteAddr is remote.
func (h *Host) forward(ctx context.Context, addr string, remote func() net.Addr) (*forwarded, error) {
	m, err := h.conn.connect(ctx)
	if err != nil {
		return nil, &net.OpError{Op: "dial", Net: "ssh", Err: err}
	}
	near, far, err := socketPair()
	if err != nil {
		return nil, err
	}
	defer far.Close()
	lifetime, kill := context.WithCancel(context.WithoutCancel(ctx))
	cmd := h.conn.ssh(lifetime, append(slices.Clone(m.options), "-W", addr))
	cmd.Stdin, cmd.Stdout = far, far
	if err := cmd.Start(); err != nil {
		kill()
		return nil, errors.Join(err, near.Close())
	}
	c := &forwarded{Conn: near, remote: remote, opened: time.Now(), kill: kill, done: make(chan struct{})}
	go func() {
		defer close(c.done)
		c.failed = cmd.Wait() != nil
	}()
	return c, nil
}

func socketPair() (near net.Conn, far *os.File, err error) {
	syscall.ForkLock.RLock() // no other program may inherit them
	fds, err := syscall.Socketpair(syscall.AF_UNIX, syscall.SOCK_STREAM, 0)
	if err == nil {
		syscall.CloseOnExec(fds[0])
		syscall.CloseOnExec(fds[1])
	}
	syscall.ForkLock.RUnlock()
	if err != nil {
		return nil, nil, os.NewSyscallError("socketpair", err)
	}
	file, far := os.NewFile(uintptr(fds[0]), "ssh"), os.NewFile(uintptr(fds[1]), "ssh")
	defer file.Close()
	if near, err = net.FileConn(file); err != nil {
		far.Close()
	}
	return near, far, err
}

// forwarded is a connection through ssh -W.
type forwarded struct {
	net.Conn
	remote    func() net.Addr
	opened    time.Time
	onSilence func()
	kill      context.CancelFunc
	done      chan struct{} // closed once ssh has ended
	failed    bool          // set before that
	received  atomic.Bool
}

func (c *forwarded) RemoteAddr() net.Addr { return c.remote() }

func (c *forwarded) Read(p []byte) (int, error) {
	n, err := c.Conn.Read(p)
	if n > 0 {
		c.received.Store(true)
	}
	return n, c.asDialError(err)
}

func (c *forwarded) Write(p []byte) (int, error) {
	n, err := c.Conn.Write(p)
	return n, c.asDialError(err)
}

// asDialError returns the error of a closed port if the connection has ended because ssh could not open it.
func (c *forwarded) asDialError(err error) error {
	isClosed := errors.Is(err, io.EOF) || errors.Is(err, syscall.EPIPE) || errors.Is(err, syscall.ECONNRESET)
	if c.received.Load() || !isClosed {
		return err
	}
	select {
	case <-c.done:
		if c.failed {
			return &net.OpError{Op: "dial", Net: "ssh", Err: syscall.ECONNREFUSED}
		}
	case <-time.After(closeTimeout):
	}
	return err
}

func (c *forwarded) Close() error {
	if !c.received.Load() && time.Since(c.opened) >= slowFailure {
		c.onSilence()
	}
	err := c.Conn.Close()
	c.kill() // the master has the socket, and still sends what was written
	<-c.done
	return err
}
