package server

import (
	"strconv"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/vedette-ha/vedette/server/config"
	"github.com/vedette-ha/vedette/server/pace"
	"github.com/vedette-ha/vedette/server/persist/aof/frail"
)

// A read of data that is not fsynced yet triggers an immediate fsync instead of waiting for a group
// commit. The test creates such data by briefly setting appendfsync everysec.
func TestReadDoesNotWaitForGroupCommit(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := startCrashServer(t, frail.New(simulatedDir), func(c *config.Config) { c.AppendFsync = config.FsyncAlways })
		c := f.dial()
		c.expectReplies(t, []string{"SET a 1", "CONFIG SET appendfsync everysec", "SET a 2"}, "+OK", "+OK", "+OK")
		f.srv.loop.Post(func() { // simulate 50 writers on a slow disk
			f.srv.aof.Group = pace.Flushes{}
			f.srv.aof.Group.Begin(50, 0)
			f.srv.aof.Group.Took(time.Second)
		})
		began := time.Now()
		c.expectReplies(t, []string{"CONFIG SET appendfsync always", "EXISTS a"}, "+OK", ":1")
		if took := time.Since(began); took > 0 {
			t.Errorf("the read was delayed by %v", took)
		}
		f.shutdown()
	})
}

// Flushed counts the clients that also waited for the previous fsync. A client that is both held and
// pending counts once.
func TestFsyncCountsRepeatClients(t *testing.T) {
	s := newDirectSession(t).srv
	a, b, c := s.newSession(), s.newSession(), s.newSession()
	for i, flush := range []struct {
		held, pending []*session
		again         int
	}{
		{nil, []*session{a, b}, 0},
		{[]*session{a}, []*session{a, c}, 1},
		{[]*session{a, b}, []*session{c}, 2},
	} {
		s.held.TakeAll()
		for _, c := range flush.held {
			s.hold(c)
		}
		s.pendingOut = flush.pending
		if got := (aofHost{s}).Flushed(1 + i); got != flush.again {
			t.Errorf("fsync %d: %d repeat clients, want %d", 1+i, got, flush.again)
		}
	}
}

// When the disk is full, AOF data is buffered in memory and reported by INFO.
func TestUnwrittenBytesAreCounted(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		disk := frail.New(simulatedDir)
		var full atomic.Bool
		disk.Fail = func(_ int, op, _ string) error {
			if op == "write" && full.Load() {
				return syscall.ENOSPC
			}
			return nil
		}
		f := startCrashServer(t, disk, func(*config.Config) {})
		writer, c := f.dial(), f.dial()
		full.Store(true)
		go writer.do("SET a " + strings.Repeat("v", 5000))
		time.Sleep(5 * time.Second)
		for _, name := range []string{"mem_aof_buffer", "mem_not_counted_for_evict"} {
			if n, _ := strconv.Atoi(c.field(t, name)); n < 5000 {
				t.Errorf("%s is %d", name, n)
			}
		}
		full.Store(false)
		time.Sleep(5 * time.Second)
		if got := c.field(t, "mem_aof_buffer"); got != "0" {
			t.Errorf("mem_aof_buffer is %s after the disk recovered, want 0", got)
		}
		f.shutdown()
	})
}
