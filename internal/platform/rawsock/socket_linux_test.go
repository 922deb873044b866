//go:build !race

package rawsock

import (
	"bytes"
	"errors"
	"io"
	"math/rand/v2"
	"net"
	"os"
	"strings"
	"syscall"
	"testing"
	"time"

	"golang.org/x/sys/unix"
)

// socketPair returns a socket and the other end of its loopback connection.
func socketPair(t *testing.T) (*socket, *net.TCPConn) {
	ln, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer ln.Close()
	conn, err := net.Dial("tcp", ln.Addr().String())
	if err != nil {
		t.Fatal(err)
	}
	peer, err := ln.Accept()
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { conn.Close(); peer.Close() })
	return Wrap(conn).(*socket), peer.(*net.TCPConn)
}

// A write that exceeds the kernel's buffer is completed, while the socket also reads.
func TestSocketTransfersEverything(t *testing.T) {
	s, peer := socketPair(t)
	sent := make([]byte, 1<<20)
	_, _ = rand.NewChaCha8([32]byte{}).Read(sent)
	_ = s.SetWriteBuffer(64 << 10)
	go func() { _, _ = io.Copy(peer, peer); peer.Close() }()
	go func() { _, _ = s.Write(sent); _ = s.CloseWrite() }()
	if got, err := io.ReadAll(s); err != nil || !bytes.Equal(got, sent) {
		t.Errorf("%d of %d bytes: %v", len(got), len(sent), err)
	}
}

// Faults are classified by the same errors as those of a net.TCPConn.
func TestSocketErrors(t *testing.T) {
	for want, cause := range map[error]func(s *socket, peer *net.TCPConn){
		io.EOF:                 func(_ *socket, peer *net.TCPConn) { peer.Close() },
		syscall.ECONNRESET:     func(_ *socket, peer *net.TCPConn) { _ = peer.SetLinger(0); peer.Close() },
		os.ErrDeadlineExceeded: func(s *socket, _ *net.TCPConn) { _ = s.SetReadDeadline(time.Now()) },
		net.ErrClosed:          func(s *socket, _ *net.TCPConn) { s.Close() },
	} {
		s, peer := socketPair(t)
		go cause(s, peer)
		if n, err := s.Read(make([]byte, 1)); n != 0 || !errors.Is(err, want) || want != io.EOF && !strings.HasPrefix(err.Error(), "read tcp ") {
			t.Errorf("Read = %d, %v, want %v", n, err, want)
		}
	}
}

func TestDeferredReads(t *testing.T) {
	s, peer := socketPair(t)
	DeferReads(s)
	buf := make([]byte, 8)
	expired := func() { _ = s.SetReadDeadline(time.Unix(1, 0)) }
	_, _ = peer.Write([]byte("a"))
	expired()
	for n := 0; n == 0; { // until the byte has arrived
		n, _ = s.Read(buf)
	}
	if n, err := s.Read(buf); n != 0 || !errors.Is(err, os.ErrDeadlineExceeded) {
		t.Errorf("without input: %d bytes, %v", n, err)
	}

	_, _ = peer.Write([]byte("b"))
	_ = s.raw.Control(func(fd uintptr) {
		if n, _ := unix.Poll([]unix.PollFd{{Fd: int32(fd), Events: unix.POLLIN}}, 10); n > 0 {
			t.Error("one byte would wake the reader")
		}
	})
	_ = s.SetReadDeadline(time.Time{})
	peer.Close()
	if rest, err := io.ReadAll(s); string(rest) != "b" || err != nil {
		t.Errorf("after the close: %q, %v", rest, err)
	}
}
