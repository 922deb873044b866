package proxy_test

import (
	"bufio"
	"fmt"
	"io"
	"net"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/vedette-ha/vedette/internal/signals"
	"github.com/vedette-ha/vedette/proxy"
)

// connectMany opens n connections from a host, and returns those that could set their name.
func (s *proxiedSet) connectMany(host, name string, n int) (admitted []net.Conn) {
	from := *s
	from.host = s.network.Host(host)
	for range n {
		nc := from.send("CLIENT SETNAME " + name + "\r\n")
		if line, _ := bufio.NewReader(nc).ReadString('\n'); line == "+OK\r\n" {
			admitted = append(admitted, nc)
		}
		time.Sleep(time.Millisecond)
	}
	return admitted
}

func (s *proxiedSet) expectPong(conns []net.Conn) {
	s.t.Helper()
	for _, nc := range conns {
		_, _ = io.WriteString(nc, "PING\r\n")
		if line, err := bufio.NewReader(nc).ReadString('\n'); line != "+PONG\r\n" {
			s.t.Fatalf("PING: %q, %v", line, err)
		}
	}
}

func expectCulprit(t *testing.T, r *signals.Recorder, signal, host, name string) {
	t.Helper()
	for _, s := range r.Notable() {
		if s.Name == signal && strings.HasPrefix(s.Client, host+":") && s.ClientName == name {
			return
		}
	}
	t.Errorf("no signal %s names %s: %+v", signal, name, r.Notable())
}

func TestHostsShareTheClientLimit(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var recorder *signals.Recorder
		s := startProxiedSet(t, func(o *proxy.Options) {
			o.MaxClients, o.Threads = 40, 2
			o.Log, recorder = signals.Attach(o.Log)
		})
		leaked := s.connectMany("10.8.0.1", "leaky", 50)
		time.Sleep(2 * time.Second)
		expectCulprit(t, recorder, "client-connections", "10.8.0.1", "leaky")
		s.expectPong(leaked[:1]) // it is no longer the one that has been idle longest
		other := s.connectMany("10.8.0.2", "other", 10)
		if len(leaked) != 37 || len(other) != 10 {
			t.Errorf("the hosts got %d and %d connections", len(leaked), len(other))
		}
		s.expectPong(append(other, leaked[0]))
		s.expectHTTP("/metrics", 200, `port="main",reason="client_limit"} 7`)
	})
}

// Many small connections of one client are passed through before a larger one of another.
func TestMemoryLimitFallsOnTheHeaviestClient(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var recorder *signals.Recorder
		s := startProxiedSet(t, func(o *proxy.Options) {
			o.MaxMemory, o.Threads = 4<<20, 1
			o.Log, recorder = signals.Attach(o.Log)
		})
		queue := func(nc net.Conn, size int) {
			_, _ = fmt.Fprintf(nc, "MULTI\r\n*3\r\n$3\r\nSET\r\n$1\r\nk\r\n$%d\r\n%s\r\n", size, strings.Repeat("v", size))
			synctest.Wait()
		}
		bystander := s.connectMany("10.8.0.2", "bystander", 1)[0]
		queue(bystander, 240<<10)
		for _, nc := range s.connectMany("10.8.0.1", "culprit", 60) {
			queue(nc, 100<<10)
		}
		expectCulprit(t, recorder, "client-memory", "10.8.0.1", "culprit")
		s.Master().Kill() // a connection that is passed through does not survive this
		time.Sleep(20 * time.Second)
		_ = bystander.SetDeadline(time.Time{})
		const want = "+OK\r\n+QUEUED\r\n*1\r\n+OK\r\n"
		_, _ = io.WriteString(bystander, "EXEC\r\n")
		if got, err := io.ReadAll(io.LimitReader(bystander, int64(len(want)))); string(got) != want {
			t.Errorf("the bystander got %q, %v", got, err)
		}
	})
}
