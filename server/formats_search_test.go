package server

import (
	"encoding/binary"
	"fmt"
	"math"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/vedette-ha/vedette/internal/encoding/rdb"
	"github.com/vedette-ha/vedette/internal/testsupport/redistest"
	"github.com/vedette-ha/vedette/server/config"
)

// moduleAux encodes an RDB module aux record. string parts are NUL-terminated; []byte parts are not.
func moduleAux(name string, version uint64, parts ...any) string {
	const letters = "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789-_"
	for i := range name {
		version |= uint64(strings.IndexByte(letters, name[i])) << (58 - 6*i)
	}
	b := append(rdb.AppendLen([]byte{247}, version), rdb.ModuleUint, 1)
	for _, p := range parts {
		switch p := p.(type) {
		case int:
			b = rdb.AppendLen(append(b, rdb.ModuleUint), uint64(p))
		case float64:
			b = binary.LittleEndian.AppendUint64(append(b, rdb.ModuleDouble), math.Float64bits(p))
		case string:
			b = rdb.AppendPlain(append(b, rdb.ModuleString), []byte(p+"\x00"))
		case []byte:
			b = rdb.AppendPlain(append(b, rdb.ModuleString), p)
		}
	}
	return string(append(b, 0))
}

// Search indexes load from a Redis RDB file, and unsupported parts are logged as dropped.
func TestSearchIndexesOfRedis(t *testing.T) {
	file := "REDIS0013" + moduleAux("ft_index0", 25, 3,
		"trees", 0x53|0x8|0x100, 6,
		"name", 1, "n", 1, 0x1|0x2, 0, 0, 2.0,
		"kind", 0, 8, 0x100, -1, 1, []byte(";"),
		"height", 0, 2, 0x200, -1,
		"area", 0, 32, 0, -1, 0,
		"flat", 0, 16, 0, -1, 8, 0, 0, 2, 0, 0,
		"graph", 0, 16, 0, -1, 8, 2, 1, 1024, 0, 2, 2, 0, 24, 200, 10, 0.01,
		"HASH", 1, "t:", 1, "@height>1", 0, 0, 0, 1.0, 0, 0, 1, []byte("tall"), 2, "oak", 1, "g", "quercus", 1, "g", 0, 1, "wood",
		"unknown", 0x53, 1, "v", 0, 16, 0, -1, 8, 2, 3, 1024, 5, 5, "HASH", 1, "", 0, 0, 0, 0, 1.0, 0, 0, 0, 0,
		"docs", 0x53, 1, "tag", 1, "$.tag", 8, 0, -1, 0, []byte{0}, "JSON", 1, "", 0, 0, 0, 0, 1.0, 9, 0, 60000, 0,
	) + moduleAux("scdtype00", 2, 1, "words", 2, "ash", 1.0, "elm", 1.0) + moduleAux("other-aux", 0, "x") + moduleAux("empty-aux", 0, 0) +
		"\xf3\x01meta\x02\x07\x00" + "\x04\x03t:1\x03\x01n\x08tall oak\x04kind\x03A;B\x06height\x019\xff" + emptySnapshot[10:]
	var server *virtualServer
	withVirtualServer(t, func(c *config.Config) { check(t, os.WriteFile(c.Dir+"/dump.rdb", []byte(file), 0o600)) }, func(t *testing.T, v *virtualServer) {
		server = v
		time.Sleep(time.Second)
		for line, want := range map[string]string{
			"FT.SEARCH wood @name:quercus NOCONTENT": "*2", "FT.SEARCH trees @name:tall NOCONTENT": "*1",
			"FT.SEARCH trees @kind:{B} NOCONTENT": "*2", "FT.SEARCH trees @kind:{b} NOCONTENT": "*1",
			"FT._LIST": "*2", "FT.DICTDUMP words": "*2",
		} {
			if got := v.newClient().do("%s", line); got != want {
				t.Errorf("%s: %s, want %s", line, got, want)
			}
		}
	})
	log := server.log.String()
	for _, want := range []string{`index \"unknown\", whose definition`, "1 of 3 search indexes", `TEMPORARY of the search index \"docs`,
		"LANGUAGE (number 9)", "module type other-aux", "metadata that a module attached"} {
		if !strings.Contains(log, want) {
			t.Errorf("the log lacks %s", want)
		}
	}
	if n := strings.Count(log, "Dropped while loading"); n != 6 || t.Failed() {
		t.Errorf("%d items were dropped, want 6:\n%s", n, log)
	}
}

