package migrate_test

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/vedette-ha/vedette/integration/internal/harness"
	"github.com/vedette-ha/vedette/internal/testsupport/tier"
)

// startSides starts a target, and a source with the key a.
func startSides(t *testing.T, sourceLines ...string) (*harness.Set, *harness.Process) {
	tier.Need(t, tier.Full)
	return startSampledSides(t, sourceLines...)
}

// startSampledSides is startSides for the tests that make test-long runs too.
func startSampledSides(t *testing.T, sourceLines ...string) (*harness.Set, *harness.Process) {
	tier.Need(t, tier.CI)
	harness.Parallel(t)
	set, source := harness.StartSet(t), startSource(t, sourceLines...)
	want(t, source, "SET a 1", "OK")
	return set, source
}

// blockRewrite makes CONFIG REWRITE fail, as a full disk does.
func blockRewrite(t *testing.T, p *harness.Process) (unblock func()) {
	file := filepath.Join(p.Dir, "redis.conf")
	harness.Must(t, os.Rename(file, file+".kept"))
	harness.Must(t, os.Mkdir(file, 0o700))
	return func() {
		harness.Must(t, os.Remove(file))
		harness.Must(t, os.Rename(file+".kept", file))
	}
}

// Above maxmemory, Redis queues no command in a transaction.
func TestLongCutoverFromFullMemory(t *testing.T) {
	set, source := startSides(t)
	want(t, source, "CONFIG SET maxmemory 1", "OK")
	awaitExit(t, set.StartTool("migrate", "run", source.Addr(), "--until", "cutover"), 0, "The target takes writes")
	awaitExit(t, set.StartTool("migrate", "finish"), 0, "No migration")
	source.Kill()
	source.Restart()
	want(t, source, "DEL a", "NOREPLICAS")
}

// After a failed save, Redis replies to PING and to writes with MISCONF.
func TestLongCutoverFromFullDisk(t *testing.T) {
	set, source := startSides(t, "save 3600 1")
	harness.Must(t, os.Mkdir(filepath.Join(source.Dir, "dump.rdb"), 0o700))
	want(t, source, "BGSAVE", "Background")
	want(t, source, "PING", "MISCONF")
	awaitExit(t, set.StartTool("migrate", "run", source.Addr(), "--until", "cutover"), 0, "The target takes writes")
	want(t, source, "CONFIG SET stop-writes-on-bgsave-error no", "OK")
	want(t, source, "REPLICAOF NO ONE", "OK") // it may have begun to follow the target, which would hide the fence
	want(t, source, "DEL a", "NOREPLICAS")
}

func TestLongCutoverToFullMemory(t *testing.T) {
	set, source := startSides(t, "repl-ping-replica-period 3600")
	want(t, source, "SETRANGE big 30000000 x", "30000001")
	set.MustTool(nil, "migrate", "run", source.Addr(), "--until", "verified")
	want(t, masterOf(set), "CONFIG SET maxmemory 25mb maxmemory-policy allkeys-lru", "OK")
	awaitExit(t, set.StartTool("migrate", "cutover"), 2, "maxmemory")
	want(t, source, "INCR a", "2")
	want(t, masterOf(set), "CONFIG SET maxmemory 0", "OK")
	set.MustTool(nil, "migrate", "cutover")
	want(t, masterOf(set), "DBSIZE", "2")
}

// A replica ignores maxmemory, and evicts once it is promoted.
func TestLongRollbackToFullMemory(t *testing.T) {
	set, source := startSides(t, "maxmemory 5mb", "maxmemory-policy allkeys-lru")
	set.MustTool(nil, "migrate", "run", source.Addr(), "--until", "cutover")
	want(t, masterOf(set), "SETRANGE big 8000000 x", "8000001")
	awaitExit(t, set.StartTool("migrate", "rollback"), 2, "maxmemory")
	want(t, masterOf(set), "INCR a", "2")
	want(t, source, "CONFIG SET maxmemory 0", "OK")
	set.MustTool(nil, "migrate", "rollback")
	want(t, source, "DBSIZE", "2")
}

