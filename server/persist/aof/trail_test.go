package aof

import (
	"strings"
	"testing"
)

func TestTrail(t *testing.T) {
	a, b := strings.Repeat("a", 40), strings.Repeat("b", 40)
	for name, tt := range map[string]struct {
		lines                  string // after a lineage annotation: offset 100, last write at 90
		offset, written, extra int64
	}{
		"a write":                           {"SET|#@130 0", 130, 130, 0},
		"PUBLISH is not a write":            {"SELECT|publish|#@130 0", 130, 90, 0},
		"after a power loss":                {"#REPL@another-boot " + a + " 100 0|SET|#@130 0", 130, 130, 0},
		"appended to by Redis":              {"SET|#TS:1|SET", 100, 90, 60},
		"bytes without data follow a write": {"SET|#WRITTEN 130|#@167 0", 167, 130, 0},
		"appended to by an older version":   {"SET|#REPL:" + b + " 130 0|SET", 0, 0, 0},
	} {
		var trail Trail
		trail.Remark([]byte("LINEAGE 100,90,-1," + a + "@0"))
		for line := range strings.SplitSeq(tt.lines, "|") {
			if annotation, ok := strings.CutPrefix(line, "#"); ok {
				trail.Remark([]byte(annotation))
			} else {
				trail.Command([]byte(line), 30)
			}
		}
		if d := trail.Dataset; d.Offset != tt.offset || d.Written != tt.written || trail.Extra != tt.extra {
			t.Errorf("%s: %+v", name, trail)
		}
	}
}
