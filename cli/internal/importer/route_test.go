package importer

import (
	"bytes"
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"

	"github.com/vedette-ha/vedette/internal/resp"
	"github.com/vedette-ha/vedette/internal/slot"
)

// twoShards returns a target at offset 0. The key b belongs to its first shard, and a to its second.
func twoShards() (all targets) {
	for _, ranges := range []string{"0-8191", "8192-16383"} {
		slots, _ := slot.ParseSet(ranges)
		all = append(all, &target{shard: shard{slots: slots}, marker: "id layout l r 0 0"})
	}
	return all
}

func encodeCommands(lines string) (stream []byte) {
	for line := range strings.FieldsFuncSeq(lines, func(r rune) bool { return r == ';' }) {
		stream = resp.AppendCommandString(stream, strings.Fields(line)...)
	}
	return stream
}

func resume(t *testing.T, all targets) *router {
	at, ok := oldestCheckpoint("id", all)
	r, err := newRouter("id", shards{{}}, all, at)
	if !ok || err != nil {
		t.Fatal(ok, err)
	}
	return r
}

func TestRoute(t *testing.T) {
	for _, tc := range []struct{ stream, first, second, refusal string }{
		{"MULTI;INCR a;XGROUP CREATE b g 0;EXEC;PING", "XGROUP CREATE b g 0", "INCR a", ""},
		{"MSETNX a 1 b 2;DEL a b", "MSET b 2;DEL b", "MSET a 1;DEL a", ""},
		{"SELECT 1;FLUSHDB;FLUSHALL;SELECT 0;RENAME a {a}2", "FLUSHALL", "FLUSHALL;RENAME a {a}2", ""},
		{"FT.DROPINDEX a;FUNCTION FLUSH", "FT.DROPINDEX a;FUNCTION FLUSH", "FT.DROPINDEX a;FUNCTION FLUSH", ""},
		{"RENAME a b", "", "", "different slots"},
		{"SELECT 2;SET a 1", "", "", "in database 2"},
	} {
		r, stream := resume(t, twoShards()), encodeCommands(tc.stream)
		err := r.add(entry{size: len(stream), commands: stream})
		if !bytes.Equal(r.batches[0], encodeCommands(tc.first)) || !bytes.Equal(r.batches[1], encodeCommands(tc.second)) ||
			(err != nil) != (tc.refusal != "") || !strings.Contains(fmt.Sprint(err), tc.refusal) {
			t.Errorf("%s: %q, %v", tc.stream, r.batches, err)
		}
	}
}

// Whichever shards miss a batch before the driver dies, each gets each of its commands once.
func TestRouteResumes(t *testing.T) {
	for seed := range uint64(20) {
		random, all := rand.New(rand.NewPCG(seed, 0)), twoShards()
		var stream, command []byte
		var want, got [2][]byte
		for n := range 30 {
			to := random.IntN(2)
			command = encodeCommands(fmt.Sprintf("RPUSH %c %02d", "ba"[to], n))
			stream, want[to] = append(stream, command...), append(want[to], command...)
		}
		for r := resume(t, all); r.at.shards[0].offset < int64(len(stream)); r = resume(t, all) {
			rest := stream[r.at.shards[0].offset:]
			rest = rest[:min(len(rest), len(command)*(1+random.IntN(9)))]
			if err := r.add(entry{size: len(rest), commands: rest}); err != nil {
				t.Fatal(err)
			}
			to := random.IntN(2)
			got[to], all[to].marker = append(got[to], r.batches[to]...), r.has[to].marker("id")
		}
		if fmt.Sprint(got) != fmt.Sprint(want) {
			t.Fatalf("seed %d: %q, want %q", seed, got, want)
		}
	}
	all := twoShards()
	all[1].marker = "id layout l r 9 0"
	if _, err := newRouter("id", shards{{}}, all, checkpoint{"l", []position{{replID: "new"}}}); err == nil {
		t.Error("a shard that is ahead continues in another history")
	}
}