func TestLongRollbackSurvivesRestart(t *testing.T) {
	set, source := startSides(t)
	set.MustTool(nil, "migrate", "run", source.Addr(), "--until", "cutover")
	unblock := blockRewrite(t, source)
	awaitExit(t, set.StartTool("migrate", "rollback"), 2, "cannot save its configuration file")
	unblock()
	set.MustTool([]string{"The source takes writes again"}, "migrate", "rollback")
	source.Kill()
	source.Restart()
	want(t, source, "INCR a", "2")
}

func TestLongCutoverCancelsRollback(t *testing.T) {
	set, source := startSides(t)
	set.MustTool(nil, "migrate", "run", source.Addr(), "--until", "cutover")
	source.Kill()
	rollback := set.StartTool("migrate", "rollback")
	awaitOutput(t, rollback, "Retrying")
	want(t, masterOf(set), "INCR a", "2")
	harness.Equal(t, harness.Dial(t, masterOf(set)).Do("DATASET", "IMPORT", "", "closed").Text, "OK") // as in the phase closing
	set.RefusedTool("rollback", "migrate", "run", source.Addr(), "--until", "cutover")
	set.MustTool([]string{"The target takes writes"}, "migrate", "cutover")
	awaitExit(t, rollback, 2, "no rollback")
	want(t, masterOf(set), "INCR a", "3")
}

// A service manager or a script repeats the command after the migration has ended.
func TestLongMigrateRefusesFencedSource(t *testing.T) {
	set, source := startSides(t)
	run := []string{"migrate", "run", source.Addr(), "--replace", "--until", "cutover"}
	set.MustTool(nil, run...)
	set.MustTool(nil, "migrate", "finish")
	want(t, masterOf(set), "INCR a", "2")
	set.RefusedTool("earlier cutover", run...)
	harness.Equal(t, harness.Dial(t, masterOf(set)).Do("GET", "a").Text, "2")
}

func TestLongAbortFailsWaitingRun(t *testing.T) {
	set, source := startSides(t)
	want(t, source, "CONFIG SET repl-diskless-sync-delay 3600", "OK")
	run := set.StartTool("migrate", "run", source.Addr(), "--until", "cutover")
	awaitOutput(t, run, "Phase: copying")
	set.MustTool(nil, "migrate", "abort")
	awaitExit(t, run, 2, "another command")
}

// The sentinels have lost their state, and the data servers still have the marker.
func TestLongAbortWithoutRecord(t *testing.T) {
	set, _ := startSides(t)
	set.RefusedTool("no migration", "migrate", "abort")
	harness.Equal(t, harness.Dial(t, masterOf(set)).Do("DATASET", "IMPORT", "", "forgotten").Text, "OK")
	set.MustTool([]string{"vedette migrate abort"}, "migrate", "status")
	set.MustTool(nil, "migrate", "abort")
	want(t, masterOf(set), "SET a 1", "OK")
}

func TestLongResumeImportsUsers(t *testing.T) {
	set, source := startSides(t, "user shop on >sesame ~shop:* +@all", "maxmemory-policy allkeys-lru")
	run := []string{"migrate", "run", source.Addr(), "--until", "verified", "--import-settings"}
	set.MustTool([]string{"only --import-users"}, run...)
	set.MustTool(nil, "config", "set", "maxmemory-policy", "allkeys-lfu")
	set.MustTool([]string{"Imported shop"}, append(run, "--import-users")...)
	want(t, masterOf(set), "AUTH shop sesame", "OK")
	awaitInfo(t, masterOf(set), "maxmemory_policy:allkeys-lfu")

	want(t, source, "ACL SETUSER shop resetpass >new", "OK")
	want(t, source, "ACL SETUSER late on >l ~* +@all", "OK")
	set.MustTool(nil, "migrate", "cutover")
	want(t, masterOf(set), "AUTH shop new", "OK")
	want(t, masterOf(set), "AUTH late l", "OK")
	want(t, masterOf(set), "AUTH shop sesame", "WRONGPASS")
	set.MustTool(nil, "user", "set", "post", "on", ">p", "+get")
	t.Log(set.MustTool([]string{"ACL SETUSER post reset on"}, "migrate", "rollback"))
}
