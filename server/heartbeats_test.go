package server

import (
	"context"
	"fmt"
	"net"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/vedette-ha/vedette/internal/client"
	"github.com/vedette-ha/vedette/internal/heartbeat"
	"github.com/vedette-ha/vedette/internal/info"
	"github.com/vedette-ha/vedette/internal/testsupport/memnet"
	"github.com/vedette-ha/vedette/internal/testsupport/testca"
	"github.com/vedette-ha/vedette/server/config"
	"github.com/vedette-ha/vedette/server/persist/aof"
	"github.com/vedette-ha/vedette/server/persist/aof/frail"
)

// subscriber records what a heartbeat listener reports.
type subscriber struct {
	t       *testing.T
	mu      sync.Mutex
	reports []heartbeat.Report
}

func subscribe(t *testing.T, addr string, o client.Options) *subscriber {
	s := &subscriber{t: t}
	var running sync.WaitGroup
	t.Cleanup(running.Wait)
	running.Go(func() {
		heartbeat.Listener{Addr: addr, Options: o, Report: func(r heartbeat.Report) {
			s.mu.Lock()
			defer s.mu.Unlock()
			s.reports = append(s.reports, r)
		}}.Run(t.Context())
	})
	return s
}

func (n *testServer) subscribeAs(user, password string) *subscriber {
	return subscribe(n.t, n.addr, client.Options{Dial: n.dial, Username: user, Password: password})
}

func (s *subscriber) last() (r heartbeat.Report, count int) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if count = len(s.reports); count > 0 {
		r = s.reports[count-1]
	}
	return r, count
}

// steady waits for d of virtual time, checks that the heartbeats have never stopped, and returns the last.
func (s *subscriber) steady(d time.Duration) info.Beat {
	s.t.Helper()
	time.Sleep(d)
	synctest.Wait()
	r, _ := s.last()
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, r := range s.reports {
		if r.State != heartbeat.Alive {
			s.t.Fatalf("reported %+v", r)
		}
	}
	if time.Since(r.At) > heartbeat.Interval {
		s.t.Fatalf("the last of %d heartbeats: %+v", len(s.reports), r)
	}
	return r.Beat
}

// start sends a command without waiting for its reply.
func (n *testServer) start(line string) {
	if _, err := n.c.NetConn().Write([]byte(line + "\r\n")); err != nil {
		n.t.Fatal(err)
	}
}

func allowDebug(c *config.Config) { c.EnableDebugCommand = config.ActionYes }

func TestHeartbeatsIgnoreTheServersState(t *testing.T) {
	for _, commands := range []string{"CLIENT KILL TYPE normal", "CLIENT PAUSE 3000 ALL", "REPLICAOF 10.9.9.9 6379", "DEBUG SLEEP 3",
		"CONFIG SET replica-serve-stale-data no\r\nREPLICAOF 10.9.9.9 6379", "CONFIG SET timeout 1",
		"DEBUG POPULATE 300\r\nCONFIG SET key-load-delay 10000\r\nDEBUG RELOAD"} {
		inVirtualTime(t, func(t *testing.T, start starter) {
			n := start(t, allowDebug)
			n.want("ACL SETUSER proxy on >secret +ping +info", "OK")
			before := n.subscribeAs("proxy", "secret")
			if got, want := before.steady(time.Second).RunID, n.info("run_id"); got != want {
				t.Errorf("run ID %s, want %s", got, want)
			}
			n.start(commands)
			time.Sleep(time.Millisecond)
			during := n.subscribeAs("proxy", "secret")
			during.steady(100 * time.Millisecond)
			before.steady(4 * time.Second)
			during.steady(0)
		})
	}
}

func TestSilentPauseSuspendsHeartbeats(t *testing.T) {
	inVirtualTime(t, func(t *testing.T, start starter) {
		n := start(t, nil)
		s := n.subscribeAs("", "")
		s.steady(time.Second)
		n.want("CLIENT PAUSE 1500 SILENT", "OK")
		for _, want := range []heartbeat.State{heartbeat.Silent, heartbeat.Alive} {
			time.Sleep(time.Second)
			if r, _ := s.last(); r.State != want {
				t.Errorf("%+v, want state %v", r, want)
			}
		}
	})
}

