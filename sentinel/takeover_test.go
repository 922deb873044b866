package sentinel

import (
	"strings"
	"testing"
	"testing/synctest"
	"time"
)

// A sentinel that is cut off cannot know whether the others are lost. It does not go on alone, and
// says what that would cost, unless somebody who knows insists. Processes that have ended are known
// to be gone.
func TestTakeoverByWhoeverIsCutOff(t *testing.T) {
	inWorld(t, func(w *world) {
		x := w.sens[0]
		for _, y := range w.sens[1:] {
			w.net.Cut(x.host.IP(), y.host.IP())
		}
		time.Sleep(5 * time.Second)
		text, err := x.do("SENTINEL FAILOVER m TAKEOVER")
		if err == nil || !strings.Contains(err.Error(), "no answer comes from 10.0.2.2:26379, 10.0.2.3:26379") || !strings.Contains(err.Error(), "is lost when the network is back") {
			t.Errorf("%s %v", text, err)
		}
		if n := w.count("+switch-master"); n > 0 {
			t.Errorf("%d switches", n)
		}
		if text, err := x.do("SENTINEL FAILOVER m TAKEOVER FORCE"); err != nil {
			t.Errorf("forced: %s %v", text, err)
		}
	})
	inWorld(t, func(w *world) {
		w.sens[1].kill()
		w.sens[2].kill()
		time.Sleep(5 * time.Second)
		if text, err := w.sens[0].do("SENTINEL FAILOVER m TAKEOVER"); err != nil {
			t.Errorf("the others have ended: %s %v", text, err)
		}
	})
}

// One of two voters is cut off while a third sentinel joins. The other two may be a majority by now.
func TestTakeoverWhileAThirdJoins(t *testing.T) {
	inWorld(t, func(w *world) {
		for _, y := range w.sens {
			y.kill()
			y.disk = NewMemoryDisk()
		}
		x, second, third := w.sens[0], w.sens[1], w.sens[2]
		x.start()
		second.start()
		w.await(time.Minute, "cluster of two", func() bool { return x.voters() == 2 && second.voters() == 2 })
		for _, y := range w.sens[:2] {
			w.net.Delay(third.host.IP(), y.host.IP(), 50*time.Millisecond, 0) // so that catching up takes a while
		}
		third.start()
		w.await(time.Minute, "member without a vote", func() bool { return len(x.s.quorum.Status().Members) == 3 && x.voters() == 2 })
		for _, y := range w.sens[1:] {
			w.net.Cut(x.host.IP(), y.host.IP())
		}
		time.Sleep(5 * time.Second)
		if text, err := x.do("SENTINEL FAILOVER m TAKEOVER"); err == nil || !strings.Contains(err.Error(), "no answer comes from 10.0.2.2:26379, 10.0.2.3:26379") {
			t.Errorf("%s %v", text, err)
		}
	})
}

// A sentinel that is alone looks for others before it decides anything. A failover that is requested
// meanwhile waits for the end of that, however early it comes.
func TestFailoverRightAfterALoneStart(t *testing.T) {
	inWorld(t, func(w *world) {
		for _, x := range w.sens {
			x.kill()
		}
		x := w.sens[0]
		x.disk = NewMemoryDisk()
		x.tune = func(c *Config) { c.Initial.Masters[0].FirstQuorum, c.Initial.Masters[0].Settings.Quorum = 1, 1 }
		x.start()
		synctest.Wait()
		if text, err := x.do("SENTINEL FAILOVER m"); err != nil {
			t.Errorf("%s %v", text, err)
		}
	})
}

// An error means that the sentinel has not taken over, and a takeover is never reported as an error.
func TestTakeoverIsAllOrNothing(t *testing.T) {
	for _, tt := range []struct {
		options        string
		leaderOnly, ok bool
	}{
		{options: "FORCE", ok: true},
		{options: "FORCE TO 10.9.9.9 6379"},
		{leaderOnly: true}, // the other follower still has a leader
	} {
		inWorld(t, func(w *world) {
			x := w.sens[0]
			if x.s.quorum.Status().Leading {
				x = w.sens[1]
			}
			for _, y := range w.sens {
				if y != x && (!tt.leaderOnly || y.s.quorum.Status().Leading) {
					w.net.Cut(x.host.IP(), y.host.IP())
				}
			}
			time.Sleep(5 * time.Second)
			before := x.s.quorum.Status().Cluster
			text, err := x.do("SENTINEL FAILOVER m TAKEOVER " + tt.options)
			if took := x.s.quorum.Status().Cluster != before; took != tt.ok || (err == nil) != tt.ok {
				t.Errorf("%+v: reply %q, %v; took over: %v", tt, text, err, took)
			}
		})
	}
}
