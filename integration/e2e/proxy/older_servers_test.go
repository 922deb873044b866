package proxy

import (
	"bytes"
	"fmt"
	"os"
	"path/filepath"
	"testing"

	"github.com/vedette-ha/vedette/integration/internal/harness"
	"github.com/vedette-ha/vedette/internal/testsupport/redistest"
	"github.com/vedette-ha/vedette/internal/testsupport/tier"
)

// withoutReceipts is the commit of a version whose data servers do not know proxy sessions.
const withoutReceipts = "e3a198b"

// With Redis data servers, the proxy hides planned failovers. After a crash it closes only a connection
// with a write in flight.
func TestLongProxyWithRedisServers(t *testing.T) {
	tier.Need(t, tier.CI)
	harness.Parallel(t)
	redis := harness.Need(t, "redis-server")
	s := harness.StartSet(t, harness.Plain, harness.Servers(redis, redis, redis))
	x := s.AddProxy()
	idle, reader, writer := harness.Dial(t, x.Process), harness.Dial(t, x.Process), harness.Dial(t, x.Process)
	for _, c := range []*harness.Client{idle, reader, writer} {
		harness.Equal(t, c.Do("SELECT", "1").Text, "OK")
		harness.Equal(t, c.Do("SET", "k", "1").Text, "OK")
	}
	l := startProxyLoad(t, x)
	l.awaitProgress()
	var master *harness.Process
	for _, p := range s.Sentinels[:2] {
		master = s.FailOver(p)
		l.awaitProgress()
		s.AwaitSettled()
	}
	l.checkMessages()
	l.stop()

	for _, c := range []*harness.Client{reader, writer} {
		harness.Equal(t, c.Do("GET", "k").Text, "1")
	}
	master.Freeze()
	reader.Send("GET", "k")
	writer.Send("INCR", "k")
	x.AwaitForwarded(reader)
	x.AwaitForwarded(writer)
	master.Kill()
	harness.Equal(t, harness.ReadOrEOF(writer).Raw, "EOF")
	harness.Equal(t, harness.ReadOrEOF(reader).Text, "1")
	harness.Equal(t, idle.Do("INCR", "k").Text, "2")
	harness.Equal(t, x.Disconnects(), "unknown_outcome=1")
}

// Clients of the proxy do not notice a rolling upgrade of the data servers, or its rollback. The old
// version accepts a replication stream and files that contain receipts (replies stored for proxy
// sessions).
func TestProxyDuringUpgrade(t *testing.T) {
	tier.Need(t, tier.Full)
	harness.Parallel(t)
	old := harness.BuildRelease(t, withoutReceipts)
	s := harness.StartSet(t, harness.Plain, harness.Servers(old, old), harness.ServerLines("enable-debug-command yes"))
	l := startProxyLoad(t, s.AddProxy())
	l.awaitProgress()
	// The versions of master and replica become new/old, new/new, old/new and old/old.
	for i, bin := range []string{harness.Vedette, harness.Vedette, old, old} {
		replica := s.Servers[(i+1)%2]
		replica.Args = append(replica.Args, "--appendonly", "yes", "--replicaof", "127.0.0.1", fmt.Sprint(s.Servers[i%2].Port))
		s.SwapReplica(replica, bin)
		s.AwaitSettled()
		l.awaitProgress()
		master := s.FailOver(s.Sentinels[0], "NOGOODSLAVE")
		l.awaitProgress()
		if i == 0 {
			checkOldVersionReadsReceipts(t, master, s.Servers[0])
		}
	}
	l.checkMessages()
}

// checkOldVersionReadsReceipts compares master's data with that of its older replica, and with what the
// replica's version loads from master's RDB file and AOF.
func checkOldVersionReadsReceipts(t *testing.T, master, replica *harness.Process) {
	t.Helper()
	c, r := harness.Dial(t, master), harness.Dial(t, replica)
	harness.Eventually(t, func() error {
		if c.Info("persistence", "aof_rewrite_in_progress") != "0" {
			return fmt.Errorf("%s is rewriting its AOF", master.Name)
		}
		return nil
	})
	harness.Equal(t, c.Do("CLIENT", "PAUSE", "90000", "WRITE").Text, "OK")
	harness.Equal(t, c.Do("SAVE").Text, "OK")
	digest, dir := c.Do("DEBUG", "DIGEST").Text, redistest.CopyLiveDir(t, master.Dir)
	harness.Eventually(t, func() error {
		if got := r.Do("DEBUG", "DIGEST").Text; got != digest {
			return fmt.Errorf("the replica's digest is %s, want %s", got, digest)
		}
		return nil
	})
	harness.Equal(t, r.Info("stats", "unexpected_error_replies"), "0")
	harness.Equal(t, c.Do("CLIENT", "UNPAUSE").Text, "OK")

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
		p := harness.StartServer(t, replica.Program, "--dir", dir, "--appendonly", f.appendOnly)
		harness.Equal(t, harness.Dial(t, p).Do("DEBUG", "DIGEST").Text, digest)
		p.Kill()
	}
}
