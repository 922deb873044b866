package server

import (
	"encoding/binary"
	"fmt"
	"io"
	"math/rand/v2"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"testing"

	"github.com/rs/zerolog"

	"github.com/vedette-ha/vedette/internal/resp"
	"github.com/vedette-ha/vedette/server/config"
	"github.com/vedette-ha/vedette/server/loader"
	"github.com/vedette-ha/vedette/server/persist"
	"github.com/vedette-ha/vedette/server/persist/aof"
)

// BenchmarkLoading loads 500,000 writes of five types from an interleaved AOF, a rewritten AOF and an
// RDB file, and 200,000 writes as the reference deployment records them.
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
		"proxied": commands(writeProxiedAOF(b, cfg.Dir, 200_000)),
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

// writeProxiedAOF writes n SETs of 500 bytes, each with its receipt and in its own batch, and returns the file's name.
func writeProxiedAOF(b *testing.B, path string, n int) string {
	dir, err := aof.Open(aof.Disk{}, path, "proxied")
	if err != nil {
		b.Fatal(err)
	}
	log, err := dir.Next()
	if err != nil {
		b.Fatal(err)
	}
	defer log.Close()
	log.SetBatched(true)
	const sessions = 16
	var batch []byte
	at, before, value := aof.StreamPos{ID: strings.Repeat("1", aof.ReplIDLength)}, "", strings.Repeat("v", 500)
	for i := range n {
		request := binary.AppendUvarint(nil, uint64(i/sessions))
		batch = resp.AppendCommandString(batch[:0], "MULTI")
		batch = resp.AppendCommandString(batch, "SET", "key:"+strconv.Itoa(i), value)
		batch = resp.AppendCommandString(batch, "PING", fmt.Sprintf("resume1:R%012d\x07default%s%[2]s\x06\x05+OK\r\n", i%sessions, request))
		batch = resp.AppendCommandString(batch, "EXEC")
		at.Offset += int64(len(batch))
		if err := log.Write(at.AppendInBatch(batch, before, false)); err != nil {
			b.Fatal(err)
		}
		before = at.ID
	}
	return log.Entry.Name
}
