package tlsconfig

import (
	"net"
	"syscall"
	"time"

	"golang.org/x/sys/unix"
)

// recordHandshake is the first byte of a TLS ClientHello record. No command starts with it.
const recordHandshake = 0x16

// sniffTimeout is how long SniffTLS waits for the first byte. A TLS client sends it immediately, so an
// idle client is assumed to use plaintext.
const sniffTimeout = 3 * time.Second

// SniffTLS peeks at the first byte of nc and reports whether it starts a TLS handshake. This lets one
// port accept both TLS and plaintext, so nodes stay connected during a rolling switch to or from TLS.
func SniffTLS(nc net.Conn) bool {
	sc, ok := nc.(syscall.Conn)
	if !ok {
		return false
	}
	raw, err := sc.SyscallConn()
	if err != nil || nc.SetReadDeadline(time.Now().Add(sniffTimeout)) != nil {
		return false
	}
	var b [1]byte
	_ = raw.Read(func(fd uintptr) bool {
		_, _, err := unix.Recvfrom(int(fd), b[:], unix.MSG_PEEK|unix.MSG_DONTWAIT)
		return err != unix.EAGAIN && err != unix.EINTR
	})
	_ = nc.SetReadDeadline(time.Time{})
	return b[0] == recordHandshake
}
