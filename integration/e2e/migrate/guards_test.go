package migrate_test

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"github.com/vedette-ha/vedette/integration/internal/harness"
	"github.com/vedette-ha/vedette/internal/testsupport/tier"
)

// awaitInfo waits until a server's INFO has the given text.
func awaitInfo(t *testing.T, p *harness.Process, text string) {
	t.Helper()
	harness.Eventually(t, func() error {
		if r, _ := harness.Query(p, "INFO"); !strings.Contains(r.Text, text) {
			return fmt.Errorf("INFO lacks %q", text)
		}
		return nil
	})
}

// The driver dies after the target has loaded the first copy, and before the marker says so.
func TestLongMigrateProtectsUnrecordedCopy(t *testing.T) {
	tier.Need(t, tier.Full)
	harness.Parallel(t)
	set, source := harness.StartSet(t), startSource(t, "rdb-key-save-delay 500000")
	want(t, source, "MSET a 1 b 1 c 1 d 1", "OK")
	run := set.StartTool("migrate", "run", source.Addr())
	awaitInfo(t, set.Servers[0], "vedette_restore_state:uploading")
	for _, p := range set.Servers[1:] { // holds the reply to the commit
		p.Freeze()
	}
	awaitInfo(t, set.Servers[0], "db0:keys=4,")
	run.Kill()
	for _, p := range set.Servers[1:] {
		p.Signal(syscall.SIGCONT)
	}
	source.Kill()
	harness.Must(t, os.RemoveAll(filepath.Join(source.Dir, "appendonlydir")))
	source.Restart()
	set.RefusedTool("--accept-shrink", "migrate", "run", source.Addr(), "--until", "verified")
	want(t, masterOf(set), "DBSIZE", "4")
}

// A command that the source failed long before the rollback leaves the numbers of keys equal.
func TestLongRollbackAfterFailedCommand(t *testing.T) {
	tier.Need(t, tier.Full)
	harness.Parallel(t)
	set, source := harness.StartSet(t), startSource(t, `rename-command APPEND ""`)
	want(t, source, "SET a 1", "OK")
	set.MustTool(nil, "migrate", "run", source.Addr(), "--until", "cutover")
	set.StartTool("migrate", "run", source.Addr())
	awaitInfo(t, source, "master_link_status:up")
	want(t, set.Servers[0], "APPEND a 2", "2")
	awaitInfo(t, source, "unexpected_error_replies:1")
	set.MustTool([]string{"The source takes writes again"}, "migrate", "rollback", "--skip-verify")
	harness.Equal(t, harness.Dial(t, source).Do("GET", "a").Text, "12")
}

func TestLongMigrateUnreadableKeys(t *testing.T) {
	tier.Need(t, tier.Full)
	harness.Parallel(t)
	set, source := harness.StartSet(t), startSource(t, "user mover on >secret ~* &* +@all -@list")
	set.Env = []string{"VEDETTE_SOURCE_USER=mover", "VEDETTE_SOURCE_PASSWORD=secret"}
	want(t, source, "RPUSH a 1", "1")
	awaitExit(t, set.StartTool("migrate", "run", source.Addr(), "--until", "verified"), 1, "1 keys cannot be read")
	set.RefusedTool("1 keys cannot be read", "migrate", "cutover")
	want(t, source, "RPUSH a 2", "2")
	set.MustTool([]string{"The target takes writes", "Verification failed"}, "migrate", "cutover", "--skip-verify")
}

// Vedette's sentinels keep failing over, so the fence must hold on whichever server they promote.
func TestLongMigrateFromVedetteSentinels(t *testing.T) {
	tier.Need(t, tier.Full)
	harness.Parallel(t)
	redis := harness.Need(t, "redis-server")
	source := harness.StartSet(t, harness.Plain, harness.NoSyncDelay, harness.ShortTimers, harness.Servers(redis, redis, redis))
	target := harness.StartSet(t)
	w := startWriter(t, source.Servers, target.Servers, "log")
	source.MustTool(nil, "config", "set", "min-replicas-max-lag", "20")
	target.RefusedTool("would lift the fence", "migrate", "run", source.Sentinels[0].Addr())
	source.MustTool(nil, "config", "unset", "min-replicas-max-lag")
	target.MustTool([]string{"Rollback is impossible"}, "migrate", "run", source.Sentinels[0].Addr(), "--until", "check")
	target.StartTool("migrate", "run", source.Sentinels[0].Addr())
	awaitReady(target)
	old := masterOf(source)
	want(t, source.Sentinels[0], "SENTINEL FAILOVER "+harness.MasterName, "OK")
	source.AwaitMaster(old)
	w.awaitWrites(t, false)
	awaitReady(target)
	target.RefusedTool("--no-rollback", "migrate", "cutover")
	target.MustTool([]string{"The target takes writes"}, "migrate", "cutover", "--no-rollback")
	old = masterOf(source)
	old.Kill()
	source.AwaitMaster(old)
	old.Restart()
	want(t, masterOf(source), "SET a 1", "NOREPLICAS")
	w.awaitWrites(t, true)
	w.check(t, true, func() []string { return listOf(target) })
	target.MustTool([]string{"No migration"}, "migrate", "finish")
}

// The fence has no effect on a replica, so a source with writable replicas must not become one.
func TestLongMigrateWritableReplica(t *testing.T) {
	tier.Need(t, tier.Full)
	harness.Parallel(t)
	set, source := harness.StartSet(t), startSource(t, "replica-read-only no")
	want(t, source, "SET a 1", "OK")
	set.MustTool([]string{"replica-read-only"}, "migrate", "run", source.Addr(), "--until", "cutover")
	want(t, set.Servers[0], "INCR a", "2")
	set.RefusedTool("replica-read-only", "migrate", "rollback")
	want(t, source, "SET a 0", "NOREPLICAS")
	want(t, source, "CONFIG SET replica-read-only yes", "OK")
	set.MustTool([]string{"The source takes writes again"}, "migrate", "rollback")
	want(t, source, "INCR a", "3")
}
