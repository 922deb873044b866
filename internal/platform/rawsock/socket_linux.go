//go:build !race

package rawsock

import (
	"errors"
	"io"
	"net"
	"os"
	"syscall"
	"unsafe"

	"golang.org/x/sys/unix"
)

// socket is a TCP connection that uses raw system calls.
type socket struct {
	*net.TCPConn
	raw     syscall.RawConn
	in, out transfer
	defers  bool // see DeferReads
}

// transfer is the system call in progress in one direction.
type transfer struct {
	trap  uintptr
	flags uintptr
	buf   []byte
	n     int
	errno syscall.Errno
	try   func(fd uintptr) bool // the method call, bound once to avoid an allocation
}

// Wrap returns a connection that allows one reader and one writer at a time, or conn if it is not plain TCP.
func Wrap(conn net.Conn) net.Conn {
	tcp, ok := conn.(*net.TCPConn)
	if !ok {
		return conn
	}
	raw, err := tcp.SyscallConn()
	if err != nil {
		return conn
	}
	s := &socket{TCPConn: tcp, raw: raw, in: transfer{trap: unix.SYS_RECVFROM}, out: transfer{trap: unix.SYS_SENDTO, flags: unix.MSG_NOSIGNAL}}
	s.in.try, s.out.try = s.in.call, s.out.call
	return s
}

// deferredBytes is how much input wakes a reader that defers its reads.
const deferredBytes = 1024

// DeferReads keeps small input from waking the reader of conn, or of the socket below it. Read then returns such
// input at its deadline, instead of an error. The end of the connection still wakes the reader immediately.
func DeferReads(conn net.Conn) {
	switch c := conn.(type) {
	case *socket:
		_ = c.raw.Control(func(fd uintptr) { // Read reports a closed connection
			c.defers = unix.SetsockoptInt(int(fd), unix.SOL_SOCKET, unix.SO_RCVLOWAT, deferredBytes) == nil
		})
	case interface{ NetConn() net.Conn }:
		DeferReads(c.NetConn())
	}
}

// readDeferred takes the input that has arrived without waking the reader. If there is none, it returns timeout.
func (s *socket) readDeferred(p []byte, timeout error) (int, error) {
	return s.transfer("read", &s.in, func(try func(uintptr) bool) error {
		ready := false
		if err := s.raw.Control(func(fd uintptr) { ready = try(fd) }); err != nil || ready {
			return err
		}
		return timeout
	}, p)
}

// NetConn returns the underlying connection, like tls.Conn.NetConn.
func (s *socket) NetConn() net.Conn { return s.TCPConn }

// call returns false if the socket is not ready.
func (t *transfer) call(fd uintptr) bool {
	for {
		n, _, errno := unix.RawSyscall6(t.trap, fd, uintptr(unsafe.Pointer(&t.buf[0])), uintptr(len(t.buf)), t.flags, 0, 0)
		if t.n, t.errno = int(n), errno; errno != unix.EINTR {
			return errno != unix.EAGAIN
		}
	}
}

// transfer moves part of p, which must not be empty, once the socket is ready.
func (s *socket) transfer(op string, t *transfer, await func(func(uintptr) bool) error, p []byte) (int, error) {
	t.buf = p
	err := await(t.try)
	if t.buf = nil; err != nil {
		if failed, ok := errors.AsType[*net.OpError](err); ok {
			failed.Op = op
		}
		return 0, err
	}
	if t.errno != 0 {
		return 0, &net.OpError{Op: op, Net: "tcp", Source: s.LocalAddr(), Addr: s.RemoteAddr(), Err: os.NewSyscallError(op, t.errno)}
	}
	return t.n, nil
}

func (s *socket) Read(p []byte) (int, error) {
	if len(p) == 0 {
		return 0, nil
	}
	n, err := s.transfer("read", &s.in, s.raw.Read, p)
	if s.defers && errors.Is(err, os.ErrDeadlineExceeded) {
		n, err = s.readDeferred(p, err)
	}
	if n == 0 && err == nil {
		err = io.EOF
	}
	return n, err
}

func (s *socket) Write(p []byte) (written int, err error) {
	for n := 0; written < len(p) && err == nil; written += n {
		n, err = s.transfer("write", &s.out, s.raw.Write, p[written:])
	}
	return written, err
}
