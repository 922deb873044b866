package failover

import (
	"testing"
	"time"

	"github.com/vedette-ha/vedette/failover/internal/clock"
	"github.com/vedette-ha/vedette/failover/internal/monitor"
)

// newOverdueFixture returns a fixture whose master has been unresponsive for exactly down-after, while
// its replica responds.
func newOverdueFixture(t *testing.T) (b *fixture, master, replica Node) {
	b = newFixture(t, nil)
	b.commit(formCommand("m", addr1, addr2))
	master, replica = Node{Master: "m", Addr: addr1}, Node{Master: "m", Addr: addr2}
	for _, n := range []Node{master, replica} {
		b.step(LinkUp{At: b.now, Node: n})
	}
	b.m.watch("m").Master.AwaitingSince = b.now
	for end := b.now.Add(DefaultDownAfter); ; {
		due := clock.Later(b.m.NextDeadline(), b.now)
		if !due.Before(end) {
			b.now = end
			return b, master, replica
		}
		b.now = due
		b.step(Tick{At: b.now})
		b.step(PingReply{At: b.now, Node: replica, Reply: ReplyPong})
	}
}

// SDOWN is declared only on a Tick, after all received replies are processed, because the master's
// reply may still be queued.
func TestSDownOnlyOnTick(t *testing.T) {
	b, master, replica := newOverdueFixture(t)
	w := b.m.watch("m")
	b.step(PingReply{At: b.now, Node: replica, Reply: ReplyPong})
	b.step(LinkDown{At: b.now, Node: replica})
	if w.Master.SDown.Down {
		t.Fatal("SDOWN before queued replies were processed")
	}
	if b.m.NextDeadline().After(b.now) {
		t.Error("no immediate tick was requested")
	}
	b.step(PingReply{At: b.now, Node: master, Reply: ReplyPong})
	if b.step(Tick{At: b.now}); w.Master.SDown.Down {
		t.Error("SDOWN despite a reply")
	}

	b, _, _ = newOverdueFixture(t)
	if b.step(Tick{At: b.now}); !b.m.watch("m").Master.SDown.Down {
		t.Error("not down after down-after")
	}
}

// After a local stall, the sentinel extends the timeout by the length of the stall and keeps the
// connection, where the reply may be waiting.
func TestStallDefersSDown(t *testing.T) {
	b, master, _ := newOverdueFixture(t)
	w := b.m.watch("m")
	const stall = 300 * time.Millisecond
	b.now = b.now.Add(stall)
	b.step(Tick{At: b.now})
	if w.Master.SDown.Down || len(formatActions[Reconnect](b.got)) > 0 {
		t.Fatalf("right after the stall: down %v, %v", w.Master.SDown.Down, b.got)
	}
	since := b.now
	for !w.Master.SDown.Down && b.now.Before(since.Add(time.Second)) {
		b.now = clock.Later(b.m.NextDeadline(), b.now)
		b.step(Tick{At: b.now})
	}
	if d := b.now.Sub(since); d != stall {
		t.Errorf("down %v later, want %v", d, stall)
	}
	b.step(PingReply{At: b.now, Node: master, Reply: ReplyPong})
	if w.Master.SDown.Down {
		t.Error("SDOWN despite a reply")
	}
}

// A rejected password is retried on a new connection, because the server may accept it later.
func TestAuthRetry(t *testing.T) {
	b := newFixture(t, nil)
	b.commit(formCommand("m", addr1))
	node := Node{Master: "m", Addr: addr1}
	b.step(LinkUp{At: b.now, Node: node})
	if b.step(PingReply{At: b.now, Node: node, Reply: ReplyNoAuth}); formatActions[Reconnect](b.all) != "" {
		t.Error("reconnected without a delay")
	}
	b.now = b.now.Add(monitor.AuthRetryInterval)
	if b.step(PingReply{At: b.now, Node: node, Reply: ReplyNoAuth}); formatActions[Reconnect](b.got) == "" {
		t.Error("no new connection")
	}
	if b.step(PingReply{At: b.now, Node: node, Reply: ReplyNoAuth}); formatActions[Reconnect](b.got) != "" {
		t.Error("reconnected twice")
	}
}
