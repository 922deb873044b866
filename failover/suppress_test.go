package failover

import (
	"testing"
	"time"
)

// failover-min-interval relies on wall clocks, the only time that sentinels share. Clock skew, at the
// last switch or now, must not block the failover of a dead master.
func TestMinIntervalAndWrongClocks(t *testing.T) {
	for _, c := range []struct {
		name string
		// recorded time of the last failover, relative to the true time
		switched time.Duration
		ours     time.Duration // local clock skew
		held     bool
	}{
		{"just now", 0, 0, true},
		{"by a clock a second ahead", time.Second, 0, true},
		{"long ago", -2 * time.Minute, 0, false},
		{"by a clock an hour ahead", time.Hour, 0, false},
		{"our clock was set back an hour", 0, -time.Hour, false},
		{"our clock was set forward an hour", 0, time.Hour, false},
		{"all clocks were set forward", time.Hour, time.Hour, true},
	} {
		t.Run(c.name, func(t *testing.T) {
			b := newFixture(t, nil)
			b.m.wall = func(t time.Time) time.Time { return t.Add(c.ours) }
			b.commit(formCommand("m", addr1, addr2))
			w := b.m.watch("m")
			w.Agreed.Settings.FailoverMinInterval = time.Minute
			w.Agreed.SwitchedAt = b.now.Add(c.switched)
			reason, until := b.m.suppression(w)
			if held := reason != ""; held != c.held {
				t.Errorf("suppressed = %v (%q), want %v", held, reason, c.held)
			}
			if left := until.Sub(b.now); c.held && (left <= 0 || left > time.Minute+time.Second) {
				t.Errorf("suppressed for %v", left)
			}
		})
	}
}

// A pause of automatic failovers keeps its duration despite clock skew, clock changes and restarts.
func TestPauseAndWrongClocks(t *testing.T) {
	for _, c := range []struct {
		name string
		// clock skew of the sentinel that proposed the pause
		theirs    time.Duration
		ours      time.Duration
		ahead     time.Duration // local skew as measured by the peers
		restarted bool
		left      time.Duration // expected remainder, 20 s into a 60 s pause
	}{
		{name: "no skew", left: 40 * time.Second},
		{name: "proposer an hour ahead", theirs: time.Hour, left: 40 * time.Second},
		{name: "proposer an hour behind", theirs: -time.Hour, left: 40 * time.Second},
		{name: "local clock an hour ahead", ours: time.Hour, left: 40 * time.Second},
		{name: "after a restart", restarted: true, left: 40 * time.Second},
		{name: "after a restart, known local skew", restarted: true, ours: time.Hour, ahead: time.Hour, left: 40 * time.Second},
		{name: "after a restart, proposer was ahead", restarted: true, theirs: time.Hour, left: time.Minute},
	} {
		t.Run(c.name, func(t *testing.T) {
			b := newFixture(t, nil)
			b.m.wall = func(t time.Time) time.Time { return t.Add(c.ours) }
			b.commit(formCommand("m", addr1, addr2)).step(Quorum{At: b.now, Formed: true, Leader: "s2", Ahead: c.ahead})
			b.log++
			b.step(Committed{At: b.now, Index: b.log, Command: Command{At: b.now.Add(c.theirs), Body: Pause{Name: "m", For: time.Minute}}})
			if c.restarted {
				b.m.commitTimes = map[string]commitTimes{}
			}
			b.now = b.now.Add(20 * time.Second)
			if v, _ := b.m.Master(b.now, "m"); !v.Paused || v.PausedFor != c.left {
				t.Errorf("paused: %v, for %v", v.Paused, v.PausedFor)
			}
		})
	}
}
