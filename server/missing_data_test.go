package server

import (
	"errors"
	"net"
	"os"
	"path/filepath"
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
	for _, name := range []string{"current", "backup", "accepted", "stale", "stale replica"} {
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
			case "accepted":
				mustSucceed(t, os.Remove(filepath.Join(dir, "vedette-data.stale")))
			case "stale":
				cfg := config.New()
				cfg.Dir, cfg.Port, cfg.AppendOnly = dir, 0, true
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
