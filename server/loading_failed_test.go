package server

import (
	stdbytes "bytes"
	"errors"
	"net"
	"os"
	"path/filepath"
	"runtime"
	"strings"
	"testing"

	"github.com/rs/zerolog"

	"github.com/vedette-ha/vedette/server/config"
)

// Load errors are logged with the text of redis-server 7.0.15, optionally followed by more detail.
func TestLoadErrorsMatchRedis(t *testing.T) {
	const (
		manifest = "appendonlydir/appendonly.aof.manifest"
		base     = "appendonlydir/appendonly.aof.1.base.aof"
		incr     = "appendonlydir/appendonly.aof.1.incr.aof"
		both     = "file appendonly.aof.1.base.aof seq 1 type b\nfile appendonly.aof.1.incr.aof seq 1 type i\n"
		set      = "*3\r\n$3\r\nSET\r\n$1\r\na\r\n$1\r\n1\r\n"
	)
	tests := []struct {
		files []string // alternating file names and contents
		want  string
	}{
		{[]string{manifest, both, base, set + "garbage", incr, ""}, "Bad file format reading the append only file appendonly.aof.1.base.aof: " +
			"make a backup of your AOF file, then use ./redis-check-aof --fix <filename.manifest>"},
		{[]string{manifest, both, base, "*1\r\n$5\r\nBOGUS\r\n", incr, ""}, "Unknown command 'BOGUS' reading the append only file appendonly.aof.1.base.aof"},
		{[]string{manifest, both, base, set[:9], incr, set}, "Fatal error: the truncated file is not the last file"},
		{[]string{manifest, both, base, set}, "Unable to obtain the AOF file appendonly.aof.1.incr.aof length. stat: No such file or directory"},
		{[]string{manifest, "bogus\n"}, "Invalid AOF manifest file format"},
		{[]string{manifest, "file x seq 1 type q\n"}, "Unknown AOF file type"},
		{[]string{manifest, ""}, "Found an empty AOF manifest"},
		{[]string{"appendonlydir", "a file"}, "Can't open or create append-only dir appendonlydir: Not a directory"},
		{[]string{"dump.rdb", "no snapshot"}, "Wrong signature trying to load DB from file"},
		{[]string{"dump.rdb", "REDIS0099"}, "Can't handle RDB format version 99"},
		{[]string{"dump.rdb", "REDIS0010"}, "Short read or OOM loading DB. Unrecoverable error, aborting now."},
	}
	for _, tt := range tests {
		t.Run(tt.want, func(t *testing.T) {
			cfg := config.New()
			cfg.Dir, cfg.Port, cfg.AppendOnly = t.TempDir(), 0, tt.files[0] != "dump.rdb"
			for i := 0; i < len(tt.files); i += 2 {
				path := filepath.Join(cfg.Dir, tt.files[i])
				_ = os.MkdirAll(filepath.Dir(path), 0o700)
				if err := os.WriteFile(path, []byte(tt.files[i+1]), 0o600); err != nil {
					t.Fatal(err)
				}
			}
			var log stdbytes.Buffer
			s, err := New(Options{Config: cfg, Log: zerolog.New(zerolog.SyncWriter(&log)), Listeners: []net.Listener{}})
			if err != nil {
				t.Fatal(err)
			}
			if err := s.Run(t.Context()); !errors.Is(err, errFatalLoad) {
				t.Errorf("Run = %v", err)
			}
			quoted := strings.NewReplacer("<", `\u003c`, ">", `\u003e`).Replace(tt.want)
			if !strings.Contains(log.String(), `"message":"`+tt.want) && !strings.Contains(log.String(), `"message":"`+quoted) {
				t.Errorf("no log line starts with the expected text:\n%s", log.String())
			}
		})
	}
}

// Errors from New use the same text as Redis.
func TestStartupErrorsMatchRedis(t *testing.T) {
	dir := t.TempDir()
	var first *Server // kept alive so that the GC does not release its nodes.conf lock
	start := func(change func(c *config.Config)) error {
		cfg := config.New()
		cfg.Dir, cfg.Port, cfg.ClusterConfigFile = dir, 0, "nodes.conf"
		change(cfg)
		s, err := New(Options{Config: cfg, Log: zerolog.Nop(), Listeners: []net.Listener{}})
		if err == nil {
			first = s
		}
		return err
	}
	inCluster := func(c *config.Config) { c.ClusterEnabled = true }
	check := func(err error, want string) {
		t.Helper()
		if err == nil || !strings.HasPrefix(err.Error(), want) {
			t.Errorf("New = %v, want %s", err, want)
		}
	}
	check(start(func(c *config.Config) { c.ACLFile = "/nonexistent" }),
		"Aborting Redis startup because of ACL errors: Error loading ACLs, opening file '/nonexistent': No such file or directory")
	nodes := filepath.Join(dir, "nodes.conf")
	if err := os.WriteFile(nodes, []byte("garbage\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	check(start(inCluster), "Unrecoverable error: corrupted cluster config file. "+nodes+": line 1")
	if err := os.Remove(nodes); err != nil {
		t.Fatal(err)
	}
	if err := start(inCluster); err != nil {
		t.Fatal(err)
	}
	check(start(inCluster), "Sorry, the cluster configuration file nodes.conf is already used by a different Redis Cluster node. "+
		"Please make sure that different nodes use different cluster configuration files.")
	runtime.KeepAlive(first)
}
