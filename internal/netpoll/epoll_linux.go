package netpoll

import (
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"net"
	"sync/atomic"
	"syscall"
	"time"
	"unsafe"

	"golang.org/x/sys/unix"
)

// maxEvents is the maximum number of ready sockets per epoll_wait call.
const maxEvents = 512

// NewPoller returns a poller that waits in epoll.
func NewPoller() (*Poller, error) {
	p, err := newPoller()
	if err != nil {
		return nil, err
	}
	p.w.(*epoll).pool = &ioThreadPool{poller: p}
	growFileTable(p.w.(*epoll).epfd)
	return p, nil
}

// fileTableSize is the number of descriptors for which the kernel's table is allocated in advance.
const fileTableSize = 1 << 14

// growFileTable enlarges the process's descriptor table by duplicating fd to a high number. Otherwise
// Linux doubles the table on demand and waits for an RCU grace period each time, which stalls a newly
// promoted master for tens of milliseconds while its clients reconnect.
func growFileTable(fd int) {
	var limit unix.Rlimit
	if unix.Getrlimit(unix.RLIMIT_NOFILE, &limit) != nil {
		return
	}
	if high, err := unix.FcntlInt(uintptr(fd), unix.F_DUPFD_CLOEXEC, int(min(limit.Cur, fileTableSize))-1); err == nil {
		unix.Close(high)
	}
}

func newPoller() (*Poller, error) {
	epfd, err := unix.EpollCreate1(unix.EPOLL_CLOEXEC)
	if err != nil {
		return nil, fmt.Errorf("epoll_create: %w", err)
	}
	wfd, err := unix.Eventfd(0, unix.EFD_NONBLOCK|unix.EFD_CLOEXEC)
	if err != nil {
		unix.Close(epfd)
		return nil, fmt.Errorf("eventfd: %w", err)
	}
	ev := unix.EpollEvent{Events: unix.EPOLLIN, Fd: int32(wfd)}
	if err := unix.EpollCtl(epfd, unix.EPOLL_CTL_ADD, wfd, &ev); err != nil {
		unix.Close(epfd)
		unix.Close(wfd)
		return nil, fmt.Errorf("epoll_ctl: %w", err)
	}
	return &Poller{w: &epoll{epfd: epfd, wakefd: wfd, startTime: time.Now()}}, nil
}

// epoll is the Linux implementation of waiter.
type epoll struct {
	epfd, wakefd int
	woken        atomic.Bool // a wakeup is pending; avoids redundant eventfd writes
	conns        []*fdConn   // indexed by file descriptor
	numConns     int         // number of non-nil entries in conns
	tlsReadBuf   []byte      // scratch buffers shared by all TLS connections
	tlsWriteBuf  []byte
	numSleeps    uint // number of keepTimersExact calls so far

	holdsProcessor bool // see Poller.HoldProcessor
	busy           bool // the last wait was short
	waits          waitAverage

	pool       *ioThreadPool // nil if this epoll belongs to an I/O thread
	canSleep   func() bool   // rechecks for work after asleep is set
	asleep     atomic.Bool
	startTime  time.Time
	slept      atomic.Int64 // total duration of completed sleeps, in ns
	sleepStart atomic.Int64 // start of the current sleep, in ns since startTime; 0 if awake

	evs [maxEvents]unix.EpollEvent
}

func (e *epoll) wake() {
	if e.woken.Swap(true) {
		return
	}
	one := [8]byte{1}
	_, _ = unix.Write(e.wakefd, one[:])
}

func (e *epoll) close() {
	if e.pool != nil {
		e.pool.close()
	}
	unix.Close(e.epfd)
	unix.Close(e.wakefd)
}

func (e *epoll) wait(evs []Event, timeout time.Duration) ([]Event, error) {
	if e.pool == nil || !e.pool.active() {
		return e.poll(evs, timeout)
	}
	if evs = e.pool.collect(evs); len(evs) > 0 {
		if e.numConns == 0 {
			return evs, nil
		}
		timeout = 0
	}
	evs, err := e.poll(evs, timeout)
	return e.pool.drainResults(evs), err
}

