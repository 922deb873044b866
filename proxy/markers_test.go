package proxy_test

import (
	"context"
	"encoding/json"
	"fmt"
	"net"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/rs/zerolog"

	"github.com/vedette-ha/vedette/internal/client"
	"github.com/vedette-ha/vedette/internal/info"
	"github.com/vedette-ha/vedette/internal/proxymsg"
	"github.com/vedette-ha/vedette/internal/resp"
	"github.com/vedette-ha/vedette/internal/testsupport/hang"
	"github.com/vedette-ha/vedette/internal/testsupport/redistest"
	"github.com/vedette-ha/vedette/proxy"
)

// redisSet is three Redis servers behind a proxy. The test plays their sentinel.
type redisSet struct {
	t         *testing.T
	servers   []string
	addr      string // of the proxy
	opts      proxy.Options
	stopProxy func()
	// silenced is the number of the proxy's connections to replicas, counted from the first, that drop their input.
	dialed, silenced atomic.Int64

	mu        sync.Mutex // guards what the sentinel reports and hears
	down      bool
	master    string
	runID     string
	epoch     uint64
	members   []string
	heartbeat proxymsg.Heartbeat
}

func startRedisSet(t *testing.T, tune func(*redisSet, *proxy.Options)) *redisSet {
	s := &redisSet{t: t, epoch: 1}
	for range 3 {
		s.servers = append(s.servers, redistest.Start(t, "--repl-diskless-sync-delay", "0"))
	}
	s.members = s.servers
	s.promote(0)
	sentinel, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { sentinel.Close() })
	s.opts = proxy.Options{Master: "m", Sentinels: []string{sentinel.Addr().String()}, Bind: []string{"127.0.0.1"}, Port: redistest.FreePort(t),
		Threads: 2, Timeout: hang.Timeout, Log: zerolog.Nop()}
	s.addr = "127.0.0.1:" + strconv.Itoa(s.opts.Port)
	if tune != nil {
		tune(s, &s.opts)
	}
	go redistest.Serve(sentinel, s.reply)
	s.startProxy()
	return s
}

func (s *redisSet) startProxy() {
	ctx, cancel := context.WithCancel(s.t.Context())
	ready, markReady := context.WithCancel(ctx)
	o, stopped := s.opts, make(chan struct{})
	o.Ready = markReady
	go func() {
		defer close(stopped)
		defer cancel()
		if err := proxy.New(o).Run(ctx); err != nil {
			s.t.Error(err)
		}
	}()
	s.stopProxy = func() { cancel(); <-stopped }
	s.t.Cleanup(s.stopProxy)
	<-ready.Done()
}

func (s *redisSet) reply(args []string) string {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.down {
		return "-ERR down\r\n"
	}
	list := func(items ...string) string { return string(resp.AppendCommandString(nil, items...)) }
	host, port, _ := net.SplitHostPort(s.master)
	switch strings.ToUpper(strings.Join(args[:min(2, len(args))], " ")) {
	case "SENTINEL MASTER":
		return list("name", "m", "ip", host, "port", port, "config-epoch", fmt.Sprint(s.epoch), "no-loss-reads", "local",
			proxymsg.FieldMembers, strings.Join(s.members, ","))
	case "SENTINEL GET-MASTER-ADDR-BY-NAME":
		return list(host, port)
	case "SENTINEL SENTINELS", "SENTINEL SLAVES":
		return "*0\r\n"
	case "SENTINEL REPLICAS":
		replicas := "*2\r\n"
		for _, addr := range s.servers {
			if host, port, _ := net.SplitHostPort(addr); addr != s.master && !strings.HasSuffix(s.master, ":"+port) {
				replicas += list("ip", host, "port", port)
			}
		}
		return replicas
	case "SENTINEL PROXY":
		s.heartbeat = proxymsg.Heartbeat{}
		_ = json.Unmarshal([]byte(args[3]), &s.heartbeat) // the tests check its fields
		order, _ := json.Marshal(proxymsg.DrainOrder{RunID: s.runID, RunEpoch: s.epoch})
		return fmt.Sprintf("$%d\r\n%s\r\n", len(order), order)
	}
	return "+OK\r\n"
}

func (s *redisSet) report(change func()) {
	s.mu.Lock()
	defer s.mu.Unlock()
	change()
}

func (s *redisSet) awaitHeartbeat(what string, ok func(h *proxymsg.Heartbeat) bool) {
	s.t.Helper()
	redistest.Eventually(s.t, what, func() (done bool) {
		s.report(func() { done = ok(&s.heartbeat) })
		return done
	})
}

