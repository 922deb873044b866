package server

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/vedette-ha/vedette/internal/testsupport/hang"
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

// An import waits for a lagging replica like any writer. Otherwise it would use up the other writers' share.
func TestImportIsThrottled(t *testing.T) {
	s := newShardedTest(t, nil)
	from, to := s.nodes[0], s.nodes[1] // {b} is slot 3300
	from.want("CONFIG SET rdbcompression no", "OK")
	for i := range 200 {
		from.want(fmt.Sprint("SETRANGE {b}", i, " 99999 v"), "100000")
	}
	to.want("CONFIG SET repl-flow-control yes repl-backlog-size 64kb repl-diskless-sync no", "OK")
	to.doQuoted(`CONFIG SET client-output-buffer-limit "replica 0 1mb 3600"`)
	replica := to.newWireClient()
	replica.send("AUTH secret\r\n")
	replica.expect("+OK\r\n")
	replica.send("SYNC\r\n")
	eventually(t, "the replica is online", func() bool { return strings.Contains(to.info("slave0"), "state=online") })
	task := to.do("CLUSTER MIGRATION IMPORT 3300 3300")
	for to.info("repl_throttled_writes") == "0" {
		if to.do("CLUSTER COUNTKEYSINSLOT 3300") == "200" || to.info("connected_slaves") == "0" {
			t.Fatal("the import never waited")
		}
		_ = replica.conn.SetReadDeadline(time.Now().Add(hang.Timeout))
		_, err := replica.br.Discard(32 << 10)
		check(t, err)
		time.Sleep(10 * time.Millisecond)
	}
	replica.conn.Close()
	eventually(t, "the import is completed", func() bool {
		return strings.Contains(to.doFlat("CLUSTER MIGRATION STATUS ID "+task), "state completed")
	})
	to.want("CLUSTER COUNTKEYSINSLOT 3300", "200")
}
