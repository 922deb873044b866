package migrate_test

import (
	"bufio"
	"fmt"
	"io"
	"net"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/vedette-ha/vedette/integration/internal/harness"
	"github.com/vedette-ha/vedette/internal/cutover"
	"github.com/vedette-ha/vedette/internal/testsupport/tier"
)

func nightlyScene(t *testing.T, kind string) *scene {
	tier.Need(t, tier.Full)
	return startScene(t, kind)
}

// startServerless returns the address of a front for p whose INFO has only three sections.
func startServerless(t *testing.T, p *harness.Process) string {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	harness.Must(t, err)
	t.Cleanup(func() { l.Close() })
	serve := func(near net.Conn) {
		defer near.Close()
		far, err := net.Dial("tcp", p.Addr())
		if err != nil {
			return
		}
		defer far.Close()
		go func() { _, _ = io.Copy(near, far) }()
		for in := bufio.NewReader(near); ; {
			request, err := harness.ReadReply(in)
			if err != nil {
				return
			}
			args := request.Strings()
			if args[0] == "INFO" {
				args = []string{"INFO", "server", "replication", "cluster"}
			}
			_, _ = far.Write(harness.Encode(args))
		}
	}
	go func() {
		for near, err := l.Accept(); err == nil; near, err = l.Accept() {
			go serve(near)
		}
	}()
	return l.Addr().String()
}

// keepWriting repeats a command with a new last argument, until stop is called.
func keepWriting(t *testing.T, p *harness.Process, command ...string) (stop func()) {
	var running sync.WaitGroup
	stopping := make(chan struct{})
	_, err := harness.Query(p, append(command, "0")...)
	harness.Must(t, err)
	running.Go(func() {
		for n := 1; ; n++ {
			select {
			case <-stopping:
				return
			case <-time.After(20 * time.Millisecond):
				_, _ = harness.Query(p, append(command, strconv.Itoa(n))...)
			}
		}
	})
	stop = sync.OnceFunc(func() { close(stopping); running.Wait() })
	t.Cleanup(stop)
	return stop
}

func TestLongManagedSource(t *testing.T) {
	for method, line := range map[string]string{"scan": `rename-command PSYNC ""`, "stream": ""} {
		t.Run(method, func(t *testing.T) {
			set, source := startSampledSides(t, `rename-command CONFIG ""`, line)
			want(t, source, "MOVE a 3", "1")
			want(t, source, "SADD members x", "1")
			run := []string{"migrate", "run", startServerless(t, source), "--writes-stopped", "--no-rollback", "--replace", "--until"}
			set.MustTool([]string{"2 keys compared: 0 different"}, append(run, "verified")...)
			keepWriting(t, source, "SET", "ElastiCacheMasterReplicationTimestamp")
			stop := keepWriting(t, source, "SADD", "members")
			set.RefusedTool(`"members"`, "migrate", "cutover", "--writes-stopped", "--no-rollback")
			stop()
			set.MustTool(nil, "migrate", "abort")
			set.MustTool([]string{"both sides are writable"}, append(run, "cutover")...)
			want(t, masterOf(set), "SCARD members", harness.Dial(t, source).Do("SCARD", "members").Text)
			awaitInfo(t, masterOf(set), "db3:keys=1")
		})
	}
}

func TestLongCutoverTriesEverythingFirst(t *testing.T) {
	s := nightlyScene(t, "sentinel")
	s.target.MustTool([]string{"save a snapshot"}, append(s.run, "--until", "verified")...)
	s.target.RefusedTool("cannot connect to this process", "migrate", "cutover", "--listen", "127.0.0.2:"+strconv.Itoa(harness.FreePort(t)))
	harness.BreakDir(s.sentinel)
	cutover := s.target.StartTool("migrate", "cutover")
	awaitExit(t, cutover, 2, s.sentinel.Addr())
	harness.Equal(t, strings.Contains(cutover.Out.String(), "fence is lifted"), false)
	harness.Equal(t, len(harness.Dial(t, s.servers[0]).Do("KEYS", "vedette-migrate-*").Elems), 0)
	s.target.MustTool(nil, "migrate", "abort")
}

