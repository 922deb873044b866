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
		"a write":                  {"SET|#@130 0", 130, 130, 0},
		"messages are no writes":   {"SELECT|publish|#@130 0", 130, 90, 0},
		"after a power cut":        {"#REPL@another-boot " + a + " 100 0|SET|#@130 0", 130, 130, 0},
		"Redis continued the file": {"SET|#TS:1|SET", 100, 90, 60},
		"an older version did":     {"SET|#REPL:" + b + " 130 0|SET", 0, 0, 0},
	} {
		var trail Trail
		trail.Remark([]byte("LINEAGE 100,90,-1," + a + "@0"))
		for line := range strings.SplitSeq(tt.lines, "|") {
			if remark, ok := strings.CutPrefix(line, "#"); ok {
				trail.Remark([]byte(remark))
			} else {
				trail.Command([]byte(line), 30)
			}
		}
		if d := trail.Dataset; d.Offset != tt.offset || d.Written != tt.written || trail.Extra != tt.extra {
			t.Errorf("%s: %+v", name, trail)
		}
	}
}
