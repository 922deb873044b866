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

// frailServer is a server in a bubble whose append-only file lies on a disk that can lose
// its power.
type frailServer struct {
	t    *testing.T
	srv  *Server
	disk aof.FS
	host *memnet.Host
	log  *strings.Builder
	stop context.CancelFunc
	done chan struct{}
}

func startFrail(t *testing.T, disk aof.FS, change func(*config.Config)) *frailServer {
	t.Helper()
	network := memnet.New(1)
	ln, err := network.Host("10.0.0.1").Listen(":6379")
	if err != nil {
		t.Fatal(err)
	}
	cfg := config.New()
	cfg.Dir, cfg.ProtectedMode, cfg.SavePoints, cfg.AppendOnly = "/data", false, nil, true
	change(cfg)
	f := &frailServer{t: t, disk: disk, host: network.Host("10.0.0.2"), log: &strings.Builder{}, done: make(chan struct{})}
	s, err := New(Options{Config: cfg, Log: zerolog.New(zerolog.SyncWriter(f.log)), Listeners: []net.Listener{ln}, Virtual: true})
	if err != nil {
		t.Fatal(err)
	}
	f.srv, s.aof.Disk = s, disk
	ctx, stop := context.WithCancel(context.Background())
	f.stop = stop
	go func() {
		defer close(f.done)
		_ = s.Run(ctx) // the disk may be gone
	}()
	t.Cleanup(f.end)
	for c := f.dial(); ; time.Sleep(time.Millisecond) {
		if got, err := c.ask("PING"); err != nil || got == "+PONG" {
			c.conn.Close()
			return f
		}
	}
}

// end ends the server, whatever its disk says.
func (f *frailServer) end() {
	f.stop()
	<-f.done
}

// frailClient writes numbers, one after the other.
type frailClient struct {
	conn    net.Conn
	br      *bufio.Reader
	acked   int
	ackedAt []time.Time // by number, from 1
}

func (f *frailServer) dial() *frailClient {
	f.t.Helper()
	conn, err := f.host.Dial(context.Background(), "tcp", "10.0.0.1:6379")
	if err != nil {
		f.t.Fatalf("%v\n%s", err, f.log)
	}
	f.t.Cleanup(func() { conn.Close() })
	return &frailClient{conn: conn, br: bufio.NewReader(conn)}
}

// ask sends a command and returns the first line of the reply.
func (c *frailClient) ask(line string) (string, error) {
	if _, err := fmt.Fprintf(c.conn, "%s\r\n", line); err != nil {
		return "", err
	}
	got, err := c.br.ReadString('\n')
	return strings.TrimSuffix(got, "\r\n"), err
}

// count writes until the server does not answer any more.
func (c *frailClient) count(from int) {
	c.acked = from
	for {
		got, err := c.ask("RPUSH numbers " + strconv.Itoa(c.acked+1))
		if err != nil || got != ":"+strconv.Itoa(c.acked+1) {
			return
		}
		c.acked++
		c.ackedAt = append(c.ackedAt, time.Now())
		time.Sleep(10 * time.Millisecond)
	}
}

// What a machine without power loses is what the policy says: with always nothing that was
// acknowledged, with everysec nothing older than a second.
func TestPowerCuts(t *testing.T) {
	for seed := range uint64(25) {
		synctest.Test(t, func(t *testing.T) {
			r := rand.New(rand.NewPCG(seed, 7))
			disk, sure := frail.New("/data"), 0
			for life := range 4 {
				policy := []config.AppendFsync{config.FsyncAlways, config.FsyncEverySec}[r.IntN(2)]
				f := startFrail(t, disk, func(c *config.Config) {
					c.AppendFsync, c.AutoAOFRewriteMinSize, c.AOFUseRDBPreamble = policy, 2000<<(20*r.IntN(2)), r.IntN(2) == 0
				})
				c := f.dial()
				got, err := c.ask("LLEN numbers")
				n, _ := strconv.Atoi(strings.TrimPrefix(got, ":"))
				if err != nil || n < sure {
					t.Fatalf("seed %d, life %d: %q, %v: at least %d must be there\n%s", seed, life, got, err, sure, f.log)
				}
				if last, _ := c.ask("LINDEX numbers -1"); n > 0 && last != "$"+strconv.Itoa(len(strconv.Itoa(n))) {
					t.Fatalf("seed %d, life %d: the last of %d is %s", seed, life, n, last)
				} else if n > 0 {
					_, _ = c.br.ReadString('\n')
				}
				var writing sync.WaitGroup
				writing.Go(func() { c.count(n) })
				time.Sleep(time.Duration(r.IntN(4000)) * time.Millisecond)
				synctest.Wait()
				now := time.Now()
				disk = disk.CutPower(r)
				sure = c.acked
				if policy == config.FsyncEverySec {
					for sure > n && now.Sub(c.ackedAt[sure-n-1]) <= time.Second {
						sure--
					}
				}
				f.end()
				writing.Wait()
			}
		})
	}
}

