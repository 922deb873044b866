package server

import (
	"fmt"
	"io"
	"math/rand/v2"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/vedette-ha/vedette/internal/resp"
	"github.com/vedette-ha/vedette/server/config"
	"github.com/vedette-ha/vedette/server/memory"
)

// do sends an inline command and returns the first line of the reply.
func (w *wireClient) do(format string, args ...any) string {
	w.t.Helper()
	w.send(fmt.Sprintf(format, args...) + "\r\n")
	return w.line()
}

// info returns the value of an INFO field.
func (w *wireClient) info(name string) string {
	w.t.Helper()
	size, _ := strconv.Atoi(strings.TrimPrefix(w.do("INFO everything"), "$"))
	value := ""
	for size > 0 {
		line := w.line()
		size -= len(line) + 2
		if v, ok := strings.CutPrefix(line, name+":"); ok {
			value = v
		}
	}
	w.line()
	return value
}

func (w *wireClient) infoInt(name string) int {
	w.t.Helper()
	n, err := strconv.Atoi(w.info(name))
	if err != nil {
		w.t.Fatalf("INFO %s: %v", name, err)
	}
	return n
}

// fill sets keys of about 1 KiB and returns how many were refused.
func (w *wireClient) fill(prefix string, keys int, options string) (refused int) {
	w.t.Helper()
	for i := range keys {
		switch got := w.do("SET %s%d %s %s", prefix, i, strings.Repeat("x", 1000), options); got {
		case "+OK":
		case "-" + resp.ErrOOM.Error():
			refused++
		default:
			w.t.Fatalf("SET: %s", got)
		}
	}
	return refused
}

const evictionLimit = 4 << 20

func limited(policy config.MaxMemoryPolicy) func(*config.Config) {
	return func(c *config.Config) { c.MaxMemory, c.MaxMemoryPolicy = evictionLimit, policy }
}

// Every eviction policy keeps memory at the limit. Volatile policies never evict keys without a TTL.
func TestMemoryStaysAtTheLimit(t *testing.T) {
	for policy := config.VolatileLRU; policy <= config.AllKeysRandom; policy++ {
		t.Run(policy.String(), func(t *testing.T) {
			withVirtualServer(t, limited(policy), func(t *testing.T, v *virtualServer) {
				w := v.newClient()
				if n := w.fill("persistent", 500, ""); n > 0 {
					t.Fatalf("%d writes rejected below maxmemory", n)
				}
				if n := w.fill("volatile", 8000, "EX 1000"); n > 0 {
					t.Errorf("%d writes rejected", n)
				}
				if used := w.infoInt("used_memory"); used > evictionLimit+evictionLimit/20 || used < evictionLimit*9/10 {
					t.Errorf("%d bytes used of %d", used, evictionLimit)
				}
				if n := w.infoInt("evicted_keys"); n < 4000 {
					t.Errorf("%d evicted", n)
				}
				if policy >= config.AllKeysLRU {
					return
				}
				for i := range 500 {
					if got := w.do("EXISTS persistent%d", i); got != ":1" {
						t.Fatalf("persistent%d is gone", i)
					}
				}
			})
		})
	}
}

// Large collections count toward maxmemory as they grow, and release their memory when deleted.
func TestCollectionsCountForTheLimit(t *testing.T) {
	for _, grow := range []string{"HSET h f%d %s", "SADD h %d%s", "ZADD h %d %[1]d%[2]s", "RPUSH h %d%s", "XADD h * f%d %s"} {
		withVirtualServer(t, limited(config.VolatileLRU), func(t *testing.T, v *virtualServer) {
			w := v.newClient()
			w.fill("k", 2000, "EX 10000")
			r, peak := rand.New(rand.NewPCG(1, 1)), 0
			for i := range 10_000 {
				text := "" // random, because streams compress their entries
				for len(text) < 200 {
					text += fmt.Sprintf("%016x", r.Uint64())
				}
				got := w.do(grow, i, text)
				if got[0] == '$' {
					w.line() // skip the entry ID
				} else if got[0] != ':' {
					t.Fatalf("%s: %s", grow, got)
				}
				if i%500 == 0 {
					peak = max(peak, w.infoInt("used_memory"))
				}
			}
			if peak > evictionLimit+evictionLimit/20 {
				t.Errorf("%s: %d bytes used of %d", grow, peak, evictionLimit)
			}
			if n := w.infoInt("evicted_keys"); n < 300 || w.do("EXISTS h") != ":1" {
				t.Errorf("%s: %d evicted", grow, n)
			}
			w.do("FLUSHALL")
			if used := w.infoInt("used_memory"); used > memory.Startup+200<<10 {
				t.Errorf("%s: %d bytes used without keys", grow, used)
			}
		})
	}
}

