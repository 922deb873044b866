package server

import (
	"bytes"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"strconv"
	"testing"

	"github.com/rs/zerolog"

	"github.com/vedette-ha/vedette/internal/resp"
	"github.com/vedette-ha/vedette/server/codec"
	"github.com/vedette-ha/vedette/server/config"
	"github.com/vedette-ha/vedette/server/keyspace"
	"github.com/vedette-ha/vedette/server/loader"
	"github.com/vedette-ha/vedette/server/persist/aof"
)

// Collections prebuilt by the loader equal those built by replaying the commands. The reference run
// wraps each command in a transaction, which disables prebuilding.
func TestPrebuiltCollectionsMatchReplay(t *testing.T) {
	r := rand.New(rand.NewPCG(3, 4))
	for range 15 {
		cfg := config.New()
		cfg.Dir = t.TempDir()
		cfg.SetMaxIntsetEntries, cfg.SetMaxListpackEntries = 40+r.Int64N(200), 40+r.Int64N(200)
		s, err := New(Options{Config: cfg, Log: zerolog.Nop()})
		if err != nil {
			t.Fatal(err)
		}
		var plain, wrapped []byte
		for _, c := range randomFillCommands(r) {
			plain = resp.AppendCommandString(plain, c...)
			wrapped = resp.AppendCommandString(wrapped, "MULTI")
			wrapped = resp.AppendCommandString(wrapped, c...)
			wrapped = resp.AppendCommandString(wrapped, "EXEC")
		}
		got, changes := valuesOf(t, s, plain)
		want, wantChanges := valuesOf(t, s, wrapped)
		if changes != wantChanges {
			t.Errorf("%d changes, want %d", changes, wantChanges)
		}
		for key, v := range want {
			if got[key] != v {
				t.Errorf("limits %d and %d: %s is %s, want %s", cfg.SetMaxIntsetEntries, cfg.SetMaxListpackEntries, key, got[key], v)
			}
		}
		if len(got) != len(want) {
			t.Errorf("%d keys, want %d", len(got), len(want))
		}
		s.cleanup()
	}
}

// randomFillCommands returns commands that fill collections, mixed with a few that prevent prebuilding.
func randomFillCommands(r *rand.Rand) (cmds [][]string) {
	for i := range 30 {
		verb := []string{"RPUSH", "SADD", "HSET", "hmset", "ZADD"}[r.IntN(5)]
		key, maxLen, textMode := fmt.Sprint(verb, i), r.IntN(60), r.IntN(3)
		draw := func(n int) string {
			if textMode == 0 || textMode == 1 && r.IntN(20) > 0 {
				return strconv.Itoa(n)
			}
			return string(bytes.Repeat([]byte{'a' + byte(n%26)}, 1+r.IntN(maxLen+1))) + strconv.Itoa(n)
		}
		if r.IntN(6) == 0 {
			cmds = append(cmds, []string{verb, key, "1", "2"}) // the key already exists
		}
		n := 0
		for range 1 + r.IntN(4) {
			cmd := []string{verb, key}
			for range 10 + r.IntN(90) {
				if n++; r.IntN(2000) == 0 {
					n-- // duplicate element
				}
				switch verb {
				case "RPUSH", "SADD":
					cmd = append(cmd, draw(n))
				case "ZADD":
					cmd = append(cmd, strconv.Itoa(r.IntN(50)), draw(n))
				default:
					cmd = append(cmd, draw(n), draw(r.IntN(1000)))
				}
			}
			cmds = append(cmds, cmd)
		}
		if r.IntN(4) == 0 {
			cmds = append(cmds, []string{"PEXPIREAT", key, "33000000000000"})
		}
	}
	return cmds
}

// valuesOf loads commands as an AOF. It returns each key's encoding and contents, and the increase of
// the dirty counter.
func valuesOf(t *testing.T, s *Server, commands []byte) (values map[string]string, changes int) {
	t.Helper()
	path := filepath.Join(s.cfg.Dir, "commands")
	if err := os.WriteFile(path, commands, 0o644); err != nil {
		t.Fatal(err)
	}
	s.startIteration()
	s.dropData()
	before := s.snap.Changes
	parts := []loader.Part{{Disk: aof.Disk{}, Path: path, Name: "commands", Last: true}}
	if err := s.loadNow(loader.Source{Path: s.cfg.Dir, KeepExpired: true, AppendOnly: parts}); err != nil {
		t.Fatal(err)
	}
	values = map[string]string{}
	for cursor := uint64(0); ; {
		cursor = s.space.DB(0).Scan(cursor, 100, func(e keyspace.Entry) {
			v := e.Value()
			var d codec.Digest
			d.MixValue(v, e.ExpireAt() != keyspace.NoExpire)
			values[string(e.Key())] = fmt.Sprintf("%v %x %x", v.Encoding, d, v.Bytes)
		})
		if cursor == 0 {
			return values, s.snap.Changes - before
		}
	}
}
