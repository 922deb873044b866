package vedettetest

import (
	"context"
	"fmt"
	"net"
	"os"
	"syscall"

	"golang.org/x/sys/unix"
)

// port reserves a TCP port on 127.0.0.1 with a bound, non-listening socket. While the node is down,
// connections are refused and the OS does not reassign the port.
type port struct {
	number int
	socket int
}

func reserve() (*port, error) {
	socket, err := unix.Socket(unix.AF_INET, unix.SOCK_STREAM, 0)
	if err != nil {
		return nil, os.NewSyscallError("socket", err)
	}
	unix.CloseOnExec(socket)
	p := &port{socket: socket}
	err = unix.SetsockoptInt(socket, unix.SOL_SOCKET, unix.SO_REUSEPORT, 1)
	if err == nil {
		err = unix.Bind(socket, &unix.SockaddrInet4{Addr: [4]byte{127, 0, 0, 1}})
	}
	var at unix.Sockaddr
	if err == nil {
		at, err = unix.Getsockname(socket)
	}
	if err != nil {
		p.free()
		return nil, fmt.Errorf("reserve a port: %w", err)
	}
	p.number = at.(*unix.SockaddrInet4).Port
	return p, nil
}

func (p *port) listen() (net.Listener, error) {
	share := func(_, _ string, c syscall.RawConn) (err error) {
		if e := c.Control(func(fd uintptr) {
			err = unix.SetsockoptInt(int(fd), unix.SOL_SOCKET, unix.SO_REUSEPORT, 1)
		}); e != nil {
			return e
		}
		return err
	}
	return (&net.ListenConfig{Control: share}).Listen(context.Background(), "tcp", fmt.Sprintf("127.0.0.1:%d", p.number))
}

func (p *port) free() { unix.Close(p.socket) }
