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

// maxEvents is how many ready sockets one wait reports; the rest come with the next.
const maxEvents = 512

// NewPoller returns a poller that waits in epoll.
func NewPoller() (*Poller, error) {
	p, err := newPoller()
	if err != nil {
		return nil, err
	}
	p.w.(*epoll).crew = &crew{poller: p}
	return p, nil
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
	return &Poller{w: &epoll{epfd: epfd, wakefd: wfd, began: time.Now()}}, nil
}

// epoll waits for sockets. Connections are found by descriptor number.
type epoll struct {
	epfd, wakefd int
	woken        atomic.Bool // spares the write when a wake is already under way
	conns        []*fdConn   // by descriptor
	joined       int         // how many they are
	sealedIn     []byte      // lent to a TLS connection for one read, and for one write
	sealedOut    []byte
	rests        uint // made so far

	crew    *crew       // the threads of a loop; nil in a thread
	mayRest func() bool // asked once asleep says that others must wake it
	asleep  atomic.Bool
	began   time.Time
	slept   atomic.Int64 // for how long since then, in ns, without now
	dozes   atomic.Int64 // since when it sleeps, in ns since then; 0: it is awake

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
	if e.crew != nil {
		e.crew.close()
	}
	unix.Close(e.epfd)
	unix.Close(e.wakefd)
}

func (e *epoll) wait(evs []Event, timeout time.Duration) ([]Event, error) {
	if e.crew == nil || !e.crew.busy() {
		return e.look(evs, timeout)
	}
	if evs = e.crew.collect(evs); len(evs) > 0 {
		if e.joined == 0 {
			return evs, nil
		}
		timeout = 0
	}
	evs, err := e.look(evs, timeout)
	return e.crew.hear(evs), err
}

// look appends what epoll reports.
func (e *epoll) look(evs []Event, timeout time.Duration) ([]Event, error) {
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
			e.woken.Store(false) // last: a wake in between would be read, and those after it spared
			continue
		}
		c := e.conns[ev.Fd]
		if c == nil {
			continue
		}
		c.hungUp = ev.Events&(unix.EPOLLHUP|unix.EPOLLERR|unix.EPOLLRDHUP) != 0
		writable := ev.Events&unix.EPOLLOUT != 0
		if writable && c.sealed != nil {
			writable = c.sealed.writable()
		}
		evs = append(evs, Event{
			Owner:    c.owner,
			Readable: ev.Events&unix.EPOLLIN != 0 || c.hungUp,
			Writable: writable,
		})
	}
	return evs, nil
}

// epollWait waits in a call that the scheduler knows of. One that must not wait is a raw call, which
// spares the hand-over. So is a first look where threads work together: to sleep costs them a wake-up.
func (e *epoll) epollWait(timeout time.Duration) (int, error) {
	alone := e.crew != nil && !e.crew.busy()
	if timeout == 0 || !alone {
		n, _, errno := syscall.RawSyscall6(unix.SYS_EPOLL_PWAIT, uintptr(e.epfd),
			uintptr(unsafe.Pointer(&e.evs[0])), maxEvents, 0, 0, 0)
		if errno != 0 {
			return 0, errno
		}
		if n > 0 || timeout == 0 {
			return int(n), nil
		}
	}
	ms := -1
	if timeout > 0 {
		ms = int((timeout + time.Millisecond - 1) / time.Millisecond)
	}
	if alone {
		return unix.EpollWait(e.epfd, e.evs[:], ms)
	}
	return e.sleep(ms)
}

// sleep waits for others, too, who look at asleep once there is something from them.
func (e *epoll) sleep(ms int) (n int, err error) {
	e.asleep.Store(true)
	if e.mayRest() {
		start := int64(time.Since(e.began))
		e.dozes.Store(start)
		n, err = unix.EpollWait(e.epfd, e.evs[:], ms)
		e.dozes.Store(0)
		e.slept.Add(int64(time.Since(e.began)) - start)
	}
	e.asleep.Store(false)
	return n, err
}

