package backup

import (
	"fmt"
	"slices"
	"strconv"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/vedette-ha/vedette/integration/internal/harness"
	"github.com/vedette-ha/vedette/internal/reference"
	"github.com/vedette-ha/vedette/internal/testsupport/tier"
)

// A restore in no-loss mode, with a client writing through the proxy, survives a failover and a crash of
// all processes. So do the writes that were acknowledged after it.
func TestLongRestoreInNoLossMode(t *testing.T) {
	tier.Need(t, tier.CI)
	harness.Parallel(t)
	s := harness.StartSet(t, harness.Plain, harness.With(reference.AOF), harness.ServerLines(debugConf))
	s.SetNoLoss("yes")
	s.AwaitSettled()
	proxy, b := s.AddProxy(), newBackupTool(t, "--sentinel", s.Sentinels[0].Addr())
	s.WriteKeys(s.Servers[0], "restored")
	b.create()
	harness.Dial(t, s.Servers[0]).Do("FLUSHALL")
	s.WriteKeys(s.Servers[0], "replaced")

	// The restore resets the counter, so each reply must be the previous one plus one, except once.
	var last, resets atomic.Int64
	client := harness.Dial(t, proxy.Process)
	stop := repeatInBackground(t, func() {
		_, err := client.Conn.Write(harness.Encode([]string{"INCR", "counter"}))
		r, _ := client.Read()
		switch n, _ := strconv.ParseInt(r.Text, 10, 64); {
		case err != nil || r.Kind != ':':
			t.Errorf("INCR through the proxy: %q, %v", r.Raw, err)
		case last.Swap(n) != n-1:
			resets.Add(1)
		}
	})
	awaitWrites := func() {
		from := last.Load()
		harness.Eventually(t, func() error {
			if last.Load() < from+5 {
				return fmt.Errorf("no writes")
			}
			return nil
		})
	}
	awaitWrites()
	b.must("restore")
	s.Servers[0].Kill()
	s.AwaitMaster(s.Servers[0])
	awaitWrites()
	stop()
	all := slices.Concat(s.Servers, s.Sentinels)
	for _, p := range all {
		p.Kill()
	}
	for _, p := range all {
		p.Start()
	}
	master := s.AwaitMaster(nil)
	harness.Eventually(t, func() error { _, err := harness.Query(master, "GET", "counter"); return err })
	s.CheckKeys(master, "restored")
	c := harness.Dial(t, master)
	if got := c.Do("GET", "counter").Text; got != fmt.Sprint(last.Load()) || resets.Load() != 1 || c.Do("DBSIZE").Text != "101" {
		t.Errorf("the counter is %s, want %d; it was reset %d times; %s keys", got, last.Load(), resets.Load(), c.Do("DBSIZE").Text)
	}
	history, err := harness.Query(s.Sentinels[0], "SENTINEL", "HISTORY")
	if n := strings.Count(history.Raw, "outcome\r\n$8\r\nrestored\r\n"); n != 1 {
		t.Errorf("the history has %d restores: %q (%v)", n, history.Raw, err)
	}
}

// A full cache is restored twice in a row.
func TestRestoreOfFullCache(t *testing.T) {
	harness.Parallel(t)
	p := harness.StartVedette(t, "--maxmemory", "8mb", "--maxmemory-policy", "allkeys-lru")
	c, b := harness.Dial(t, p), newBackupTool(t, "--server", p.Addr())
	fill := func(prefix string) dataContents {
		evicted := c.Info("stats", "evicted_keys")
		for i := range 1500 {
			c.Do("SET", fmt.Sprint(prefix, i), strings.Repeat("x", 8000))
		}
		if c.Info("stats", "evicted_keys") == evicted {
			t.Fatal("nothing was evicted")
		}
		return contentsOf(t, p.Addr())
	}
	// Clients and the backlog also use memory, so a few keys may be evicted at any time.
	checkMost := func(want dataContents) {
		t.Helper()
		got := contentsOf(t, p.Addr())
		for key, value := range got {
			if want[key] != value {
				t.Fatalf("unexpected key %q", key)
			}
		}
		if len(got) < len(want)*3/4 {
			t.Fatalf("%d of %d keys were restored", len(got), len(want))
		}
	}
	old := fill("old")
	b.create()
	c.Do("FLUSHALL")
	fill("new")
	b.must("restore")
	b.must("restore")
	checkMost(old)
}
