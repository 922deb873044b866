package sentinel

import (
	"regexp"
	"strings"
	"sync"
	"testing"
	"time"
)

// After a failover, all sentinels have an identical record of it: observations, candidates, steps and
// lost bytes.
func TestHistoryIsTheSameEverywhere(t *testing.T) {
	withEnv(t, func(w *testEnv) {
		time.Sleep(5 * time.Second)
		w.set.nodes[0].kill()
		w.await(5*time.Second, "+failover-end", func() bool { return w.count("+failover-end master") == 1 })
		time.Sleep(time.Second)
		first := ""
		for _, x := range w.sentinels {
			text, err := x.do("SENTINEL HISTORY m")
			if err != nil {
				t.Fatal(err)
			}
			if first == "" {
				first = text
			}
			if text != first {
				t.Errorf("s%d: got %s\nwant %s", x.n, text, first)
			}
		}
		for _, want := range []string{"automatic", "done", "10.0.1.1:6379", "refused", "claimed", "selected", "switched", "candidates", "lost-bytes"} {
			if !strings.Contains(first, want) {
				t.Errorf("record does not contain %q: %s", want, first)
			}
		}
		if _, err := w.sentinels[0].do("SENTINEL HISTORY nosuch"); err == nil || !strings.Contains(err.Error(), "No such master") {
			t.Errorf("HISTORY of an unknown master: %v", err)
		}
		if text, _ := w.sentinels[1].do("SENTINEL WHY m"); !strings.Contains(text, "The replica 10.0.1.1:6379 is not running") || !strings.Contains(text, "10.0.1.1:6379 to") {
			t.Errorf("WHY: %s", text)
		}
	})
}

// SENTINEL PAUSE on one sentinel suppresses failover on all of them until it expires.
func TestPauseIsReplicated(t *testing.T) {
	withEnv(t, func(w *testEnv) {
		if text, err := w.sentinels[2].do("SENTINEL PAUSE m FOR 20"); err != nil || !strings.Contains(text, "OK") {
			t.Fatal(text, err)
		}
		time.Sleep(time.Second)
		for _, x := range w.sentinels {
			if m := x.master(); m["flags"] != "master" || m["failover-paused-for"] == "" {
				t.Errorf("s%d: flags %q, paused for %q", x.n, m["flags"], m["failover-paused-for"])
			}
		}
		w.set.nodes[0].kill()
		time.Sleep(10 * time.Second)
		if n := w.count("+switch-master"); n != 0 {
			t.Errorf("%d switches while paused", n)
		}
		if n := w.count("-failover-refused"); n != 3 {
			t.Errorf("%d -failover-refused events, want 3", n)
		}
		w.await(15*time.Second, "a switch when the pause is over", func() bool { return w.agree("10.0.1.1") })
	})
}

// Clock skew and restarts do not change a pause's duration, and every sentinel reports the skewed
// clock.
func TestPauseWithClockSkew(t *testing.T) {
	for _, ahead := range []time.Duration{time.Hour, -time.Hour} {
		withEnv(t, func(w *testEnv) {
			skewed := w.sentinels[0]
			skewed.kill()
			skewed.clockSkew = ahead
			skewed.start()
			time.Sleep(10 * time.Second) // let the peers exchange clock readings
			if text, err := skewed.do("SENTINEL PAUSE m FOR 60"); err != nil {
				t.Fatal(text, err)
			}
			checkRemaining := func(minMS, maxMS int) {
				t.Helper()
				for _, x := range w.sentinels {
					if left := atoi(x.master()["failover-paused-for"]); left < minMS || left > maxMS {
						t.Errorf("%v ahead: s%d: %d ms are left, not %d to %d", ahead, x.n, left, minMS, maxMS)
					}
				}
			}
			time.Sleep(time.Second)
			checkRemaining(58_000, 59_500)
			for _, x := range w.sentinels {
				x.kill()
				x.start()
				time.Sleep(5 * time.Second)
			}
			time.Sleep(5 * time.Second)
			checkRemaining(36_000, 40_000)
			for _, x := range w.sentinels {
				if text, err := x.do("SENTINEL WHY m"); err != nil || !strings.Contains(text, "The clock of 10.0.2.") {
					t.Errorf("%v ahead: s%d: WHY: %s %v", ahead, x.n, text, err)
				}
			}
		})
	}
}