func TestHeartbeatsNameALongCommand(t *testing.T) {
	inVirtualTime(t, func(t *testing.T, start starter) {
		n := start(t, allowDebug)
		s := n.subscribeAs("", "")
		s.steady(time.Second)
		n.start("DEBUG SLEEP 3")
		if b := s.steady(2 * time.Second); b.Command != "debug" || b.Busy != 2*time.Second || b.MayPause != b.Busy || b.DiskWait != 0 {
			t.Errorf("during the command: %+v", b)
		}
		if b := s.steady(2 * time.Second); b.Command != "" || b.Busy != 0 {
			t.Errorf("after the command: %+v", b)
		}
	})
}

// Subscribers learn of work on a large value before the next regular heartbeat, and only while it lasts.
func TestHeartbeatsAnnounceLargeValues(t *testing.T) {
	const size = 16 << 20
	for lines, want := range map[string]bool{"EXISTS V": true, fmt.Sprint("SETRANGE k ", size, " a"): true, "SETRANGE k 2000000 a": false} {
		inVirtualTime(t, func(t *testing.T, start starter) {
			n := start(t, nil)
			s, w := n.subscribeAs("", ""), n.newWireClient()
			s.steady(time.Second + time.Millisecond)
			w.send(string(encodeLines(lines, make([]byte, size))))
			w.line()
			if b := s.steady(0); (b.MayPause >= 500*time.Millisecond) != want {
				t.Errorf("%s: %+v", lines, b)
			}
			if b := s.steady(1500 * time.Millisecond); b.MayPause != 0 {
				t.Errorf("after %s: %+v", lines, b)
			}
		})
	}
}

// Clients that connect during a stall are screened. They must not notice.
func TestScreeningPreservesClients(t *testing.T) {
	inVirtualTime(t, func(t *testing.T, start starter) {
		n := start(t, allowDebug)
		n.start("DEBUG SLEEP 1")
		const request = "AUTH default x\r\nECHO 1\r\nCLIENT ID\r\n"
		var clients []*testServer
		for split := range len(request) {
			time.Sleep(10 * time.Millisecond)
			clients = append(clients, n.newClient())
			_, _ = clients[split].c.NetConn().Write([]byte(request[:split]))
		}
		time.Sleep(time.Second)
		for split, c := range clients {
			_, _ = c.c.NetConn().Write([]byte(request[split:]))
			for _, want := range []string{"OK", "1", fmt.Sprint(split + 2)} {
				if v, err := c.c.Receive(t.Context()); v.Text() != want {
					t.Fatalf("split at %d: %q, %v; want %s", split, v.Text(), err, want)
				}
			}
		}
	})
}

func TestHeartbeatsNeedPermission(t *testing.T) {
	for _, stalled := range []bool{false, true} {
		for rules, want := range map[string]heartbeat.State{
			"on >secret +ping +info": heartbeat.Alive, "on >secret +ping +psync": heartbeat.Alive, "on >secret +ping": heartbeat.Denied,
			"on >secret +info": heartbeat.Denied, "on >other +@all": heartbeat.Denied, "off >secret +@all": heartbeat.Denied,
		} {
			inVirtualTime(t, func(t *testing.T, start starter) {
				n := start(t, allowDebug)
				n.want("ACL SETUSER u "+rules, "OK")
				if n.want("CONFIG SET requirepass admin", "OK"); stalled {
					n.start("DEBUG SLEEP 1")
				}
				synctest.Wait()
				s, anonymous := n.subscribeAs("u", "secret"), n.subscribeAs("", "")
				time.Sleep(2 * time.Second)
				if r, count := s.last(); r.State != want || want == heartbeat.Denied && count > 1 {
					t.Errorf("%s, stalled %v: %d reports, the last %+v", rules, stalled, count, r)
				}
				if r, count := anonymous.last(); r.State != heartbeat.Denied || count > 1 {
					t.Errorf("without a login, stalled %v: %d reports, the last %+v", stalled, count, r)
				}
			})
		}
	}
}

