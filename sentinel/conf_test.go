package sentinel

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/rs/zerolog"

	"github.com/vedette-ha/vedette/failover"
	"github.com/vedette-ha/vedette/internal/testsupport/memnet"
	"github.com/vedette-ha/vedette/internal/testsupport/redistest"
	"github.com/vedette-ha/vedette/internal/text/conf"
	"github.com/vedette-ha/vedette/sentinel/quorum"
)

const idA, idB = "aaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaa", "bbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbb"

// writeConf writes text to a temporary sentinel.conf and returns its path.
func writeConf(t *testing.T, text string) string {
	t.Helper()
	path := filepath.Join(t.TempDir(), "sentinel.conf")
	if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	return path
}

// A missing script fails startup if its directive is new, but not if the directive was already in the
// file, where it may have come from a peer.
func TestMissingScript(t *testing.T) {
	id := strings.Repeat("a", 40)
	c, err := ReadConf(writeConf(t, "sentinel myid "+id+"\nsentinel monitor m 127.0.0.1 6379 2\n"+
		"sentinel notification-script m /nowhere/x\n"))
	if err != nil {
		t.Fatal(err)
	}
	disk := NewMemoryDisk()
	_, err = New(Options{Config: c.Config, Log: zerolog.Nop(), Disk: disk})
	var line *conf.Error
	if !errors.As(err, &line) || line.Pos.Line != 3 || !strings.Contains(err.Error(), "non existing or non executable: /nowhere/x") {
		t.Errorf("new directive: %v", err)
	}
	st := disk.Open()
	q, err := quorum.New(quorum.Config{MyID: id, Store: st, Initial: c.Config.Initial, Log: zerolog.Nop()})
	if err != nil {
		t.Fatal(err)
	}
	lines := [][]string{{"monitor", "m", "2"}, {"notification-script", "m", "/nowhere/x"}}
	if err := errors.Join(q.SaveDirectives(lines), st.Close()); err != nil {
		t.Fatal(err)
	}
	if _, err = New(Options{Config: c.Config, Log: zerolog.Nop(), Disk: disk}); err != nil {
		t.Errorf("previously seen directive: %v", err)
	}
}

// Redis Sentinel starts from a file that we rewrote.
func TestRedisReadsRewrittenFile(t *testing.T) {
	redis := redistest.Program(t)
	path := writeConf(t, fmt.Sprintf("port %d\nbind 127.0.0.1\nsentinel monitor m 127.0.0.1 %d 2\nsentinel failover-timeout m 60000\n",
		redistest.FreePort(t), redistest.FreePort(t)))
	c, err := ReadConf(path)
	if err != nil {
		t.Fatal(err)
	}
	a := c.Config.Initial
	a.Apply(0, failover.Command{Body: failover.LearnReplica{Name: "m", Addr: failover.Addr{Host: "127.0.0.1", Port: redistest.FreePort(t)}}})
	c.Config.AllowScriptsReconfig, c.Config.AnnounceIP, c.Config.AnnouncePort = true, "127.0.0.1", 1234
	st := State{Config: c.Config, MyID: idA, Agreed: a, Known: map[string][]KnownSentinel{
		"m": {{ID: idB, Addr: failover.Addr{Host: "127.0.0.1", Port: 1}}},
	}}
	if err := c.Rewrite(st); err != nil {
		t.Fatal(err)
	}
	out, err := redisSentinelOutput(t, redis, path)
	if err != nil || !strings.Contains(out, "Sentinel ID is "+idA) {
		t.Errorf("%v: %s", err, out)
	}
}

// redisSentinelOutput runs Redis Sentinel until it logs its ID or exits, and returns its output.
func redisSentinelOutput(t *testing.T, redis, path string) (string, error) {
	cmd := exec.Command(redis, path, "--sentinel")
	cmd.Dir = filepath.Dir(path)
	stdout, err := cmd.StdoutPipe()
	if err != nil {
		return "", err
	}
	if err := cmd.Start(); err != nil {
		return "", err
	}
	defer cmd.Wait() //nolint:errcheck // it was killed
	stop := time.AfterFunc(10*time.Second, func() { _ = cmd.Process.Kill() })
	defer stop.Stop()
	var out strings.Builder
	chunk := make([]byte, 4096)
	for !strings.Contains(out.String(), "Sentinel ID is") {
		n, err := stdout.Read(chunk)
		out.Write(chunk[:n])
		if err == io.EOF {
			return out.String(), nil
		}
		if err != nil {
			return out.String(), err
		}
	}
	return out.String(), cmd.Process.Kill()
}

