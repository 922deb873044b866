package failover

import (
	"fmt"
	"strings"
	"testing"
	"time"
)

// redisSetup is requestSetup with a master that is paused by CLIENT PAUSE.
func redisSetup() string { return strings.Replace(requestSetup, "zone=a", "zone=a features=redis", 1) }

// wantPauseFirst fails unless the output shows a new master, and a sentinel other than blind pauses the old one first.
func wantPauseFirst(t *testing.T, blind, out string) {
	t.Helper()
	before, _, promoted := strings.Cut(out, "SLAVEOF NO ONE")
	paused := false
	for line := range strings.Lines(before) {
		paused = paused || (strings.Contains(line, "CLIENT PAUSE") && !strings.Contains(line, "ms "+blind+" "))
	}
	if !promoted || !paused || !strings.Contains(out, "+switch-master") {
		t.Errorf("promoted: %t, paused first: %t\n%s", promoted, paused, out)
	}
}

// Whenever the failover leader loses its link to a live Redis master, another sentinel pauses that master.
func TestLinkToTheMasterIsCutDuringAPlannedFailover(t *testing.T) {
	for _, blind := range []string{"s1", "s2"} {
		for _, option := range []string{"", "coordinated", "accept", "to=10.0.0.3:6379"} {
			for _, cutAt := range []int{3000, 3999, 4500, 5000} {
				wantPauseFirst(t, blind, runScript(t, fmt.Sprintf("%s----\n\nsends\nat %dms cut %s 10.0.0.1:6379\nat 5s failover %s %s\nuntil 8s\n----",
					redisSetup(), cutAt, blind, blind, option)))
			}
		}
	}
}

func TestQuorumOfOneDoesNotSkipThePause(t *testing.T) {
	for _, blind := range []string{"s1", "s2"} {
		wantPauseFirst(t, blind, runScript(t, redisSetup()+"set quorum 1\n----\n\nsends\nat 4s cut "+blind+" 10.0.0.1:6379\nuntil 8s\n----"))
	}
}

// The only sentinel that can reach the master is in tilt mode. The others do not continue without it.
func TestNoSentinelCanPauseTheMaster(t *testing.T) {
	out := runScript(t, redisSetup()+"set quorum 3\n----\n\nat 3s cut s1 10.0.0.1:6379\ncut s2 10.0.0.1:6379\n"+
		"freeze s3\nat 8s thaw s3\nat 9s failover s1\nuntil 12s\n----")
	if strings.Contains(out, "+switch-master") || !strings.Contains(out, "-failover-abort-master-timeout") {
		t.Errorf("want an abort:\n%s", out)
	}
}

func TestPauseCoversALongCatchUp(t *testing.T) {
	out := runScript(t, strings.Replace(redisSetup(), "10.0.0.2:6379 zone=b", "10.0.0.2:6379 lag=1000", 1)+
		"----\n\nsends\nat 4s failover s1 to=10.0.0.2:6379 timeout=9s\nuntil 12s\n----")
	if n := strings.Count(out, "CLIENT PAUSE"); n != 4 {
		t.Errorf("%d pauses of 5 s in 8 s, want one every 2.5 s:\n%s", n, out)
	}
}

// The Raft leader has lost its connection to a master that accepts no new ones. The others still have theirs.
func TestMasterWithoutNewConnectionsIsPausedByAPeer(t *testing.T) {
	w := newSimulation(0)
	var until time.Duration
	for line := range strings.Lines(redisSetup() + "sends") {
		if err := w.line(line, &until); err != nil {
			t.Fatal(err)
		}
	}
	w.deploy()
	for at := 3 * time.Second; at < 8*time.Second; at += 100 * time.Millisecond {
		w.runUntil(at)
		if at == 3500*time.Millisecond {
			w.cut[[2]string{"s1", addr1.String()}] = true
		}
		for _, s := range w.sentinels[1:] {
			w.step(s, ConnectionChecked{At: w.now, Node: Node{Master: "m", Addr: addr2}, Result: CheckServed})
			if at >= 3500*time.Millisecond {
				w.step(s, ConnectionChecked{At: w.now, Node: Node{Master: "m", Addr: addr1}, Result: CheckUnanswered})
			}
		}
	}
	wantPauseFirst(t, "s1", strings.Join(w.out, "\n"))
}

// Only the Raft leader starts a handover and demotes a former master. One unreachable server of twelve makes it
// transfer that role only if it is such a master.
func TestRaftLeaderThatCannotReachAMaster(t *testing.T) {
	setup := requestSetup
	for i := 4; i <= 12; i++ {
		setup += fmt.Sprintf("replica 10.0.0.%d:6379\n", i)
	}
	for name, tt := range map[string]struct {
		faults    string
		transfers bool
	}{
		"the master":      {"at 4s cut s1 10.0.0.1:6379", true},
		"a former master": {"at 4s kill 10.0.0.1:6379\nat 7s cut s1 10.0.0.1:6379\nstart 10.0.0.1:6379", true},
		"a replica":       {"at 4s cut s1 10.0.0.9:6379", false},
	} {
		out := runScript(t, setup+"----\n\n"+tt.faults+"\nuntil 14s\n----")
		if strings.Contains(out, " s1 yield") != tt.transfers {
			t.Errorf("%s: want a transfer: %t\n%s", name, tt.transfers, out)
		}
	}
}