// Evicting a stream unblocks its XREADGROUP clients with an error.
func TestReadersOfAnEvictedStreamAreWoken(t *testing.T) {
	withVirtualServer(t, func(c *config.Config) { c.MaxMemoryPolicy = config.AllKeysLRU }, func(t *testing.T, v *virtualServer) {
		reader, w := v.newClient(), v.newClient()
		w.do("XGROUP CREATE s g $ MKSTREAM")
		reader.send("XREADGROUP GROUP g c BLOCK 0 STREAMS s >\r\n")
		time.Sleep(10 * time.Millisecond)
		w.do("CONFIG SET maxmemory 1")
		if got := reader.line(); !strings.HasPrefix(got, "-NOGROUP ") && !strings.HasPrefix(got, "-UNBLOCKED ") {
			t.Errorf("the reader got %q, want NOGROUP or UNBLOCKED", got)
		}
		w.do("CONFIG SET maxmemory 0")
	})
}

// Each eviction sends a keyspace notification, and its deletion is propagated before the write that
// caused it.
func TestEvictionIsPropagated(t *testing.T) {
	for lazy, delCmd := range map[bool]string{false: "DEL", true: "UNLINK"} {
		change := func(c *config.Config) {
			limited(config.AllKeysLRU)(c)
			c.LazyFreeEviction = lazy
		}
		withVirtualServer(t, change, func(t *testing.T, v *virtualServer) {
			w, replica, listener := v.newClient(), v.newClient(), v.newClient()
			replica.startSync()
			w.fill("a", 100, "")
			for range 101 { // skip the SELECT and the 100 writes in the replication stream
				replica.nextCommand()
			}
			w.do("CONFIG SET notify-keyspace-events Ee")
			listener.do("SUBSCRIBE __keyevent@0__:evicted")
			for range 5 {
				listener.line()
			}
			used := w.infoInt("used_memory")
			w.do("CONFIG SET maxmemory %d", used-50_000)
			if got := w.do("SET b 1"); got != "+OK" {
				t.Fatal(got)
			}
			evicted := 0
			for ; ; evicted++ {
				got := replica.nextCommand()
				if got == "SET b 1" {
					break
				}
				key, ok := strings.CutPrefix(got, delCmd+" ")
				if !ok {
					t.Fatalf("propagated %q, want a deletion", got)
				}
				event := ""
				for range 7 {
					event = listener.line()
				}
				if event != key {
					t.Errorf("notification for %q, but the replica deleted %q", event, key)
				}
			}
			if n := w.infoInt("evicted_keys"); n != evicted || n == 0 {
				t.Errorf("%d keys evicted, %d deletions propagated", n, evicted)
			}
		})
	}
}

