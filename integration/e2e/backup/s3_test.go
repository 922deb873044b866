package backup

import (
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/vedette-ha/vedette/integration/internal/harness"
	"github.com/vedette-ha/vedette/integration/internal/workload"
	"github.com/vedette-ha/vedette/internal/testsupport/s3test"
	"github.com/vedette-ha/vedette/internal/testsupport/tier"
)

// startS3Backups returns a tool for a location in a new S3 server, and the proxy that it connects through.
func startS3Backups(t *testing.T, master *harness.Process) (backupTool, *s3test.Proxy) {
	server := s3test.Start(t)
	b, proxy := newBackupTool(t, "--server", master.Addr()), server.Proxy(t)
	b.location, b.dir, b.env = "s3://"+s3test.Bucket+"/a prefix", filepath.Join(server.Dir, "a prefix"), proxy.Env()
	return b, proxy
}

func TestLongBackupToS3(t *testing.T) {
	tier.Need(t, tier.CI)
	harness.Parallel(t)
	master := harness.StartVedette(t, "--repl-diskless-sync-delay", "0")
	b, _ := startS3Backups(t, master)
	c := harness.Dial(t, master)
	workload.FillAllTypes(c)
	b.create()
	for _, p := range []*harness.Process{b.start("create"), b.start("create"), b.start("create")} {
		if <-p.Done(); !p.State().Success() {
			t.Errorf("concurrent create: %v", p.State())
		}
	}
	if l := b.list(); len(l.Backups) != 4 {
		t.Errorf("want 4 backups: %+v", l)
	}
	// These objects sort first, and push the others beyond the first page of a listing.
	for i := range 1100 {
		if err := os.WriteFile(filepath.Join(b.dir, "backups", fmt.Sprint("0-note-", i)), nil, 0o600); err != nil {
			t.Fatal(err)
		}
	}
	run := b.record()
	b.fails("another `vedette backup run`", "run")
	c.Do("SET", "only", "in the stream")
	want := contentsOf(t, master.Addr())
	b.mark(master.Addr())
	if status := run.Stop(); status != 0 {
		t.Errorf("backup run exited with %d", status)
	}
	b.must("prune", "--keep-last", "1")
	if l := b.list(); len(l.Backups) != 1 {
		t.Errorf("want 1 backup: %+v", l)
	}
	b.must("verify")
	c.Do("FLUSHALL")
	b.must("restore")
	want.check(t, "restore", contentsOf(t, master.Addr()))

	b.env = append(b.env, "AWS_SECRET_ACCESS_KEY=wrong")
	for _, command := range []string{"create", "run", "list", "restore"} {
		b.fails("(?i)secret|credentials", command)
	}
}

// While the store fails, the stream is spooled. The master's backlog could not cover the fault.
func TestLongBackupOutlastsS3Faults(t *testing.T) {
	tier.Need(t, tier.CI)
	harness.Parallel(t)
	master := harness.StartVedette(t, "--repl-backlog-size", "64kb")
	b, proxy := startS3Backups(t, master)
	c := harness.Dial(t, master)
	b.record()
	for _, fault := range []s3test.Fault{s3test.Down, s3test.Slow, s3test.Stalled, s3test.Throttling, s3test.Full} {
		proxy.Set(fault)
		for i := range 8 { // more than the socket buffers hold
			c.Do("SET", fmt.Sprint(fault, ":", i), strings.Repeat("x", 1<<20))
		}
		sent := time.Now()
		harness.Eventually(t, func() error { // two cycles, so that an upload has met the fault
			clients := c.Do("CLIENT", "LIST").Text
			for line := range strings.Lines(clients) {
				// Not a limit: this is the shortest wait.
				if strings.Contains(line, "cmd=replconf") && strings.Contains(line, " omem=0 ") && time.Since(sent) > 2*time.Second {
					return nil
				}
			}
			return fmt.Errorf("fault %d: the stream is not being read:\n%s", fault, clients)
		})
		if fault == s3test.Full {
			b.fails("(?i)full|space|storage", "create")
		}
		proxy.Set(s3test.Healthy)
		b.mark(master.Addr())
	}
	contentsOf(t, master.Addr()).check(t, "after the faults", b.restored(harness.Vedette))
	b.checkUnbroken()
	b.must("verify")
	if n, _ := strconv.Atoi(c.Info("stats", "sync_partial_ok")); n > 1 {
		t.Errorf("the reader connected %d times", n)
	}
}

// A store that stays unavailable makes create fail after its retries, and name the cause.
func TestLongBackupReportsS3Faults(t *testing.T) {
	tier.Need(t, tier.Full)
	harness.Parallel(t)
	for fault, want := range map[s3test.Fault]string{s3test.Down: "refused", s3test.Stalled: "progress", s3test.Throttling: "SlowDown"} {
		t.Run(want, func(t *testing.T) {
			harness.Parallel(t)
			b, proxy := startS3Backups(t, harness.StartVedette(t))
			b.create()
			proxy.Set(fault)
			b.fails(want, "create")
			proxy.Set(s3test.Healthy)
			b.must("verify")
		})
	}
}

// `backup run` waits for a store that is down, and works and restarts in a bucket that forbids deletions
// and overwrites.
func TestLongBackupToALockedBucket(t *testing.T) {
	tier.Need(t, tier.CI)
	harness.Parallel(t)
	master := harness.StartVedette(t, "--repl-diskless-sync-delay", "0")
	b, proxy := startS3Backups(t, master)
	c := harness.Dial(t, master)
	proxy.Set(s3test.Down)
	run := b.start("run", "--keep-last", "1")
	awaitOutput(run, "Waiting for the store")
	proxy.Set(s3test.Locked)
	for round, stop := range []func(*harness.Process){func(p *harness.Process) { p.Stop() }, (*harness.Process).Kill, func(p *harness.Process) { p.Stop() }} {
		awaitOutput(run, "Recording the replication stream")
		for i := range 2 {
			c.Do("SET", fmt.Sprint(round, ":", i), "v")
			b.mark(master.Addr())
		}
		if round == 0 {
			b.fails("another `vedette backup run`", "run")
			b.create()
		}
		if stop(run); strings.Contains(run.Out.String(), `"level":"error"`) {
			t.Errorf("run %d has logged an error:\n%s", round, run.Out)
		}
		if round < 2 {
			run = b.start("run", "--keep-last", "1")
		}
	}
	b.must("prune", "--keep-last", "1")
	b.must("verify")
	contentsOf(t, master.Addr()).check(t, "from a locked bucket", b.restored(harness.Vedette))

	proxy.Set(s3test.Healthy) // the lock has expired
	b.must("prune", "--keep-last", "1")
	if l := b.list(); len(l.Backups) != 1 {
		t.Errorf("want 1 backup: %+v", l)
	}
	contentsOf(t, master.Addr()).check(t, "after pruning", b.restored(harness.Vedette))
}
