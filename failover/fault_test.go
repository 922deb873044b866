package failover

import (
	"strings"
	"testing"
	"time"

	"github.com/vedette-ha/vedette/failover/internal/clock"
	"github.com/vedette-ha/vedette/internal/diagnosis"
)

// A hung instance whose kernel still accepts connections stays unresponsive until it replies. The fault
// is published once, regardless of reconnects.
func TestUnresponsiveAcrossReconnects(t *testing.T) {
	b := newFixture(t, nil)
	b.commit(formCommand("m", addr1, addr2))
	node := Node{Master: "m", Addr: addr2}
	b.step(LinkUp{At: b.now, Node: node})
	b.runFor(5 * time.Second)
	b.all = nil
	advance := func(d time.Duration) { // advances the clock without delivering replies
		for end := b.now.Add(d); b.now.Before(end); b.step(Tick{At: b.now}) {
			b.now = b.now.Add(clock.StallThreshold / 2)
		}
	}
	advance(DefaultDownAfter / 2)
	for range 12 {
		b.step(LinkDown{At: b.now, Node: node, Fault: FaultLost})
		b.step(LinkUp{At: b.now, Node: node})
		advance(3 * time.Second)
	}
	trouble := func() (lines []string) {
		for line := range strings.Lines(formatActions[Publish](b.all)) {
			if strings.Contains(line, "trouble") && strings.Contains(line, "10.0.0.2:6379") {
				lines = append(lines, strings.TrimSpace(line))
			}
		}
		return lines
	}
	silent := "trouble slave 10.0.0.2:6379 10.0.0.2 6379 @ m 10.0.0.1 6379 #silent"
	if got := strings.Join(trouble(), "\n"); got != "+"+silent {
		t.Errorf("announced\n%s", got)
	}
	b.step(PingReply{At: b.now, Node: node, Reply: ReplyPong})
	b.step(Tick{At: b.now})
	if got := strings.Join(trouble(), "\n"); got != "+"+silent+"\n-"+silent {
		t.Errorf("after the reply, published\n%s", got)
	}
}

// The down-after timer restarts when the master's host name first resolves, whether or not the dial
// succeeds.
func TestDownTimerStartsAfterResolution(t *testing.T) {
	node := Node{Master: "m", Addr: addr1}
	for name, found := range map[string]func(now time.Time) Event{
		"connected": func(now time.Time) Event { return LinkUp{At: now, Node: node} },
		"refused":   func(now time.Time) Event { return LinkDown{At: now, Node: node, Fault: FaultRefused} },
	} {
		t.Run(name, func(t *testing.T) {
			b := newFixture(t, nil)
			b.commit(formCommand("m", addr1, addr2))
			b.step(LinkUp{At: b.now, Node: Node{Master: "m", Addr: addr2}})
			b.step(PingReply{At: b.now, Node: Node{Master: "m", Addr: addr2}, Reply: ReplyPong})
			b.step(LinkDown{At: b.now, Node: node, Fault: FaultName})
			b.runFor(2 * DefaultDownAfter)
			w := b.m.watch("m")
			if !w.Master.SDown.Down || w.Master.LastTrouble != TroubleName || !w.Abstains() {
				t.Fatalf("down %v, trouble %q, abstains %v", w.Master.SDown.Down, w.Master.LastTrouble, w.Abstains())
			}
			b.step(found(b.now))
			if b.runFor(DefaultDownAfter / 2); w.Master.SDown.Down {
				t.Error("time before name resolution counted toward SDOWN")
			}
			b.step(found(b.now)) // reconnecting must not reset the timer
			if b.runFor(DefaultDownAfter); !w.Master.SDown.Down || w.Abstains() {
				t.Errorf("down %v, abstains %v after down-after without a reply", w.Master.SDown.Down, w.Abstains())
			}
		})
	}
}

// A certificate error makes a master unreachable but proves that it is alive, so it causes no failover.
// A later crash is still detected.
func TestCertificateErrorCausesNoFailover(t *testing.T) {
	b := newFixture(t, nil)
	b.commit(formCommand("m", addr1, addr2))
	node := Node{Master: "m", Addr: addr1}
	b.step(LinkUp{At: b.now, Node: Node{Master: "m", Addr: addr2}})
	b.step(PingReply{At: b.now, Node: Node{Master: "m", Addr: addr2}, Reply: ReplyPong})
	const reason = "its TLS certificate expired on 2026-01-02 03:04:05"
	for range 5 { // a certificate rejection may arrive after the link was up
		b.step(LinkDown{At: b.now, Node: node, Fault: FaultCertificate, Certificate: reason})
		b.step(LinkUp{At: b.now, Node: node})
		b.step(LinkDown{At: b.now, Node: node, Fault: FaultLost})
		b.runFor(DefaultDownAfter / 2)
	}
	w := b.m.watch("m")
	if !w.Master.SDown.Down || w.Master.LastTrouble != TroubleCert || !w.Abstains() {
		t.Errorf("down %v, trouble %q, abstains %v", w.Master.SDown.Down, w.Master.LastTrouble, w.Abstains())
	}
	if lines := diagnosis.Lines(b.m.Facts(b.now, "m")); !strings.Contains(strings.Join(lines, "\n"), reason) {
		t.Errorf("%q", lines)
	}
	if n := strings.Count(formatActions[Publish](b.all), "trouble master m 10.0.0.1 6379 #certificate"); n != 1 {
		t.Errorf("announced %d times", n)
	}
	b.step(LinkDown{At: b.now, Node: node, Fault: FaultRefused})
	if b.runFor(time.Second); !w.Master.SDown.Down || w.Master.LastTrouble != TroubleRefused || w.Abstains() {
		t.Errorf("when it refuses: down %v, trouble %q, abstains %v", w.Master.SDown.Down, w.Master.LastTrouble, w.Abstains())
	}
}
