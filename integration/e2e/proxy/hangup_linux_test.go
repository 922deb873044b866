package proxy

import (
	"fmt"
	"io"
	"net"
	"path/filepath"
	"regexp"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/vedette-ha/vedette/integration/internal/harness"
)

// eachSocket starts a proxy, and calls f with a way to get a connection in use on its TCP port and its Unix socket.
func eachSocket(t *testing.T, s *harness.Set, f func(x harness.Proxy, dial func() *harness.Client), args ...string) {
	path := filepath.Join(t.TempDir(), "s")
	x := s.AddProxy(append(args, "--unixsocket", path)...)
	for network, addr := range map[string]string{"tcp": x.Addr(), "unix": path} {
		t.Log(network, args)
		f(x, func() *harness.Client {
			nc, err := net.Dial(network, addr)
			harness.Must(t, err)
			t.Cleanup(func() { nc.Close() })
			c := harness.NewClient(t, nc)
			c.Do("PING")
			return c
		})
	}
}

// blockedClient excludes the sentinels, which have names.
var blockedClient = regexp.MustCompile(` name= .* flags=\w*b`)

func awaitBlocked(t *testing.T, server *harness.Client, n int) {
	t.Helper()
	harness.Eventually(t, func() error {
		if got := len(blockedClient.FindAllString(server.Do("CLIENT", "LIST").Text, -1)); got != n {
			return fmt.Errorf("%d clients are blocked, want %d", got, n)
		}
		return nil
	})
}

// A server drops a postponed write when its client leaves, also through the proxy.
func TestCloseReachesAPausedServer(t *testing.T) {
	harness.Parallel(t)
	for _, program := range []string{harness.Vedette, harness.Need(t, "redis-server")} {
		s := harness.StartSet(t, harness.Plain, harness.Servers(program, program))
		harness.MustOK(t, s.Sentinels[0].Addr(), "SENTINEL", "PAUSE", harness.MasterName)
		server := harness.Dial(t, s.Servers[0])
		check := func(_ harness.Proxy, dial func() *harness.Client) {
			var clients []*harness.Client
			inputs := []string{"INCR n\r\n", "MULTI\r\nINCR n\r\nEXEC\r\n", "INCR n\r\nQUIT\r\n", "EVAL \"redis.call('INCR','n')\" 0\r\n", strings.Repeat("INCR n\r\n", 5000)}
			for range 2 * len(inputs) {
				clients = append(clients, dial())
			}
			server.Do("CLIENT", "PAUSE", "600000", "WRITE")
			for i, c := range clients {
				_, err := io.WriteString(c.Conn, inputs[i/2])
				harness.Must(t, err)
				awaitBlocked(t, server, 1)
				time.Sleep(time.Duration(i%2) * 70 * time.Millisecond) // the client's timeout
				c.Conn.Close()
				awaitBlocked(t, server, 0)
			}
			server.Do("CLIENT", "UNPAUSE")
			harness.Equal(t, dial().Do("EXISTS", "n").Text, "0")
		}
		if eachSocket(t, s, check); program == harness.Vedette {
			eachSocket(t, s, check, "--no-tunnels")
		}
	}
}

// After a stall, the proxy drops the write of a client that has left, and serves one that has only half-closed.
func TestStalledProxyChecksConnectionsInUse(t *testing.T) {
	harness.Parallel(t)
	s := harness.StartSet(t, harness.Plain)
	harness.MustOK(t, s.Sentinels[0].Addr(), "SENTINEL", "PAUSE", harness.MasterName)
	abandoned := 0
	eachSocket(t, s, func(x harness.Proxy, dial func() *harness.Client) {
		hasty, patient, reading, quitting := dial(), dial(), dial(), dial()
		x.Freeze()
		quitting.Send("quit")
		quitting.Conn.Close()
		hasty.Send("SET", "k", "old")
		hasty.Conn.Close()
		if tcp, ok := reading.Conn.(*net.TCPConn); ok { // the request and the FIN then arrive together, however busy the host is
			raw, err := tcp.SyscallConn()
			harness.Must(t, err)
			harness.Must(t, raw.Control(func(fd uintptr) { _ = syscall.SetsockoptInt(int(fd), syscall.IPPROTO_TCP, syscall.TCP_CORK, 1) }))
		}
		reading.Send("SET", "other", "v")
		halfClose(t, reading.Conn)
		patient.Send("SET", "k", "old")
		time.Sleep(400 * time.Millisecond) // the client's timeout
		patient.Conn.Close()
		harness.MustOK(t, s.Servers[0].Addr(), "SET", "k", "new")
		x.Signal(syscall.SIGCONT)
		harness.Equal(t, harness.ReadOrEOF(reading).Text, "OK")
		harness.Equal(t, dial().Do("GET", "k").Text, "new")
		abandoned += 2
		x.AwaitMetric(fmt.Sprint(`reason="abandoned"} `, abandoned))
	})
}
