package integration

import (
	"fmt"
	"slices"
	"strconv"
	"strings"
	"sync/atomic"
	"testing"
)

// A restore in no-loss mode, with a client writing through the proxy, survives a failover and a crash of
// all processes. So do the writes that were acknowledged after it.
func TestLongRestoreInNoLossMode(t *testing.T) {
	needLong(t)
	t.Parallel()
	s := newSetWith(t, debugConf+"appendfsync always\n", vedette, vedette, vedette)
	for _, p := range s.data {
		mustOK(t, p.Addr(), "CONFIG", "SET", "appendonly", "yes")
		p.Args = append(p.Args, "--appendonly", "yes")
	}
	s.addSentinels(vedette, 3)
	s.setNoLoss("yes")
	s.awaitSafe()
	proxy, b := s.addProxy(), newBackupTool(t, "--sentinel", s.sentinels[0].Addr())
	s.writeKeys(s.data[0], "restored")
	b.create()
	dial(t, s.data[0]).do("FLUSHALL")
	s.writeKeys(s.data[0], "replaced")

	// The restore resets the counter, so each reply must be the previous one plus one, except once.
	var last, resets atomic.Int64
	client := dial(t, proxy.process)
	stop := repeatInBackground(t, func() {
		_, err := client.c.Write(encode([]string{"INCR", "counter"}))
		r, _ := client.read()
		switch n, _ := strconv.ParseInt(r.text, 10, 64); {
		case err != nil || r.kind != ':':
			t.Errorf("INCR through the proxy: %q, %v", r.raw, err)
		case last.Swap(n) != n-1:
			resets.Add(1)
		}
	})
	awaitWrites := func() {
		from := last.Load()
		eventually(t, func() error {
			if last.Load() < from+5 {
				return fmt.Errorf("no writes")
			}
			return nil
		})
	}
	awaitWrites()
	b.must("restore")
	s.data[0].Kill()
	promoted := s.awaitMaster(s.data[0])
	i := slices.Index(promoted.Args, "--replicaof") // it would override the rewritten configuration
	promoted.Args = slices.Delete(promoted.Args, i, i+3)
	awaitWrites()
	stop()
	all := slices.Concat(s.data, s.sentinels)
	for _, p := range all {
		p.Kill()
	}
	for _, p := range all {
		p.start()
	}
	master := s.awaitMaster(nil)
	eventually(t, func() error { _, err := query(master, "GET", "counter"); return err })
	s.checkKeys(master, "restored")
	c := dial(t, master)
	if got := c.do("GET", "counter").text; got != fmt.Sprint(last.Load()) || resets.Load() != 1 || c.do("DBSIZE").text != "101" {
		t.Errorf("the counter is %s, want %d; it was reset %d times; %s keys", got, last.Load(), resets.Load(), c.do("DBSIZE").text)
	}
	history, err := query(s.sentinels[0], "SENTINEL", "HISTORY")
	if n := strings.Count(history.raw, "outcome\r\n$8\r\nrestored\r\n"); n != 1 {
		t.Errorf("the history has %d restores: %q (%v)", n, history.raw, err)
	}
}

// A full cache is restored twice in a row.
func TestRestoreOfFullCache(t *testing.T) {
	t.Parallel()
	p := startVedette(t, "--maxmemory", "8mb", "--maxmemory-policy", "allkeys-lru")
	c, b := dial(t, p), newBackupTool(t, "--server", p.Addr())
	fill := func(prefix string) dataContents {
		evicted := c.info("stats", "evicted_keys")
		for i := range 1500 {
			c.do("SET", fmt.Sprint(prefix, i), strings.Repeat("x", 8000))
		}
		if c.info("stats", "evicted_keys") == evicted {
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
	c.do("FLUSHALL")
	fill("new")
	b.must("restore")
	b.must("restore")
	checkMost(old)
}
