package failover

import (
	"testing"
	"time"
)

// The crash timeout applies only if the master has replied before, and the sentinel did not end the
// connection itself. Each letter of a history is an event on the master's link: Up, a Pong, Lost, Closed
// by the sentinel, a dial that Timed out, or one that was Refused.
func TestCrashTimeoutNeedsAnExit(t *testing.T) {
	node := Node{Master: "m", Addr: addr1}
	for _, c := range []struct {
		name, history string
		down          bool
	}{
		{"killed", "UPLR", true},
		{"killed while the sentinel reconnected", "UPCULR", true},
		{"the host has rebooted", "UPCTR", true},
		{"crash loop", "UPLRULR", true},
		{"cold start", "RR", false},
		{"the port opened and closed before the first reply", "RULR", false},
		{"a firewall rejects packets, so that the link stalls", "UPCRR", false},
		{"disconnected, but not refused", "UPLT", false},
	} {
		b := newFixture(t, nil)
		form := formCommand("m", addr1, addr2)
		form.Masters[0].Settings.CrashDownAfter = 20 * time.Millisecond
		b.commit(form)
		for _, letter := range c.history {
			switch letter {
			case 'U':
				b.step(LinkUp{At: b.now, Node: node})
			case 'P':
				b.step(PingReply{At: b.now, Node: node, Reply: ReplyPong})
			default:
				b.step(LinkDown{At: b.now, Node: node, Fault: map[rune]Fault{'L': FaultLost, 'C': FaultClosed, 'T': FaultTimeout, 'R': FaultRefused}[letter]})
			}
		}
		master := b.m.watch("m").Master
		if b.runFor(time.Second); master.SDown.Down != c.down {
			t.Errorf("%s: SDOWN after a second = %t, want %t", c.name, master.SDown.Down, c.down)
		}
		if b.runFor(DefaultDownAfter); !master.SDown.Down {
			t.Errorf("%s: no SDOWN after down-after", c.name)
		}
	}
}
