package server

import (
	"fmt"
	"math/rand/v2"
	"net"
	"os"
	"regexp"
	"runtime"
	"strings"
	"testing"

	"github.com/vedette-ha/vedette/server/config"
	"github.com/vedette-ha/vedette/server/persist/inspect"
)

// unpreemptibleBytes returns the bytes that the process has allocated so far in blocks of at least size/2,
// by call stack. It omits package rope, which does not zero them, and its own copy of the profile.
// The memory profile practically never misses a block of several megabytes.
func unpreemptibleBytes(size int) map[string]int64 {
	runtime.GC() // publishes the profile
	n, _ := runtime.MemProfile(nil, true)
	records := make([]runtime.MemProfileRecord, 2*n)
	n, _ = runtime.MemProfile(records, true)
	harmless := regexp.MustCompile(`^\s+(\S+/server\.unpreemptibleBytes|(internal/bytealg\.MakeNoZero:\d+\s+)?(strings\.\(\*Builder\)\.[gG]row:\d+\s+)+\S+/rope\.Make):`)
	byStack := map[string]int64{}
	for _, r := range records[:n] {
		if r.AllocObjects == 0 || r.AllocBytes/r.AllocObjects < int64(size/2) {
			continue
		}
		var stack string
		for frames, more := runtime.CallersFrames(r.Stack()), true; more && strings.Count(stack, "\n") < 6; {
			var f runtime.Frame
			if f, more = frames.Next(); !strings.HasPrefix(f.Function, "runtime.") {
				stack += fmt.Sprintf("\n\t%s:%d", f.Function, f.Line)
			}
		}
		if !harmless.MatchString(stack) {
			byStack[stack] += r.AllocBytes
		}
	}
	return byStack
}

// scanAOF reads the AOF like a server's periodic scan of its data files.
func scanAOF(t *testing.T, cfg *config.Config) {
	paths, err := inspect.ManifestFiles(cfg.Dir, cfg.AppendDirname, cfg.AppendFilename)
	check(t, err)
	if len(paths) == 0 {
		t.Fatal("there is no AOF")
	}
	for _, path := range paths {
		f, err := os.Open(path)
		check(t, err)
		defer f.Close()
		st, err := f.Stat()
		check(t, err)
		if offset, found := inspect.FindCorruption(f, st.Size()); found {
			t.Fatalf("%s is corrupt at offset %d", path, offset)
		}
	}
}

// The built-in make and append, slices.Grow and conversions can stop heartbeats; see package rope. Nothing uses
// them for a stored value: no command, snapshot, rewrite, full sync, load or scan of the data files.
func TestLargeValuesAreCopiedInSteps(t *testing.T) {
	const size = 6 << 20
	random := make([]byte, size)
	_, _ = rand.NewChaCha8([32]byte{}).Read(random)
	compressible := append(random[:size*3/4:size*3/4], make([]byte, size/4)...)
	const anyType = "DUMP k;COPY k c;RENAME c d;MOVE d 1;DEBUG DIGEST;DEBUG OBJECT k;SAVE;DEBUG RELOAD;"
	for i, c := range []struct{ store, use string }{
		{"SET k V", "GET k;MGET k;GETRANGE k 1 -1;GETEX k EX 99;SETBIT k 1 1;APPEND k a;SETRANGE k 9 a;BITOP NOT c k;BITOP OR c k k;" +
			"MULTI;GET k;EXEC;EVAL return(redis.call('GET','k')) 0;SET k a GET"},
		{"HSET k f V", "HGETALL k;HSCAN k 0;HRANDFIELD k 2 WITHVALUES;EVAL return(redis.call('HGET','k','f')) 0;HSET k g v;HEXPIRE k 99 FIELDS 1 f;HGETDEL k FIELDS 1 f"},
		{"RPUSH k a V b", "LRANGE k 0 -1;SORT k ALPHA STORE c;LPOP k;LMOVE k k LEFT RIGHT;RPOP k 2"},
		{"SADD k V", "SMEMBERS k;SSCAN k 0;SRANDMEMBER k;SUNION k k;SUNIONSTORE c k k;SINTERSTORE c k k;SPOP k"},
		{"ZADD k 1 V", "ZRANGE k 0 -1;ZSCAN k 0;ZUNIONSTORE c 2 k k;ZRANGESTORE c k 0 -1;ZPOPMIN k"},
		{"XADD k 1 f V", "XRANGE k - +;XADD k 2 f v;XINFO STREAM k;XDEL k 1"},
	} {
		for _, value := range [][]byte{compressible, random} {
			if i > 0 && &value[0] == &random[0] {
				continue // all types share the code for compression
			}
			t.Run(c.store, func(t *testing.T) {
				before := unpreemptibleBytes(size)
				var cfg config.Config
				n := startServer(t, func(c *config.Config) { withAOF(c); c.ReplDisklessSyncDelay = 0; cfg = *c })
				nc, err := net.Dial("tcp", n.addr)
				check(t, err)
				defer nc.Close()
				w := newWire(t, nc)
				run := func(lines string) {
					_, err := nc.Write(encodeLines(lines+";ECHO end", value))
					check(t, err)
					w.skipReplies()
				}
				readAOF := func() {
					scanAOF(t, &cfg)
					run("DEBUG LOADAOF")
				}
				run(c.store)
				readAOF()
				for _, preamble := range []string{"no", "yes"} {
					run("CONFIG SET aof-use-rdb-preamble " + preamble + ";BGREWRITEAOF")
					eventually(t, "the rewrite ends", func() bool { return n.info("aof_rewrite_in_progress") == "0" })
					readAOF()
				}
				replica := startServer(t, nil)
				replica.replicaOf(n)
				run(anyType + c.use)
				replica.waitInSync(n)
				for stack, bytes := range unpreemptibleBytes(size) {
					if bytes > before[stack] {
						t.Errorf("allocated by:%s", stack)
					}
				}
			})
		}
	}
}