// Peer messages delayed by a partition must not be mistaken for clock skew.
func TestDelayedMessageIsNotClockSkew(t *testing.T) {
	withEnv(t, func(w *testEnv) {
		time.Sleep(10 * time.Second)
		x, y := w.sentinels[0], w.sentinels[1]
		w.net.Cut(x.host.IP(), y.host.IP())
		time.Sleep(8 * time.Second)
		w.net.Heal(x.host.IP(), y.host.IP())
		for range 50 {
			time.Sleep(100 * time.Millisecond)
			for _, s := range w.sentinels {
				if text, err := s.do("SENTINEL WHY m"); err != nil || strings.Contains(text, "clock of") {
					t.Fatalf("s%d: WHY: %s %v", s.n, text, err)
				}
			}
		}
	})
}

// Every sentinel reports a pause in SENTINEL MASTER, MASTERS and INFO. The fields disappear after
// expiry or RESUME.
func TestPauseIsShown(t *testing.T) {
	withEnv(t, func(w *testEnv) {
		left := regexp.MustCompile(`\$"failover-paused-for" \$"(-?\d+)"`)
		const late = 100 // tolerance in ms for Raft replication delay
		checkRemaining := func(minMS, maxMS int) {
			t.Helper()
			for _, x := range w.sentinels {
				for _, cmd := range []string{"SENTINEL MASTER m", "SENTINEL MASTERS"} {
					text, err := x.do(cmd)
					if err != nil || !strings.Contains(text, `$"flags" $"master"`) {
						t.Errorf("s%d: %s: %s, %v", x.n, cmd, text, err)
					}
					if f := left.FindStringSubmatch(text); f == nil || atoi(f[1]) < minMS || atoi(f[1]) > maxMS {
						t.Errorf("s%d: %s: %q, want %d to %d ms", x.n, cmd, f, minMS, maxMS)
					}
				}
				if text, err := x.do("INFO sentinel"); err != nil || !strings.Contains(text, `sentinel_failovers_paused:1\r\n`) {
					t.Errorf("s%d: INFO: %s, %v", x.n, text, err)
				}
			}
		}
		checkEnded := func(ends int) {
			t.Helper()
			for _, x := range w.sentinels {
				for _, cmd := range []string{"SENTINEL MASTER m", "SENTINEL MASTERS", "INFO sentinel"} {
					if text, err := x.do(cmd); err != nil || strings.Contains(text, "paused") {
						t.Errorf("s%d: %s: %s, %v", x.n, cmd, text, err)
					}
				}
			}
			if n := w.count("-failover-paused master m 10.0.1.1 6379"); n != 3*ends {
				t.Errorf("%d times -failover-paused, want %d", n, 3*ends)
			}
		}
		send := func(x *testSentinel, cmd string) {
			t.Helper()
			if text, err := x.do(cmd); err != nil || text != `+"OK"` {
				t.Errorf("%s: %s, %v", cmd, text, err)
			}
			time.Sleep(time.Second)
		}
		send(w.sentinels[0], "SENTINEL PAUSE m FOR 20")
		checkRemaining(18_000, 19_000+late)
		time.Sleep(15 * time.Second)
		checkRemaining(3_000, 4_000+late)
		w.sentinels[2].kill()
		w.sentinels[2].start()
		w.await(3*time.Second, "the pause after a restart", func() bool {
			return w.sentinels[2].master()["failover-paused-for"] != ""
		})
		time.Sleep(5 * time.Second)
		checkEnded(1)
		send(w.sentinels[1], "SENTINEL PAUSE m")
		checkRemaining(-1, -1)
		send(w.sentinels[2], "SENTINEL PAUSE m FOR 60")
		checkRemaining(58_000, 59_000+late)
		send(w.sentinels[0], "SENTINEL RESUME m")
		checkEnded(2)
		if n := w.count("+failover-paused"); n != 9 {
			t.Errorf("%d times +failover-paused, want 9", n)
		}
	})
}

