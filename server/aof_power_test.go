package server

import (
	"bufio"
	"context"
	"fmt"
	"math/rand/v2"
	"net"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/rs/zerolog"

	"github.com/vedette-ha/vedette/internal/testsupport/memnet"
	"github.com/vedette-ha/vedette/server/appendonly"
	"github.com/vedette-ha/vedette/server/config"
	"github.com/vedette-ha/vedette/server/persist/aof"
	"github.com/vedette-ha/vedette/server/persist/aof/frail"
)

// simulatedDir is the data directory on a simulated disk. Marker and RDB files bypass that disk, so the
// directory must be impossible to create, even for root. Otherwise tests would share those files.
const simulatedDir = "/proc/vedette-test"

// crashServer is a server in virtual time whose AOF is on a simulated disk that can lose power.
type crashServer struct {
	t    *testing.T
	srv  *Server
	disk aof.FS
	host *memnet.Host
	log  *strings.Builder
	stop context.CancelFunc
	done chan struct{}
}

func startCrashServer(t *testing.T, disk aof.FS, change func(*config.Config)) *crashServer {
	t.Helper()
	network := memnet.New(1)
	ln, err := network.Host("10.0.0.1").Listen(":6379")
	if err != nil {
		t.Fatal(err)
	}
	cfg := config.New()
	cfg.Dir, cfg.ProtectedMode, cfg.SavePoints, cfg.AppendOnly = simulatedDir, false, nil, true
	change(cfg)
	f := &crashServer{t: t, disk: disk, host: network.Host("10.0.0.2"), log: &strings.Builder{}, done: make(chan struct{})}
	s, err := New(Options{Config: cfg, Log: zerolog.New(zerolog.SyncWriter(f.log)), Listeners: []net.Listener{ln}, Virtual: true})
	if err != nil {
		t.Fatal(err)
	}
	f.srv, s.aof.Disk = s, disk
	ctx, stop := context.WithCancel(context.Background())
	f.stop = stop
	go func() {
		defer close(f.done)
		_ = s.Run(ctx) // fails after a simulated power loss
	}()
	t.Cleanup(f.shutdown)
	for c := f.dial(); ; time.Sleep(time.Millisecond) {
		if got, err := c.do("PING"); err != nil || got == "+PONG" {
			c.conn.Close()
			return f
		}
	}
}

// shutdown stops the server, ignoring disk errors.
func (f *crashServer) shutdown() {
	f.stop()
	<-f.done
}

// crashClient is a client that records which of its writes were acknowledged.
type crashClient struct {
	conn    net.Conn
	br      *bufio.Reader
	acked   int
	ackedAt []time.Time // ackedAt[i] is when write i+1 was acknowledged
}

func (f *crashServer) dial() *crashClient {
	f.t.Helper()
	conn, err := f.host.Dial(context.Background(), "tcp", "10.0.0.1:6379")
	if err != nil {
		f.t.Fatalf("%v\n%s", err, f.log)
	}
	f.t.Cleanup(func() { conn.Close() })
	return &crashClient{conn: conn, br: bufio.NewReader(conn)}
}

// do sends a command and returns the first line of the reply.
func (c *crashClient) do(line string) (string, error) {
	if _, err := fmt.Fprintf(c.conn, "%s\r\n", line); err != nil {
		return "", err
	}
	got, err := c.br.ReadString('\n')
	return strings.TrimSuffix(got, "\r\n"), err
}

// pushSequence pushes consecutive numbers until a write fails.
func (c *crashClient) pushSequence(from int) {
	c.acked = from
	for {
		got, err := c.do("RPUSH numbers " + strconv.Itoa(c.acked+1))
		if err != nil || got != ":"+strconv.Itoa(c.acked+1) {
			return
		}
		c.acked++
		c.ackedAt = append(c.ackedAt, time.Now())
		time.Sleep(10 * time.Millisecond)
	}
}

// A power loss loses no acknowledged write with appendfsync always, and at most one second of writes
// with everysec. With any policy, the server starts and has a prefix of the writes.
func TestPowerLoss(t *testing.T) {
	for seed := range uint64(25) {
		synctest.Test(t, func(t *testing.T) {
			r := rand.New(rand.NewPCG(seed, 7))
			disk, durable := frail.New(simulatedDir), 0
			for run := range 4 {
				policy := []config.AppendFsync{config.FsyncAlways, config.FsyncEverySec, config.FsyncNo}[r.IntN(3)]
				f := startCrashServer(t, disk, func(c *config.Config) {
					c.AppendFsync, c.AutoAOFRewriteMinSize, c.AOFUseRDBPreamble = policy, 2000<<(20*r.IntN(2)), r.IntN(2) == 0
				})
				c := f.dial()
				got, err := c.do("LLEN numbers")
				n, _ := strconv.Atoi(strings.TrimPrefix(got, ":"))
				if err != nil || n < durable {
					t.Fatalf("seed %d, run %d: LLEN = %q, %v; want at least %d\n%s", seed, run, got, err, durable, f.log)
				}
				if last, _ := c.do("LINDEX numbers -1"); n > 0 && last != "$"+strconv.Itoa(len(strconv.Itoa(n))) {
					t.Fatalf("seed %d, run %d: the last of %d elements is %s", seed, run, n, last)
				} else if n > 0 {
					_, _ = c.br.ReadString('\n')
				}
				var writing sync.WaitGroup
				writing.Go(func() { c.pushSequence(n) })
				time.Sleep(time.Duration(r.IntN(4000)) * time.Millisecond)
				synctest.Wait()
				now := time.Now()
				disk = disk.CutPower(r)
				durable = c.acked
				if policy == config.FsyncEverySec {
					for durable > n && now.Sub(c.ackedAt[durable-n-1]) <= time.Second {
						durable--
					}
				}
				if policy == config.FsyncNo { // any prefix of this run's writes may remain
					durable = n
				}
				f.shutdown()
				writing.Wait()
			}
		})
	}
}

