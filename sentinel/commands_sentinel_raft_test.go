package sentinel

import (
	"slices"
	"strings"
	"testing"
	"time"
)

// Tests SENTINEL RAFT STATUS, REMOVE and TRANSFER.
func TestRaftForOperators(t *testing.T) {
	withEnv(t, func(w *testEnv) {
		leader := func() int {
			return slices.IndexFunc(w.sentinels, func(x *testSentinel) bool { return x.s != nil && x.s.quorum.Status().Leading })
		}
		w.await(5*time.Second, "a leader", func() bool { return leader() >= 0 })
		first := leader()
		follower, third := w.sentinels[(first+1)%3], w.sentinels[(first+2)%3]
		got, err := follower.do("SENTINEL RAFT STATUS")
		if err != nil || !strings.Contains(got, `$"formed" $"yes"`) || !strings.Contains(got, `$"leader" $"`+w.sentinels[first].s.id+`"`) ||
			strings.Count(got, `$"voter" $"yes"`) != 3 || strings.Count(got, `$"leader" $"yes"`) != 1 {
			t.Errorf("status %s, %v", got, err)
		}
		for cmd, want := range map[string]string{
			"REMOVE " + strings.Repeat("0", 40):   "ERR No such sentinel in this cluster",
			"REMOVE " + w.sentinels[first].s.id:   "ERR That sentinel is the Raft leader: run SENTINEL RAFT TRANSFER, stop it, then remove it",
			"REMOVE " + third.s.id:                "ERR That sentinel is still running and would rejoin automatically: stop it, then remove it",
			"TRANSFER " + strings.Repeat("0", 40): "ERR No such sentinel in this cluster",
			"NONSENSE":                            "ERR unknown subcommand or wrong number of arguments for 'sentinel|raft' command",
		} {
			for _, x := range w.sentinels {
				if _, err := x.do("SENTINEL RAFT " + cmd); err == nil || err.Error() != want {
					t.Errorf("%s on s%d: %v, want %s", cmd, x.n, err, want)
				}
			}
		}
		if got, err := third.do("SENTINEL RAFT TRANSFER " + follower.s.id); got != `+"OK"` {
			t.Fatal(got, err)
		}
		w.await(2*time.Second, "the transfer", func() bool { return leader() == follower.n })
		if got, err := third.do("SENTINEL RAFT TRANSFER"); got != `+"OK"` {
			t.Fatal(got, err)
		}
		w.await(5*time.Second, "a leader", func() bool { return leader() >= 0 && leader() != follower.n })
		gone := w.sentinels[3-leader()-follower.n]
		id := gone.s.id
		gone.kill()
		time.Sleep(20 * time.Second)
		if got, err := follower.do("SENTINEL RAFT REMOVE " + id); got != `+"OK"` {
			t.Fatal(got, err)
		}
		for _, x := range w.sentinels {
			if x.s != nil {
				w.await(5*time.Second, "removal of the member", func() bool {
					return len(x.s.quorum.Status().Members) == 2 && x.master()["num-other-sentinels"] == "1"
				})
			}
		}
		gone.start()
		w.await(20*time.Second, "the removed member to rejoin", func() bool {
			return gone.s.quorum.Status().Formed && len(w.sentinels[leader()].s.quorum.Status().Members) == 3 &&
				w.sentinels[leader()].master()["num-other-sentinels"] == "2"
		})
	})
}
