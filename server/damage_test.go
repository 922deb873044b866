package server

import (
	"bytes"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc64"
	"maps"
	"math/rand/v2"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/rs/zerolog"

	"github.com/vedette-ha/vedette/server/config"
)

const (
	baseFile, incrFile = "appendonlydir/*.base.rdb", "appendonlydir/*.incr.aof"
	manifestFile       = "appendonlydir/*.manifest"
)

// member is the directory of a stopped, supervised server that has written 60 keys.
type member struct {
	t         *testing.T
	dir       string
	configure func(*config.Config)
}

func newMember(t *testing.T, aof bool) member {
	m := member{t: t, dir: t.TempDir()}
	m.configure = supervisedIn(m.dir, "save", "3600 1")
	if aof {
		m.configure = supervisedIn(m.dir, "appendonly", "yes", "appendfsync", "always")
	}
	t.Run("first run", func(t *testing.T) {
		n := startServer(t, m.configure)
		n.want("REPLICAOF NO ONE", "OK")
		n.doQuoted(`FUNCTION LOAD "#!lua name=old\nredis.register_function('f', function() end)"`)
		random := rand.New(rand.NewPCG(1, 1))
		for i := range 60 {
			if aof && i == 30 {
				n.do("BGREWRITEAOF")
				eventually(t, "the rewrite ends", func() bool { return n.info("aof_rewrite_in_progress") == "0" })
			}
			var value []byte
			for range 50 {
				value = fmt.Appendf(value, "%x", random.Uint64())
			}
			n.want(fmt.Sprintf("SET old:%d %s", i, value), "OK")
		}
	})
	return m
}

// edit replaces the contents of the newest file that matches pattern. A nil result deletes it.
func (m member) edit(pattern string, change func([]byte) []byte) {
	paths, _ := filepath.Glob(filepath.Join(m.dir, pattern))
	path := paths[len(paths)-1]
	data, err := os.ReadFile(path)
	mustSucceed(m.t, errors.Join(err, os.Remove(path)))
	if data = change(data); data != nil {
		mustSucceed(m.t, os.WriteFile(path, data, 0o644))
	}
}

// contents returns the files that match pattern, by name.
func (m member) contents(pattern string) map[string]string {
	files := map[string]string{}
	paths, _ := filepath.Glob(filepath.Join(m.dir, pattern))
	for _, path := range paths {
		if data, err := os.ReadFile(path); err == nil && !strings.HasSuffix(path, ".lock") {
			files[strings.TrimSuffix(filepath.Base(path), ".damaged")] = string(data)
		}
	}
	return files
}

func (m member) wantExit(change func(*config.Config)) {
	cfg := config.New()
	cfg.Port, cfg.SavePoints = 0, nil
	m.configure(cfg)
	change(cfg)
	ctx, stop := context.WithCancel(m.t.Context())
	defer stop()
	s, err := New(Options{Config: cfg, Log: zerolog.Nop(), Listeners: []net.Listener{}, Ready: stop})
	mustSucceed(m.t, err)
	if err := s.Run(ctx); !errors.Is(err, errFatalLoad) {
		m.t.Errorf("Run = %v", err)
	}
}

func zeroPage(at int) func([]byte) []byte {
	return func(b []byte) []byte {
		clear(b[min(at, len(b)/2):min(at+4096, len(b))])
		return b
	}
}

func flipBit(b []byte) []byte {
	b[len(b)/3] ^= 1
	return b
}

func TestDamagedMemberSyncsAsANewCopy(t *testing.T) {
	remove, halve := func([]byte) []byte { return nil }, func(b []byte) []byte { return b[:len(b)/2+1] }
	empty, zeroEnd := func(b []byte) []byte { return b[:0] }, func(b []byte) []byte { return append(b[:len(b)-4096], make([]byte, 4096)...) }
	type changes = map[string]func([]byte) []byte
	snapshot := changes{"first page": zeroPage(0), "page": zeroPage(8192), "last page": zeroEnd, "bit": flipBit, "truncated": halve, "emptied": empty}
	for pattern, damages := range map[string]changes{
		"dump.rdb":   snapshot,
		baseFile:     snapshot,
		incrFile:     {"first page": zeroPage(0), "page": zeroPage(8192), "bit": flipBit, "deleted": remove},
		manifestFile: {"zeroed": zeroPage(0), "truncated": halve, "emptied": empty, "deleted": remove},
	} {
		for how, change := range damages {
			t.Run(filepath.Base(pattern)+" "+how, func(t *testing.T) {
				m := newMember(t, pattern != "dump.rdb")
				m.edit(pattern, change)
				m.checkReplacement(pattern != "dump.rdb")
			})
		}
	}
}

