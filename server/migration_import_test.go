package server

import (
	"strings"
	"testing"
)

// CLUSTER MIGRATION IMPORT preserves array cursors, idempotency IDs and XNACKed entries, and reports
// success and failure.
func TestMigrationImport(t *testing.T) {
	s := newShardedTest(t, nil)
	from, to := s.nodes[0], s.nodes[1] // {b} is slot 3300
	for _, line := range []string{"ARRING {b}a 2 x y z", "XADD {b}s IDMP p i * f v", "XGROUP CREATE {b}s g 0"} {
		from.do(line)
	}
	id := from.do("XADD {b}s IDMP p i * f v")
	from.want("XNACK {b}s g FATAL IDS 1 "+id+" FORCE", "1")
	from.wantPrefix("CLUSTER MIGRATION IMPORT 3300 3300", "ERR Slot 3300 does not belong to another master")
	importUntil := func(state string) {
		t.Helper()
		task := to.do("CLUSTER MIGRATION IMPORT 3300 3300")
		eventually(t, "the import is "+state, func() bool {
			return strings.Contains(to.doFlat("CLUSTER MIGRATION STATUS ID "+task), "operation import state "+state)
		})
	}
	from.want("ACL SETUSER default -cluster|migrateslots", "OK")
	importUntil("failed last_error request to the source: NOPERM")
	from.want("ACL SETUSER default +@all", "OK")
	importUntil("completed")
	to.want("CLUSTER MIGRATION CANCEL ALL", "0")
	to.want("XADD {b}s IDMP p i * f v", id)
	to.want("ARNEXT {b}a", "1")
	for query, want := range map[string]string{
		"XPENDING {b}s g - + 1":                        "-1 9223372036854775807",
		"CLUSTER SLOT-STATS ORDERBY key-count LIMIT 1": "[[3300 [key-count 2]]]",
		"CLUSTER SLOT-STATS SLOTSRANGE 3299 3301":      "[[3300 [key-count 2]]]",
	} {
		if got := to.doFlat(query); !strings.Contains(got, want) {
			t.Errorf("%s: %s", query, got)
		}
	}
}
