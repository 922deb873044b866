package server

import (
	"fmt"
	"math/rand/v2"
	"os"
	"slices"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/vedette-ha/vedette/server/config"
	"github.com/vedette-ha/vedette/server/persist/aof/frail"
)

// field returns the value of an INFO field.
func (c *crashClient) field(t *testing.T, name string) string {
	t.Helper()
	section := "persistence"
	if strings.HasPrefix(name, "mem_") {
		section = "memory"
	}
	if _, err := c.do("INFO " + section); err != nil {
		t.Fatal(err)
	}
	value := "no " + name
	for {
		line, err := c.br.ReadString('\n')
		if err != nil {
			t.Fatal(err)
		}
		if line == "\r\n" {
			return value
		}
		if v, ok := strings.CutPrefix(line, name+":"); ok {
			value = strings.TrimSpace(v)
		}
	}
}

// expectReplies pipelines lines in a single write and checks the first line of each reply.
func (c *crashClient) expectReplies(t *testing.T, lines []string, replies ...string) {
	t.Helper()
	if _, err := c.conn.Write([]byte(strings.Join(lines, "\r\n") + "\r\n")); err != nil {
		t.Fatal(err)
	}
	for i, want := range replies {
		if got, err := c.br.ReadString('\n'); err != nil || !strings.HasPrefix(got, want) {
			t.Errorf("%s: %q, %v; want %q", lines[i], got, err, want)
		}
	}
}

const (
	saveStarted      = "+Background saving started"
	rewriteStarted   = "+Background append only file rewriting started"
	rewriteScheduled = "+Background append only file rewriting scheduled"
)

// BGREWRITEAOF works with appendonly off, even when scheduled behind a BGSAVE or interrupted by a
// shutdown.
func TestRewriteWithoutAppendOnly(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		disk := frail.New(simulatedDir)
		f := startCrashServer(t, disk, func(c *config.Config) { c.AppendOnly = false })
		c := f.dial()
		c.expectReplies(t, []string{"SET a 1", "BGSAVE", "BGREWRITEAOF"}, "+OK", saveStarted, rewriteScheduled)
		time.Sleep(5 * time.Second)
		if !slices.Contains(disk.Files(), simulatedDir+"/appendonlydir/appendonly.aof.manifest") {
			t.Errorf("nothing was written: %q\n%s", disk.Files(), f.log)
		}
		c.expectReplies(t, []string{"BGREWRITEAOF", "SHUTDOWN NOSAVE"}, rewriteStarted)
		<-f.done
		if !strings.Contains(f.log.String(), "ready to exit") {
			t.Errorf("the shutdown was not graceful:\n%s", f.log)
		}
	})
}

// A failed or aborted rewrite leaves no files behind, since the disk may be full. An abort is not
// reported as a failure.
func TestFailedOrAbortedRewrite(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		disk := frail.New(simulatedDir)
		var failing atomic.Bool
		disk.Fail = func(_ int, op, name string) error {
			if failing.Load() && op == "open" && strings.HasSuffix(name, ".base") {
				return syscall.ENOSPC
			}
			return nil
		}
		f := startCrashServer(t, disk, func(*config.Config) {})
		c := f.dial()
		before := disk.Files()
		c.expectReplies(t, []string{"BGREWRITEAOF", "CONFIG SET appendonly no"}, rewriteStarted, "+OK")
		for name, want := range map[string]string{"aof_last_bgrewrite_status": "ok", "aof_current_rewrite_time_sec": "-1"} {
			if got := c.field(t, name); got != want {
				t.Errorf("after abort: %s:%s, want %s", name, got, want)
			}
		}
		time.Sleep(time.Second)
		if after := disk.Files(); !slices.Equal(after, before) {
			t.Errorf("after abort: the directory has %q, want %q", after, before)
		}
		c.expectReplies(t, []string{"CONFIG SET appendonly yes"}, "+OK")
		time.Sleep(time.Second)
		failing.Store(true)
		before = disk.Files()
		for range 3 {
			c.expectReplies(t, []string{"BGREWRITEAOF", "SET a 1"}, rewriteStarted, "+OK")
			time.Sleep(time.Second)
		}
		if got := c.field(t, "aof_last_bgrewrite_status"); got != "err" {
			t.Errorf("failed: aof_last_bgrewrite_status:%s", got)
		}
		if after := disk.Files(); !slices.Equal(after, before) {
			t.Errorf("after failure: the directory has %q, want %q", after, before)
		}
	})
}

