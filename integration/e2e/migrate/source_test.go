package migrate_test

import (
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/vedette-ha/vedette/integration/internal/harness"
	"github.com/vedette-ha/vedette/internal/testsupport/testca"
	"github.com/vedette-ha/vedette/internal/testsupport/tier"
)

// startSentinel starts a Redis Sentinel, and waits until it is connected to the master.
func startSentinel(t *testing.T, master *harness.Process) *harness.Process {
	dir, port := t.TempDir(), harness.FreePort(t)
	file := filepath.Join(dir, "sentinel.conf")
	harness.Must(t, os.WriteFile(file, fmt.Appendf(nil, "bind 127.0.0.1\nport %d\nsentinel monitor old 127.0.0.1 %d 1\n", port, master.Port), 0o600))
	p := harness.Launch(t, harness.Need(t, "redis-server"), port, dir, file, "--sentinel")
	awaitInfo(t, master, "pubsub_channels:1")
	return p
}

// Sentinels outside the fence would promote a replica, and overwrite the master after a rollback.
func TestLongMigrateUnnamedSentinels(t *testing.T) {
	tier.Need(t, tier.Full)
	harness.Parallel(t)
	set, source := harness.StartSet(t), startSource(t)
	replica := startSource(t, "replicaof 127.0.0.1 "+strconv.Itoa(source.Port))
	awaitInfo(t, replica, "master_link_status:up")
	stop := func(sentinel *harness.Process) { sentinel.Kill(); awaitInfo(t, source, "pubsub_channels:0") }
	sentinel := startSentinel(t, source)
	set.RefusedTool("vedette migrate run "+sentinel.Addr()+" --source-master old", "migrate", "run", source.Addr(), "--until", "check")
	stop(sentinel)
	set.RefusedTool("is a replica. Name", "migrate", "run", replica.Addr())
	set.MustTool(nil, "migrate", "run", source.Addr(), "--until", "verified")

	sentinel = startSentinel(t, source)
	set.RefusedTool("sentinels monitor", "migrate", "cutover")
	want(t, source, "SET a 1", "OK")
	stop(sentinel)
	set.RefusedTool("responds", "migrate", "cutover", "--ignore", replica.Addr())
	replica.Freeze()
	cutover := set.StartTool("migrate", "cutover")
	awaitOutput(t, cutover, "waiting for "+replica.Addr())
	replica.Signal(syscall.SIGCONT)
	awaitExit(t, cutover, 0, "The target takes writes")

	sentinel = startSentinel(t, source)
	set.RefusedTool("stop them", "migrate", "rollback")
	stop(sentinel)
	set.RefusedTool("responds", "migrate", "rollback", "--ignore", replica.Addr())
	replica.Kill()
	set.MustTool([]string{"The source takes writes again"}, "migrate", "rollback", "--ignore", replica.Addr())
}

func TestLongMigrateSourceCredentials(t *testing.T) {
	tier.Need(t, tier.Full)
	harness.Parallel(t)
	ca, port := testca.New(t), strconv.Itoa(harness.FreePort(t))
	cert, key := ca.Issue("source", time.Hour)
	foreignCert, foreignKey := testca.New(t).Issue("foreign", time.Hour)
	set := harness.StartSet(t)
	source := startSource(t, "tls-port "+port, "tls-cert-file "+cert, "tls-key-file "+key, "tls-ca-cert-file "+ca.File,
		"tls-auth-clients no", "tls-replication yes", "user mover on >old ~* &* +@all")
	file := filepath.Join(t.TempDir(), "password")
	harness.Must(t, os.WriteFile(file, []byte("old"), 0o600))
	run := func(cert, key string, more ...string) []string {
		return append([]string{"migrate", "run", "127.0.0.1:" + port, "--source-user", "mover", "--source-password-file", file,
			"--source-cacert", ca.File, "--source-cert", cert, "--source-key", key}, more...)
	}
	harness.Dial(t, source).Do("SCRIPT", "LOAD", "return 1")
	set.MustTool([]string{"Rollback is impossible", "not a server certificate", "NOSCRIPT"}, run(foreignCert, foreignKey, "--until", "check")...)
	set.RefusedTool("--source-password-file", "migrate", "run", source.Addr(), "--password-file", file)
	set.MustTool([]string{"--source-cacert " + ca.File}, run(cert, key, "--until", "verified")...)
	set.RefusedTool("--source-cacert "+ca.File, "migrate", "cutover")
	set.RefusedTool("a rollback would be impossible", run(foreignCert, foreignKey, "--until", "cutover")...)
	set.MustTool(nil, run(foreignCert, foreignKey, "--until", "cutover", "--no-rollback")...)
	first := set.StartTool(run(foreignCert, foreignKey)...)
	awaitOutput(t, first, "the last connection failed:")

	// The running process reads new files.
	want(t, source, "ACL SETUSER mover >new", "OK")
	for from, to := range map[string]string{cert: foreignCert, key: foreignKey} {
		data, err := os.ReadFile(from)
		harness.Must(t, err)
		harness.Must(t, os.WriteFile(to, data, 0o600))
	}
	harness.Must(t, os.WriteFile(file, []byte("new"), 0o600))
	awaitInfo(t, source, "master_link_status:up")
	want(t, source, "ACL SETUSER mover <old", "OK")
	harness.Dial(t, source).Do("CLIENT", "KILL", "USER", "mover")
	want(t, masterOf(set), "SET a 1", "OK")
	want(t, source, "GET a", "1")

	awaitOutput(t, set.StartTool(run(cert, key)...), "This one takes over")
	awaitOutput(t, first, "has taken over")
}

