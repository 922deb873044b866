package command

import (
	"fmt"
	"strings"
	"testing"

	"github.com/vedette-ha/vedette/server/keyspace/json"
)

// A small command whose path has many matches cannot grow a document past the size limit.
func TestJSONGrowth(t *testing.T) {
	w := newCommandHarness(t)
	arrays := "[" + strings.Repeat("[],", 1999) + "[]]"
	w.do([]byte("JSON.SET"), []byte("d"), []byte("$"), []byte(arrays))
	large := `"` + strings.Repeat("x", 300_000) + `"`
	for _, words := range [][]string{{"JSON.SET", "d", "$[*]", large}, {"JSON.MERGE", "d", "$[*]", large}, {"JSON.MSET", "d", "$[*]", large},
		{"JSON.ARRAPPEND", "d", "$[*]", large}, {"JSON.ARRINSERT", "d", "$[*]", "0", large}} {
		args := make([][]byte, len(words))
		for i := range words {
			args[i] = []byte(words[i])
		}
		want := "-ERR writing the value to 2000 matches would make the document larger than 512 MB"
		if got := w.do(args...); strings.TrimSpace(string(got)) != want {
			t.Errorf("%s returned %.100s", words[0], got)
		}
	}
	if got := w.do([]byte("JSON.GET"), []byte("d")); string(got) != fmt.Sprintf("$%d\r\n%s\r\n", len(arrays), arrays) {
		t.Errorf("the document became %.100s", got)
	}
}

// No command can nest a document deeper than json.DepthMax, beyond which RDB loading and replicas would
// reject it.
func TestJSONDepth(t *testing.T) {
	w := newCommandHarness(t)
	levels := func(n int) string { return strings.Repeat("[", n) + strings.Repeat("]", n) }
	w.run("JSON.SET d $ " + levels(json.DepthMax))
	inner := "$" + strings.Repeat("[0]", json.DepthMax-1)
	for _, line := range []string{"JSON.ARRAPPEND d " + inner + " []", "JSON.ARRINSERT d " + inner + " 0 {}", "JSON.SET d " + inner + " [[]]",
		"JSON.MSET d " + inner + " [[]]", "JSON.MERGE d " + inner + ` {"a":{}}`, "JSON.ARRAPPEND d $..* " + levels(2)} {
		if got := w.run(line); !strings.HasPrefix(got, "-ERR recursion limit exceeded") {
			t.Errorf("%.40s returned %.100s", line, got)
		}
	}
	if got := w.run("JSON.ARRAPPEND d " + inner + " 1"); got != "*1\r\n:1\r\n" {
		t.Errorf("appending a number at the maximum depth returned %q", got)
	}
	for _, line := range []string{"JSON.NUMINCRBY d " + inner + "[0] 1", "JSON.SET d " + inner + `[0] "a"`, "JSON.STRAPPEND d " + inner + `[0] "b"`} {
		if got := w.run(line); got[0] == '-' {
			t.Errorf("%.40s returned %.100s", line, got)
		}
	}
	w.run(`JSON.SET o $ {"a":` + levels(json.DepthMax-1) + "}")
	if got := w.run("JSON.SET o $.b " + levels(json.DepthMax)); !strings.HasPrefix(got, "-ERR recursion limit exceeded") {
		t.Errorf("adding a too deeply nested member returned %.100s", got)
	}
}