func (m member) checkReplacement(aof bool) {
	files, kept := "dump.rdb", "dump.rdb.damaged"
	if aof {
		files, kept = "appendonlydir/*", "appendonlydir/appendonly.aof.damaged/*"
	}
	damaged := m.contents(files)
	m.t.Run("alone", func(t *testing.T) {
		n := startServer(t, m.configure)
		for _, command := range []string{"GET old:1", "DBSIZE", "SET k 1", "FLUSHALL", "SAVE", "BGSAVE", "BGREWRITEAOF", "EVAL return 0"} {
			n.wantPrefix(command, "LOADING This server's data files are damaged")
		}
		n.wantPrefix("REPLICAOF NO ONE", "ERR This server cannot be the master")
		n.wantPrefix("REPLICAOF GUARD "+n.info("master_replid"), "ERR This server cannot be the master")
		n.want("CONFIG SET appendonly yes", "OK")
		if n.info("vedette_damage") == "" || n.info("vedette_has_data") != "0" {
			t.Errorf("INFO: %s", n.do("INFO"))
		}
	})
	if !maps.Equal(m.contents(files), damaged) {
		m.t.Fatal("the files have changed without a master")
	}
	m.t.Run("with a master", func(t *testing.T) {
		master := startServer(t, supervisedIn(t.TempDir()))
		master.want("REPLICAOF NO ONE", "OK")
		master.want("SET new 1", "OK")
		host, port, _ := strings.Cut(master.addr, ":")
		n := startServer(t, func(c *config.Config) {
			m.configure(c)
			c.ReplicaOf.Host = host
			_, _ = fmt.Sscan(port, &c.ReplicaOf.Port)
			mustSucceed(t, CheckStart(c))
		})
		eventually(t, "it awaits the sentinels", func() bool { return n.info("vedette_guard") == "refusing" })
		if priority := n.info("slave_priority"); priority != "0" {
			t.Errorf("slave_priority:%s", priority)
		}
		n.want("REPLICAOF GUARD "+master.info("master_replid"), "OK")
		eventually(t, "it has synchronized", func() bool { return n.do("DBSIZE") == "1" && n.info("aof_rewrite_in_progress") == "0" })
		if n.info("slave_priority") != "100" || n.info("vedette_damage") != "" || n.info("vedette_damaged_files") == "" {
			t.Errorf("INFO: %s", n.do("INFO"))
		}
	})
	if got := m.contents(kept); !maps.Equal(got, damaged) {
		m.t.Errorf("kept %q, want %q", slices.Collect(maps.Keys(got)), slices.Collect(maps.Keys(damaged)))
	}
	m.t.Run("restart", func(t *testing.T) { startServer(t, m.configure).want("DBSIZE", "1") })
}

// withChecksum gives an RDB file the checksum of its contents.
func withChecksum(b []byte) []byte {
	const jones = 0x95ac9329ac4bc9b5
	b = b[:len(b)-8]
	return binary.LittleEndian.AppendUint64(b, ^crc64.Update(^uint64(0), crc64.MakeTable(jones), b))
}

func TestWhatIsNotReplaced(t *testing.T) {
	unknownType := func(b []byte) []byte {
		b[bytes.Index(b, []byte("old:"))-2] = 99
		return withChecksum(b)
	}
	replace := func(old, with string) func([]byte) []byte {
		return func(b []byte) []byte { return bytes.Replace(b, []byte(old), []byte(with), 1) }
	}
	unchanged := func(*config.Config) {}
	for _, c := range []struct {
		name, pattern string
		change        func([]byte) []byte
		configure     func(*config.Config)
	}{
		{"an unknown type", "dump.rdb", unknownType, unchanged},
		{"an unknown type in the AOF", baseFile, unknownType, unchanged},
		{"an unknown type without a checksum", "dump.rdb", func(b []byte) []byte { return append(unknownType(b)[:len(b)-8], make([]byte, 8)...) }, unchanged},
		{"a newer version", baseFile, replace("REDIS0010", "REDIS0020"), unchanged},
		{"an unknown version", "dump.rdb", replace("REDIS0010", "REDIS0099"), unchanged},
		{"an unknown command", incrFile, func(b []byte) []byte { return append(b, "*1\r\n$6\r\nFUTURE\r\n"...) }, unchanged},
		{"an unknown file type", manifestFile, replace("type i", "type x"), unchanged},
		{"a master without a gate", baseFile, flipBit, func(c *config.Config) { c.StartupGate = config.GateNo }},
		{"a plain replica", baseFile, flipBit, func(c *config.Config) {
			c.StartupGate, c.ReplicaOf = config.New().StartupGate, config.Endpoint{Host: "127.0.0.1", Port: 1}
			mustSucceed(t, os.Remove(c.RDBPath()+".monitored"))
		}},
		{"the second damage", baseFile, flipBit, func(c *config.Config) {
			mustSucceed(t, os.Mkdir(filepath.Join(c.Dir, "appendonlydir/appendonly.aof.damaged"), 0o755))
		}},
	} {
		t.Run(c.name, func(t *testing.T) {
			m := newMember(t, c.pattern != "dump.rdb")
			m.edit(c.pattern, c.change)
			before := m.contents(c.pattern)
			m.wantExit(c.configure)
			if !maps.Equal(m.contents(c.pattern), before) {
				t.Error("the file has changed")
			}
		})
	}
}

func TestRunningMemberReplacesACorruptFile(t *testing.T) {
	var s *Server
	n := startServerWith(t, func(server *Server) {
		s = server
		s.cfg.StartupGate, s.cfg.AppendOnly, s.cfg.AppendFsync = config.GateYes, true, config.FsyncAlways
	})
	n.want("REPLICAOF NO ONE", "OK")
	for range 3 {
		n.want("SET k "+strings.Repeat("v", 100), "OK")
	}
	paths, _ := filepath.Glob(filepath.Join(n.dir, incrFile))
	f, err := os.OpenFile(paths[0], os.O_WRONLY, 0)
	mustSucceed(t, err)
	_, err = f.WriteAt(make([]byte, 8), 0)
	mustSucceed(t, errors.Join(err, f.Close()))

	next := config.New()
	supervisedIn(n.dir, "appendonly", "yes")(next)
	mustSucceed(t, (&startChecker{s: s}).check(t.Context(), next))
	eventually(t, "the file is replaced", func() bool { return !fileExists(paths[0]) })
}