// With appendfsync everysec, Hasten forces an fsync without waiting for the next second.
func TestExpeditedFsync(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		disk := frail.New(simulatedDir)
		f := startCrashServer(t, disk, func(c *config.Config) { c.AppendFsync = config.FsyncEverySec })
		c := f.dial()
		for i := range 30 {
			if got, err := c.do("RPUSH numbers x"); err != nil || got != ":"+strconv.Itoa(i+1) {
				t.Fatal(got, err)
			}
			if err := f.srv.loop.Do(func() error { f.srv.aof.Hasten(f.srv.repl.Stream().Offset()); return nil }); err != nil {
				t.Fatal(err)
			}
			time.Sleep(20 * time.Millisecond)
		}
		disk = disk.CutPower(rand.New(rand.NewPCG(1, 7)))
		f.shutdown()
		if got, err := startCrashServer(t, disk, func(*config.Config) {}).dial().do("LLEN numbers"); got != ":30" {
			t.Errorf("LLEN = %s, %v; want 30", got, err)
		}
	})
}

// While the disk fails, writes are rejected and reads succeed. With appendfsync always, the failed
// write is not acknowledged. Once the disk recovers, the AOF is complete again.
func TestFailingDisk(t *testing.T) {
	for name, c := range map[string]struct {
		op  string
		err error
	}{"full": {"write", syscall.ENOSPC}, "broken": {"write", syscall.EIO}, "fsync fails once": {"sync", syscall.EIO}} {
		for _, run := range []struct {
			policy config.AppendFsync
			// writes is the number of writes before the disk fails. After enough of them, the event
			// loop fsyncs inline.
			writes int
		}{{config.FsyncAlways, 3}, {config.FsyncAlways, 2 * appendonly.FirstDoubts}, {config.FsyncEverySec, 3}} {
			t.Run(fmt.Sprint(name, run), func(t *testing.T) {
				synctest.Test(t, func(t *testing.T) {
					disk := frail.New(simulatedDir)
					var failing atomic.Bool
					disk.Fail = func(_ int, op, _ string) error {
						if op == c.op && failing.Load() {
							failing.Store(name != "fsync fails once")
							return c.err
						}
						return nil
					}
					f := startCrashServer(t, disk, func(cfg *config.Config) { cfg.AppendFsync = run.policy })
					w, r := f.dial(), f.dial()
					for i := range run.writes {
						if got, err := w.do("RPUSH numbers x"); err != nil || got != ":"+strconv.Itoa(i+1) {
							t.Fatal(got, err)
						}
					}
					time.Sleep(2 * time.Second)
					failing.Store(true)
					got, err := w.do("RPUSH numbers x")
					if run.policy == config.FsyncAlways && err == nil {
						t.Errorf("the failed write was acknowledged with %s", got)
					}
					time.Sleep(1100 * time.Millisecond)
					w = f.dial()
					if name != "fsync fails once" {
						if got, err = w.do("RPUSH numbers y"); !strings.HasPrefix(got, "-MISCONF Errors writing to the AOF file: ") {
							t.Errorf("write during the failure: %q, %v", got, err)
						}
					}
					if got, err = r.do("LLEN numbers"); err != nil || got != ":"+strconv.Itoa(run.writes+1) {
						t.Errorf("read during the failure: %q, %v", got, err)
					}
					failing.Store(false)
					time.Sleep(10 * time.Second)
					if got, err = w.do("RPUSH numbers x"); err != nil || got != ":"+strconv.Itoa(run.writes+2) {
						t.Errorf("a write when the disk works again: %q, %v\n%s", got, err, f.log)
					}
					time.Sleep(2 * time.Second)
					disk = disk.CutPower(rand.New(rand.NewPCG(1, 1)))
					f.shutdown()
					f = startCrashServer(t, disk, func(*config.Config) {})
					if got, err = f.dial().do("LLEN numbers"); err != nil || got != ":"+strconv.Itoa(run.writes+2) {
						t.Errorf("after a power cut: %q, %v", got, err)
					}
					f.shutdown()
				})
			})
		}
	}
}
