package migration

import (
	"maps"
	"slices"
	"strings"
	"testing"
)

func TestSlotSample(t *testing.T) {
	for lines, want := range map[string]string{
		`[0 a] "MGET" "{x}1" "{x}2";[0 a] "MSET" "a" "b";[3 a] "PING";garbage`:       "",
		`[0 [::1]:1] "RENAME" "a" "b\xff";[0 a] "EVAL" "s" "2" "a" "b"`:              "eval,rename",
		`[0 a] "MULTI";[0 a] "GET" "a";[0 b] "GET" "b";[0 a] "EXEC";[0 a] "GET" "b"`: "",
		`[0 a] "MULTI";[0 a] "GET" "a";[0 a] "GET" "b";[2 b] "GET" "b"`:              "multi,select 2",
	} {
		s := newSlotSample()
		for line := range strings.SplitSeq(lines, ";") {
			s.add("1.5 " + line)
		}
		if got := strings.Join(slices.Sorted(maps.Keys(s.refused)), ","); got != want {
			t.Errorf("%s: %q, want %q", lines, got, want)
		}
	}
}