// Redis 8 propagates search commands with a leading underscore, and may repeat them.
func TestSearchCommandsOfRedis(t *testing.T) {
	stream := streamOfLines("_FT._CREATEIFNX a SCHEMA f TEXT", "_FT._CREATEIFNX a SCHEMA f TEXT", "_FT._CREATEIFNX b SCHEMA f TEXT",
		"_FT._ALTERIFNX a SCHEMA ADD g TAG", "_FT._ALTERIFNX a SCHEMA ADD g TAG", "_FT._ALIASADDIFNX x a", "_FT._ALIASADDIFNX x a",
		"_FT._ALIASDELIFX y", "_FT.SYNUPDATE a 1 oak elm", "_FT._DROPINDEXIFX b _FORCEKEEPDOCS", "_FT._DROPIFX b _FORCEKEEPDOCS", "HSET k g t")
	replica := startServer(t, nil)
	replica.replicate(emptySnapshot, stream)
	loaded := startServer(t, func(c *config.Config) {
		c.AppendOnly = true
		check(t, os.WriteFile(c.Dir+"/appendonly.aof", []byte(stream), 0o600))
	})
	for _, n := range []*testServer{replica, loaded} {
		eventually(t, "the document is found", func() bool { return len(n.list("FT.SEARCH", "x", "@g:{t}", "NOCONTENT")) == 2 })
		if got := n.list("FT._LIST"); len(got) != 1 {
			t.Errorf("indexes %q", got)
		}
	}
	if got := loaded.do("_FT._CREATEIFNX c SCHEMA f FUTURE"); !strings.Contains(got, "Invalid field type") {
		t.Errorf("an index that cannot be created: %s", got)
	}
}

// The files that RediSearch wrote keep their index, at startup and in a full sync.
func TestRecordedSearchIndexes(t *testing.T) {
	dir := redistest.NeedRecordings(t) + "/redisearch/"
	knn := func(field string) []any {
		return []any{"*=>[KNN 1000 @" + field + " $b]", "PARAMS", 2, "b", "<<>><<>>", "DIALECT", 2}
	}
	for _, c := range []struct {
		file, docs, found, definition string
		queries                       [][]any
	}{
		{"2.0.9", "1000", "943", "[key_type HASH prefixes [tt] default_language french language_field MyLang default_score 0.5 " +
			"score_field MyScore payload_field MyPayload indexes_all false]", [][]any{{"Short"}}},
		{"2.4.14_with_vecsim", "100", "100", "[key_type HASH prefixes [] default_score 1 indexes_all false]", [][]any{knn("hnsw_vec"), knn("flat_vec")}},
		{"8.0_with_vecsim", "100", "100", "[key_type HASH prefixes [] default_score 1 indexes_all false]", [][]any{knn("hnsw_vec"), knn("flat_vec")}},
	} {
		t.Run(c.file, func(t *testing.T) {
			file := fileText(t, dir+"redisearch_"+c.file+".rdb")
			loaded := startServer(t, func(c *config.Config) { check(t, os.WriteFile(c.Dir+"/dump.rdb", []byte(file), 0o600)) })
			replica := startServer(t, nil)
			replica.replicate(file, "")
			for _, n := range []*testServer{loaded, replica} {
				info := func() map[string]any { return byName(n.list("FT.INFO", "idx")) }
				eventually(t, "the keys are indexed", func() bool { return info()["indexing"] == "0" })
				if got := info(); got["num_docs"] != c.docs || fmt.Sprint(got["index_definition"]) != c.definition {
					t.Errorf("%s documents in %s", got["num_docs"], got["index_definition"])
				}
				for _, q := range c.queries {
					if got := n.list(append([]any{"FT.SEARCH", "idx"}, q...)...)[0]; got != c.found {
						t.Errorf("%s finds %s, want %s", q[0], got, c.found)
					}
				}
			}
		})
	}
}
