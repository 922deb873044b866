package server

import (
	"fmt"
	"math/rand/v2"
	"os"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/vedette-ha/vedette/server/config"
)

// newerWrite returns a random Redis 8 or Valkey 9 write whose effect Redis 7.0 can express. step
// provides increasing stream IDs.
func newerWrite(r *rand.Rand, step int) string {
	pick := func(choices ...string) string { return choices[r.IntN(len(choices))] }
	key := func() string { return pick("a", "b", "c", "d") }
	value := func() string { return pick("1", "2", "37", "oak") }
	id := func() string { return fmt.Sprint(max(step-r.IntN(120), 1)) }
	mode, group, ttl := pick("KEEPREF", "DELREF", "ACKED", "ACKED"), pick("g", "h"), pick("", "", "EXAT 4102444800")
	trim := pick("MAXLEN 20", "MAXLEN ~ 15 LIMIT 7", "MINID "+fmt.Sprint(max(step-100, 0)))
	return pick(
		fmt.Sprintln("SET", key(), value(), pick("IFEQ", "IFNE"), value(), pick(ttl, "KEEPTTL")),
		fmt.Sprintln(pick("DELEX "+key(), "DELEX "+key()+" IFNE 1", "DELIFEQ "+key()+" 2")),
		fmt.Sprintln("MSETEX 2", key(), value(), key(), value(), pick("", "NX", "XX"), ttl),
		fmt.Sprintln("INCREX", key(), pick("BYINT 9", "BYFLOAT 0.5"), "UBOUND 40", pick("", "SATURATE"), pick(ttl, "PERSIST")),
		fmt.Sprintln("BITOP", pick("DIFF", "DIFF1", "ANDOR", "ONE"), key(), key(), key(), pick("", key())),
		fmt.Sprintln(pick("ZUNIONSTORE", "ZINTERSTORE"), key(), "2 geo", pick("geo", "none"), "WEIGHTS 0.1 inf AGGREGATE COUNT"),
		fmt.Sprintln("GEOSEARCHSTORE", key(), "geo BYPOLYGON 3 0 0 0", value(), "5 0"),
		fmt.Sprintln("XADD s", step, "f v"), fmt.Sprintln("XADD s", step, "f v"), fmt.Sprintln("XADD s", step, "f v"),
		fmt.Sprintln("XADD s", mode, trim, step, "f v"),
		fmt.Sprintln("XTRIM s", trim, mode),
		fmt.Sprintln("XREADGROUP GROUP", group, key(), "COUNT 3", pick("", "", "CLAIM 0"), "STREAMS s >"),
		fmt.Sprintln("XREADGROUP GROUP", group, key(), "NOACK STREAMS s >"),
		fmt.Sprintln("XDELEX s", mode, "IDS 2", id(), id()),
		fmt.Sprintln("XACKDEL s", group, mode, "IDS 3", id(), id(), id()),
	)
}

// Redis 8 and Valkey 9 writes produce the same data on a Vedette replica, in the AOF, and on a Redis
// 7.0 replica.
func TestNewerWritesReachOlderReplicas(t *testing.T) {
	for name, start := range map[string]func(*testing.T) *testServer{
		"vedette": func(t *testing.T) *testServer { return startServer(t, nil) }, "redis": startRedis,
	} {
		t.Run(name, func(t *testing.T) {
			replica := start(t)
			master := startServer(t, func(c *config.Config) {
				c.EnableDebugCommand, c.AppendOnly, c.StreamNodeMaxEntries = config.ActionYes, true, 8
			})
			replica.replicaOf(master)
			master.do("GEOADD geo 1 1 m 0.5 0.2 n")
			master.do("XGROUP CREATE s g 0 MKSTREAM")
			master.do("XGROUP CREATE s h 0")
			state := func(n *testServer) (all string) {
				for _, key := range []string{"a", "b", "c", "d"} {
					all += n.doQuoted("GET "+key) + n.doQuoted("ZCOUNT "+key+" 1 inf") + n.doQuoted("PEXPIRETIME "+key) + "\n"
				}
				for _, query := range []string{"XRANGE s - +", "XPENDING s g", "XPENDING s h"} {
					all += n.doQuoted(query) + "\n"
				}
				if name == "vedette" {
					all += regexp.MustCompile(`max-deleted-entry-id \S+`).FindString(n.doFlat("XINFO STREAM s"))
				}
				return all
			}
			r := rand.New(rand.NewPCG(1, 1))
			for step := 1; step <= 3000; step++ {
				line := newerWrite(r, step)
				if reply := master.do(line); strings.Contains(reply, "syntax") || strings.Contains(reply, "wrong number") {
					t.Fatalf("%s: %s", line, reply)
				}
				if step%100 != 0 {
					continue
				}
				if replica.waitInSync(master); state(replica) != state(master) {
					t.Fatalf("after step %d the replica has\n%s\nthe master\n%s", step, state(replica), state(master))
				}
			}
			want := state(master) + master.do("DEBUG DIGEST")
			if master.want("DEBUG LOADAOF", "OK"); state(master)+master.do("DEBUG DIGEST") != want {
				t.Error("the data differs after loading the AOF")
			}
		})
	}
}

