package server

import (
	"errors"
	"net"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/rs/zerolog"

	"github.com/vedette-ha/vedette/server/config"
)

// An AOF-only master reports a missing AOF in INFO until the files are restored or FLUSHALL accepts the
// loss. Otherwise it reports nothing.
func TestMissingAppendOnlyFile(t *testing.T) {
	const manifest = "appendonlydir/appendonly.aof.manifest"
	dir := t.TempDir()
	files, backup := filepath.Join(dir, "appendonlydir"), filepath.Join(t.TempDir(), "backup")
	remove := func() error { return os.RemoveAll(files) }
	other := func(c *config.Config) { c.AppendDirname = "other" }
	off := func(c *config.Config) { c.AppendOnly = false }
	for _, start := range []struct {
		name   string
		before func() error
		config func(*config.Config)
		misses string
		do     string // command to run after startup
	}{
		{name: "the first start", do: "SET a 1"},
		{name: "a restart"},
		{name: "a wrong name", config: other, misses: manifest},
		{name: "the same again, with a new file", config: other, misses: manifest},
		{name: "switched off", config: off, misses: manifest},
		{name: "no files", before: remove, misses: manifest, do: "FLUSHALL"},
		{name: "no files after FLUSHALL", before: remove, do: "SET a 1"},
		{name: "before the backup", before: func() error { return os.CopyFS(backup, os.DirFS(files)) }},
		{name: "no files once more", before: remove, misses: manifest},
		{name: "restored", before: func() error { return errors.Join(remove(), os.CopyFS(files, os.DirFS(backup))) }, do: "CONFIG SET appendonly no"},
		{name: "off since CONFIG SET", config: off},
	} {
		t.Run(start.name, func(t *testing.T) {
			if start.before != nil {
				if err := start.before(); err != nil {
					t.Fatal(err)
				}
			}
			n := startServer(t, func(c *config.Config) {
				c.Dir, c.AppendOnly = dir, true
				if start.config != nil {
					start.config(c)
				}
			})
			if got := n.info("vedette_started_without"); got != start.misses {
				t.Errorf("vedette_started_without:%s, want %q", got, start.misses)
			}
			if start.do == "" {
				return
			}
			n.want(start.do, "OK")
			if got := n.info("vedette_started_without"); got != "" {
				t.Errorf("vedette_started_without:%s after %s", got, start.do)
			}
		})
	}
}

// A full sync clears vedette_started_without.
func TestNothingIsMissingAfterASynchronization(t *testing.T) {
	dir := t.TempDir()
	text := []byte("7 1700000000 dump.rdb\n")
	if err := os.WriteFile(filepath.Join(dir, "vedette-data"), text, 0o644); err != nil {
		t.Fatal(err)
	}
	n := startServer(t, func(c *config.Config) { c.Dir = dir })
	if got := n.info("vedette_started_without"); got != "dump.rdb" {
		t.Errorf("vedette_started_without:%s", got)
	}
	master := startServer(t, nil)
	n.replicaOf(master)
	if got := n.info("vedette_started_without"); got != "" {
		t.Errorf("after a full synchronization: %s", got)
	}
}

