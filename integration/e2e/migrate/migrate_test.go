// Package migrate_test tests vedette migrate run and the commands that steer it, with Redis as the source.
package migrate_test

import (
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"testing"

	"github.com/vedette-ha/vedette/integration/internal/harness"
	"github.com/vedette-ha/vedette/internal/testsupport/tier"
)

func TestMain(m *testing.M) {
	dir, err := os.MkdirTemp("", "vedette-state") // for the records of cutovers
	if err != nil {
		panic(err)
	}
	defer os.RemoveAll(dir)
	os.Setenv("XDG_STATE_HOME", dir)
	harness.Main(m)
}

// startSource starts Redis with a configuration file.
func startSource(t *testing.T, lines ...string) *harness.Process {
	dir, port := t.TempDir(), harness.FreePort(t)
	file := filepath.Join(dir, "redis.conf")
	lines = append(lines, "bind 127.0.0.1", "port "+strconv.Itoa(port), "dir "+dir, "appendonly yes", "repl-diskless-sync-delay 0")
	harness.Must(t, os.WriteFile(file, []byte(strings.Join(lines, "\n")+"\n"), 0o600))
	p := harness.Launch(t, harness.Need(t, "redis-server"), port, dir, file)
	p.WaitReady()
	return p
}

// want waits until the reply to a command begins with the given text.
func want(t *testing.T, p *harness.Process, command, text string) {
	t.Helper()
	harness.Eventually(t, func() error {
		if r, err := harness.Query(p, strings.Fields(command)...); !strings.HasPrefix(r.Text, text) {
			return fmt.Errorf("%s: %q (%v), want %q", command, r.Raw, err, text)
		}
		return nil
	})
}

func TestLongMigrateServer(t *testing.T) {
	tier.Need(t, tier.Full)
	harness.Parallel(t)
	set := harness.StartSet(t)
	target := set.Servers[0]
	source := startSource(t, "user mover on >secret ~* &* +@all", "user shop on >sesame ~shop:* +@all", "maxmemory-policy allkeys-lru")
	set.Env = []string{"VEDETTE_SOURCE_USER=mover", "VEDETTE_SOURCE_PASSWORD=secret"}
	want(t, source, "SET a 1", "OK")
	want(t, target, "SET own 1", "OK")
	set.RefusedTool("--replace", "migrate", "run", source.Addr())
	set.RefusedTool("no migration", "migrate", "cutover")
	set.MustTool([]string{"imports the user shop", "maxmemory-policy"}, "migrate", "run", source.Addr(), "--replace", "--until", "check")
	want(t, target, "INCR own", "2")

	set.MustTool([]string{"0 different"}, "migrate", "run", source.Addr(), "--replace", "--import-users", "--import-settings", "--until", "verified")
	want(t, target, "AUTH shop sesame", "OK")
	want(t, target, "SET b 1", "READONLY")
	set.AwaitStatus(0, "in the phase following")
	set.RefusedTool("use abort", "migrate", "rollback")

	// A source that has lost its data must not overwrite the only copy.
	want(t, source, "MSET b 1 c 1 d 1", "OK")
	run := set.StartTool("migrate", "run", source.Addr())
	want(t, target, "DBSIZE", "4")
	source.Kill()
	harness.Must(t, os.RemoveAll(filepath.Join(source.Dir, "appendonlydir")))
	source.Restart()
	awaitExit(t, run, 2, "--accept-shrink")
	set.MustTool(nil, "migrate", "abort")
	want(t, target, "INCR d", "2")

	want(t, source, "SET a 2", "OK")
	set.MustTool([]string{"The target takes writes"}, "migrate", "run", source.Addr(), "--replace", "--until", "cutover")
	want(t, target, "INCR a", "3")
	set.RefusedTool("rollback or finish", "migrate", "abort")
	source.Kill()
	source.Restart()
	want(t, source, "SET a 0", "NOREPLICAS")
	want(t, target, "JSON.SET doc $ 1", "OK")
	set.RefusedTool("cannot hold", "migrate", "rollback")
	want(t, target, "DEL doc", "1")
	set.MustTool([]string{"The source takes writes again"}, "migrate", "rollback")
	want(t, source, "INCR a", "4")
	want(t, target, "SET a 0", "READONLY")
	set.MustTool([]string{"No migration"}, "migrate", "finish")

	managed := startSource(t, `rename-command PSYNC ""`, `rename-command CONFIG ""`, "user mover on >secret ~* &* +@all")
	want(t, managed, "SET m 1 EX 1000", "OK")
	set.RefusedTool("--writes-stopped", "migrate", "run", managed.Addr(), "--replace")
	set.RefusedTool("--no-rollback", "migrate", "run", managed.Addr(), "--replace", "--writes-stopped", "--until", "cutover")
	want(t, managed, "SET late 1", "OK")
	set.RefusedTool("late", "migrate", "cutover", "--writes-stopped", "--no-rollback")
	want(t, managed, "DEL late", "1")
	set.MustTool([]string{"The target takes writes"}, "migrate", "cutover", "--writes-stopped", "--no-rollback")
	want(t, target, "INCR m", "2")
	want(t, target, "PERSIST m", "1")
}

func awaitExit(t *testing.T, r *harness.RunningTool, status int, text string) {
	t.Helper()
	harness.Eventually(t, func() error {
		if _, exited := r.Status(); !exited {
			return fmt.Errorf("still running")
		}
		return nil
	})
	if got, _ := r.Status(); got != status || !strings.Contains(r.Out.String(), text) {
		t.Fatalf("exit status %d, want %d and %q", got, status, text)
	}
}
