package server_test

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/vedette-ha/vedette/server/config"
	"github.com/vedette-ha/vedette/server/internal/servertest"
)

// repairTime covers two checks of the files, and a rewrite.
const repairTime = 3500 * time.Millisecond

func awaitRepair() {
	time.Sleep(repairTime)
	synctest.Wait()
}

func withSavePoint(c *config.Config) { c.SavePoints = []config.SavePoint{{Seconds: 3600, Changes: 1}} }

// damages lists the ways in which a file or directory is lost under a running server.
func damages() map[string]func(path string) error {
	return map[string]func(path string) error{
		"deleted":   os.RemoveAll,
		"moved":     func(path string) error { return os.Rename(path, path+".moved") },
		"truncated": func(path string) error { return os.Truncate(path, 1) },
		"replaced":  func(path string) error { return errors.Join(os.Remove(path), os.WriteFile(path, []byte("x"), 0o644)) },
	}
}

func onlyMatch(t *testing.T, dir, pattern string) string {
	t.Helper()
	paths, _ := filepath.Glob(filepath.Join(dir, pattern))
	if len(paths) != 1 {
		t.Fatalf("%s matches %q", pattern, paths)
	}
	return paths[0]
}

func TestLostDataFileIsRewritten(t *testing.T) {
	for _, pattern := range []string{"", "appendonlydir", "appendonlydir/*.manifest", "appendonlydir/*.base.rdb", "appendonlydir/*.incr.aof", "dump.rdb"} {
		for how, damage := range damages() {
			if !strings.Contains(pattern, ".") && how != "deleted" && how != "moved" {
				continue
			}
			t.Run(pattern+" "+how, func(t *testing.T) {
				inVirtualTime(t, func(t *testing.T, start startFunc) {
					persistence, keys := withSyncedAOF, "3"
					if pattern == "dump.rdb" {
						persistence, keys = withSavePoint, "2"
					}
					m := start(persistence)
					m.Want("SET before 1", "OK")
					m.Want("SAVE", "OK")
					synctest.Wait()
					noError(t, damage(onlyMatch(t, m.Dir, pattern)))
					m.Want("SET unnoticed 1", "OK")
					awaitRepair()
					m.Want("SET after 1", "OK")
					wantFaults(t, m, "")
					start(func(c *config.Config) {
						persistence(c)
						noError(t, os.CopyFS(c.Dir, os.DirFS(m.Dir)))
					}).Want("DBSIZE", keys)
					kept, _ := filepath.Glob(filepath.Join(m.Dir, "appendonlydir/replaced-*", strings.TrimPrefix(pattern, "appendonlydir/")))
					if how == "replaced" && strings.HasSuffix(pattern, ".incr.aof") && len(kept) != 1 {
						t.Error("the foreign file was not kept")
					}
				})
			})
		}
	}
}

// An operator moves the RDB file away, and puts a backup in its place while the server rewrites it.
func TestRewriteKeepsRestoredRDBFile(t *testing.T) {
	inVirtualTime(t, func(t *testing.T, start startFunc) {
		m := start(withSavePoint)
		path := filepath.Join(m.Dir, "dump.rdb")
		m.Want("SET a 1", "OK")
		m.Want("SAVE", "OK")
		m.Want("SET b 1", "OK")
		m.Want("CONFIG SET rdb-key-save-delay 3000000", "OK")
		noError(t, os.Rename(path, path+".backup"))
		awaitRepair()
		if !strings.Contains(m.Do("INFO persistence"), "rdb_bgsave_in_progress:1") {
			t.Fatal("no save is in progress")
		}
		noError(t, os.Rename(path+".backup", path))
		time.Sleep(time.Minute)
		wantFaults(t, m, "")
		m.Want("SET c 1", "OK")
		start(func(c *config.Config) { noError(t, os.CopyFS(c.Dir, os.DirFS(m.Dir))) }).Want("DBSIZE", "1")
	})
}

