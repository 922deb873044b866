package server

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/rs/zerolog"

	"github.com/vedette-ha/vedette/internal/resp"
	"github.com/vedette-ha/vedette/internal/testsupport/memnet"
	"github.com/vedette-ha/vedette/server/config"
)

// virtualServer is a server running in virtual time, with one client connection.
type virtualServer struct {
	network *memnet.Network
	t       *testing.T
	s       *Server
	host    *memnet.Host // the host that clients dial from
	conn    net.Conn
	br      *bufio.Reader
	dir     string
	log     *strings.Builder
	stop    context.CancelCauseFunc
	done    chan error
}

// startVirtual starts a server on an in-memory network, in virtual time.
func startVirtual(t *testing.T, change func(*config.Config)) *virtualServer {
	t.Helper()
	network := memnet.New(1)
	ln, err := network.Host("10.0.0.1").Listen(":6379")
	if err != nil {
		t.Fatal(err)
	}
	cfg := config.New()
	cfg.Dir, cfg.ProtectedMode, cfg.SavePoints, cfg.ReplDisklessSyncDelay = t.TempDir(), false, nil, 0
	change(cfg)
	v := &virtualServer{t: t, network: network, host: network.Host("10.0.0.2"), dir: cfg.Dir, log: &strings.Builder{}, done: make(chan error, 1)}
	s, err := New(Options{Config: cfg, Log: zerolog.New(zerolog.SyncWriter(v.log)), Listeners: []net.Listener{ln}, Virtual: true,
		Dial: network.Host("10.0.0.1").Dial})
	if err != nil {
		t.Fatal(err)
	}
	ctx, stop := context.WithCancelCause(context.Background())
	v.s, v.stop = s, stop
	go func() { v.done <- s.Run(ctx) }()
	v.conn, v.br = v.dial()
	return v
}

func (v *virtualServer) dial() (net.Conn, *bufio.Reader) {
	v.t.Helper()
	conn, err := v.host.Dial(v.t.Context(), "tcp", "10.0.0.1:6379")
	if err != nil {
		v.t.Fatal(err)
	}
	v.t.Cleanup(func() { conn.Close() })
	return conn, bufio.NewReader(conn)
}

// want sends a command and expects a reply of one line.
func (v *virtualServer) want(line, want string) {
	v.t.Helper()
	fmt.Fprintf(v.conn, "%s\r\n", line)
	got, err := v.br.ReadString('\n')
	if got = strings.TrimSuffix(got, "\r\n"); err != nil || got != want {
		v.t.Errorf("%s: %q, %v; want %q", line, got, err, want)
	}
}

// waitExit waits for Run to return.
func (v *virtualServer) waitExit() {
	v.t.Helper()
	if err := <-v.done; err != nil {
		v.t.Error(err)
	}
}

func (v *virtualServer) savedAt() time.Time {
	info, err := os.Stat(filepath.Join(v.dir, "dump.rdb"))
	if err != nil {
		return time.Time{}
	}
	return info.ModTime()
}

// A save point triggers once both its change count and its time are reached. A failed save is retried
// after five seconds.
func TestSavePoints(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		v := startVirtual(t, func(c *config.Config) {
			c.SavePoints = []config.SavePoint{{Seconds: 100, Changes: 2}, {Seconds: 1000, Changes: 1}}
		})
		v.want("SET a 1", "+OK")
		time.Sleep(200 * time.Second)
		if !v.savedAt().IsZero() {
			t.Fatal("one change was saved after 200 s")
		}
		v.want("SET b 1", "+OK")
		time.Sleep(time.Second)
		synctest.Wait()
		if got := contentsOf(t, filepath.Join(v.dir, "dump.rdb")); len(got) != 2 {
			t.Errorf("saved %v", got)
		}
		path := filepath.Join(v.dir, "dump.rdb")
		v.want("SET c 1", "+OK")
		time.Sleep(999 * time.Second)
		if got := contentsOf(t, path); len(got) != 2 {
			t.Error("saved too early")
		}
		if err := errors.Join(os.Remove(path), os.Mkdir(path, 0o755)); err != nil {
			t.Fatal(err)
		}
		time.Sleep(4 * time.Second) // the save fails
		v.want("SET d 1", "-"+resp.ErrBGSave.Error())
		if err := os.Remove(path); err != nil {
			t.Fatal(err)
		}
		time.Sleep(4 * time.Second) // the save is retried
		synctest.Wait()
		v.want("SET d 1", "+OK")
		v.stop(nil)
		v.waitExit()
		if got := contentsOf(t, path); len(got) != 4 { // written at shutdown
			t.Errorf("saved %v", got)
		}
	})
}

// laggingReplica connects a fake replica that reads the whole stream but acknowledges only when ack is
// called.
func (v *virtualServer) laggingReplica() (ack func(offset int)) {
	conn, br := v.dial()
	fmt.Fprint(conn, "REPLCONF capa eof\r\n")
	if line, err := br.ReadString('\n'); line != "+OK\r\n" {
		v.t.Fatalf("REPLCONF: %q, %v", line, err)
	}
	fmt.Fprint(conn, "PSYNC ? -1\r\n")
	go func() {
		for {
			if _, err := br.ReadByte(); err != nil {
				return
			}
		}
	}()
	time.Sleep(time.Second)
	ack = func(offset int) { fmt.Fprintf(conn, "REPLCONF ACK %d\r\n", offset) }
	ack(0)
	time.Sleep(time.Second)
	return ack
}