// XNACKed entries, idempotency IDs and array cursors affect the digest, and survive a full sync and AOF
// and RDB reloads.
func TestNewerStateSurvives(t *testing.T) {
	for _, preamble := range []string{"yes", "no"} {
		debug := func(c *config.Config) { c.EnableDebugCommand = config.ActionYes }
		n, replica := startServer(t, debug), startServer(t, debug)
		n.do("CONFIG SET aof-use-rdb-preamble " + preamble)
		digest := ""
		for _, line := range []string{"XADD s 1 f v", "XADD s 2 f v", "XGROUP CREATE s g 0\nXNACK s g FAIL IDS 2 2 1 FORCE",
			"XNACK s g FATAL IDS 1 2", "XCFGSET s IDMP-DURATION 5000", "XADD s IDMP p i * f v", "XIDMPRECORD s p j 1",
			"ARSET a 18446744073709551614 x", "ARSEEK a 9"} {
			for line := range strings.Lines(line) {
				n.do(line)
			}
			before := digest
			if digest = n.do("DEBUG DIGEST"); digest == before {
				t.Errorf("%s does not change the digest", line)
			}
		}
		replica.replicaOf(n)
		replica.want("DEBUG DIGEST", digest)
		n.do("CONFIG SET appendonly yes")
		eventually(t, "the AOF is rewritten", func() bool {
			return n.info("aof_rewrite_in_progress")+n.info("aof_rewrite_scheduled") == "00"
		})
		for _, load := range []string{"DEBUG LOADAOF", "DEBUG RELOAD"} {
			n.want(load, "OK")
			n.want("DEBUG DIGEST", digest)
		}
	}
}

// A blocked XREADGROUP CLAIM wakes when an entry has been idle long enough, or is released.
func TestClaimWakesBlockedReader(t *testing.T) {
	inVirtualTime(t, func(t *testing.T, startServer starter) {
		n := startServer(t, nil)
		n.do("XADD s 1 f v")
		n.do("XGROUP CREATE s g 0")
		n.do("XREADGROUP GROUP g first STREAMS s >")
		if got := n.doFlat("XREADGROUP GROUP g second CLAIM 700 BLOCK 900 STREAMS s >"); got != "[[s [[1-0 [f v] 700 1]]]]" {
			t.Errorf("the reader got %s", got)
		}
		other := n.newClient()
		time.AfterFunc(100*time.Millisecond, func() { other.do("XNACK s g FAIL IDS 1 1") })
		if got := n.doQuoted("XREADGROUP GROUP g third CLAIM 700 BLOCK 200 STREAMS s >"); !strings.Contains(got, "1-0") {
			t.Errorf("after XNACK the reader got %s", got)
		}
		n.do("XDEL s 1")
		n.want("XREADGROUP GROUP g third CLAIM 0 BLOCK 200 STREAMS s >", "(nil)")
	})
}

