package sim

import (
	"path/filepath"
	"strings"
	"testing"
	"time"

	tool "github.com/vedette-ha/vedette/internal/admin/shards"
	"github.com/vedette-ha/vedette/internal/client"
)

func TestProvisionCopiesDefinitions(t *testing.T) {
	withSharded(t, 1, unsupervised, 0, func(s *sharded) {
		from, to := s.nodes[0], s.nodes[1]
		s.extraConf = "enable-module-command yes\n"
		for _, n := range []*node{from, to} {
			n.kill()
			n.start("anew")
		}
		s.settle()
		module, err := filepath.Abs("../../module/examples/delif.wasm")
		s.must(err)
		for _, command := range [][]any{
			{"CONFIG", "SET", "cluster-fanout", "no"},
			{"ACL", "SETUSER", "app", "on", ">secret", "~app:*", "+@read", "(+set ~other:*)"},
			{"FUNCTION", "LOAD", "#!lua name=lib\nredis.register_function('f', function() return 1 end)"},
			{"MODULE", "LOAD", module},
			{"FT.CREATE", "index", "SCHEMA", "title", "TEXT"},
			{"FT.ALTER", "index", "SCHEMA", "ADD", "year", "NUMERIC"},
			{"FT.ALIASADD", "alias", "index"},
			{"FT.DICTADD", "dictionary", "word"},
		} {
			s.command(from.addr(), command...)
		}
		for range 2 {
			_, err := tool.Provision(s.t.Context(), from.addr(), to.addr(), true, client.Options{Dial: s.client.host.Dial})
			s.must(err)
		}
		s.command(to.addr(), "CONFIG", "SET", "cluster-fanout", "no")
		for _, query := range [][]any{
			{"ACL", "LIST"}, {"FCALL", "f", 0}, {"MODULE", "LIST"}, {"FT.SEARCH", "alias", "@year:[1 2]"}, {"FT.DICTDUMP", "dictionary"},
		} {
			want, _ := s.send(from, query...)
			if got, err := s.send(to, query...); err != nil || flatten(got) != flatten(want) {
				s.t.Errorf("%v: %s, want %s", query, flatten(got), flatten(want))
			}
		}
	})
}

// Clients do not see a shard without slots, so it misses the functions that they load after it has joined.
func TestResizeProvisionsAnEmptyShard(t *testing.T) {
	withSharded(t, 1, unsupervised, 0, func(s *sharded) {
		a := tool.Admin{Options: client.Options{Dial: s.client.host.Dial}}
		addrs := []string{s.nodes[0].addr(), s.nodes[1].addr(), s.nodes[2].addr()}
		resize := func(count int) {
			for left := 1; left > 0; time.Sleep(time.Second) {
				var err error
				left, err = a.ResizeStep(s.t.Context(), addrs, count, func(int) error { return nil })
				s.must(err)
			}
		}
		s.command(addrs[2], "CONFIG", "SET", "cluster-allow-replica-migration", "no")
		resize(2)
		for _, addr := range addrs[:2] {
			s.command(addr, "FUNCTION", "LOAD", "#!lua name=lib\nredis.register_function('f', function() return 1 end)")
		}
		resize(3)
		_, err := s.send(s.nodes[2], "FCALL", "f", 0)
		s.must(err)
	})
}

// Writes to one shard keep a temporary index and its documents alive on all shards.
func TestTemporaryIndexExpiresOnAllShardsTogether(t *testing.T) {
	withSharded(t, 1, unsupervised, 0, func(s *sharded) {
		s.command(s.nodes[0].addr(), "FT.CREATE", "i", "TEMPORARY", 3, "SCHEMA", "n", "NUMERIC")
		keys := func() (all string) {
			for _, n := range s.nodes {
				all += s.command(n.addr(), "DBSIZE")
			}
			return all
		}
		for i, n := range s.nodes {
			s.command(n.addr(), "HSET", tagOf(firstSlot(i)), "n", 1)
		}
		for i := range 10 {
			time.Sleep(time.Second)
			s.command(s.nodes[0].addr(), "HSET", tagOf(0), "n", i+2)
		}
		if keys() != "111" {
			s.t.Errorf("keys while the index is in use: %s", keys())
		}
		if time.Sleep(4 * time.Second); keys() != "000" {
			s.t.Errorf("keys after it was idle: %s", keys())
		}
	})
}

// A time series compaction rule survives a key-by-key migration in which its source key moves first,
// and gets samples while its destination key is still on the other node.
func TestKeyByKeyMigrationKeepsCompactionRules(t *testing.T) {
	withSharded(t, 1, unsupervised, 1, func(s *sharded) {
		source, target, raw, sum := s.nodes[0], s.nodes[1], tagOf(0)+"raw", tagOf(0)+"sum"
		add := func(at int) { _, err := s.route("TS.ADD", raw, at, 1); s.must(err) }
		s.command(source.addr(), "TS.CREATE", sum)
		add(1)
		s.command(source.addr(), "TS.CREATERULE", raw, sum, "AGGREGATION", "sum", 10)
		add(2)
		s.halfMigrate(0)
		s.command(source.addr(), "MIGRATE", target.host.IP(), 6379, raw, 0, 1000)
		add(11)
		s.fix(false)
		add(21)
		add(31)
		for _, n := range []*node{target, s.nodes[4]} {
			time.Sleep(100 * time.Millisecond)
			s.command(n.addr(), "READONLY")
			if v, _ := s.send(n, "TS.RANGE", sum, "-", "+"); strings.Join(strings.Fields(flatten(v)), " ") != "0 2 10 1 20 1" {
				s.t.Errorf("buckets on %s: %s", n.name, flatten(v))
			}
		}
	})
}