func (s *redisSet) dial(addr string) *client.Conn {
	c, err := client.Dial(s.t.Context(), "tcp", addr, client.Options{})
	if err != nil {
		s.t.Fatal(err)
	}
	s.t.Cleanup(func() { c.Close() })
	return c
}

// do runs a command directly on server i.
func (s *redisSet) do(i int, line string) string {
	c := s.dial(s.servers[i])
	defer c.Close()
	return redistest.Ask(s.t, c.Do, line)
}

func (s *redisSet) await(i int, line, part string) {
	s.t.Helper()
	redistest.Eventually(s.t, line+" returns "+part, func() bool { return strings.Contains(s.do(i, line), part) })
}

func (s *redisSet) follow(i, master int) {
	s.do(i, "REPLICAOF "+strings.Replace(s.servers[master], ":", " ", 1))
	s.await(i, "INFO replication", "master_link_status:up")
}

func (s *redisSet) park(servers ...int) {
	for _, i := range servers {
		s.do(i, "REPLICAOF 127.0.0.1 0")
	}
}

func (s *redisSet) promote(master int) {
	s.do(master, "REPLICAOF NO ONE")
	for i := range s.servers {
		if i != master {
			s.follow(i, master)
		}
	}
	v, _ := s.dial(s.servers[master]).Do(s.t.Context(), "INFO", "server")
	s.report(func() { s.master, s.runID, s.epoch = s.servers[master], info.Map(v.Text())["run_id"], s.epoch+1 })
}

// start sends a command through the proxy. The channel gets its reply, or the error.
func (s *redisSet) start(c *client.Conn, args ...any) <-chan string {
	result := make(chan string, 1)
	go func() {
		ctx, cancel := context.WithTimeout(context.Background(), hang.Timeout)
		defer cancel()
		if v, err := c.Do(ctx, args...); err != nil {
			result <- "error: " + client.Reason(err)
		} else {
			result <- redistest.InOneLine(v)
		}
	}()
	return result
}

func (s *redisSet) want(result <-chan string, part string) {
	s.t.Helper()
	if got := <-result; !strings.Contains(got, part) || strings.HasPrefix(got, "error") != strings.HasPrefix(part, "error") {
		s.t.Fatalf("got %s, want %s", got, part)
	}
}

// A write that only the master has is not acknowledged, even if the master is also subscribed to under another name.
func TestUnreplicatedWriteIsNotAcknowledged(t *testing.T) {
	s := startRedisSet(t, func(s *redisSet, _ *proxy.Options) {
		s.master = strings.Replace(s.master, "127.0.0.1", "localhost", 1)
	})
	writer, idle := s.dial(s.addr), s.dial(s.addr)
	s.want(s.start(writer, "INCR", "n"), "1")
	s.want(s.start(idle, "INCR", "n"), "2")
	s.await(1, "GET n", "2")
	s.park(1, 2)
	lost := s.start(writer, "INCR", "n")
	s.await(0, "GET n", "3")
	s.promote(1)
	s.want(lost, "error")
	s.want(s.start(idle, "INCR", "n"), "3")
}

// The proxy passes the client's close on to the master, which then closes its end while the reply is still held.
func TestClientGivesUpOnAHeldReply(t *testing.T) {
	s := startRedisSet(t, func(*redisSet, *proxy.Options) {})
	impatient, other := s.dial(s.addr), s.dial(s.addr)
	s.want(s.start(impatient, "INCR", "n"), "1")
	s.want(s.start(other, "INCR", "n"), "2")
	s.want(s.start(impatient, "CLIENT", "SETNAME", "impatient"), "OK")
	s.park(1, 2)
	held := s.start(impatient, "INCR", "n")
	s.await(0, "GET n", "3")
	before := s.do(0, "INFO commandstats")
	redistest.Eventually(t, "the marker is repeated", func() bool { return publishCalls(s.do(0, "INFO commandstats")) >= publishCalls(before)+3 })
	impatient.Close()
	s.want(held, "error")
	redistest.Eventually(t, "the master loses the connection", func() bool { return !strings.Contains(s.do(0, "CLIENT LIST"), "impatient") })
	s.follow(1, 0)
	s.want(s.start(other, "INCR", "n"), "4")
}

// publishCalls returns the count of PUBLISH in INFO commandstats.
func publishCalls(stats string) int64 {
	_, rest, _ := strings.Cut(stats, "cmdstat_publish:calls=")
	calls, _, _ := strings.Cut(rest, ",")
	return info.Int(calls, 0)
}