func TestHeartbeatsEndWithThePermission(t *testing.T) {
	for _, change := range []string{"ACL DELUSER u", "ACL SETUSER u off", "ACL SETUSER u -info"} {
		inVirtualTime(t, func(t *testing.T, start starter) {
			n := start(t, nil)
			n.want("ACL SETUSER u on >secret +ping +info", "OK")
			s := n.subscribeAs("u", "secret")
			s.steady(time.Second)
			n.do(change)
			time.Sleep(time.Second)
			if r, _ := s.last(); r.State != heartbeat.Denied {
				t.Errorf("after %s: %+v", change, r)
			}
		})
	}
}

func TestSubscriptionsAreBounded(t *testing.T) {
	inVirtualTime(t, func(t *testing.T, start starter) {
		n := start(t, nil)
		n.want("ACL SETUSER sentinel on >secret +ping +info", "OK")
		accepted := 0
		for accepted < 1000 && strings.HasPrefix(n.newClient().do("PING "+heartbeat.Request), "run_id=") {
			accepted++
		}
		if accepted != 500 {
			t.Errorf("one user has %d subscriptions", accepted)
		}
		n.subscribeAs("sentinel", "secret").steady(heartbeat.AbandonedAfter + time.Second)
		n.subscribeAs("", "").steady(time.Second)            // the others have acknowledged nothing
		n.want("PING "+heartbeat.Request, heartbeat.Request) // not this session's first command
	})
}

// After any command but AUTH, the request is an ordinary PING, however that command ended. A subscription
// would send the earlier replies without waiting for replicas, or lose them.
func TestOnlyAuthMayPrecedeASubscription(t *testing.T) {
	const request = "PING " + heartbeat.Request + "\r\n"
	for _, before := range []string{"NOSUCH", "SET k v\r\nNOSUCH", "SET k v\r\nAUTH", "MULTI\r\nDISCARD\r\nNOSUCH", "GET large\r\nNOSUCH"} {
		inVirtualTime(t, func(t *testing.T, start starter) {
			n := start(t, nil)
			n.want("SETRANGE large 20000000 x", "20000001")
			w := n.newWireClient()
			w.send(before + "\r\n")
			time.Sleep(time.Second)
			w.send(request)
			time.Sleep(time.Second)
			for line := ""; !strings.HasPrefix(line, "-ERR"); {
				line = w.line()
			}
			w.expect(fmt.Sprintf("$%d\r\n%s\r\n", len(heartbeat.Request), heartbeat.Request))
		})
	}
}

func TestRedisHasNoHeartbeats(t *testing.T) {
	n := startRedis(t)
	s := n.subscribeAs("", "")
	eventually(t, "Redis is recognized", func() bool { r, _ := s.last(); return r.State == heartbeat.Unsupported })
	if got := n.info("total_error_replies"); got != "0" {
		t.Errorf("%s error replies", got)
	}
}

// A socket leaves the event loop or an I/O thread, with or without TLS.
func TestHeartbeatsOnSockets(t *testing.T) {
	ca := testca.New(t)
	ctx, cancel := context.WithTimeout(t.Context(), testTimeout)
	defer cancel()
	for _, threads := range []int{1, 3} {
		cfg := config.New()
		cfg.IOThreads, cfg.EnableDebugCommand = threads, config.ActionYes
		_, port := startOnPort(t, cfg)
		n := connectNode(t, fmt.Sprint("127.0.0.1:", port))
		tlsPort := n.enableTLS(ca, "server")
		for _, stall := range []string{"0", "0.2"} {
			n.start("DEBUG SLEEP " + stall)
			plain, secured := n.newClient().c, dialTLS(t, ca, tlsPort)
			subscribers, ordinary := []*client.Conn{plain, secured}, &testServer{t: t, c: dialTLS(t, ca, tlsPort)}
			for _, c := range subscribers {
				_, _ = c.NetConn().Write([]byte("AUTH default any\r\nPING " + heartbeat.Request + "\r\n"))
			}
			ordinary.want("ECHO 1", "1")
			for _, want := range []string{"OK", "run_id=", "run_id="} {
				for _, c := range subscribers {
					if v, err := c.Receive(ctx); !strings.HasPrefix(v.Text(), want) {
						t.Fatalf("%d threads, stall %s: %q, %v; want %s", threads, stall, v.Text(), err, want)
					}
				}
			}
		}
	}
}