// A manual sentinel.conf edit that cannot be committed for lack of a majority survives rewrites and
// restarts.
func TestUncommittedEditSurvivesRewrite(t *testing.T) {
	withEnv(t, func(w *testEnv) {
		s := w.sentinels[0]
		file := 0 // value of parallel-syncs in the simulated file
		s.rewrite = func(st State) error {
			file = st.Agreed.Master("m").Settings.ParallelSyncs
			return nil
		}
		s.tune = func(c *Config) { c.Initial.Masters[0].Settings.ParallelSyncs = max(file, 1) }
		s.kill()
		s.start()
		w.await(10*time.Second, "a rewrite", func() bool { return file == 1 })
		for _, other := range w.sentinels {
			other.kill()
		}
		file = 5
		for range 2 {
			s.start()
			time.Sleep(3 * time.Second)
			if got, err := s.do("SENTINEL FLUSHCONFIG"); err != nil || file != 5 {
				t.Fatalf("FLUSHCONFIG: %s, %v; parallel-syncs %d in the file", got, err, file)
			}
			s.kill()
		}
		for _, each := range w.sentinels {
			each.start()
		}
		w.await(20*time.Second, "replication of the edit", func() bool {
			return w.sentinels[2].master()["parallel-syncs"] == "5" && s.master()["parallel-syncs"] == "5" && file == 5
		})
	})
}

// Before a cluster has formed, a rewrite includes the discovered replicas, and keeps the known-sentinel
// line of a peer not seen since startup until SENTINEL RESET.
func TestRewriteBeforeBootstrap(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := memnet.New(1)
		nodes := newFakeSet(n, "10.0.1", 2).nodes // 10.0.1.1 and its replica
		for _, node := range nodes {
			node.start(t)
			defer node.kill()
		}
		path := writeConf(t, "sentinel monitor m 10.0.1.1 6379 2\nsentinel known-sentinel m 10.0.0.8 26379 "+idB+"\n")
		c, err := ReadConf(path)
		if err != nil {
			t.Fatal(err)
		}
		host := n.Host("10.0.0.1")
		s, stop := runOn(t, host, Options{Config: c.Config, Log: zerolog.Nop(), Rewrite: c.Rewrite})
		time.Sleep(20 * time.Second)
		text, _ := os.ReadFile(path)
		if !strings.Contains(string(text), "sentinel myid") || !strings.Contains(string(text), "known-sentinel m 10.0.0.8 26379 "+idB) ||
			!strings.Contains(string(text), "known-replica m 10.0.1.2 6379") {
			t.Errorf("the file is\n%s", text)
		}
		if _, err := s.quorum.Propose(t.Context(), failover.Command{Body: failover.Reset{Name: "m"}}); err != nil {
			t.Fatal(err)
		}
		time.Sleep(5 * time.Second)
		if text, _ = os.ReadFile(path); strings.Contains(string(text), "known-sentinel") {
			t.Errorf("after RESET the file is\n%s", text)
		}
		stop()
	})
}

// runOn runs a sentinel on a simulated host with a fresh in-memory disk until stop is called.
func runOn(t *testing.T, host *memnet.Host, o Options) (s *Sentinel, stop func()) {
	t.Helper()
	o.Disk, o.Dial = NewMemoryDisk(), host.Dial
	o.Listen = func(_ context.Context, addr string, port int) (net.Listener, error) {
		return host.Listen(net.JoinHostPort(addr, strconv.Itoa(port)))
	}
	s, err := New(o)
	if err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithCancel(t.Context())
	var wg sync.WaitGroup
	wg.Go(func() { _ = s.Run(ctx) })
	return s, func() { cancel(); wg.Wait() }
}

// The top-level rename-command directive renames the sentinel's own commands.
func TestRenamedCommands(t *testing.T) {
	table := portCommands()
	for _, c := range []struct{ old, name, want string }{
		{"ROLE", "Rolle", ""}, {"shutdown", "", ""}, {"get", "x", "No such command in rename-command"},
		{"PING", "info", "Target command name already exists"},
	} {
		if err := table.Rename(c.old, c.name); c.want == "" != (err == nil) || err != nil && err.Error() != c.want {
			t.Errorf("rename-command %s %s: %v", c.old, c.name, err)
		}
	}
	for args, known := range map[string]bool{"ROLE": false, "ROLLE": true, "SHUTDOWN": false} {
		if _, err := table.Find([][]byte{[]byte(args)}); (err == nil) != known {
			t.Errorf("%s: %v", args, err)
		}
	}
}

// Consecutive rewrite failures are logged once. A failure after a success is logged again.
func TestRewriteFailureIsLoggedOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var full atomic.Bool
		var log bytes.Buffer
		s, stop := runOn(t, memnet.New(1).Host("10.0.0.1"), Options{Log: zerolog.New(zerolog.SyncWriter(&log)),
			Rewrite: func(State) error {
				if full.Load() {
					return syscall.ENOSPC
				}
				return nil
			}})
		for _, isFull := range []bool{true, true, true, false, false, true} {
			full.Store(isFull)
			signal(s.rewrite)
			time.Sleep(1100 * time.Millisecond) // includes a retry
		}
		stop()
		const bad, good = "sentinel.conf cannot be rewritten", "sentinel.conf can be rewritten again"
		if text := log.String(); strings.Count(text, bad) != 2 || strings.Count(text, good) != 1 {
			t.Errorf("the log is\n%s", text)
		}
	})
}
