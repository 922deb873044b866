package importer

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"maps"
	"math/rand/v2"
	"reflect"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/vedette-ha/vedette/internal/encoding/rdb"
	"github.com/vedette-ha/vedette/internal/resp"
	"github.com/vedette-ha/vedette/internal/slot"
)

func slotsOf(tag string) *slot.Set {
	own := new(slot.Set)
	own[slot.Of([]byte(tag))] = true
	return own
}

func TestOwnCommands(t *testing.T) {
	encode := func(lines string) (b []byte) {
		for line := range strings.SplitSeq(lines, ";") {
			if line != "" {
				b = resp.AppendCommandString(b, strings.Fields(line)...)
			}
		}
		return b
	}
	for _, c := range []struct {
		stream, want string
		first, stale bool
	}{
		{stream: "SET a 1;PING;BITOP NOT a a;xgroup CREATE a g 0", want: "SET a 1;BITOP NOT a a;xgroup CREATE a g 0"},
		{stream: "MULTI;FUNCTION FLUSH;FT.DROPINDEX i;DEL a;EXEC", want: "MULTI;DEL a;EXEC"},
		{stream: "FUNCTION FLUSH;FT.DROPINDEX i", want: "FUNCTION FLUSH;FT.DROPINDEX i", first: true},
		{stream: "SET a 1;RESTORE-ASKING b 0 x", stale: true},
		{stream: "SET b a", stale: true},
		{stream: "MULTI;flushall;EXEC", stale: true, first: true},
	} {
		got, err := ownCommands(encode(c.stream), slotsOf("a"), c.first)
		if errors.As(err, new(staleCopy)) != c.stale || !bytes.Equal(got, encode(c.want)) {
			t.Errorf("%s: %q, %v", c.stream, got, err)
		}
	}
}

// The merged file has every key with its expiry time, and one set of libraries. A key of another shard is an error.
func TestMergeSnapshots(t *testing.T) {
	for seed := range uint64(12) {
		r, stray := rand.New(rand.NewPCG(seed, 0)), seed%4 == 3
		var all shards
		var files []io.Reader
		want := map[string]string{}
		for _, tag := range []string{"{a}", "{b}", "{c}"} {
			var file bytes.Buffer
			w := rdb.NewWriter(&file, rdb.Options{Version: 10 + r.IntN(2)})
			w.Header()
			w.Aux("redis-ver", "7.0.0")
			w.Function([]byte("code"))
			w.SelectDB(0)
			for n := range r.IntN(40) {
				key, value, meta := fmt.Sprint(tag, n), bytes.Repeat([]byte{'x'}, r.IntN(50000)), rdb.NoMeta()
				meta.ExpireAt = int64(r.IntN(3) - 1)
				w.StringKey(meta, []byte(key), value)
				want[key] = fmt.Sprint(len(value), meta.ExpireAt)
			}
			if stray && tag == "{b}" {
				w.StringKey(rdb.NoMeta(), []byte("{a}"), nil)
			}
			_ = w.End()
			all, files = append(all, shard{conn: &conn{}, slots: slotsOf(tag)}), append(files, &file)
		}
		var merged bytes.Buffer
		if err := mergeSnapshots([]io.Writer{&merged}, targets{{}}, all, files, func(error) {}); errors.As(err, new(staleCopy)) != stray || err != nil && !stray {
			t.Fatalf("seed %d: %v", seed, err)
		} else if stray {
			continue
		}
		got, libraries, reader := map[string]string{}, 0, rdb.NewReader(&merged, rdb.ReaderOptions{})
		for ev, err := reader.Next(); err != io.EOF; ev, err = reader.Next() {
			switch ev := ev.(type) {
			case nil:
				t.Fatalf("seed %d: %v", seed, err)
			case *rdb.Function:
				libraries++
			case *rdb.Record:
				got[string(ev.Key)] += fmt.Sprint(len(ev.Value.String), ev.ExpireAt)
			}
		}
		if !maps.Equal(got, want) || libraries != 1 {
			t.Errorf("seed %d: %d libraries and %v, want %v", seed, libraries, got, want)
		}
	}
}

func TestMarker(t *testing.T) {
	for _, c := range []checkpoint{{"", []position{{"r", 5, 2}}}, {"f00", []position{{"r", 5, 0}, {"s", 0, 0}}}} {
		if got, ok := parseMarker("id", c.marker("id")); !ok || !reflect.DeepEqual(got, c) {
			t.Errorf("%q: %v", c.marker("id"), got)
		}
	}
	for _, marker := range []string{"id empty", "id first 3", "id copying", "failed id at r 5 2"} {
		if _, ok := parseMarker("id", marker); ok {
			t.Errorf("%q has a checkpoint", marker)
		}
	}
}

func TestQueueLimitsBytes(t *testing.T) {
	const limit = 1 << 20
	for size, want := range map[int]int{300 << 10: 3, 2 * limit: 1} {
		synctest.Test(t, func(t *testing.T) {
			q := newQueue(limit)
			go func() {
				for q.put(t.Context(), entry{commands: make([]byte, size)}) {
				}
			}()
			for range 3 {
				if synctest.Wait(); len(q.entries) != want {
					t.Errorf("%d entries of %d bytes, want %d", len(q.entries), size, want)
				}
				q.take(t.Context())
			}
		})
	}
}