// worked is for how long it has not slept.
func (e *epoll) worked() time.Duration {
	now, slept := int64(time.Since(e.began)), e.slept.Load()
	if since := e.dozes.Load(); since > 0 {
		slept += now - since
	}
	return time.Duration(now - slept)
}

// timerSlack is by how much the kernel may be late, instead of its usual 50 µs.
const timerSlack = time.Microsecond

// rest sleeps in a raw call, as a read is: it is over before the scheduler would have
// handed over. The slack is the thread's, and the loop moves to another now and then.
func (e *epoll) rest(d time.Duration) {
	if e.crew != nil {
		e.crew.publish()
	}
	if e.rests%64 == 0 {
		_, _, _ = syscall.RawSyscall(unix.SYS_PRCTL, unix.PR_SET_TIMERSLACK, uintptr(timerSlack), 0)
	}
	e.rests++
	t := unix.NsecToTimespec(int64(d))
	_, _, _ = syscall.RawSyscall(unix.SYS_NANOSLEEP, uintptr(unsafe.Pointer(&t)), 0, 0)
}

// Add makes nc a connection of the loop; its events carry owner. A plain socket's
// descriptor is duplicated and nc closed; anything else gets two goroutines. Only
// the loop's goroutine may call it.
func (p *Poller) Add(nc net.Conn, owner any) (Conn, error) {
	e, ok := p.w.(*epoll)
	if !ok {
		return p.addGoroutine(nc, owner), nil
	}
	plain, w := nc, (*Wire)(nil)
	secured, isTLS := nc.(*tls.Conn)
	if isTLS {
		if w, ok = secured.NetConn().(*Wire); !ok {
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
	s := &socket{native: c, crew: e.crew, fd: int32(c.fd)}
	if isTLS {
		s.native = newSealed(c, secured, w)
	}
	if err := e.crew.add(s, owner); err != nil {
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

// fdConn is a non-blocking socket. Its reads and writes are raw calls: they never
// wait, so the scheduler need not hear of them.
type fdConn struct {
	e             *epoll // that it has joined; or nil
	fd            int
	owner         any
	events        uint32
	sealed        *sealed // TLS above it; nil for most
	unix          bool
	hungUp        bool // says its last event
	remote, local string
}

func (c *fdConn) join(p *Poller, owner any) error {
	e := p.w.(*epoll)
	ev := unix.EpollEvent{Events: c.events, Fd: int32(c.fd)}
	if err := unix.EpollCtl(e.epfd, unix.EPOLL_CTL_ADD, c.fd, &ev); err != nil {
		return fmt.Errorf("epoll_ctl: %w", err)
	}
	for c.fd >= len(e.conns) {
		e.conns = append(e.conns, make([]*fdConn, max(64, c.fd+1-len(e.conns)))...)
	}
	e.conns[c.fd] = c
	e.joined++
	c.e, c.owner = e, owner
	return nil
}

func (c *fdConn) leave() {
	if c.e == nil {
		return
	}
	_ = unix.EpollCtl(c.e.epfd, unix.EPOLL_CTL_DEL, c.fd, nil)
	c.forgotten()
}

func (c *fdConn) forgotten() {
	if c.e != nil {
		c.e.conns[c.fd] = nil
		c.e.joined--
		c.e = nil
	}
}

func (c *fdConn) state() (owner any, write, paused bool) {
	return c.owner, c.events&unix.EPOLLOUT != 0, c.events&unix.EPOLLIN == 0
}

// atOnce is how many bytes one call of the system moves at most. Otherwise it goes on for as long as the
// other side does, and everybody waits.
const atOnce = 256 << 10

func (c *fdConn) Read(p []byte) (int, error) {
	if len(p) == 0 {
		return 0, ErrAgain
	}
	p = p[:min(len(p), atOnce)]
	// Not read, which takes a detour through the kernel's code for files.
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
	p = p[:min(len(p), atOnce)]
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

// PauseRead also stops the hang-up event, which would otherwise keep a wait from waiting.
func (c *fdConn) PauseRead(on bool) { c.set(unix.EPOLLIN|unix.EPOLLRDHUP, !on) }

// set changes the events waited for, when they differ.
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
	c.forgotten()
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