// poll calls epoll_wait and appends the events to evs.
func (e *epoll) poll(evs []Event, timeout time.Duration) ([]Event, error) {
	n, err := e.epollWait(timeout)
	if err != nil {
		if errors.Is(err, unix.EINTR) {
			return evs, nil
		}
		return evs, fmt.Errorf("epoll_wait: %w", err)
	}
	for i := range n {
		ev := &e.evs[i]
		if int(ev.Fd) == e.wakefd {
			var b [8]byte
			_, _ = unix.Read(e.wakefd, b[:])
			// Reset only after the read. Otherwise the read could consume a concurrent wakeup and leave
			// woken set, suppressing all later ones.
			e.woken.Store(false)
			continue
		}
		c := e.conns[ev.Fd]
		if c == nil {
			continue
		}
		c.hungUp = ev.Events&(unix.EPOLLHUP|unix.EPOLLERR|unix.EPOLLRDHUP) != 0
		writable := ev.Events&unix.EPOLLOUT != 0
		if writable && c.tlsLayer != nil {
			writable = c.tlsLayer.writable()
		}
		evs = append(evs, Event{
			Owner:    c.owner,
			Readable: ev.Events&unix.EPOLLIN != 0 || c.hungUp,
			Writable: writable,
		})
	}
	return evs, nil
}

// epollWait calls epoll_wait. A blocking wait goes through the Go scheduler; a non-blocking poll uses a
// cheaper raw system call. With I/O threads it always polls first, because waking a sleeping thread or
// event loop costs the sender a system call.
func (e *epoll) epollWait(timeout time.Duration) (int, error) {
	noThreads := e.pool != nil && !e.pool.active()
	if timeout == 0 || !noThreads {
		if n, err := e.rawWait(0); n > 0 || err != nil || timeout == 0 {
			return n, err
		}
	}
	ms := -1
	if timeout > 0 {
		ms = int((timeout + time.Millisecond - 1) / time.Millisecond)
	}
	switch {
	case !noThreads:
		return e.sleep(ms)
	case e.holdsProcessor && e.busy:
		n, err := e.rawWait(1)
		e.busy = n > 0
		e.waits.add(0)
		return n, err
	}
	return e.block(ms)
}

// block waits without a processor. Otherwise other goroutines would wait until the runtime takes it away.
func (e *epoll) block(ms int) (n int, err error) {
	e.keepTimersExact()
	start := time.Since(e.startTime)
	n, err = e.releasingWait(ms)
	waited := time.Since(e.startTime) - start
	e.waits.add(waited)
	e.busy = n > 0 && waited < time.Millisecond/2 && !e.waits.idle()
	return n, err
}

// rawWait calls epoll_wait without telling the Go scheduler.
func (e *epoll) rawWait(ms int) (int, error) {
	n, _, errno := syscall.RawSyscall6(unix.SYS_EPOLL_PWAIT, uintptr(e.epfd), uintptr(unsafe.Pointer(&e.evs[0])), maxEvents, uintptr(ms), 0, 0)
	if errno != 0 {
		return 0, errno
	}
	return int(n), nil
}

// HoldProcessor sets whether a busy event loop keeps its Go processor (P) while it waits, for up to a
// millisecond. Otherwise each wait goes through the scheduler, and wakes the runtime's monitor thread. Other
// goroutines then have one processor fewer.
func (p *Poller) HoldProcessor(on bool) {
	if e, ok := p.w.(*epoll); ok {
		e.holdsProcessor = on
	}
}

// sleep blocks in epoll_wait with e.asleep set, so that a goroutine that queues work in a ring buffer
// knows to wake e.
func (e *epoll) sleep(ms int) (n int, err error) {
	e.asleep.Store(true)
	if e.canSleep() {
		start := int64(time.Since(e.startTime))
		e.sleepStart.Store(start)
		n, err = e.releasingWait(ms)
		e.sleepStart.Store(0)
		e.slept.Add(int64(time.Since(e.startTime)) - start)
	}
	e.asleep.Store(false)
	return n, err
}

// busyTime returns the total time spent awake.
func (e *epoll) busyTime() time.Duration {
	now, slept := int64(time.Since(e.startTime)), e.slept.Load()
	if since := e.sleepStart.Load(); since > 0 {
		slept += now - since
	}
	return time.Duration(now - slept)
}

// timerSlack replaces the kernel's default timer slack of 50 µs.
const timerSlack = time.Microsecond

// keepTimersExact sets the timer slack. That is per OS thread and the goroutine can migrate, so it is set
// again periodically.
func (e *epoll) keepTimersExact() {
	if e.numSleeps%64 == 0 {
		_, _, _ = syscall.RawSyscall(unix.SYS_PRCTL, unix.PR_SET_TIMERSLACK, uintptr(timerSlack), 0)
	}
	e.numSleeps++
}