// CONFIG SET appendonly yes fails if the AOF cannot be created. During a BGSAVE, INFO reports the
// rewrite as scheduled.
func TestEnableAOFAtRuntime(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		disk := frail.New(simulatedDir)
		var failing atomic.Bool
		disk.Fail = func(_ int, op, name string) error {
			if failing.Load() && op == "open" && strings.HasSuffix(name, ".incr.aof") {
				return syscall.EACCES
			}
			return nil
		}
		f := startCrashServer(t, disk, func(c *config.Config) { c.AppendOnly = false })
		c := f.dial()
		failing.Store(true)
		c.expectReplies(t, []string{"CONFIG SET appendonly yes"}, "-ERR CONFIG SET failed")
		if got := c.field(t, "aof_enabled"); got != "0" {
			t.Errorf("aof_enabled:%s", got)
		}
		failing.Store(false)
		c.expectReplies(t, []string{"BGSAVE", "CONFIG SET appendonly yes", "INFO persistence"}, saveStarted, "+OK", "$")
		text := make([]byte, 1500)
		n, _ := c.br.Read(text)
		if !strings.Contains(string(text[:n]), "aof_rewrite_scheduled:1") {
			t.Errorf("the rewrite is not scheduled: %s", text[:n])
		}
		time.Sleep(5 * time.Second)
		if !slices.Contains(disk.Files(), simulatedDir+"/appendonlydir/appendonly.aof.1.base.rdb") {
			t.Errorf("the AOF base file is missing: %q\n%s", disk.Files(), f.log)
		}
	})
}

// blockingSyncDisk is a disk whose SyncDir blocks while held is set.
type blockingSyncDisk struct {
	*frail.Disk
	held atomic.Bool
	wait chan struct{}
}

func (d *blockingSyncDisk) SyncDir(name string) error {
	if d.held.Load() {
		<-d.wait
	}
	return d.Disk.SyncDir(name)
}

// A shutdown during the manifest swap loses no data, whichever manifest the next start finds.
func TestShutdownWhileRewritePublishes(t *testing.T) {
	for seed := range uint64(10) {
		synctest.Test(t, func(t *testing.T) {
			disk := &blockingSyncDisk{Disk: frail.New(simulatedDir), wait: make(chan struct{})}
			f := startCrashServer(t, disk, func(c *config.Config) { c.AppendFsync = config.FsyncEverySec })
			c := f.dial()
			disk.held.Store(true)
			c.expectReplies(t, []string{"BGREWRITEAOF"}, rewriteStarted)
			time.Sleep(500 * time.Millisecond)
			c.expectReplies(t, []string{"SET a 1", "SHUTDOWN"}, "+OK")
			synctest.Wait()
			close(disk.wait)
			<-f.done
			left := disk.CutPower(rand.New(rand.NewPCG(seed, 1)))
			next := startCrashServer(t, left, func(*config.Config) {})
			if got, err := next.dial().do("GET a"); got != "$1" {
				t.Errorf("seed %d: GET a: %q, %v\n%s", seed, got, err, fmt.Sprint(left.Files()))
			}
			next.shutdown()
		})
	}
}

// A rewrite that is postponed during the manifest swap has taken effect, so later writes must go to its
// files.
func TestSaveWhileRewritePublishes(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		disk := &blockingSyncDisk{Disk: frail.New(simulatedDir), wait: make(chan struct{})}
		f := startCrashServer(t, disk, func(c *config.Config) { c.Hz = 1 })
		c := f.dial()
		disk.held.Store(true)
		c.expectReplies(t, []string{"BGREWRITEAOF"}, rewriteStarted)
		time.Sleep(100 * time.Millisecond)
		time.AfterFunc(10*time.Millisecond, func() { close(disk.wait) })
		_, _ = c.do("SAVE") // postpones the rewrite, and then fails because dir does not exist
		c.expectReplies(t, []string{"SET a 1"}, "+OK")
		time.Sleep(20 * time.Millisecond)
		next := startCrashServer(t, disk.Kill(), func(*config.Config) {})
		if got, err := next.dial().do("GET a"); got != "$1" {
			t.Errorf("GET a: %q, %v", got, err)
		}
	})
}

// Writes replayed from the incremental AOF are not in the RDB file, so they count toward save points.
func TestReplayedWritesCountAsDirty(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		disk := frail.New(simulatedDir)
		f := startCrashServer(t, disk, func(*config.Config) {})
		f.dial().expectReplies(t, []string{"SET a 1", "RPUSH l 1 2"}, "+OK", ":2")
		f.shutdown()
		f = startCrashServer(t, disk.Kill(), func(*config.Config) {})
		if got := f.dial().field(t, "rdb_changes_since_last_save"); got != "3" {
			t.Errorf("rdb_changes_since_last_save:%s, want 3", got)
		}
		f.shutdown()
	})
}

// A shutdown does not wait for the periodic check to notice that the AOF is gone.
func TestShutdownRewritesLostAOF(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		v := startVirtual(t, func(c *config.Config) { c.AppendOnly = true })
		v.want("SET a 1", "+OK")
		synctest.Wait()
		check(t, os.RemoveAll(v.dir))
		v.stop(nil)
		v.waitExit()
		next := startVirtual(t, func(c *config.Config) { c.Dir, c.AppendOnly = v.dir, true })
		time.Sleep(time.Second)
		next.want("DBSIZE", ":1")
		next.stop(nil)
		next.waitExit()
	})
}
