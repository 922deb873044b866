package integration

import (
	"bytes"
	"fmt"
	"os"
	"path/filepath"
	"testing"

	"github.com/vedette-ha/vedette/internal/testsupport/redistest"
)

// withoutReceipts is the commit of a version whose data servers do not know proxy sessions.
const withoutReceipts = "e3a198b"

// With Redis data servers, the proxy hides planned failovers. After a crash it closes only a connection
// with a write in flight.
func TestLongProxyWithRedisServers(t *testing.T) {
	needLong(t)
	t.Parallel()
	redis := need(t, "redis-server")
	s := newSet(t, redis, redis, redis)
	s.addSentinels(vedette, 3)
	x := s.addProxy()
	idle, reader, writer := dial(t, x.process), dial(t, x.process), dial(t, x.process)
	for _, c := range []*peer{idle, reader, writer} {
		equal(t, c.do("SELECT", "1").text, "OK")
		equal(t, c.do("SET", "k", "1").text, "OK")
	}
	l := startProxyLoad(t, x)
	l.awaitProgress()
	var master *process
	for _, p := range s.sentinels[:2] {
		master = s.failOver(p)
		l.awaitProgress()
		s.awaitSettled()
	}
	l.checkMessages()
	l.stop()

	for _, c := range []*peer{reader, writer} {
		equal(t, c.do("GET", "k").text, "1")
	}
	master.freeze()
	reader.send("GET", "k")
	writer.send("INCR", "k")
	x.awaitForwarded(reader)
	x.awaitForwarded(writer)
	master.Kill()
	equal(t, readOrEOF(writer).raw, "EOF")
	equal(t, readOrEOF(reader).text, "1")
	equal(t, idle.do("INCR", "k").text, "2")
	equal(t, x.disconnects(), "unknown_outcome=1")
}

// Clients of the proxy do not notice a rolling upgrade of the data servers, or its rollback. The old
// version accepts a replication stream and files that contain receipts (replies stored for proxy
// sessions).
func TestProxyDuringUpgrade(t *testing.T) {
	if !*allProxyTests {
		t.Skip("needs -proxy.all")
	}
	t.Parallel()
	old := buildRelease(t, withoutReceipts)
	u := &upgrade{replicaSet: newSetWith(t, "enable-debug-command yes\n", old, old)}
	u.addSentinels(vedette, 3)
	l := startProxyLoad(t, u.addProxy())
	l.awaitProgress()
	// The versions of master and replica become new/old, new/new, old/new and old/old.
	for i, bin := range []string{vedette, vedette, old, old} {
		replica := u.data[(i+1)%2]
		replica.Args = append(replica.Args, "--appendonly", "yes", "--replicaof", "127.0.0.1", fmt.Sprint(u.data[i%2].Port))
		u.swapReplica(replica, bin)
		u.awaitSettled()
		l.awaitProgress()
		master := u.failOver(u.sentinels[0], "NOGOODSLAVE")
		l.awaitProgress()
		if i == 0 {
			checkOldVersionReadsReceipts(t, master, u.data[0])
		}
	}
	l.checkMessages()
}

// checkOldVersionReadsReceipts compares master's data with that of its older replica, and with what the
// replica's version loads from master's RDB file and AOF.
func checkOldVersionReadsReceipts(t *testing.T, master, replica *process) {
	t.Helper()
	c, r := dial(t, master), dial(t, replica)
	eventually(t, func() error {
		if c.info("persistence", "aof_rewrite_in_progress") != "0" {
			return fmt.Errorf("%s is rewriting its AOF", master.name)
		}
		return nil
	})
	equal(t, c.do("CLIENT", "PAUSE", "90000", "WRITE").text, "OK")
	equal(t, c.do("SAVE").text, "OK")
	digest, dir := c.do("DEBUG", "DIGEST").text, redistest.CopyLiveDir(t, master.Dir)
	eventually(t, func() error {
		if got := r.do("DEBUG", "DIGEST").text; got != digest {
			return fmt.Errorf("the replica's digest is %s, want %s", got, digest)
		}
		return nil
	})
	equal(t, r.info("stats", "unexpected_error_replies"), "0")
	equal(t, c.do("CLIENT", "UNPAUSE").text, "OK")

	for _, f := range []struct{ appendOnly, pattern, receipt string }{
		{"no", "dump.rdb", "vedette-sessions"}, {"yes", "appendonlydir/*.incr.aof", "*2\r\n$4\r\nPING\r\n"},
	} {
		names, _ := filepath.Glob(filepath.Join(dir, f.pattern))
		if len(names) == 0 {
			t.Fatalf("no file matches %s", f.pattern)
		}
		if data, err := os.ReadFile(names[len(names)-1]); !bytes.Contains(data, []byte(f.receipt)) {
			t.Errorf("%s has no receipts (error %v)", f.pattern, err)
		}
		p := startServer(t, replica.Program, "--dir", dir, "--appendonly", f.appendOnly)
		equal(t, dial(t, p).do("DEBUG", "DIGEST").text, digest)
		p.Kill()
	}
}