// hangingDisk blocks writes or fsyncs while hung is set.
type hangingDisk struct {
	aof.FS
	op   string
	hung *atomic.Bool
}

type hangingFile struct {
	aof.File
	hangingDisk hangingDisk
}

func (d hangingDisk) OpenFile(name string, flag int) (aof.File, error) {
	f, err := d.FS.OpenFile(name, flag)
	if err != nil {
		return nil, err
	}
	return hangingFile{f, d}, nil
}

func (d hangingDisk) wait(op string) {
	for op == d.op && d.hung.Load() {
		time.Sleep(10 * time.Millisecond)
	}
}

func (f hangingFile) Sync() error { f.hangingDisk.wait("fsync"); return f.File.Sync() }

func (f hangingFile) Write(p []byte) (int, error) {
	f.hangingDisk.wait("write")
	return f.File.Write(p)
}

// startOnDisk starts a server with an AOF on the given disk.
func startOnDisk(t *testing.T, disk aof.FS, fsync string) *testServer {
	network := memnet.New(1)
	ln, err := network.Host("10.0.1.1").Listen(":6379")
	if err != nil {
		t.Fatal(err)
	}
	n := serve(t, Options{Listeners: []net.Listener{ln}, Virtual: true}, network.Host("10.0.0.1").Dial,
		func(c *config.Config) { allowDebug(c); c.AppendOnly, c.Dir = true, simulatedDir }, func(s *Server) { s.aof.Disk = disk })
	time.Sleep(time.Second)
	n.want("CONFIG SET appendfsync "+fsync, "OK")
	return n
}

// A hung disk shows whether it blocks the event loop or a goroutine.
func TestHeartbeatsReportAHungDisk(t *testing.T) {
	for _, c := range []struct {
		op, fsync string
		warmUp    int // enough fast fsyncs move them to the event loop
	}{{"fsync", "always", 0}, {"fsync", "always", 20}, {"write", "always", 0}, {"write", "always", 20}, {"write", "everysec", 0}} {
		synctest.Test(t, func(t *testing.T) {
			disk := hangingDisk{frail.New(simulatedDir), c.op, new(atomic.Bool)}
			n := startOnDisk(t, disk, c.fsync)
			for range c.warmUp {
				n.want("SET k v", "OK")
			}
			disk.hung.Store(true)
			defer disk.hung.Store(false)
			n.start("SET k v")
			synctest.Wait()
			s := n.subscribeAs("", "")
			if b := s.steady(2 * time.Second); b.DiskWait < 1800*time.Millisecond || b.WriteFault != info.WriteDiskHung || b.Command != "" {
				t.Errorf("%+v: %+v", c, b)
			}
			disk.hung.Store(false)
			if b := s.steady(time.Second); b.DiskWait != 0 || b.WriteFault != info.WriteOK {
				t.Errorf("%+v, recovered: %+v", c, b)
			}
		})
	}
}

func TestLongCommandIsNoDiskWait(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		disk := slowDisk{frail.New(simulatedDir), new(atomic.Int64)}
		n := startOnDisk(t, disk, "always")
		s := n.subscribeAs("", "")
		disk.delay.Store(int64(20 * time.Millisecond))
		n.start("SET k v")
		time.Sleep(time.Millisecond)
		n.newClient().start("SET k w\r\nDEBUG SLEEP 3")
		for range 40 {
			if b := s.steady(heartbeat.Interval); b.DiskWait > 20*time.Millisecond {
				t.Fatalf("%+v", b)
			}
		}
	})
}

func TestHeartbeatsReportAFullDisk(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		disk := frail.New(simulatedDir)
		disk.Room = 10_000
		n := startOnDisk(t, disk, "everysec")
		n.start("SETRANGE k 0 " + strings.Repeat("x", 20_000))
		if b := n.subscribeAs("", "").steady(time.Second); b.WriteFault != info.WriteDiskFull {
			t.Errorf("%+v", b)
		}
		n.newClient().want("CONFIG SET appendonly no", "OK")
	})
}
