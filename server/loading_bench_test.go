package server

import (
	"io"
	"math/rand/v2"
	"os"
	"path/filepath"
	"strconv"
	"testing"

	"github.com/rs/zerolog"

	"github.com/vedette-ha/vedette/internal/resp"
	"github.com/vedette-ha/vedette/server/config"
	"github.com/vedette-ha/vedette/server/loader"
	"github.com/vedette-ha/vedette/server/persist"
	"github.com/vedette-ha/vedette/server/persist/aof"
)

// BenchmarkLoading loads 500,000 writes of five types from an interleaved AOF, a rewritten AOF and an
// RDB file.
func BenchmarkLoading(b *testing.B) {
	cfg := config.New()
	cfg.Dir = b.TempDir()
	s, err := New(Options{Config: cfg, Log: zerolog.Nop()})
	if err != nil {
		b.Fatal(err)
	}
	defer s.cleanup()
	path := func(name string) string { return filepath.Join(cfg.Dir, name) }
	if err := os.WriteFile(path("commands"), mixedWrites(500_000), 0o644); err != nil {
		b.Fatal(err)
	}
	commands := func(name string) loader.Source {
		return loader.Source{Path: cfg.Dir, KeepExpired: true,
			AppendOnly: []loader.Part{{Disk: aof.Disk{}, Path: path(name), Name: name, Last: true}}}
	}
	load := func(b *testing.B, o loader.Source) {
		s.startIteration()
		s.dropData()
		if err := s.loadNow(o); err != nil {
			b.Fatal(err)
		}
	}
	load(b, commands("commands"))
	if err := s.snap.SaveNow(); err != nil {
		b.Fatal(err)
	}
	file, err := os.Create(path("rewritten"))
	if err != nil {
		b.Fatal(err)
	}
	defer file.Close()
	err = s.snap.EncodeNow(func(enc *persist.Encoder) error {
		return aof.WriteCommands(file, func(w io.Writer) error { return enc.Run(b.Context(), w) })
	})
	if err != nil {
		b.Fatal(err)
	}
	for name, o := range map[string]loader.Source{
		"commands": commands("commands"), "rewritten": commands("rewritten"), "snapshot": {Path: s.cfg.RDBPath()},
	} {
		b.Run(name, func(b *testing.B) {
			for b.Loop() {
				load(b, o)
			}
		})
	}
}

// mixedWrites returns n encoded commands that each add a 90-byte value.
func mixedWrites(n int) (out []byte) {
	r := rand.New(rand.NewPCG(1, 2))
	value := make([]byte, 90)
	for i := range n {
		for j := range value {
			value[j] = 'a' + byte(r.Uint32()%26)
		}
		number, group := strconv.Itoa(i), strconv.Itoa(i/500)
		args := [5][]string{
			{"SET", "string:" + number}, {"HSET", "hash:" + group, number}, {"RPUSH", "list:" + group},
			{"SADD", "set:" + group}, {"ZADD", "zset:" + group, number},
		}[i%5]
		out = resp.AppendCommandString(out, append(args, string(value))...)
	}
	return out
}
