package proxy

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"regexp"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/vedette-ha/vedette/integration/internal/harness"
)

// These tests need real sockets or Redis servers. Package proxy tests the rest in virtual time.

// newProxiedSet starts a master, a replica, three sentinels and a proxy.
func newProxiedSet(t *testing.T, program string) (*harness.Set, harness.Proxy) {
	t.Helper()
	s := harness.StartSet(t, harness.Plain, harness.Servers(program, program))
	return s, s.AddProxy()
}

// A client that closes while the proxy has stopped reading from it has nothing executed, even if the close
// is stuck behind input in its own kernel. A client that waits has everything executed.
func TestProxyNoticesACloseBehindUnreadInput(t *testing.T) {
	harness.Parallel(t)
	s, x := newProxiedSet(t, harness.Vedette)
	harness.Equal(t, harness.Dial(t, s.Sentinels[0]).Do("SENTINEL", "PAUSE", harness.MasterName).Text, "OK")
	s.Servers[0].Kill()
	send := func(key string, size int) net.Conn {
		// Just under 1 KB, so that the kernel's chunks end within requests. A loaded machine can delay a
		// chunk, and the proxy takes a pause between two requests for the end of the input.
		request := "RPUSH " + key + " " + strings.Repeat("v", 1011) + "\r\n"
		c, input := harness.Dial(t, x.Process).Conn, bytes.Repeat([]byte(request), size>>10)
		// Not a limit: the write must block.
		harness.Must(t, c.SetDeadline(time.Now().Add(2*time.Second)))
		_, _ = c.Write(input) // it times out once the buffers are full
		return c
	}
	send("a", 150<<10).Close()
	x.AwaitMetric(`reason="abandoned"} 1`)
	send("b", 16<<20).Close()
	patient := send("c", 256<<10)
	harness.Equal(t, harness.Dial(t, s.Sentinels[0]).Do("SENTINEL", "RESUME", harness.MasterName).Text, "OK")
	harness.Must(t, patient.SetDeadline(time.Now().Add(harness.WaitTimeout)))
	_, err := io.WriteString(patient, "EXISTS a b\r\nQUIT\r\n")
	harness.Must(t, err)
	replies, err := io.ReadAll(patient)
	if want := ":256\r\n:0\r\n+OK\r\n"; err != nil || !bytes.HasSuffix(replies, []byte(want)) {
		t.Errorf("the replies end with %q (%v), want %q", replies[max(len(replies)-50, 0):], err, want)
	}
	x.AwaitMetric(`reason="abandoned"} 2`)
	harness.Equal(t, harness.Dial(t, x.Process).Do("EXISTS", "a", "b").Text, "0")
}

// A proxy that stalls finds a request and the close of the client that gave up on it at the same time. It
// still tells that from a half-close.
func TestStalledProxyDropsAbandonedRequests(t *testing.T) {
	harness.Parallel(t)
	_, x := newProxiedSet(t, harness.Vedette)
	harness.Equal(t, harness.Dial(t, x.Process).Do("SET", "warm", "up").Text, "OK")
	x.Freeze()
	send := func(request string) *net.TCPConn {
		nc, err := net.Dial("tcp", x.Addr())
		harness.Must(t, err)
		t.Cleanup(func() { nc.Close() })
		_, err = io.WriteString(nc, request)
		harness.Must(t, err)
		return nc.(*net.TCPConn)
	}
	closed, reset := send("INCR closed\r\n"), send("INCR reset\r\n")
	time.Sleep(200 * time.Millisecond) // the clients' timeout
	harness.Must(t, errors.Join(closed.Close(), reset.SetLinger(0), reset.Close()))
	x.Signal(syscall.SIGCONT)
	x.AwaitMetric(`reason="abandoned"} 2`)
	harness.Equal(t, harness.Dial(t, x.Process).Do("EXISTS", "closed", "reset").Text, "0")
}

