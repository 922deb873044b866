package replication

import (
	"testing"
	"time"

	"github.com/vedette-ha/vedette/internal/info"
)

// A link is stalled only if the network is to blame.
func TestLinkStall(t *testing.T) {
	ahead := info.Beat{Offset: 1 << 30}
	for name, c := range map[string]struct {
		beat            info.Beat
		eachTick        func(*harness)
		paused, stalled bool
	}{
		"idle":               {},
		"nothing arrives":    {beat: ahead, stalled: true},
		"ACKs are lost":      {beat: info.Beat{Awaits: "aa:0"}, eachTick: func(w *harness) { w.link.sentAck = 1 }, stalled: true},
		"slow fsync":         {beat: info.Beat{Awaits: "aa:0"}},
		"slow link":          {beat: ahead, eachTick: func(w *harness) { w.Received(1, w.now) }},
		"busy master":        {beat: info.Beat{Offset: 1, Busy: time.Second}},
		"busy replica":       {beat: ahead, eachTick: func(w *harness) { w.now = w.now.Add(time.Second) }},
		"paused replica":     {beat: ahead, paused: true},
		"the login fails":    {beat: info.Beat{Offset: 1}, eachTick: func(w *harness) { w.link.failedAttempts++ }},
		"reopening is stuck": {beat: info.Beat{Offset: 1}, stalled: true},
		"a value is resent":  {beat: ahead, eachTick: func(w *harness) { w.link.stall.maxRead = 1 << 29; w.Received(mb, w.now) }},
		"asynchronous":       {beat: ahead, eachTick: func(w *harness) { w.noLoss.enabled = false }},
	} {
		w := newHarness(t, nil)
		w.noLoss.enabled, w.noLoss.copyID, w.link = true, "aa", link{host: "m", port: 1, state: LinkConnected}
		var stall time.Duration
		for range 20 {
			if w.now = w.now.Add(100 * time.Millisecond); c.eachTick != nil {
				c.eachTick(w)
			}
			w.CheckLink(MasterBeat{Beat: c.beat}, w.now)
			stall = w.SampleLinkStall(c.paused, w.now)
		}
		if c.stalled && stall < 1800*time.Millisecond || !c.stalled && stall > 0 {
			t.Errorf("%s: stalled for %v", name, stall)
		}
	}
}
