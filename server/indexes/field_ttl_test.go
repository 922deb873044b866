package indexes_test

import (
	"fmt"
	"testing"

	"github.com/vedette-ha/vedette/internal/testsupport/redistest"
)

// Expired hash fields stop matching even if they are not deleted, as on a replica.
func TestExpiredFieldsDoNotMatch(t *testing.T) {
	n := start(t, "enable-debug-command yes")
	n.run("DEBUG SET-ACTIVE-EXPIRE 0", "FT.CREATE i SCHEMA g TAG n NUMERIC", "MULTI")
	for i := range 30 { // one field, the other one, or the whole hash expires
		n.run(fmt.Sprintf("HSET x:%d g a n 1", i), fmt.Sprintf("HPEXPIRE x:%d %d FIELDS %s", i, 20+i, []string{"1 g", "1 n", "2 g n"}[i%3]))
	}
	n.run("HEXPIRE x:0 1000 FIELDS 1 n", "EXEC")
	redistest.Eventually(t, "only live fields match", func() bool {
		return n.do("FT.SEARCH i @g:{a} LIMIT 0 0")+n.do(`FT.SEARCH i "@n:[1 1]" LIMIT 0 0`)+n.do("FT.SEARCH i * LIMIT 0 0") == "[10][10][20]"
	})
}

// In RESP2, a pattern such as a prefix expands to all matching terms, because the reply could not warn
// about truncation.
func TestPatternsAreCompleteInRESP2(t *testing.T) {
	n := start(t, "search-timeout 0")
	n.run("FT.CREATE i SCHEMA g TAG", `EVAL "for i=1,500 do redis.call('HSET', i, 'g', 'tag'..i) end" 0`)
	if got := n.do("FT.SEARCH i @g:{tag*} LIMIT 0 0") + n.do("FT.SEARCH i -@g:{tag*} LIMIT 0 0"); got != "[500][0]" {
		t.Error(got)
	}
}