// Clients that connect for each request, however they end the connection, get their replies and use up
// none of the proxy's source ports.
func TestProxyWithAConnectionPerRequest(t *testing.T) {
	harness.Parallel(t)
	for _, program := range []string{harness.Vedette, harness.Need(t, "redis-server")} {
		s, x := newProxiedSet(t, program)
		for _, sentinel := range s.Sentinels {
			sentinel.Kill() // their connections would count too, and more of them the longer the test takes
		}
		// Columns: sl local_address rem_address st, where 06 is TIME_WAIT.
		pattern := regexp.MustCompile(fmt.Sprintf(`:[0-9A-F]{4} [0-9A-F]{8}:%04X 06 `, s.Servers[0].Port))
		portsInTimeWait := func() int {
			table, err := os.ReadFile("/proc/net/tcp")
			harness.Must(t, err)
			return len(pattern.FindAll(table, -1))
		}
		const connections = 400
		before := portsInTimeWait()
		for i := range connections {
			c := harness.Dial(t, x.Process)
			if c.Send("INCR", "n"); i%4 == 0 {
				harness.Must(t, c.Conn.(*net.TCPConn).CloseWrite()) // as nc -N does
			}
			harness.Equal(t, harness.ReadOrEOF(c).Text, fmt.Sprint(i+1))
			switch i % 4 {
			case 1:
				c.Do("QUIT")
			case 2:
				c.Send("BLPOP", "never", "0")
			}
			c.Conn.Close()
		}
		x.AwaitMetric(`connected_clients\{.*\} 0`)
		if n := portsInTimeWait() - before; n > connections/5 {
			t.Errorf("%s: %d connections have left %d source ports in TIME_WAIT", program, connections, n)
		}
	}
}

// Clients of Redis servers see neither the MISCONF of a master that is about to be replaced, nor the
// NOREPLICAS of its successor. Without a failover, they get those errors.
func TestProxyHidesTheErrorsOfAFailover(t *testing.T) {
	harness.Parallel(t)
	s, x := newProxiedSet(t, harness.Need(t, "redis-server"))
	c, master, successor := harness.Dial(t, x.Process), harness.Dial(t, s.Servers[0]), harness.Dial(t, s.Servers[1])
	harness.Equal(t, c.Do("INCR", "n").Text, "1")
	master.Do("CONFIG", "SET", "min-replicas-to-write", "5")
	harness.Equal(t, strings.Fields(c.Do("INCR", "n").Raw)[0], "-NOREPLICAS")

	successor.Do("CONFIG", "SET", "min-replicas-to-write", "5")
	master.Do("CONFIG", "SET", "min-replicas-to-write", "0", "save", "3600 1")
	harness.BreakDir(s.Servers[0])
	master.Do("BGSAVE")
	harness.Eventually(t, func() error {
		if r := master.Do("PING"); !strings.HasPrefix(r.Raw, "-MISCONF") {
			return fmt.Errorf("PING: %s", r.Raw)
		}
		return nil
	})
	tx := harness.Dial(t, x.Process)
	for _, command := range [][]string{{"MULTI"}, {"INCR", "m"}, {"EXEC"}} {
		tx.Send(command...)
	}
	c.Send("INCR", "n")
	c.Send("GET", "n")
	harness.Eventually(t, func() error {
		if stats, err := harness.Query(s.Servers[1], "INFO", "errorstats"); !strings.Contains(stats.Text, "NOREPLICAS") {
			return fmt.Errorf("the successor has refused no write (%v)", err)
		}
		return nil
	})
	harness.Equal(t, harness.Dial(t, s.Servers[1]).Do("CONFIG", "SET", "min-replicas-to-write", "0").Text, "OK")
	harness.Equal(t, harness.ReadOrEOF(c).Raw+harness.ReadOrEOF(c).Raw, ":2\r\n$1\r\n2\r\n")
	harness.Equal(t, harness.ReadOrEOF(tx).Raw+harness.ReadOrEOF(tx).Raw+harness.ReadOrEOF(tx).Raw, "+OK\r\n+QUEUED\r\n*1\r\n:1\r\n")
	harness.Equal(t, x.Disconnects(), "")
}
