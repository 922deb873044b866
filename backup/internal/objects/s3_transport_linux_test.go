package objects

import (
	"net"
	"testing"
	"time"

	"golang.org/x/sys/unix"
)

// A real socket has a small send buffer. TestS3SlowTransferContinues shows that an upload then survives a slow link.
func TestS3SocketsLimitUnsentBytes(t *testing.T) {
	t.Parallel()
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	must(t, err)
	defer listener.Close()
	conn, err := newTransport(nil, time.Minute).base.DialContext(t.Context(), "tcp", listener.Addr().String())
	must(t, err)
	defer conn.Close()
	socket, err := conn.(*net.TCPConn).SyscallConn()
	must(t, err)
	must(t, socket.Control(func(fd uintptr) {
		limit, err := unix.GetsockoptInt(int(fd), unix.IPPROTO_TCP, unix.TCP_NOTSENT_LOWAT)
		if err != nil || limit != maxUnsentBytes {
			t.Errorf("TCP_NOTSENT_LOWAT = %d, %v; want %d", limit, err, maxUnsentBytes)
		}
	}))
}