// An idempotency ID stays valid on a promoted replica for the duration configured on the master. Its
// memory is then freed.
func TestIdempotencyIDsExpire(t *testing.T) {
	inVirtualTime(t, func(t *testing.T, startServer starter) {
		master, n := startServer(t, func(c *config.Config) { c.StreamIdmpDuration = 30 }), startServer(t, nil)
		n.replicaOf(master)
		first := master.do("XADD s IDMP p i * f v")
		master.do("XADD s IDMP " + strings.Repeat("q", 50000) + " i * f v")
		n.waitInSync(master)
		n.do("REPLICAOF NO ONE")
		n.want("XADD s IDMP p i * f v", first)
		time.Sleep(30 * time.Second)
		if info := n.doFlat("XINFO STREAM s"); !strings.Contains(info, "pids-tracked 0 iids-tracked 0 iids-added 2 iids-duplicates 1") {
			t.Errorf("XINFO STREAM: %s", info)
		}
		if n.do("XADD s IDMP p i * f v") == first {
			t.Error("the id has not expired")
		}
		if size, _ := n.send("MEMORY", "USAGE", "s"); size.Int > 10000 {
			t.Errorf("the stream uses %d bytes", size.Int)
		}
	})
}

func TestCommandLogAndHotKeys(t *testing.T) {
	n := startServer(t, func(c *config.Config) { c.CommandlogRequestBytes, c.CommandlogReplyBytes = 500, 500 })
	n.do("HOTKEYS START METRICS 1 NET COUNT 1")
	n.do("SET small v")
	n.do("SET large " + strings.Repeat("v", 500))
	n.do("GET large")
	for query, want := range map[string]string{"COMMANDLOG GET -1 large-request": " 530 [SET large", "COMMANDLOG GET -1 large-reply": " 508 [GET large]",
		"HOTKEYS GET": "by-net-bytes [large 1067]"} {
		if got := n.doFlat(query); !strings.Contains(got, want) || strings.Contains(got, "small") {
			t.Errorf("%s: %s", query, got)
		}
	}
}

// SET reads the key for a comparison, so a user who may only write cannot probe its value.
func TestComparisonNeedsReadPermission(t *testing.T) {
	n := startServer(t, nil)
	n.do("ACL SETUSER writer on nopass %W~* +@all")
	n.want("ACL DRYRUN writer SET k v", "OK")
	if n.do("ACL DRYRUN writer SET k v IFEQ old") == "OK" {
		t.Error("SET IFEQ is permitted")
	}
}

// Keyspace notifications name the changed fields, and distinguish overwriting a value from modifying
// it.
func TestNewerKeyspaceEvents(t *testing.T) {
	n := startServer(t, nil)
	n.do("CONFIG SET notify-keyspace-events EhocT")
	listener := dialRaw(t, n)
	listener.do("PSUBSCRIBE", "__*")
	for _, c := range [][2]string{
		{"HSET h a 1 bb 2", "keyevent:hset h, subkeyevent:hset 1:h|1:a,2:bb"},
		{"HDEL h a none a", "keyevent:hdel h, subkeyevent:hdel 1:h|1:a"},
		{"SET h 1", "keyevent:overwritten h, keyevent:type_changed h"},
		{"INCRBYFLOAT h 1", ""},
		{"BITOP NOT h h", "keyevent:overwritten h"},
	} {
		n.do(c[0])
		if got := strings.NewReplacer("@0__", "", "__", "").Replace(strings.Join(listener.events(), ", ")); got != c[1] {
			t.Errorf("%s: %q, want %q", c[0], got, c[1])
		}
	}
}

// BGSAVE CANCEL leaves no file and does not count as a failed save.
func TestCancelBackgroundSave(t *testing.T) {
	n := startServer(t, nil)
	n.do("CONFIG SET rdb-key-save-delay 60000000")
	n.do("MSET a 1 b 2")
	n.do("BGSAVE")
	n.want("BGSAVE CANCEL", "Background saving cancelled")
	eventually(t, "the save has ended", func() bool { return n.info("rdb_bgsave_in_progress") == "0" })
	if files, _ := os.ReadDir(n.dir); len(files) > 0 || n.info("rdb_last_bgsave_status") != "ok" {
		t.Errorf("files %v, status %s", files, n.info("rdb_last_bgsave_status"))
	}
}
