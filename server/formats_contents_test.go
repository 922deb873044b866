package server

import (
	"bytes"
	"encoding/json"
	"fmt"
	"maps"
	"math"
	"os"
	"path/filepath"
	"reflect"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/vedette-ha/vedette/internal/resp"
	"github.com/vedette-ha/vedette/internal/testsupport/redistest"
)

// eachRecordedWriter runs test on the recordings directory of each Redis and Valkey version.
func eachRecordedWriter(t *testing.T, test func(t *testing.T, dir string)) {
	found, _ := filepath.Glob(redistest.NeedRecordings(t) + "/*/dumps.jsonl")
	if len(found) == 0 {
		t.Fatal("the recordings have no dumps.jsonl")
	}
	for _, path := range found {
		dir := filepath.Dir(path)
		t.Run(filepath.Base(dir), func(t *testing.T) { test(t, dir) })
	}
}

// jsonValues decodes a recording. Numbers become strings, and each character of a string becomes one
// byte.
func jsonValues(t *testing.T, path string) (all []map[string]any) {
	t.Helper()
	text, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	d := json.NewDecoder(bytes.NewReader(text))
	for d.UseNumber(); d.More(); {
		var v any
		if err := d.Decode(&v); err != nil {
			t.Fatal(err)
		}
		all = append(all, asBytes(v).(map[string]any))
	}
	return all
}

func asBytes(v any) any {
	switch v := v.(type) {
	case json.Number:
		return string(v)
	case string:
		var b []byte
		for _, r := range v {
			b = append(b, byte(r))
		}
		return string(b)
	case []any:
		for i := range v {
			v[i] = asBytes(v[i])
		}
	case map[string]any:
		out := map[string]any{}
		for k, e := range v {
			out[asBytes(k).(string)] = asBytes(e)
		}
		return out
	}
	return v
}

// tree runs a command, and returns its reply as nested []any of strings and nils.
func (n *testServer) tree(args ...any) any {
	n.t.Helper()
	v, err := n.c.Do(n.t.Context(), args...)
	if err != nil {
		n.t.Fatalf("%.80q: %v", args, err)
	}
	return treeOf(v)
}

func treeOf(v resp.Value) any {
	if v.Null {
		return nil
	}
	if v.Kind != resp.KindArray {
		return v.Text()
	}
	all := []any{}
	for _, e := range v.Array {
		all = append(all, treeOf(e))
	}
	return all
}

func (n *testServer) list(args ...any) []any { return n.tree(args...).([]any) }

func (n *testServer) sorted(args ...any) []any {
	all := n.list(args...)
	slices.SortFunc(all, func(a, b any) int { return strings.Compare(a.(string), b.(string)) })
	return all
}

func byName(pairs any) map[string]any {
	m := map[string]any{}
	for p := range slices.Chunk(pairs.([]any), 2) {
		m[p[0].(string)] = p[1]
	}
	return m
}

func each(items any, f func(any) any) []any {
	all := []any{}
	for _, e := range items.([]any) {
		all = append(all, f(e))
	}
	return all
}

func rounded(v any, places float64) any {
	f, _ := strconv.ParseFloat(v.(string), 64)
	if places > 0 {
		f = math.Round(f*math.Pow(10, places)) / math.Pow(10, places)
	}
	return f + 0
}

// valueOf returns the value of a key in the form of the recordings, and adapts want to the same form.
func (n *testServer) valueOf(key, kind string, want any) any {
	switch kind {
	case "string":
		if _, hll := want.(map[string]any); hll {
			return map[string]any{"pfcount": n.tree("PFCOUNT", key)}
		}
		return n.tree("GET", key)
	case "list":
		return n.list("LRANGE", key, 0, -1)
	case "set":
		return n.sorted("SMEMBERS", key)
	case "zset":
		each(want, func(p any) any { p.([]any)[1] = rounded(p.([]any)[1], 0); return nil })
		return each(n.list("ZRANGE", key, 0, -1), func(m any) any { return []any{m, rounded(n.tree("ZSCORE", key, m), 0)} })
	case "hash":
		return each(n.sorted("HKEYS", key), func(f any) any {
			return []any{f, n.tree("HGET", key, f), n.list("HPEXPIRETIME", key, "FIELDS", 1, f)[0]}
		})
	case "array":
		return map[string]any{"items": n.list("ARSCAN", key, 0, "18446744073709551614"), "next": n.tree("ARNEXT", key)}
	case "vectorset":
		two := func(v any) any { return rounded(v, 2) }
		each(want, func(e any) any { e.([]any)[1] = each(e.([]any)[1], two); return nil })
		return each(n.sorted("VRANDMEMBER", key, 1000), func(e any) any {
			return []any{e, each(n.list("VEMB", key, e), two), n.tree("VGETATTR", key, e)}
		})
	}
	return n.streamOf(key)
}

func (n *testServer) streamOf(key string) any {
	s := byName(n.list("XINFO", "STREAM", key, "FULL", "COUNT", 0))
	maps.DeleteFunc(s, func(name string, _ any) bool {
		return !slices.Contains([]string{"entries", "last-generated-id", "max-deleted-entry-id", "entries-added", "groups"}, name)
	})
	s["groups"] = each(s["groups"], func(pairs any) any {
		g := byName(pairs)
		return map[string]any{"name": g["name"], "last-delivered-id": g["last-delivered-id"],
			"pending":   each(g["pending"], func(p any) any { return slices.Delete(p.([]any), 2, 3) }),
			"consumers": each(g["consumers"], func(c any) any { return byName(c)["name"] })}
	})
	return s
}

// checkValue compares a key with its recorded type and value.
func (n *testServer) checkValue(key string, kind, want any) {
	n.t.Helper()
	if got := n.tree("TYPE", key); got != kind {
		n.t.Errorf("%q has the type %s, want %s", key, got, kind)
		return
	}
	want = cloned(want)
	if got := n.valueOf(key, kind.(string), want); !reflect.DeepEqual(got, want) {
		n.t.Errorf("%q:\n got %.600s\nwant %.600s", key, fmt.Sprint(got), fmt.Sprint(want))
	}
}

func cloned(v any) any {
	if list, ok := v.([]any); ok {
		return each(list, cloned)
	}
	return v
}

// checkDataset compares the whole dataset with the recorded contents.
func (n *testServer) checkDataset(contents map[string]any) {
	n.t.Helper()
	keys := map[string]int{}
	libraries := []any{}
	for name, v := range contents {
		db, key, isKey := strings.Cut(name, "/")
		if !isKey {
			libraries = v.([]any)
			continue
		}
		keys[db]++
		want := v.([]any)
		n.want("SELECT "+db, "OK")
		if n.checkValue(key, want[0], want[2]); n.tree("PEXPIRETIME", key) != want[1] {
			n.t.Errorf("%q expires at %s, want %s", key, n.tree("PEXPIRETIME", key), want[1])
		}
	}
	for db := 15; db >= 0; db-- {
		n.want(fmt.Sprint("SELECT ", db), "OK")
		n.want("DBSIZE", fmt.Sprint(keys[fmt.Sprint(db)]))
	}
	got := each(n.list("FUNCTION", "LIST"), func(l any) any { return byName(l)["library_name"] })
	if len(got) != len(libraries) || slices.ContainsFunc(got, func(l any) bool { return !slices.Contains(libraries, l) }) {
		n.t.Errorf("libraries %q, want %q", got, libraries)
	}
}
