package integration

import (
	"errors"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
)

// A restore that the target cannot take is refused before any write, also in a dry run.
func TestRestoreChecksTheTarget(t *testing.T) {
	t.Parallel()
	p, redis := startVedette(t), startRedis(t, "--proto-max-bulk-len", "1mb")
	c, b := dial(t, p), newBackupTool(t, "--server", p.Addr())
	c.do("CONFIG", "SET", "rdbcompression", "no")
	c.do("MSET", "a:plain", "v", "b:plain", "v", "c:plain", "v", "c:large", strings.Repeat("x", 3<<20))
	c.do("HSETEX", "a:hash", "EX", "1000", "FIELDS", "1", "f", "v")
	c.do("JSON.SET", "b:json", "$", "1")
	b.create()
	for pattern, want := range map[string]string{"a:*": "field TTLs", "b:*": "ReJSON-RL", "c:*": "CONFIG SET proto-max-bulk-len 4mb,"} {
		for _, dryRun := range []string{"--dry-run=true", "--dry-run=false"} {
			b.on("--server", redis.Addr()).fails(want+".*nothing was changed", "restore", "--match", pattern, dryRun)
		}
	}
	if n := dial(t, redis).do("DBSIZE").text; n != "0" {
		t.Errorf("Redis has %s keys", n)
	}
	b.on().fails("redis-7.0 cannot load key", "restore", "--to-dir", t.TempDir(), "--for", "redis-7.0", "--dry-run")
	if got := b.restored(redis.Program, "--for", "redis-7.0", "--match", "*plain"); len(got) != 3 {
		t.Errorf("Redis has loaded %v", got)
	}

	c.do("FT.CREATE", "later", "SCHEMA", "f", "TEXT")
	if out := b.must("restore", "--dry-run"); !regexp.MustCompile(`lacks 1 search index.*deletes: later`).MatchString(out) {
		t.Error(out)
	}
	c.do("CONFIG", "SET", "maxmemory", "2mb")
	b.fails("raise maxmemory", "restore", "--dry-run")
}

// The documented steps for replacing a master's files roll back the whole replica set, in no-loss mode too.
func TestLongReplacingDataFilesByHand(t *testing.T) {
	needLong(t)
	t.Parallel()
	for _, appendOnly := range []string{"yes", "no"} {
		t.Run("appendonly "+appendOnly, func(t *testing.T) {
			t.Parallel()
			s := newSetWith(t, debugConf+"appendfsync always\n", vedette, vedette, vedette)
			for _, p := range s.data {
				mustOK(t, p.Addr(), "CONFIG", "SET", "appendonly", appendOnly)
				p.Args = append(p.Args, "--appendonly", appendOnly)
			}
			s.addSentinels(vedette, 3)
			s.setNoLoss("yes")
			s.awaitSafe()
			master, b := s.data[0], newBackupTool(t, "--sentinel", s.sentinels[0].Addr())
			s.writeKeys(master, "restored")
			b.create()
			s.writeKeys(master, "replaced")

			s.sentinelCommand(0, "PAUSE", setName)
			master.stop()
			if err := errors.Join(os.RemoveAll(filepath.Join(master.Dir, "dump.rdb")), os.RemoveAll(filepath.Join(master.Dir, "appendonlydir"))); err != nil {
				t.Fatal(err)
			}
			b.on().must("restore", "--to-dir", master.Dir, "--aof="+map[string]string{"yes": "true", "no": "false"}[appendOnly])
			master.start()
			s.sentinelCommand(0, "RESUME", setName)
			eventually(t, func() error { _, err := query(master, "SET", "after", "1"); return err })
			want := contentsOf(t, master.Addr())
			if len(want) != 101 {
				t.Fatalf("the master has %d keys", len(want))
			}
			for _, p := range s.data[1:] {
				eventually(t, func() error {
					if r, err := query(p, "GET", "after"); err != nil || r.text != "1" {
						return errors.Join(errors.New("the replica has not synchronized"), err)
					}
					return nil
				})
				want.check(t, "replica", contentsOf(t, p.Addr()))
			}
		})
	}
}