// With everysec a flush comes a second after the last one, unless somebody is in a hurry.
func TestHastenedFlush(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		disk := frail.New("/data")
		f := startFrail(t, disk, func(c *config.Config) { c.AppendFsync = config.FsyncEverySec })
		c := f.dial()
		for i := range 30 {
			if got, err := c.ask("RPUSH numbers x"); err != nil || got != ":"+strconv.Itoa(i+1) {
				t.Fatal(got, err)
			}
			if err := f.srv.loop.Do(func() error { f.srv.aof.Hasten(f.srv.repl.Stream().Offset()); return nil }); err != nil {
				t.Fatal(err)
			}
			time.Sleep(20 * time.Millisecond)
		}
		disk = disk.CutPower(rand.New(rand.NewPCG(1, 7)))
		f.end()
		if got, err := startFrail(t, disk, func(*config.Config) {}).dial().ask("LLEN numbers"); got != ":30" {
			t.Errorf("%s of 30 are there, %v", got, err)
		}
	})
}

// A disk that fails: writes are refused, reads are not; nobody is told OK for what is not
// on disk; and when the disk works again the file is made again, and whole.
func TestFailingDisk(t *testing.T) {
	for name, c := range map[string]struct {
		op  string
		err error
	}{"full": {"write", syscall.ENOSPC}, "broken": {"write", syscall.EIO}, "flush fails once": {"sync", syscall.EIO}} {
		for _, run := range []struct {
			policy config.AppendFsync
			writes int // before it fails; after some the loop flushes itself
		}{{config.FsyncAlways, 3}, {config.FsyncAlways, 2 * appendonly.FirstDoubts}, {config.FsyncEverySec, 3}} {
			t.Run(fmt.Sprint(name, run), func(t *testing.T) {
				synctest.Test(t, func(t *testing.T) {
					disk := frail.New("/data")
					var failing atomic.Bool
					disk.Fail = func(_ int, op, _ string) error {
						if op == c.op && failing.Load() {
							failing.Store(name != "flush fails once")
							return c.err
						}
						return nil
					}
					f := startFrail(t, disk, func(cfg *config.Config) { cfg.AppendFsync = run.policy })
					w, r := f.dial(), f.dial()
					for i := range run.writes {
						if got, err := w.ask("RPUSH numbers x"); err != nil || got != ":"+strconv.Itoa(i+1) {
							t.Fatal(got, err)
						}
					}
					time.Sleep(2 * time.Second)
					failing.Store(true)
					got, err := w.ask("RPUSH numbers x")
					if run.policy == config.FsyncAlways && err == nil {
						t.Errorf("acknowledged with %s", got)
					}
					time.Sleep(1100 * time.Millisecond)
					w = f.dial()
					if name != "flush fails once" {
						if got, err = w.ask("RPUSH numbers y"); !strings.HasPrefix(got, "-MISCONF Errors writing to the AOF file: ") {
							t.Errorf("a write: %q, %v", got, err)
						}
					}
					if got, err = r.ask("LLEN numbers"); err != nil || got != ":"+strconv.Itoa(run.writes+1) {
						t.Errorf("a read: %q, %v", got, err)
					}
					failing.Store(false)
					time.Sleep(10 * time.Second)
					if got, err = w.ask("RPUSH numbers x"); err != nil || got != ":"+strconv.Itoa(run.writes+2) {
						t.Errorf("a write when the disk works again: %q, %v\n%s", got, err, f.log)
					}
					time.Sleep(2 * time.Second)
					disk = disk.CutPower(rand.New(rand.NewPCG(1, 1)))
					f.end()
					f = startFrail(t, disk, func(*config.Config) {})
					if got, err = f.dial().ask("LLEN numbers"); err != nil || got != ":"+strconv.Itoa(run.writes+2) {
						t.Errorf("after a power cut: %q, %v", got, err)
					}
					f.end()
				})
			})
		}
	}
}