// SENTINEL EVENTS BLOCK returns at the next event or when its timeout expires.
func TestEventsBlock(t *testing.T) {
	withEnv(t, func(w *testEnv) {
		start := time.Now()
		if text, _ := w.sentinels[0].do("SENTINEL EVENTS SINCE $ BLOCK 500"); time.Since(start) < 500*time.Millisecond {
			t.Errorf("returned early, after %v: %s", time.Since(start), text)
		}
		var asked sync.WaitGroup
		asked.Go(func() {
			text, err := w.sentinels[0].do("SENTINEL EVENTS SINCE $ BLOCK 0")
			if err != nil || !strings.Contains(text, "+set") {
				t.Errorf("%s, %v", text, err)
			}
		})
		time.Sleep(10 * time.Second)
		if _, err := w.sentinels[1].do("SENTINEL SET m failover-min-interval 1000"); err != nil {
			t.Error(err)
		}
		asked.Wait()
		if took := time.Since(start); took > 12*time.Second {
			t.Errorf("reply took %v", took)
		}
	})
}

// A partitioned sentinel reports no-quorum and, with strict-discovery, refuses to return a master
// address.
func TestStrictDiscovery(t *testing.T) {
	withEnv(t, func(w *testEnv) {
		x := w.sentinels[0]
		x.s.mu.Lock()
		x.s.config.StrictDiscovery = true
		x.s.mu.Unlock()
		ask := func() string {
			text, err := x.do("SENTINEL GET-MASTER-ADDR-BY-NAME m")
			if err != nil {
				return err.Error()
			}
			return text
		}
		if text := ask(); !strings.Contains(text, "10.0.1.1") {
			t.Errorf("before the partition: %s", text)
		}
		for _, y := range w.sentinels[1:] {
			w.net.Cut(x.host.IP(), y.host.IP())
		}
		time.Sleep(6 * time.Second)
		if text := ask(); !strings.Contains(text, "NOQUORUM") {
			t.Errorf("during the partition: %s", text)
		}
		if m := x.master(); m["flags"] != "master" || m["no-quorum"] != "yes" {
			t.Errorf("flags %q, no-quorum %q", m["flags"], m["no-quorum"])
		}
		if text, _ := x.do("INFO raft"); !strings.Contains(text, "raft_state:no-quorum") {
			t.Errorf("INFO: %s", text)
		}
		if text, _ := x.do("SENTINEL WHY m"); !strings.Contains(text, "is partitioned from its peers") {
			t.Errorf("WHY: %s", text)
		}
		for _, y := range w.sentinels[1:] {
			w.net.Heal(x.host.IP(), y.host.IP())
		}
		w.await(20*time.Second, "quorum again", func() bool { return strings.Contains(ask(), "10.0.1.1") })
		w.await(2*time.Second, "-no-quorum event", func() bool { return w.count("s0 -no-quorum") == 1 })
		if n := w.count("+no-quorum"); n != 1 {
			t.Errorf("%d times +no-quorum", n)
		}
	})
}

// A restarted sentinel reports no-quorum until it reaches its cluster, because its config file and
// replicated state may be stale.
func TestNoQuorumAfterRestart(t *testing.T) {
	withEnv(t, func(w *testEnv) {
		for _, y := range w.sentinels {
			y.kill()
		}
		x := w.sentinels[0]
		x.start()
		x.s.mu.Lock()
		x.s.config.StrictDiscovery = true
		x.s.mu.Unlock()
		time.Sleep(100 * time.Millisecond)
		if text, err := x.do("SENTINEL GET-MASTER-ADDR-BY-NAME m"); err == nil || !strings.Contains(err.Error(), "NOQUORUM") {
			t.Errorf("%s, %v", text, err)
		}
		if text, _ := x.do("INFO raft"); !strings.Contains(text, "raft_state:no-quorum") {
			t.Errorf("INFO: %s", text)
		}
		time.Sleep(3 * time.Second)
		if m := x.master(); m["flags"] != "master" || m["no-quorum"] != "yes" {
			t.Errorf("flags %q, no-quorum %q", m["flags"], m["no-quorum"])
		}
		w.sentinels[1].start()
		w.await(20*time.Second, "quorum again", func() bool {
			text, err := x.do("SENTINEL GET-MASTER-ADDR-BY-NAME m")
			return err == nil && strings.Contains(text, "10.0.1.1") && x.master()["no-quorum"] == ""
		})
	})
}