func (v *virtualServer) expectRunningAfter(d time.Duration) {
	v.t.Helper()
	time.Sleep(d)
	select {
	case err := <-v.done:
		v.t.Fatalf("the server exited early: %v\n%s", err, v.log)
	default:
	}
}

// SHUTDOWN pauses writes and waits until a lagging replica catches up or shutdown-timeout expires.
func TestShutdownWaitsForReplicas(t *testing.T) {
	tests := []struct {
		name string
		then func(v *virtualServer, ack func(int))
		took time.Duration // upper bound
		log  string
	}{
		{"acknowledged", func(v *virtualServer, ack func(int)) { ack(1 << 20) }, time.Second, "1 of 1 replicas are in sync"},
		{"timed out", func(*virtualServer, func(int)) {}, 11 * time.Second, "0 of 1 replicas are in sync"},
	}
	for _, tt := range tests {
		t.Run(tt.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				v := startVirtual(t, func(*config.Config) {})
				ack := v.laggingReplica()
				v.want("SET a 1", "+OK")
				fmt.Fprint(v.conn, "SHUTDOWN\r\n")
				writer, replies := v.dial()
				v.expectRunningAfter(time.Second)
				fmt.Fprint(writer, "SET b 2\r\n")
				v.expectRunningAfter(time.Second)
				start := time.Now()
				tt.then(v, ack)
				v.waitExit()
				if took := time.Since(start); took > tt.took {
					t.Errorf("took %v", took)
				}
				if line, err := replies.ReadString('\n'); err == nil {
					t.Errorf("a write during the shutdown got the reply %q", line)
				}
				if !strings.Contains(v.log.String(), tt.log) {
					t.Errorf("the log does not contain %q:\n%s", tt.log, v.log)
				}
			})
		})
	}
}

func TestShutdownAbort(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		v := startVirtual(t, func(*config.Config) {})
		v.laggingReplica()
		v.want("SET a 1", "+OK")
		waiting, replies := v.dial()
		fmt.Fprint(waiting, "SHUTDOWN\r\n")
		v.expectRunningAfter(time.Second)
		v.want("SHUTDOWN ABORT", "+OK")
		if line, err := replies.ReadString('\n'); line != "-ERR Errors trying to SHUTDOWN. Check logs.\r\n" {
			t.Errorf("SHUTDOWN = %q, %v", line, err)
		}
		v.want("SET b 1", "+OK")
		v.want("SHUTDOWN ABORT", "-ERR No shutdown in progress.")
		fmt.Fprint(v.conn, "SHUTDOWN NOW\r\n")
		start := time.Now()
		v.waitExit()
		if took := time.Since(start); took > 0 {
			t.Errorf("SHUTDOWN NOW waited %v", took)
		}
	})
}

// signalCause is a context cancellation cause that simulates a signal.
type signalCause syscall.Signal

func (r signalCause) Error() string            { return "a signal" }
func (r signalCause) Received() syscall.Signal { return syscall.Signal(r) }

// Shutdown on a signal honors shutdown-on-sigterm and shutdown-on-sigint.
func TestShutdownBySignal(t *testing.T) {
	tests := []struct {
		sig   syscall.Signal
		saves bool
	}{{syscall.SIGTERM, false}, {syscall.SIGINT, true}}
	for _, tt := range tests {
		t.Run(tt.sig.String(), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				v := startVirtual(t, func(c *config.Config) {
					c.ShutdownOnSIGTERM, c.ShutdownOnSIGINT = config.ShutdownNoSave, config.ShutdownSave|config.ShutdownNow
					c.SavePoints = []config.SavePoint{{Seconds: 3600, Changes: 1}}
				})
				v.want("SET a 1", "+OK")
				v.stop(signalCause(tt.sig))
				v.waitExit()
				if saved := !v.savedAt().IsZero(); saved != tt.saves {
					t.Errorf("saved: %v", saved)
				}
			})
		})
	}
}

// repeatedSignalCause simulates a SIGTERM that further signals may follow.
type repeatedSignalCause struct {
	signals  chan syscall.Signal
	canceled atomic.Int32
}

func (*repeatedSignalCause) Error() string                  { return "a signal" }
func (*repeatedSignalCause) Received() syscall.Signal       { return syscall.SIGTERM }
func (r *repeatedSignalCause) Again() <-chan syscall.Signal { return r.signals }
func (r *repeatedSignalCause) WentOn()                      { r.canceled.Add(1) }

// After SHUTDOWN ABORT, another signal starts a new shutdown.
func TestShutdownBySecondSignal(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		v := startVirtual(t, func(c *config.Config) { c.ShutdownOnSIGTERM = 0 })
		v.laggingReplica()
		v.want("SET a 1", "+OK")
		again := &repeatedSignalCause{signals: make(chan syscall.Signal, 1)}
		v.stop(again)
		v.expectRunningAfter(time.Second)
		v.want("SHUTDOWN ABORT", "+OK")
		v.expectRunningAfter(time.Second)
		v.want("SET b 1", "+OK")
		again.signals <- syscall.SIGINT
		v.expectRunningAfter(time.Second)
		v.want("SHUTDOWN ABORT", "+OK") // proves that a shutdown was in progress
		if n := again.canceled.Load(); n != 2 {
			t.Errorf("WentOn was called %d times, want 2", n)
		}
		again.signals <- syscall.SIGTERM
		v.waitExit()
	})
}
