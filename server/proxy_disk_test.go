package server

import (
	"bytes"
	"fmt"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/vedette-ha/vedette/internal/resume"
	"github.com/vedette-ha/vedette/server/config"
	"github.com/vedette-ha/vedette/server/persist/aof/frail"
)

// A proxy's session whose write misses the disk is interrupted, not ended. It gets the stored reply only once
// the write is durable, while other sessions can attach.
func TestProxySessionOutlivesAFailingDisk(t *testing.T) {
	for _, failingOp := range []string{"write", "sync"} {
		synctest.Test(t, func(t *testing.T) {
			disk := frail.New(simulatedDir)
			var failing atomic.Bool
			disk.Fail = func(_ int, op, _ string) error {
				if op == failingOp && failing.Load() {
					return syscall.EIO
				}
				return nil
			}
			f := startCrashServer(t, disk, func(c *config.Config) { c.AppendFsync = config.FsyncAlways })
			defer f.shutdown()
			table, generation := strings.Repeat("x", len(resume.ID{})), 0
			attach := func(secret string) (*rawConn, string) {
				client := f.dial()
				c := &rawConn{t: t, conn: client.conn, br: client.br}
				generation++
				return c, c.do("PROXY.ATTACH", "127.0.0.1:1", secret, fmt.Sprint(generation), "0", table)
			}
			w, _ := attach("writer")
			failing.Store(true)
			if got, err := (&crashClient{conn: w.conn, br: w.br}).do(string(resume.AppendMarker(nil, resume.Next, 0)) + "INCRBY n 42"); err == nil {
				t.Fatalf("the failed write was acknowledged with %s", got)
			}
			if _, got := attach("writer"); !strings.Contains(got, resume.RetryPrefix) {
				t.Errorf("resuming while %s fails: %q", failingOp, got)
			}
			if _, got := attach("reader"); strings.Contains(got, resume.RetryPrefix) {
				t.Errorf("a new session while %s fails: %q", failingOp, got)
			}
			failing.Store(false)
			time.Sleep(10 * time.Second)
			if _, got := attach("writer"); !strings.Contains(got, ":42") {
				t.Errorf("resuming after the disk has recovered: %q", got)
			}
		})
	}
}

func TestFailingDiskSparesKeylessReplies(t *testing.T) {
	s := newDirectSession(t).srv
	c := s.newSession()
	lead := fmt.Appendf(nil, "LEAD 1 %s 1 0 500 confirm 127.0.0.1:1=%[1]s", s.repl.Possession().Copy)
	mustSucceed(t, s.repl.NoLoss(bytes.Fields(lead), s.loop.Now()))
	s.replicator.Apply()
	s.pendingOut = []*session{c}
	if (aofHost{s}).DropWaiting(); c.closed {
		t.Error("a client that has accessed no key was disconnected")
	}
}

// A new session depends only on the table ID, so its first read need not wait for the writes of others.
func TestWhichAttachesWait(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		servers, _, network := startSlowSet(t, "confirm", 2, slowFsync)
		master := servers[0]
		waits := func(secret string, generation, first int) bool {
			p := master.newProbe()
			return p.send(fmt.Sprintf("HELLO;PROXY.ATTACH 127.0.0.1:1 %s %d %d %012d", secret, generation, first, 0)).take() == ""
		}
		network.Delay("10.0.1.1", "10.0.1.2", time.Millisecond, 0)
		time.Sleep(10 * slowFsync)
		if !waits("a", 1, 0) || !waits("b", 1, 0) {
			t.Error("a session got a table ID that the replica may lose")
		}
		time.Sleep(10 * slowFsync)
		master.newProbe().send("SET k 1").take()
		if waits("c", 1, 0) {
			t.Error("a new session waits for another client's write")
		}
		if !waits("d", 2, 0) || !waits("e", 1, 1) {
			t.Error("a session that had another connection does not wait")
		}
	})
}

// A new connection's first read of an untouched key waits for no fsync, whether the commands before it are
// pipelined or not.
func TestConnectionSetupDoesNotWait(t *testing.T) {
	attach := func(secret string) string {
		return fmt.Sprintf("HELLO;PROXY.ATTACH 127.0.0.1:1 %s 1 0 %012d", secret, 0)
	}
	eachSlowMaster(t, func(t *testing.T, master *testServer) {
		master.want("ACL SETUSER app on >pw ~* +@all", "OK")
		master.newProbe().send("SET b 1;" + attach("first"))
		time.Sleep(10 * slowFsync)
		master.newProbe().send("SET a 1").take()
		for _, setup := range []string{
			"AUTH app pw;SELECT 0;CLIENT SETNAME n;CLIENT SETINFO LIB-NAME l;CLIENT SETINFO LIB-VER 1",
			"HELLO 3 AUTH app pw SETNAME n;CLIENT CAPA redirect;CLIENT NO-EVICT on;CLIENT NO-TOUCH on;CLIENT ID",
			"CLIENT MAINT_NOTIFICATIONS on;CLIENT TRACKING on;READONLY;ECHO x;RESET",
			"HELLO;PROXY.ATTACH 127.0.0.1:1",
			"AUTH app pw;" + attach("SECRET") + ";SELECT 0",
		} {
			if got := master.newProbe().send(strings.Replace(setup, "SECRET", "x", 1) + ";GET b").take(); !strings.HasSuffix(got, "$1 1") {
				t.Errorf("a read in a pipeline after %s waits", setup)
			}
			p := master.newProbe()
			for command := range strings.SplitSeq(setup+";GET b", ";") {
				if p.send(command).take() == "" {
					t.Errorf("%s waits", command)
					break
				}
			}
		}
		if master.newProbe().send("PROXY.TUNNEL 1").take() != "+OK" {
			t.Errorf("a new tunnel waits")
		}
		// The stored reply would acknowledge the write.
		master.newProbe().send(attach("writer") + ";" + string(resume.AppendMarker(nil, resume.Next, 0)) + "INCR n").take()
		if got := master.newProbe().send(strings.Replace(attach("writer"), " 1 0 ", " 2 0 ", 1) + ";SELECT 0").take(); got != "" {
			t.Errorf("a resumed session got %q before the fsync", got)
		}
	})
}