// An operator removes the AOF, and moves a backup into its directory while the server rewrites it.
func TestRewriteKeepsRestoredAOF(t *testing.T) {
	inVirtualTime(t, func(t *testing.T, start startFunc) {
		m := start(withSyncedAOF)
		dir, backup := filepath.Join(m.Dir, "appendonlydir"), filepath.Join(m.Dir, "backup")
		m.Want("SET a 1", "OK")
		noError(t, errors.Join(os.CopyFS(backup, os.DirFS(dir)), os.RemoveAll(dir)))
		m.Want("SET b 1", "OK")
		m.Want("CONFIG SET rdb-key-save-delay 3000000", "OK")
		awaitRepair()
		wantFaults(t, m, "append-only file")
		for _, pattern := range []string{"*.base.rdb", "*.incr.aof", "*.manifest"} {
			path := onlyMatch(t, backup, pattern)
			noError(t, os.Rename(path, filepath.Join(dir, filepath.Base(path))))
		}
		time.Sleep(time.Minute)
		wantFaults(t, m, "")
		onlyMatch(t, dir, "replaced-*/*.manifest")
	})
}

// An operator removes a FLUSHALL from the AOF of a running server, saving in place.
func TestEditedAOFIsKept(t *testing.T) {
	for _, next := range []string{"PING", "BGREWRITEAOF", "CONFIG SET appendonly no"} {
		inVirtualTime(t, func(t *testing.T, start startFunc) {
			m := start(withSyncedAOF)
			m.Want("SET base 1", "OK")
			m.Want("CONFIG SET appendonly no", "OK")
			m.Want("CONFIG SET appendonly yes", "OK") // supersedes the server's own files, which are not kept
			awaitRepair()
			m.Want("SET incremental 1", "OK")
			m.Want("FLUSHALL", "OK")
			path := onlyMatch(t, m.Dir, "appendonlydir/*.incr.aof")
			text, err := os.ReadFile(path)
			noError(t, errors.Join(err, os.Truncate(path, int64(strings.LastIndex(string(text), "*")))))
			m.Do(next)
			m.Want("CONFIG SET appendonly yes", "OK")
			awaitRepair()
			kept := os.DirFS(onlyMatch(t, m.Dir, "appendonlydir/replaced-*"))
			start(func(c *config.Config) {
				withSyncedAOF(c)
				noError(t, os.CopyFS(filepath.Join(c.Dir, "appendonlydir"), kept))
			}).Want("DBSIZE", "2")
		})
	}
}

func TestAOFThatWasNotLoadedIsKept(t *testing.T) {
	inVirtualTime(t, func(t *testing.T, start startFunc) {
		m := start(withSyncedAOF)
		m.Want("SET a 1", "OK")
		m = start(copyOf(t, m, false))
		m.Want("CONFIG SET appendonly yes", "OK")
		awaitRepair()
		onlyMatch(t, m.Dir, "appendonlydir/replaced-*/*.incr.aof")
	})
}

func wantFaults(t *testing.T, m *servertest.Server, want string) {
	t.Helper()
	_, got, _ := strings.Cut(m.Do("INFO persistence"), "vedette_file_faults:")
	if got, _, _ = strings.Cut(got, "\r\n"); !strings.Contains(got, want) || want == "" && got != "" {
		t.Errorf("file faults %q, want %q", got, want)
	}
}

// kindsOfFiles lists the files in dir, without the sequence numbers of the AOF.
func kindsOfFiles(t *testing.T, dir string) (names []string) {
	noError(t, fs.WalkDir(os.DirFS(dir), ".", func(name string, _ fs.DirEntry, err error) error {
		names = append(names, strings.Join(strings.FieldsFunc(name, func(r rune) bool { return '0' <= r && r <= '9' }), ""))
		return err
	}))
	return names
}

// Whatever the server keeps in its directory must come back, including files that are added later.
func TestDeletedDirectoryIsRestored(t *testing.T) {
	for name, persistence := range map[string]func(*config.Config){"AOF": withSyncedAOF, "RDB": withSavePoint} {
		t.Run(name, func(t *testing.T) {
			inVirtualTime(t, func(t *testing.T, start startFunc) {
				m := start(persistence)
				m.Want("SET a 1", "OK")
				if name == "RDB" {
					m.Want("SAVE", "OK")
				}
				m.Want("NOLOSS FOLLOW 1 10.0.0.9 6379", "OK")
				awaitRepair()
				before := kindsOfFiles(t, m.Dir)
				noError(t, os.RemoveAll(m.Dir))
				awaitRepair()
				if after := kindsOfFiles(t, m.Dir); !slices.Equal(before, after) || !slices.Contains(after, "dump.rdb.no-loss") {
					t.Errorf("had %q, and has %q", before, after)
				}
			})
		})
	}
}

