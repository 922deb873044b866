package command

import (
	"fmt"
	"strings"
	"testing"
)

// Small sketch commands cannot stall the server. Without the work limits, each of these would take
// hours.
func TestSketchWorkIsBounded(t *testing.T) {
	w := newCommandHarness(t)
	do := func(line string, more ...string) string {
		args := append(strings.Fields(line), more...)
		words := make([][]byte, len(args))
		for i := range args {
			words[i] = []byte(args[i])
		}
		return w.do(words...)
	}
	w.run("TOPK.RESERVE top 1 1 2048 0.99999")
	var counts []string
	for i := range 1000 {
		counts = append(counts, fmt.Sprint("item", i%2), "100000")
	}
	if got := do("TOPK.INCRBY top", counts...); got[0] != '*' {
		t.Errorf("TOPK.INCRBY returned %.100q", got)
	}
	items := make([]string, 10_000)
	for i := range items {
		items[i] = fmt.Sprint(i)
	}
	w.run("CF.RESERVE cuckoo 510 BUCKETSIZE 255 MAXITERATIONS 65535 EXPANSION 0")
	if got := do("CF.INSERT cuckoo ITEMS", items...); !strings.HasSuffix(got, ":-1\r\n") {
		t.Errorf("CF.INSERT returned ...%.100q", got[len(got)-10:])
	}
	w.run("CMS.INITBYDIM counts 1 2048")
	long := strings.Repeat("x", 1<<20)
	for _, line := range []string{"CMS.QUERY counts", "TOPK.ADD top", "TOPK.QUERY top", "TOPK.COUNT top"} {
		if got := do(line, long); got != "-"+errSketchWork.Error() {
			t.Errorf("%s with a long item returned %.100q", line, got)
		}
	}
	if got := do("CMS.INCRBY counts", long, "1"); got != "-"+errSketchWork.Error() {
		t.Errorf("CMS.INCRBY with a long item returned %.100q", got)
	}
}
