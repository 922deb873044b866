package quorum

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/vedette-ha/vedette/failover"
)

// Rewrites of sentinel.conf and of the saved state wait for the last of several concurrent failovers, not
// for the first.
func TestConcurrentFailoversKeepTheDisk(t *testing.T) {
	a := new(activity)
	for i, step := range []struct {
		body failover.Body
		want bool
	}{
		{failover.Claim{Name: "a"}, true},
		{failover.Claim{Name: "b"}, true},
		{failover.Switch{Stand: failover.Stand{Name: "a"}}, true},
		{failover.Abort{Stand: failover.Stand{Name: "b"}}, false},
	} {
		a.record(Commit{Command: failover.Command{Body: step.body}}, 2)
		if got := a.failingOver(time.Hour); got != step.want {
			t.Errorf("after step %d: failingOver = %v", i, got)
		}
	}
}

// Clients of a no-loss master wait for its replicas, so the failover keeps the disk after its switch.
func TestNoLossFailoverKeepsTheDiskAfterTheSwitch(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		a, stand := new(activity), failover.Stand{Name: "a"}
		commit := func(b failover.Body) { a.record(Commit{Command: failover.Command{Body: b}}, 1) }
		for name, release := range map[string]func(){
			"the end":        func() { commit(failover.End{Stand: stand}) },
			"the time limit": func() { time.Sleep(reconnectTime) },
		} {
			commit(failover.Claim{Name: "a"})
			commit(failover.Select{Stand: stand, Copy: "c"})
			if commit(failover.Switch{Stand: stand}); !a.failingOver(time.Hour) {
				t.Errorf("the disk was released before %s", name)
			}
			if release(); a.failingOver(time.Hour) {
				t.Errorf("the disk was not released after %s", name)
			}
		}
	})
}