func TestLongMigrateChecksMemory(t *testing.T) {
	tier.Need(t, tier.Full)
	harness.Parallel(t)
	set, source := harness.StartSet(t), startSource(t, "databases 32")
	want(t, source, "SET far 1", "OK")
	want(t, source, "MOVE far 20", "1")
	awaitExit(t, set.StartTool("migrate", "run", source.Addr(), "--until", "check"), 1, "databases: 32 in vedette.yaml")
	want(t, source, "FLUSHALL", "OK")
	want(t, source, "SETRANGE a 60000000 x", "60000001")
	set.MustTool(nil, "config", "set", "maxmemory", "50mb")
	run := set.StartTool("migrate", "run", source.Addr())
	awaitExit(t, run, 1, "the target's limit is 52.4 MB")
	awaitExit(t, set.StartTool("migrate", "run", source.Addr(), "--import-settings", "--until", "check"), 1, "the target's limit is 52.4 MB")
	want(t, source, "CONFIG SET maxmemory 500mb", "OK")
	awaitExit(t, set.StartTool("migrate", "run", source.Addr()), 1, `Not imported: only --import-settings sets maxmemory "524288000"`)
	set.MustTool(nil, "migrate", "run", source.Addr(), "--import-settings", "--until", "check")
}

func TestLongMigrateKeepsTheLimitOfTheTarget(t *testing.T) {
	set, source := startSampledSides(t, "timeout 300")
	set.MustTool(nil, "config", "set", "maxmemory", "50mb", "maxmemory-policy", "volatile-ttl")
	set.MustTool([]string{`sets maxmemory-policy "noeviction"`}, "migrate", "run", source.Addr(), "--import-settings", "--until", "check")
	want(t, source, "CONFIG SET maxmemory-policy allkeys-lru", "OK")
	set.MustTool([]string{"the target keeps its 52.4 MB", `sets timeout "300"`}, "migrate", "run", source.Addr(), "--import-settings", "--until", "verified")
	awaitInfo(t, masterOf(set), "maxmemory:52428800")
	awaitInfo(t, masterOf(set), "maxmemory_policy:volatile-ttl")
}

func TestLongMigrateUnwritableConfiguration(t *testing.T) {
	tier.Need(t, tier.Full)
	harness.Parallel(t)
	set, source := harness.StartSet(t), startSource(t)
	file := harness.InfoFields(harness.Dial(t, source).Do("INFO", "server").Text)["config_file"]
	harness.Must(t, os.Remove(file))
	harness.Must(t, os.Mkdir(file, 0o700)) // not even root can replace this
	out := set.MustTool(nil, "migrate", "run", source.Addr(), "--until", "cutover", "--writes-stopped", "--no-rollback")
	if !strings.Contains(out, "cannot save its configuration file") {
		t.Errorf("no warning:\n%s", out)
	}
	want(t, source, "SET stray 1", "NOREPLICAS")
	source.Kill()
	set.MustTool([]string{"No migration"}, "migrate", "finish")
}