// Without its AOF, a server loads the RDB file, unless that very file is known to lack writes.
func TestRDBFileAfterTheLossOfTheAOF(t *testing.T) {
	for _, name := range []string{"current", "backup", "copy with its time", "accepted", "stale", "stale without a gate", "stale replica"} {
		t.Run(name, func(t *testing.T) {
			dir := t.TempDir()
			rdb, inDir := filepath.Join(dir, "dump.rdb"), func(c *config.Config) { c.Dir, c.AppendOnly = dir, true }
			t.Run("first run", func(t *testing.T) {
				n := startServer(t, inDir)
				n.want("SET a 1", "OK")
				if n.want("SAVE", "OK"); name != "current" {
					n.want("SET a 2", "OK")
				}
			})
			mustSucceed(t, os.RemoveAll(filepath.Join(dir, "appendonlydir")))
			switch name {
			case "backup":
				mustSucceed(t, os.Chtimes(rdb, time.Time{}, time.Unix(1, 0)))
			case "copy with its time": // as by cp -p, rsync -a or tar
				data, err := os.ReadFile(rdb)
				mustSucceed(t, err)
				stat, err := os.Stat(rdb)
				mustSucceed(t, err)
				mustSucceed(t, errors.Join(os.Rename(rdb, rdb+".old"), os.WriteFile(rdb, data, 0o600), os.Chtimes(rdb, time.Time{}, stat.ModTime())))
			case "accepted":
				mustSucceed(t, os.Remove(filepath.Join(dir, "vedette-data.stale")))
			case "stale", "stale without a gate":
				wantStaleRDBPredicted(t, dir)
				cfg := config.New()
				cfg.Dir, cfg.Port, cfg.AppendOnly = dir, 0, true
				if name != "stale" { // nothing would keep this master from serving an empty dataset
					cfg.StartupGate = config.GateNo
					mustSucceed(t, os.WriteFile(rdb+".monitored", nil, 0o600))
				}
				s, err := New(Options{Config: cfg, Log: zerolog.Nop(), Listeners: []net.Listener{}})
				mustSucceed(t, err)
				if err := s.Run(t.Context()); !errors.Is(err, errFatalLoad) {
					t.Errorf("Run = %v", err)
				}
				return
			case "stale replica":
				silent, err := net.Listen("tcp", "127.0.0.1:0")
				mustSucceed(t, err)
				defer silent.Close()
				startServer(t, func(c *config.Config) {
					inDir(c)
					c.ReplicaOf = config.Endpoint{Host: "127.0.0.1", Port: silent.Addr().(*net.TCPAddr).Port}
				}).want("DBSIZE", "0")
				if kept, _ := filepath.Glob(rdb + ".replaced-*"); len(kept) != 1 {
					t.Errorf("kept %q", kept)
				}
				return
			}
			startServer(t, inDir).want("GET a", "1")
		})
	}
}

// wantStaleRDBPredicted checks that CheckStart rejects the stale RDB file in dir only for servers that would exit.
func wantStaleRDBPredicted(t *testing.T, dir string) {
	me, peer := strings.Repeat("a", 40), strings.Repeat("b", 40)
	node := func(myRole, mySlots, peerRole string) func(*config.Config) {
		return func(c *config.Config) {
			c.ClusterEnabled = true
			text := me + " 127.0.0.1:7000@17000 myself," + myRole + " 0 0 1 connected" + mySlots + "\n" +
				peer + " 127.0.0.1:7001@17001 " + peerRole + " 0 0 1 connected\nvars currentEpoch 1 lastVoteEpoch 0\n"
			mustSucceed(t, os.WriteFile(filepath.Join(dir, "nodes.conf"), []byte(text), 0o600))
		}
	}
	for name, configure := range map[string]func(*config.Config){
		"lone master":       func(*config.Config) {},
		"lone cluster node": node("master -", " 0-16383", "master -"),
		"lone new node":     func(c *config.Config) { c.ClusterEnabled, c.ClusterConfigFile = true, "absent.conf" },
		"cluster master":    node("master -", " 0-16383", "slave "+me),
		"cluster replica":   node("slave "+peer, "", "master -"),
		"replica":           func(c *config.Config) { c.ReplicaOf = config.Endpoint{Host: "127.0.0.1", Port: 1} },
		"gated master":      func(c *config.Config) { c.StartupGate = config.GateYes },
		"appendonly no":     func(c *config.Config) { c.AppendOnly = false },
	} {
		cfg := config.New()
		cfg.Dir, cfg.AppendOnly, cfg.Bind = dir, true, []string{"127.0.0.1"}
		configure(cfg)
		err := CheckStart(cfg)
		if exits := strings.HasPrefix(name, "lone"); exits != (err != nil) || exits && !strings.Contains(err.Error(), "vedette-data.stale") {
			t.Errorf("%s: CheckStart = %v", name, err)
		}
	}
}