// delay sleeps for d in a raw system call, since d is too short for the Go scheduler to use the CPU for
// other goroutines.
func (e *epoll) delay(d time.Duration) {
	if e.pool != nil {
		e.pool.publish()
	}
	e.keepTimersExact()
	t := unix.NsecToTimespec(int64(d))
	_, _, _ = syscall.RawSyscall(unix.SYS_NANOSLEEP, uintptr(unsafe.Pointer(&t)), 0, 0)
}

// Add registers nc; its events carry owner. For a socket, Add duplicates the descriptor and closes nc.
// Any other connection is served by two goroutines. Add must be called on the event loop.
func (p *Poller) Add(nc net.Conn, owner any) (Conn, error) {
	e, ok := p.w.(*epoll)
	if !ok {
		return p.addGoroutine(nc, owner), nil
	}
	plain, w := nc, (*TLSTransport)(nil)
	secured, isTLS := nc.(*tls.Conn)
	if isTLS {
		if w, ok = secured.NetConn().(*TLSTransport); !ok {
			return p.addGoroutine(nc, owner), nil
		}
		plain = w.Conn
	}
	sc, ok := plain.(syscall.Conn)
	if !ok {
		return p.addGoroutine(nc, owner), nil
	}
	c, err := newFDConn(sc, plain)
	plain.Close()
	if err != nil {
		return nil, err
	}
	s := &socket{native: c, pool: e.pool, fd: int32(c.fd)}
	if isTLS {
		s.native = newTLSConn(c, secured, w)
	}
	if err := e.pool.add(s, owner); err != nil {
		s.native.Close()
		return nil, err
	}
	return s, nil
}

// Adopt is like Add for a descriptor that another process has used in this way. It takes ownership of fd, and needs a
// tenth of the system calls. The result does not know its addresses.
func (p *Poller) Adopt(fd int, owner any) (Conn, error) {
	e, ok := p.w.(*epoll)
	if !ok {
		unix.Close(fd)
		return nil, errors.ErrUnsupported
	}
	domain, err := unix.GetsockoptInt(fd, unix.SOL_SOCKET, unix.SO_DOMAIN)
	s := &socket{native: &fdConn{fd: fd, events: unix.EPOLLIN | unix.EPOLLRDHUP, unix: domain == unix.AF_UNIX}, pool: e.pool, fd: int32(fd)}
	if err == nil {
		err = e.pool.add(s, owner)
	}
	if err != nil {
		s.native.Close()
		return nil, err
	}
	return s, nil
}

func newFDConn(sc syscall.Conn, nc net.Conn) (*fdConn, error) {
	rc, err := sc.SyscallConn()
	if err != nil {
		return nil, err
	}
	fd, dupErr := -1, error(nil)
	if err := rc.Control(func(s uintptr) {
		fd, dupErr = unix.FcntlInt(s, unix.F_DUPFD_CLOEXEC, 0)
	}); err != nil {
		return nil, err
	}
	if dupErr != nil {
		return nil, fmt.Errorf("duplicate the socket: %w", dupErr)
	}
	return &fdConn{fd: fd, events: unix.EPOLLIN | unix.EPOLLRDHUP,
		unix: nc.LocalAddr().Network() == "unix", remote: addrString(nc.RemoteAddr()), local: addrString(nc.LocalAddr())}, nil
}

// fdConn is a non-blocking socket. Reads and writes never block, so they use raw system calls that
// bypass the Go scheduler.
type fdConn struct {
	e             *epoll // the epoll instance it is registered with, or nil
	fd            int
	owner         any
	events        uint32
	tlsLayer      *tlsConn // nil for plaintext connections
	unix          bool
	hungUp        bool // the last event reported a hangup or error
	remote, local string
}

func (c *fdConn) register(p *Poller, owner any) error {
	e := p.w.(*epoll)
	ev := unix.EpollEvent{Events: c.events, Fd: int32(c.fd)}
	if err := unix.EpollCtl(e.epfd, unix.EPOLL_CTL_ADD, c.fd, &ev); err != nil {
		return fmt.Errorf("epoll_ctl: %w", err)
	}
	for c.fd >= len(e.conns) {
		e.conns = append(e.conns, make([]*fdConn, max(64, c.fd+1-len(e.conns)))...)
	}
	e.conns[c.fd] = c
	e.numConns++
	c.e, c.owner = e, owner
	return nil
}

func (c *fdConn) unregister() {
	if c.e == nil {
		return
	}
	_ = unix.EpollCtl(c.e.epfd, unix.EPOLL_CTL_DEL, c.fd, nil)
	c.removeFromTable()
}

