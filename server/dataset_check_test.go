package server

import (
	"bytes"
	"strings"
	"testing"

	"github.com/vedette-ha/vedette/server/command"
)

func newTestChecker(t testing.TB) *ReplayChecker {
	c, err := NewReplayChecker()
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(c.Close)
	return c
}

func TestReplayChecker(t *testing.T) {
	c := newTestChecker(t)
	const library = "FUNCTION LOAD #!lua~name=l\nredis.register_function('f',function()~end)"
	check := func(line string) error {
		args := bytes.Split([]byte(line), []byte(" "))
		for i := range args {
			args[i] = bytes.ReplaceAll(args[i], []byte("~"), []byte(" "))
		}
		return c.Check(args)
	}
	// Each of these succeeds on some dataset.
	for range 2 {
		for _, line := range []string{"SET k v PXAT 1", "LPUSH k v", "MSET a 1 b 2", "SADD b x", "RENAME a b", "LSET k 5 v", "MOVE k 0", "MOVE k 900",
			"SWAPDB 0 900", "COPY k k DB 0", "XSETID k 5-0", "XCLAIM k g c 0 1-0 TIME 5 RETRYCOUNT 1 FORCE JUSTID LASTID 1-0", "XGROUP CREATE k g 0",
			"XGROUP SETID k g 1-0 ENTRIESREAD 1", "XGROUP CREATECONSUMER k g c", "XGROUP DELCONSUMER k g c", "XGROUP DESTROY k g", "XCFGSET k IDMP-DURATION 5",
			"JSON.SET k $.a 1", "JSON.MSET k $.a 1", "JSON.MERGE k $.a 1", "JSON.NUMINCRBY k $.a 1", "JSON.ARRAPPEND k $.a 1", "JSON.ARRPOP k", "JSON.TOGGLE k $.a",
			"JSON.STRAPPEND k $.a \"x\"", "JSON.CLEAR k", "JSON.ARRTRIM k $ 0 1", "JSON.ARRINSERT k $ 3 1", "TS.ALTER k RETENTION 5", "TS.DEL k 0 5", "TS.MADD k 1 1",
			"TS.CREATERULE a b AGGREGATION avg 5", "TS.DELETERULE a b", "TS.INCRBY k 1 TIMESTAMP 5", "CMS.INCRBY k a 1", "CMS.MERGE k 1 a", "TOPK.ADD k a",
			"TOPK.INCRBY k a 1", "TDIGEST.ADD k 1", "TDIGEST.RESET k", "TDIGEST.MERGE k 1 a", "CF.DEL k a", "BF.ADD k a", "VREM k a", "VSETATTR k a {}",
			"FT.CREATE i SCHEMA t TEXT", "FT.ALTER i SCHEMA ADD u TEXT", "FT.ALIASADD a i", "FT.ALIASUPDATE a i", "FT.ALIASDEL a", "FT.SYNUPDATE i g w",
			"FT.DROPINDEX i", "FT.DICTADD d w", "FT.SUGDEL k w", library, "FUNCTION DELETE l", "FUNCTION FLUSH", "MODULE APPLY k counter-1 1 0 1 f",
			"PFCOUNT k", "SETBIT k 4294967295 1", "BF.RESERVE k 0.0001 1000000000", "FLUSHALL ASYNC", "MULTI", "EXEC"} {
			if err := check(line); err != nil {
				t.Errorf("%s: %v", line, err)
			}
		}
	}
	for _, line := range []string{"MOVE k 1 REPLACE", "NEWCOMMAND k", "GRAPH.QUERY g x", "XGROUP NEW k g", "SET k v NEW", "ZADD k NEW 1 m", "COPY a b NEW",
		"PEXPIREAT k 5 NEW", "HPEXPIREAT k 5 NEW FIELDS 1 f", "XADD k NEW 1-0 f v", "XCLAIM k g c 0 1-0 NEW", "RESTORE k 0 payload", "EVAL return 0",
		"FUNCTION LOAD #!js~name=l\nx", "FT.CREATE i SCHEMA t NEW", "SETBIT k 1 1 NEW", "FLUSHALL NEW", "SHUTDOWN"} {
		if check(line) == nil {
			t.Errorf("%s is accepted", line)
		}
	}
	if s := c.player.s; !s.isEmpty() {
		t.Error("the checker holds data")
	}
}

// No command makes the checker panic or keep data.
func FuzzReplayChecker(f *testing.F) {
	c := newTestChecker(f)
	c.player.s.table.Each(func(cmd *command.Command) {
		if cmd.Has(command.Write) {
			for _, args := range []string{"", " k", " k 1", " k 1 1", " 1 k 1 1", " k k 1 1 1"} {
				f.Add(cmd.Name + args)
			}
		}
	})
	f.Fuzz(func(t *testing.T, line string) {
		if args := bytes.Fields([]byte(line)); len(args) > 0 && !strings.EqualFold(string(args[0]), "FUNCTION") {
			if _ = c.Check(args); !c.player.s.isEmpty() {
				t.Error("the checker holds data")
			}
		}
	})
}
