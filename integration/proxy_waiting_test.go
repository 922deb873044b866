package integration

import (
	"bytes"
	"fmt"
	"io"
	"net"
	"os"
	"regexp"
	"strings"
	"testing"
	"time"
)

// These tests need real sockets or Redis servers. Package proxy tests the rest in virtual time.

// newProxiedSet starts a master, a replica, three sentinels and a proxy.
func newProxiedSet(t *testing.T, program string) (*replicaSet, proxyProcess) {
	t.Helper()
	s := newSet(t, program, program)
	s.addSentinels(vedette, 3)
	return s, s.addProxy()
}

func (x proxyProcess) awaitMetric(line string) {
	x.t.Helper()
	eventually(x.t, func() error {
		if !regexp.MustCompile("(?m)" + line + "$").MatchString(x.get("/metrics")) {
			return fmt.Errorf("no metric matches %s; disconnects: %s", line, x.disconnects())
		}
		return nil
	})
}

// A client that closes while the proxy has stopped reading from it has nothing executed, even if the close
// is stuck behind input in its own kernel. A client that waits has everything executed.
func TestProxyNoticesACloseBehindUnreadInput(t *testing.T) {
	t.Parallel()
	s, x := newProxiedSet(t, vedette)
	equal(t, dial(t, s.sentinels[0]).do("SENTINEL", "PAUSE", setName).text, "OK")
	s.data[0].Kill()
	send := func(key string, size int) net.Conn {
		// Just under 1 KB, so that the kernel's chunks end within requests. A loaded machine can delay a
		// chunk, and the proxy takes a pause between two requests for the end of the input.
		request := "RPUSH " + key + " " + strings.Repeat("v", 1011) + "\r\n"
		c, input := dial(t, x.process).c, bytes.Repeat([]byte(request), size>>10)
		must(t, c.SetDeadline(time.Now().Add(2*time.Second)))
		_, _ = c.Write(input) // it times out once the buffers are full
		return c
	}
	send("a", 150<<10).Close()
	x.awaitMetric(`reason="abandoned"} 1`)
	send("b", 16<<20).Close()
	patient := send("c", 256<<10)
	equal(t, dial(t, s.sentinels[0]).do("SENTINEL", "RESUME", setName).text, "OK")
	must(t, patient.SetDeadline(time.Now().Add(waitTimeout)))
	_, err := io.WriteString(patient, "EXISTS a b\r\nQUIT\r\n")
	must(t, err)
	replies, err := io.ReadAll(patient)
	if want := ":256\r\n:0\r\n+OK\r\n"; err != nil || !bytes.HasSuffix(replies, []byte(want)) {
		t.Errorf("the replies end with %q (%v), want %q", replies[max(len(replies)-50, 0):], err, want)
	}
	x.awaitMetric(`reason="abandoned"} 2`)
	equal(t, dial(t, x.process).do("EXISTS", "a", "b").text, "0")
}

// Clients that connect for each request, however they end the connection, get their replies and use up
// none of the proxy's source ports.
func TestProxyWithAConnectionPerRequest(t *testing.T) {
	t.Parallel()
	for _, program := range []string{vedette, need(t, "redis-server")} {
		s, x := newProxiedSet(t, program)
		// Columns: sl local_address rem_address st, where 06 is TIME_WAIT.
		pattern := regexp.MustCompile(fmt.Sprintf(`:[0-9A-F]{4} [0-9A-F]{8}:%04X 06 `, s.data[0].Port))
		portsInTimeWait := func() int {
			table, err := os.ReadFile("/proc/net/tcp")
			must(t, err)
			return len(pattern.FindAll(table, -1))
		}
		const connections = 400
		before := portsInTimeWait()
		for i := range connections {
			c := dial(t, x.process)
			if c.send("INCR", "n"); i%4 == 0 {
				must(t, c.c.(*net.TCPConn).CloseWrite()) // as nc -N does
			}
			equal(t, readOrEOF(c).text, fmt.Sprint(i+1))
			switch i % 4 {
			case 1:
				c.do("QUIT")
			case 2:
				c.send("BLPOP", "never", "0")
			}
			c.c.Close()
		}
		x.awaitMetric(`connected_clients\{.*\} 0`)
		if n := portsInTimeWait() - before; n > connections/5 { // the sentinels leave some
			t.Errorf("%s: %d connections have left %d source ports in TIME_WAIT", program, connections, n)
		}
	}
}

// Clients of Redis servers see neither the MISCONF of a master that is about to be replaced, nor the
// NOREPLICAS of its successor. Without a failover, they get those errors.
func TestProxyHidesTheErrorsOfAFailover(t *testing.T) {
	t.Parallel()
	s, x := newProxiedSet(t, need(t, "redis-server"))
	c, master, successor := dial(t, x.process), dial(t, s.data[0]), dial(t, s.data[1])
	equal(t, c.do("INCR", "n").text, "1")
	master.do("CONFIG", "SET", "min-replicas-to-write", "5")
	equal(t, strings.Fields(c.do("INCR", "n").raw)[0], "-NOREPLICAS")

	successor.do("CONFIG", "SET", "min-replicas-to-write", "5")
	master.do("CONFIG", "SET", "min-replicas-to-write", "0", "save", "3600 1")
	breakDir(s.data[0])
	master.do("BGSAVE")
	eventually(t, func() error {
		if r := master.do("PING"); !strings.HasPrefix(r.raw, "-MISCONF") {
			return fmt.Errorf("PING: %s", r.raw)
		}
		return nil
	})
	tx := dial(t, x.process)
	for _, command := range [][]string{{"MULTI"}, {"INCR", "m"}, {"EXEC"}} {
		tx.send(command...)
	}
	c.send("INCR", "n")
	c.send("GET", "n")
	eventually(t, func() error {
		if stats, err := query(s.data[1], "INFO", "errorstats"); !strings.Contains(stats.text, "NOREPLICAS") {
			return fmt.Errorf("the successor has refused no write (%v)", err)
		}
		return nil
	})
	equal(t, dial(t, s.data[1]).do("CONFIG", "SET", "min-replicas-to-write", "0").text, "OK")
	equal(t, readOrEOF(c).raw+readOrEOF(c).raw, ":2\r\n$1\r\n2\r\n")
	equal(t, readOrEOF(tx).raw+readOrEOF(tx).raw+readOrEOF(tx).raw, "+OK\r\n+QUEUED\r\n*1\r\n:1\r\n")
	equal(t, x.disconnects(), "")
}
