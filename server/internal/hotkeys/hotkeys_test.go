package hotkeys

import (
	"strconv"
	"testing"
)

// A hot key keeps its exact sum among many cold ones, in a bounded number of counters.
func TestCountersAreBounded(t *testing.T) {
	m := counters{}
	for i := range 5 * maxCounters {
		m.add([]byte(strconv.Itoa(i)), 2)
		m.add([]byte("hot"), 1)
	}
	if len(m) > maxCounters || m.ranked()[0] != "hot" || m["hot"] != 5*maxCounters {
		t.Errorf("%d counters, first %q, hot %d", len(m), m.ranked()[0], m["hot"])
	}
}