// Servers on one host may share a directory, and so the marker files whose names are fixed.
func TestServersShareMarkerFiles(t *testing.T) {
	inVirtualTime(t, func(t *testing.T, start startFunc) {
		a := start(withSavePoint)
		b := start(func(c *config.Config) { c.Dir, c.DBFilename = a.Dir, "b.rdb" })
		for _, m := range []*servertest.Server{a, b} {
			m.Want("SET a 1", "OK")
			m.Want("SAVE", "OK")
			synctest.Wait()
		}
		path := filepath.Join(a.Dir, "vedette-data")
		noError(t, os.Chtimes(path, time.Time{}, time.Unix(1, 0)))
		awaitRepair()
		if info, err := os.Stat(path); err != nil || info.ModTime().Unix() != 1 {
			t.Errorf("the servers keep rewriting the file (%v)", err)
		}
	})
}

func TestAOFThatCannotBeRewrittenRejectsWrites(t *testing.T) {
	inVirtualTime(t, func(t *testing.T, start startFunc) {
		m := start(withSyncedAOF)
		m.Want("SET a 1", "OK")
		dir := filepath.Join(m.Dir, "appendonlydir")
		noError(t, errors.Join(os.RemoveAll(dir), os.WriteFile(dir, nil, 0o644)))
		awaitRepair()
		wantFaults(t, m, "append-only file=")
		wantContains(t, m.Do("SET b 1"), "MISCONF")
		noError(t, os.Remove(dir))
		time.Sleep(10 * time.Second)
		m.Want("SET b 1", "OK")
		wantFaults(t, m, "")
		start(copyOf(t, m, true)).Want("DBSIZE", "2")
	})
}

func TestFailedNoLossMarkerIsRetried(t *testing.T) {
	inVirtualTime(t, func(t *testing.T, start startFunc) {
		m := start(withSyncedAOF)
		m.Want("NOLOSS FOLLOW 1 10.0.0.9 6379", "OK")
		synctest.Wait()
		marker := filepath.Join(m.Dir, "dump.rdb.no-loss")
		noError(t, os.Mkdir(marker+".new", 0o700))
		m.Want("NOLOSS FOLLOW 2 10.0.0.9 6379", "OK")
		awaitRepair()
		wantFaults(t, m, "no-loss marker file=")
		noError(t, os.Remove(marker+".new"))
		awaitRepair()
		wantFaults(t, m, "")
		text, _ := os.ReadFile(marker)
		wantContains(t, string(text), "\ndurable "+m.Info("noloss_copy")+" 2 ")
	})
}

// Copying a backup into place is the first step of an offline restore.
func TestReplacedRDBFileIsKept(t *testing.T) {
	inVirtualTime(t, func(t *testing.T, start startFunc) {
		backup, m := start(nil), start(withSavePoint)
		backup.Want("SAVE", "OK")
		m.Want("SET a 1", "OK")
		m.Want("SAVE", "OK")
		noError(t, os.Rename(filepath.Join(backup.Dir, "dump.rdb"), filepath.Join(m.Dir, "dump.rdb")))
		awaitRepair()
		if saves := m.Info("rdb_saves"); saves != "1" {
			t.Errorf("%s saves", saves)
		}
	})
}

func TestVolatileSettingIsRememberedAcrossRestart(t *testing.T) {
	for _, setting := range []string{"appendfsync no", "appendfsync everysec", "appendonly no", "no-appendfsync-on-rewrite yes"} {
		inVirtualTime(t, func(t *testing.T, start startFunc) {
			m := start(withSyncedAOF)
			m.Want("NOLOSS FOLLOW 1 10.0.0.9 6379", "OK")
			m.Want("CONFIG SET "+setting, "OK")
			wantContains(t, m.Do("INFO persistence"), "noloss_volatile_setting:"+setting+"\r\nnoloss_was_durable:1")
			synctest.Wait()
			restarted := start(func(c *config.Config) { noError(t, os.CopyFS(c.Dir, os.DirFS(m.Dir))) })
			wantContains(t, restarted.Do("INFO persistence"), "noloss_was_durable:1")
			optedOut := start(func(c *config.Config) { c.NoLoss = true })
			wantContains(t, optedOut.Do("INFO persistence"), "noloss_was_durable:0")
		})
	}
}