// If no key can be evicted, commands that may use more memory are rejected, including in transactions.
// Reads and deletions still run.
func TestOutOfMemory(t *testing.T) {
	oom := "-" + resp.ErrOOM.Error()
	for _, policy := range []config.MaxMemoryPolicy{config.NoEviction, config.VolatileLRU, config.VolatileTTL, config.VolatileRandom} {
		withVirtualServer(t, limited(policy), func(t *testing.T, v *virtualServer) {
			w := v.newClient()
			if n := w.fill("k", 5000, ""); n == 0 {
				t.Fatal("nothing was refused")
			}
			for _, step := range []struct{ do, want string }{
				{"SET a b", oom}, {"GET k1x", "$-1"}, {"EXISTS k1", ":1"}, {"INCR n", oom}, {"EXPIRE nokey 10", ":0"},
				{"MULTI", "+OK"}, {"SET a b", oom}, {"EXEC", "-EXECABORT Transaction discarded because of previous errors."},
				{"MULTI", "+OK"}, {"GET k1", "+QUEUED"}, {"DISCARD", "+OK"},
				{"MULTI", "+OK"}, {"SET a b", oom}, {"DISCARD", "+OK"},
			} {
				if got := w.do("%s", step.do); got != step.want {
					t.Errorf("%s: %s, want %s", step.do, got, step.want)
				}
			}
			if w.info("current_eviction_exceeded_time") == "" {
				t.Error("no current_eviction_exceeded_time")
			}
			time.Sleep(50 * time.Millisecond)
			for i := range 200 {
				w.do("DEL k%d", i)
			}
			if got := w.do("SET a b"); got != "+OK" {
				t.Errorf("after DEL: %s", got)
			}
			if n := w.infoInt("total_eviction_exceeded_time"); n < 50 {
				t.Errorf("memory exceeded for %d ms", n)
			}
			if n := w.infoInt("current_eviction_exceeded_time"); n != 0 {
				t.Errorf("memory still exceeded for %d ms", n)
			}
		})
	}
}

// If memory runs out after a write is queued, EXEC fails and discards the transaction.
func TestExecOutOfMemory(t *testing.T) {
	withVirtualServer(t, limited(config.NoEviction), func(t *testing.T, v *virtualServer) {
		w, other := v.newClient(), v.newClient()
		w.do("MULTI")
		w.do("SET a b")
		other.fill("k", 5000, "")
		want := "-EXECABORT Transaction discarded because of: " + resp.ErrOOM.Error()
		if got := w.do("EXEC"); got != want {
			t.Errorf("EXEC: %s", got)
		}
		if got := w.do("EXEC"); got != "-ERR EXEC without MULTI" {
			t.Errorf("second EXEC: %s", got)
		}
	})
}

// A client is disconnected when its transaction exceeds client-query-buffer-limit.
func TestTransactionsAreBounded(t *testing.T) {
	withVirtualServer(t, func(c *config.Config) { c.ClientQueryBufferLimit = 1 << 20 }, func(t *testing.T, v *virtualServer) {
		w := v.newClient()
		w.do("MULTI")
		value := strings.Repeat("v", 60_000)
		for range (1 << 20) / len(value) {
			if got := w.do("SET k %s", value); got != "+QUEUED" {
				t.Fatalf("below the limit: %s", got)
			}
		}
		w.do("SET k %s", value)
		w.expectClosed()
	})
}

// A replica evicts keys only if replica-ignore-maxmemory is off.
func TestReplicasDoNotEvict(t *testing.T) {
	for ignore, want := range map[bool]bool{true: false, false: true} {
		change := func(c *config.Config) {
			c.MaxMemoryPolicy, c.ReplicaIgnoreMaxMemory, c.ReplicaReadOnly = config.AllKeysLRU, ignore, false
		}
		withVirtualServer(t, change, func(t *testing.T, v *virtualServer) {
			w := v.newClient()
			w.fill("k", 1000, "")
			w.do("REPLICAOF 10.9.9.9 6379")
			w.do("CONFIG SET maxmemory %d", 1500<<10)
			w.do("EXISTS k1")
			w.do("PING")
			time.Sleep(time.Second)
			if evicted := w.infoInt("evicted_keys") > 0; evicted != want {
				t.Errorf("replica-ignore-maxmemory %v: evicted %v", ignore, evicted)
			}
		})
	}
}

// After maxmemory is lowered sharply, eviction continues in time slices until the limit is met, even if
// no commands arrive.
func TestEvictionContinuesWhileIdle(t *testing.T) {
	withVirtualServer(t, func(c *config.Config) { c.MaxMemoryPolicy, c.MaxMemoryEvictionTenacity = config.AllKeysLRU, 0 }, func(t *testing.T, v *virtualServer) {
		w := v.newClient()
		w.fill("k", 4000, "")
		w.do("CONFIG SET maxmemory %d", 2<<20)
		time.Sleep(time.Second)
		if used := w.infoInt("used_memory"); used > 2<<20+100<<10 {
			t.Errorf("%d bytes used of %d", used, 2<<20)
		}
	})
}

