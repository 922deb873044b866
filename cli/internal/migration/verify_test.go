package migration

import (
	"fmt"
	"maps"
	"net"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/vedette-ha/vedette/internal/testsupport/redistest"
	"github.com/vedette-ha/vedette/vedettetest"
)

func verify(t *testing.T, a, b string) *Comparison {
	t.Helper()
	r, err := Verify(t.Context(), endpoint(a), endpoint(b),
		VerifyOptions{Settle: 40 * time.Millisecond, TTLTolerance: time.Second, MaxListed: 100, Progress: func(_, _ int64) {}})
	if err != nil {
		t.Fatal(err)
	}
	return r
}

// wantDifferences fills both servers alike, then applies each change to b and expects its key to differ.
func wantDifferences(t *testing.T, a, b, fill string, changes map[string]string) {
	t.Helper()
	run(t, a, fill)
	run(t, b, fill)
	if r := verify(t, a, b); r.Different+r.Unverified != 0 || r.Keys == 0 {
		t.Fatalf("equal data: %+v", r)
	}
	for _, change := range changes {
		run(t, b, change)
	}
	r := verify(t, a, b)
	var got []string
	for _, m := range r.Differences {
		got = append(got, strings.Trim(m.Key, `"`))
	}
	if slices.Sort(got); !slices.Equal(got, slices.Sorted(maps.Keys(changes))) || r.Unverified != 0 {
		t.Errorf("got %+v", r)
	}
}

// Verify compares Redis with Vedette, and detects changes beyond the first page of large keys.
func TestVerifyAcrossImplementations(t *testing.T) {
	loop := strings.ReplaceAll("for i=1,1200 do redis.call('RPUSH','list',i) redis.call('SADD','set','m'..i) redis.call('HSET','hash',i,i) "+
		"redis.call('ZADD','zset',i/10,i) redis.call('XADD','stream',i..'-0','f',i) redis.call('PFADD','hll',i) end", " ", "·")
	a, b := redistest.Start(t, "--hll-sparse-max-bytes", "0"), vedettetest.Start(t).Addr()
	wantDifferences(t, a, b, "EVAL "+loop+" 0; SETRANGE big 600000 x; MSET gone 1 type 1 ttl 1 same 1; SET later 1 EXAT 4000000000; "+
		"XADD pending 1-1 f v; XGROUP CREATE pending g 0; XREADGROUP GROUP g c STREAMS pending >; SELECT 5; SET other 1",
		map[string]string{
			"list": "LSET list 1100 x", "set": "SREM set m7", "hash": "HSET hash 9 x", "zset": "ZINCRBY zset 0.001 1100",
			"stream": "XDEL stream 1100-0", "hll": "PFADD hll a b c d e", "big": "SETRANGE big 599999 y", "gone": "DEL gone",
			"type": "DEL type; SADD type 1", "ttl": "EXPIRE ttl 1000", "later": "EXPIRE later 2000", "pending": "XACK pending g 1-1",
			"other": "SELECT 5; INCR other", "extra": "SELECT 9; SET extra 1",
			"lib": "FUNCTION LOAD #!lua·name=lib\nredis.register_function('f',function()·end)",
		})
}

func TestVerifyNewerTypes(t *testing.T) {
	wantDifferences(t, vedettetest.Start(t).Addr(), vedettetest.Start(t).Addr(),
		`HSETEX h PXAT 4000000000000 FIELDS 1 f v; ARSET a 18446744073709551614 v; JSON.SET j $ {"a":1}; TS.ADD t 1 1; BF.ADD b x`,
		map[string]string{"h": "HPERSIST h FIELDS 1 f", "a": "ARSET a 18446744073709551614 w", "j": "JSON.SET j $.a 2", "t": "TS.ADD t 2 1"})
}

func TestVerifyClusterAgainstServer(t *testing.T) {
	wantDifferences(t, vedettetest.Start(t).Addr(), vedettetest.StartCluster(t).Addr(), "SET a 1; SET b 2", map[string]string{"b": "DEL b"})
}

// In-flight writes are not reported as differences, and do not mask a real difference.
func TestVerifyWhileClientsWrite(t *testing.T) {
	master, replica := redistest.Start(t, "--repl-diskless-sync-delay", "0"), vedettetest.Start(t, "replica-read-only no").Addr()
	host, port, _ := net.SplitHostPort(master)
	run(t, master, "SET stable 1")
	run(t, replica, "REPLICAOF "+host+" "+port)
	redistest.Eventually(t, "the replica has synchronized", func() bool { return dial(t, replica).info["master_link_status"] == "up" })
	run(t, replica, "SET stable 2")
	writer, stop := dial(t, master), make(chan struct{})
	var wg sync.WaitGroup
	defer wg.Wait()
	defer close(stop)
	wg.Go(func() {
		for i := 0; ; i++ {
			select {
			case <-stop:
				return
			default:
				_, _ = writer.pipeline(t.Context(), [][]any{{"INCR", "hot"}, {"SET", fmt.Sprint("k", i%200), i}, {"DEL", fmt.Sprint("k", (i+100)%200)}})
			}
		}
	})
	redistest.Eventually(t, "writes arrive", func() bool { return !run(t, replica, "GET k150").IsNull() })
	r := verify(t, master, replica)
	all := slices.Concat(r.Differences, r.UnverifiedKeys) // replica lag can leave the key unverified
	if !slices.ContainsFunc(all, func(m Mismatch) bool { return m.Key == `"stable"` }) ||
		slices.ContainsFunc(r.Differences, func(m Mismatch) bool { return m.Key != `"stable"` }) {
		t.Errorf("got %+v", r)
	}
}

func TestLimiter(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l, began := &limiter{perSecond: 50}, time.Now()
		for range 21 {
			_ = l.wait(t.Context(), l.batch())
		}
		if took := time.Since(began); took != 2*time.Second {
			t.Errorf("100 keys at 50 per second took %v", took)
		}
	})
}