func (c *fdConn) removeFromTable() {
	if c.e != nil {
		c.e.conns[c.fd] = nil
		c.e.numConns--
		c.e = nil
	}
}

func (c *fdConn) state() (owner any, write, paused bool) {
	return c.owner, c.events&unix.EPOLLOUT != 0, c.events&unix.EPOLLIN == 0
}

// maxSyscallBytes limits a single read or write. Without it, one call could continue for as long as the
// peer keeps up, stalling all other clients.
const maxSyscallBytes = 256 << 10

func (c *fdConn) Read(p []byte) (int, error) {
	if len(p) == 0 {
		return 0, ErrAgain
	}
	p = p[:min(len(p), maxSyscallBytes)]
	// recvfrom is cheaper than read, which goes through the kernel's file layer.
	n, _, errno := syscall.RawSyscall6(unix.SYS_RECVFROM, uintptr(c.fd), uintptr(unsafe.Pointer(&p[0])), uintptr(len(p)), 0, 0, 0)
	if errno != 0 {
		return 0, ioError(errno)
	}
	if n == 0 {
		return 0, io.EOF
	}
	return int(n), nil
}

func (c *fdConn) Receive(p []byte) (int, error) { return c.Read(p) }

func (c *fdConn) Write(p []byte) (int, error) {
	if len(p) == 0 {
		return 0, nil
	}
	p = p[:min(len(p), maxSyscallBytes)]
	n, _, errno := syscall.RawSyscall6(unix.SYS_SENDTO, uintptr(c.fd), uintptr(unsafe.Pointer(&p[0])), uintptr(len(p)),
		unix.MSG_NOSIGNAL|unix.MSG_DONTWAIT, 0, 0)
	if errno != 0 {
		return 0, ioError(errno)
	}
	return int(n), nil
}

func (c *fdConn) Send(p []byte) (int, error) { return c.Write(p) }

func ioError(errno syscall.Errno) error {
	if errno == unix.EAGAIN || errno == unix.EINTR {
		return ErrAgain
	}
	return errno
}

func (c *fdConn) WantWrite(on bool) { c.set(unix.EPOLLOUT, on) }

// PauseRead also disables the hangup event, which would otherwise make Wait spin.
func (c *fdConn) PauseRead(on bool) { c.set(unix.EPOLLIN|unix.EPOLLRDHUP, !on) }

// set turns the given bits of the epoll event mask on or off.
func (c *fdConn) set(bit uint32, on bool) {
	events := c.events &^ bit
	if on {
		events |= bit
	}
	if events == c.events {
		return
	}
	c.events = events
	if c.e == nil {
		return
	}
	ev := unix.EpollEvent{Events: events, Fd: int32(c.fd)}
	_ = unix.EpollCtl(c.e.epfd, unix.EPOLL_CTL_MOD, c.fd, &ev)
}

func (c *fdConn) Close() {
	if c.fd < 0 {
		return
	}
	c.removeFromTable()
	unix.Close(c.fd)
	c.fd = -1
}

func (c *fdConn) RemoteAddr() string { return c.remote }
func (c *fdConn) LocalAddr() string  { return c.local }
func (c *fdConn) FD() int            { return c.fd }
func (c *fdConn) Unix() bool         { return c.unix }

func (c *fdConn) SetNoDelay(on bool) {
	if c.unix {
		return
	}
	v := 0
	if on {
		v = 1
	}
	_ = unix.SetsockoptInt(c.fd, unix.IPPROTO_TCP, unix.TCP_NODELAY, v)
}

// TryCloseWrite ignores errors, because the next read reports a broken connection.
func (c *fdConn) TryCloseWrite() { _ = unix.Shutdown(c.fd, unix.SHUT_WR) }

func (c *fdConn) SetKeepAlive(period time.Duration) {
	if c.unix {
		return
	}
	on := 0
	if period > 0 {
		on = 1
	}
	_ = unix.SetsockoptInt(c.fd, unix.SOL_SOCKET, unix.SO_KEEPALIVE, on)
	if on == 0 {
		return
	}
	secs := int(period / time.Second)
	_ = unix.SetsockoptInt(c.fd, unix.IPPROTO_TCP, unix.TCP_KEEPIDLE, secs)
	_ = unix.SetsockoptInt(c.fd, unix.IPPROTO_TCP, unix.TCP_KEEPINTVL, max(secs/3, 1))
	_ = unix.SetsockoptInt(c.fd, unix.IPPROTO_TCP, unix.TCP_KEEPCNT, 3)
}