// Nothing is evicted while clients are paused.
func TestNothingIsEvictedWhilePaused(t *testing.T) {
	withVirtualServer(t, func(c *config.Config) { c.MaxMemoryPolicy = config.AllKeysLRU }, func(t *testing.T, v *virtualServer) {
		w := v.newClient()
		w.fill("k", 1000, "")
		w.do("CLIENT PAUSE 5000 WRITE")
		w.do("CONFIG SET maxmemory %d", 1500<<10)
		w.do("GET nokey")
		if n := w.infoInt("evicted_keys"); n != 0 {
			t.Errorf("%d keys evicted", n)
		}
		time.Sleep(6 * time.Second)
		w.do("GET nokey")
		if n := w.infoInt("evicted_keys"); n == 0 {
			t.Error("nothing evicted after the pause")
		}
	})
}

// Above maxmemory-clients, the largest clients are disconnected first. CLIENT NO-EVICT clients are
// exempt.
func TestSessionsAreEvicted(t *testing.T) {
	withVirtualServer(t, func(c *config.Config) { c.MaxMemoryClients = 1 << 20 }, func(t *testing.T, v *virtualServer) {
		small, safe, big := v.newClient(), v.newClient(), v.newClient()
		small.do("PING")
		safe.do("CLIENT NO-EVICT on")
		half := strings.Repeat("x", 600<<10)
		safe.send("*2\r\n$3\r\nGET\r\n$2000000\r\n" + half)
		if got := small.do("PING"); got != "+PONG" {
			t.Fatal(got)
		}
		_, _ = io.WriteString(big.conn, "*2\r\n$3\r\nGET\r\n$2000000\r\n"+half+half) // fails once the client is evicted
		big.expectClosed()
		if got := small.do("PING"); got != "+PONG" {
			t.Error(got)
		}
		if n := small.infoInt("evicted_clients"); n != 1 {
			t.Errorf("%d clients evicted", n)
		}
		safe.send(strings.Repeat("x", 2000000-len(half)) + "\r\n")
		if got := safe.line(); got != "$-1" {
			t.Errorf("the NO-EVICT client got %q", got)
		}
	})
}

// A session's memory is subtracted from mem_clients_normal when it closes.
func TestSessionBytesAreCounted(t *testing.T) {
	withVirtualServer(t, defaultConfig, func(t *testing.T, v *virtualServer) {
		w := v.newClient()
		before := w.infoInt("mem_clients_normal")
		for range 5 {
			x := v.newClient()
			x.do("MULTI")
			x.do("SET a %s", strings.Repeat("x", 50<<10))
			if grown := w.infoInt("mem_clients_normal") - before; grown < 50<<10 {
				t.Errorf("50 KiB were queued, the count grew by %d", grown)
			}
			x.conn.Close()
			time.Sleep(10 * time.Millisecond)
		}
		if after := w.infoInt("mem_clients_normal"); after > before+1024 {
			t.Errorf("%d bytes before, %d after", before, after)
		}
	})
}

// INFO counts evictions from the EVAL script cache, which reveal applications that embed arguments in
// script text.
func TestEvictedScriptsAreCounted(t *testing.T) {
	withVirtualServer(t, defaultConfig, func(t *testing.T, v *virtualServer) {
		w := v.newClient()
		for i := range 503 {
			w.do("EVAL 'return %d' 0", i)
		}
		if got := w.infoInt("evicted_scripts"); got != 3 {
			t.Errorf("evicted_scripts:%d, want 3", got)
		}
		w.do("SCRIPT FLUSH")
		w.do("CONFIG RESETSTAT")
		if got := w.infoInt("evicted_scripts"); got != 0 {
			t.Errorf("evicted_scripts:%d after CONFIG RESETSTAT", got)
		}
	})
}