func TestLongRollbackAfterSourceFailover(t *testing.T) {
	s := nightlyScene(t, "sentinel")
	s.target.MustTool(nil, append(s.run, "--until", "cutover")...)
	s.target.StartTool(s.run...)
	want(t, masterOf(s.target), "INCR n", "1")
	want(t, s.servers[1], "GET n", "1")
	want(t, s.sentinel, "SENTINEL FAILOVER old", "OK")
	awaitInfo(t, s.sentinel, "address="+s.servers[1].Addr())
	want(t, masterOf(s.target), "INCR n", "2")
	s.target.MustTool([]string{"The source takes writes again"}, "migrate", "rollback")
	harness.Equal(t, harness.Dial(t, s.servers[1]).Do("INCR", "n").Text, "3")
	want(t, s.servers[0], "GET n", "3")
}

// A driver on another host must close the target when it returns, and not fence the source again.
func TestLongForcedRollbackOutlastsTarget(t *testing.T) {
	s := nightlyScene(t, "sentinel")
	s.target.MustTool(nil, append(s.run, "--until", "cutover")...)
	here := s.target.Env
	s.target.Env = append(slices.Clone(here), "XDG_STATE_HOME="+t.TempDir())
	run := s.target.StartTool(s.run...)
	s.target.Env = here
	want(t, masterOf(s.target), "INCR n", "1")
	want(t, s.servers[0], "GET n", "1")
	target := slices.Concat(s.target.Servers, s.target.Sentinels)
	killAll(target)
	s.target.RefusedTool("rollback --force", "migrate", "abort")
	awaitExit(t, s.target.StartTool("migrate", "rollback", "--force"), 3, "both sides may be writable")
	source := harness.Dial(t, s.servers[0])
	harness.Equal(t, source.Do("INCR", "n").Text, "2")
	harness.Equal(t, source.Do("CONFIG", "GET", "min-replicas-max-lag").Strings()[1], "7")
	harness.Equal(t, harness.Pairs(harness.Dial(t, s.sentinel).Do("SENTINEL", "MASTER", "old"))["quorum"], "1")
	for _, p := range target {
		p.Start()
	}
	awaitExit(t, run, 3, "The rollback was forced")
	want(t, masterOf(s.target), "DEL nothing", "READONLY A migration")
	harness.Equal(t, source.Do("INCR", "n").Text, "3")
	harness.Equal(t, len(source.Do("KEYS", "vedette-migrate-*").Elems), 0)
}

// An operator ends an outage by hand, and a driver returns later.
func TestLongOpeningRechecksFence(t *testing.T) {
	s := nightlyScene(t, "server")
	s.interrupt(cutover.Opening, func(s *scene) { s.tool.Kill() })
	want(t, s.servers[0], "CONFIG SET min-replicas-to-write 0", "OK")
	want(t, s.servers[0], "INCR n", "1")
	s.target.RefusedTool("lost its fence", "migrate", "cutover")
	s.target.MustTool(nil, append(s.run, "--until", "verified")...)
	s.target.MustTool(nil, "migrate", "cutover")
	harness.Equal(t, harness.Dial(t, masterOf(s.target)).Do("GET", "n").Text, "1")
}

func TestLongMigrationIsHealthy(t *testing.T) {
	set, source := startSides(t)
	set.StartTool("migrate", "run", source.Addr())
	for _, step := range [][2]string{{"status", "closed"}, {"cutover", "ok"}, {"rollback", "closed"}} {
		set.MustTool(nil, "migrate", step[0])
		harness.Eventually(t, func() error {
			out, status := set.RunTool("status", "--json")
			return expect(status == 0 && strings.Count(out, fmt.Sprintf(`"result": %q`, step[1])) >= len(set.Sentinels), out)
		})
		t.Log(set.MustTool([]string{"HEALTHY"}, "status"))
		if step[0] == "status" {
			awaitReady(set)
		}
	}
}

func TestLongSmallReplicaBuffer(t *testing.T) {
	set, source := startSides(t, "client-output-buffer-limit replica 32kb 0 0", "repl-backlog-size 16kb", "rdb-key-save-delay 500000")
	keepWriting(t, source, "MSET", "a", strings.Repeat("x", 64<<10), "b")
	run := set.StartTool("migrate", "run", source.Addr())
	awaitOutput(t, run, "the next waits 15s")
	awaitOutput(t, run, "client-output-buffer-limit for replicas (now 32768 0 0)")
	harness.MustOK(t, source.Addr(), "CONFIG", "SET", "client-output-buffer-limit", "replica 0 0 0")
	awaitReady(set)
}
