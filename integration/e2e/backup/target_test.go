package backup

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/vedette-ha/vedette/integration/internal/harness"
	"github.com/vedette-ha/vedette/internal/testsupport/tier"
)

// A restore that the target cannot take is refused before any write, also in a dry run.
func TestRestoreChecksTheTarget(t *testing.T) {
	harness.Parallel(t)
	p, redis := harness.StartVedette(t), harness.StartRedis(t, "--proto-max-bulk-len", "1mb")
	c, b := harness.Dial(t, p), newBackupTool(t, "--server", p.Addr())
	c.Do("CONFIG", "SET", "rdbcompression", "no")
	c.Do("MSET", "a:plain", "v", "b:plain", "v", "c:plain", "v", "c:large", strings.Repeat("x", 3<<20))
	c.Do("HSETEX", "a:hash", "EX", "1000", "FIELDS", "1", "f", "v")
	c.Do("JSON.SET", "b:json", "$", "1")
	b.create()
	for pattern, want := range map[string]string{"a:*": "field TTLs", "b:*": "ReJSON-RL", "c:*": "CONFIG SET proto-max-bulk-len 4mb,"} {
		for _, dryRun := range []string{"--dry-run=true", "--dry-run=false"} {
			b.on("--server", redis.Addr()).fails(want+".*nothing was changed", "restore", "--match", pattern, dryRun)
		}
	}
	if n := harness.Dial(t, redis).Do("DBSIZE").Text; n != "0" {
		t.Errorf("Redis has %s keys", n)
	}
	b.on().fails("redis-7.0 cannot load key", "restore", "--to-dir", t.TempDir(), "--for", "redis-7.0", "--dry-run")
	if got := b.restored(redis.Program, "--for", "redis-7.0", "--match", "*plain"); len(got) != 3 {
		t.Errorf("Redis has loaded %v", got)
	}

	c.Do("FT.CREATE", "later", "SCHEMA", "f", "TEXT")
	if out := b.must("restore", "--dry-run"); !regexp.MustCompile(`lacks 1 search index.*deletes: later`).MatchString(out) {
		t.Error(out)
	}
	c.Do("CONFIG", "SET", "maxmemory", "2mb")
	b.fails("raise maxmemory", "restore", "--dry-run")
}

// The documented steps for replacing a master's files roll back the whole replica set, in no-loss mode too.
func TestLongReplacingDataFilesByHand(t *testing.T) {
	tier.Need(t, tier.CI)
	harness.Parallel(t)
	for _, appendOnly := range []string{"yes", "no"} {
		t.Run("appendonly "+appendOnly, func(t *testing.T) {
			harness.Parallel(t)
			s := harness.StartSet(t, harness.Plain, harness.ServerLines(debugConf, "appendfsync always", "appendonly "+appendOnly))
			s.SetNoLoss("yes")
			s.AwaitSettled()
			master, b := s.Servers[0], newBackupTool(t, "--sentinel", s.Sentinels[0].Addr())
			s.WriteKeys(master, "restored")
			b.create()
			s.WriteKeys(master, "replaced")

			s.SentinelCommand(0, "PAUSE", harness.MasterName)
			master.Stop()
			if err := errors.Join(os.RemoveAll(filepath.Join(master.Dir, "dump.rdb")), os.RemoveAll(filepath.Join(master.Dir, "appendonlydir"))); err != nil {
				t.Fatal(err)
			}
			b.on().must("restore", "--to-dir", master.Dir, "--aof="+map[string]string{"yes": "true", "no": "false"}[appendOnly])
			master.Restart()
			awaitNewRunID(s, master)
			s.SentinelCommand(0, "RESUME", harness.MasterName)
			harness.Eventually(t, func() error { _, err := harness.Query(master, "SET", "after", "1"); return err })
			want := contentsOf(t, master.Addr())
			if len(want) != 101 {
				t.Fatalf("the master has %d keys", len(want))
			}
			for _, p := range s.Servers[1:] {
				harness.Eventually(t, func() error {
					if r, err := harness.Query(p, "GET", "after"); err != nil || r.Text != "1" {
						return errors.Join(errors.New("the replica has not synchronized"), err)
					}
					return nil
				})
				want.check(t, "replica", contentsOf(t, p.Addr()))
			}
		})
	}
}

// awaitNewRunID waits until every sentinel has reached the restarted master. Otherwise a slow start could
// exceed down-after-milliseconds, and cause a failover.
func awaitNewRunID(s *harness.Set, master *harness.Process) {
	s.T.Helper()
	want := harness.Dial(s.T, master).Info("server", "run_id")
	for _, p := range s.Sentinels {
		harness.Eventually(s.T, func() error {
			m, err := harness.QueryMap(p, "SENTINEL", "MASTER", harness.MasterName)
			if err == nil && (m["runid"] != want || strings.Contains(m["flags"], "down")) {
				err = fmt.Errorf("%s reports the run ID %s with flags %s", p.Name, m["runid"], m["flags"])
			}
			return err
		})
	}
}