// A full sync brings the write, but not its marker.
func TestWriteIsConfirmedAfterAFullSync(t *testing.T) {
	s := startRedisSet(t, nil)
	c := s.dial(s.addr)
	s.want(s.start(c, "INCR", "n"), "1")
	s.park(1, 2)
	held := s.start(c, "INCR", "n")
	s.await(0, "GET n", "2")
	s.do(2, "REPLICAOF NO ONE")
	s.do(2, "SET diverged yes")
	s.follow(2, 0)
	s.want(held, "2")
}

// silentConn drops its input once the set has silenced it.
type silentConn struct {
	net.Conn
	set    *redisSet
	number int64
}

func (c *silentConn) Read(p []byte) (int, error) {
	for {
		if n, err := c.Conn.Read(p); err != nil || c.number > c.set.silenced.Load() {
			return n, err
		}
	}
}

func TestSubscriptionsAreReplaced(t *testing.T) {
	s := startRedisSet(t, func(s *redisSet, o *proxy.Options) {
		o.DialServer = func(ctx context.Context, network, addr string) (net.Conn, error) {
			nc, err := new(net.Dialer).DialContext(ctx, network, addr)
			if err != nil || addr == s.servers[0] {
				return nc, err
			}
			return &silentConn{nc, s, s.dialed.Add(1)}, nil
		}
	})
	c := s.dial(s.addr)
	s.want(s.start(c, "INCR", "n"), "1")
	s.do(1, "CLIENT KILL TYPE pubsub")
	s.do(2, "CLIENT KILL TYPE pubsub")
	s.want(s.start(c, "INCR", "n"), "2")
	s.silenced.Store(s.dialed.Load())
	s.want(s.start(c, "INCR", "n"), "3")
}

// The proxy reports that it cannot subscribe before the mode is enabled, and then sends no write until it can.
func TestProxyUserWithoutMarkerPermission(t *testing.T) {
	s := startRedisSet(t, func(s *redisSet, o *proxy.Options) {
		for i := range s.servers {
			s.do(i, "ACL SETUSER proxy on >pw +info +ping")
			s.do(i, "ACL SETUSER default -info")
		}
		o.ServerUser, o.ServerPassword = "proxy", "pw"
		s.members = nil
	})
	c := s.dial(s.addr)
	s.want(s.start(c, "INCR", "n"), "1")
	denied := func(mode string) func(*proxymsg.Heartbeat) bool {
		return func(h *proxymsg.Heartbeat) bool {
			return h.Markers == mode && strings.Contains(h.MarkerFault, "+subscribe &__vedette__:*")
		}
	}
	s.awaitHeartbeat("the fault is reported in advance", denied(proxymsg.MarkersOff))
	s.report(func() { s.members = s.servers })
	s.awaitHeartbeat("the fault is reported", denied(proxymsg.MarkersOn))
	held := s.start(c, "INCR", "n")
	s.want(s.start(s.dial(s.addr), "GET", "n"), "1")
	for i := range s.servers {
		s.do(i, "ACL SETUSER proxy +subscribe &__vedette__:*")
	}
	s.want(held, "2")
	s.awaitHeartbeat("the fault ends", func(h *proxymsg.Heartbeat) bool { return h.MarkerFault == "" })

	s.park(1, 2)
	held = s.start(c, "INCR", "n")
	s.await(0, "GET n", "3")
	s.report(func() { s.members = nil })
	s.want(held, "3")
}

// With asynchronous replication too, a process other than the confirmed one gets no request.
func TestUnconfirmedRedisMasterIsNotUsed(t *testing.T) {
	for name, rules := range map[string]string{"the client's INFO": "+info", "the proxy's INFO": "-info"} {
		t.Run(name, func(t *testing.T) {
			var actual string
			s := startRedisSet(t, func(s *redisSet, _ *proxy.Options) {
				s.do(0, "ACL SETUSER app on >pw ~* +@all "+rules)
				actual, s.runID, s.members = s.runID, "the previous process", nil
			})
			c := s.dial(s.addr)
			s.want(s.start(c, "AUTH", "app", "pw"), "OK")
			held := s.start(c, "SET", "lock", "mine")
			redistest.Eventually(t, "the proxy has reconnected many times", func() bool {
				v, _ := s.dial(s.servers[0]).Do(t.Context(), "INFO", "commandstats")
				calls, _, _ := strings.Cut(strings.TrimPrefix(info.Map(v.Text())["cmdstat_hello"], "calls="), ",")
				return info.Int(calls, 0) > 10 || len(held) > 0
			})
			if got := s.do(0, "DBSIZE"); got != "0" {
				t.Fatalf("the server has %s keys", got)
			}
			s.report(func() { s.runID = actual })
			s.want(held, "OK")
		})
	}
}
