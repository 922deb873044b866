package failover

import (
	"slices"
	"testing"
	"time"

	"github.com/vedette-ha/vedette/failover/internal/clock"
)

// steadyFixture is a Raft leader that monitors a healthy master and replica, with a down-after of 2 s.
type steadyFixture struct {
	*fixture
	pings, hellos map[Addr]int
	replicas      []Addr // replicas that the master lists
}

func newSteadyFixture(t *testing.T) *steadyFixture {
	form := formCommand("m", addr1, addr2)
	form.Masters[0].Settings.DownAfter = 2 * time.Second
	c := &steadyFixture{fixture: newFixture(t, nil), pings: map[Addr]int{}, hellos: map[Addr]int{}, replicas: []Addr{addr2}}
	c.commit(form)
	c.step(Quorum{At: c.now, Formed: true, Leader: "s1", Voters: []string{"s1", "s2", "s3"}})
	for _, addr := range []Addr{addr1, addr2} {
		c.feed([]Addr{addr1, addr2}, LinkUp{At: c.now, Node: Node{Master: "m", Addr: addr}})
	}
	c.feed(nil, LinkUp{At: c.now, Node: Node{Sentinel: "s2"}})
	// Get past NewLinkPeriod, during which new connections poll INFO every second.
	c.advance(20*time.Second, addr1, addr2)
	return c
}

// advance runs for d and counts the pings and hellos per node. The responsive nodes reply immediately.
func (c *steadyFixture) advance(d time.Duration, responsive ...Addr) {
	c.pings, c.hellos, c.all = map[Addr]int{}, map[Addr]int{}, nil
	for end := c.now.Add(d); ; {
		due := clock.Later(c.m.NextDeadline(), c.now.Add(time.Millisecond))
		if due.After(end) {
			c.now = end
			return
		}
		c.now = due
		c.feed(responsive, Tick{At: c.now})
	}
}

// feed steps the machine and simulates the replies to its requests.
func (c *steadyFixture) feed(responsive []Addr, events ...Event) {
	for len(events) > 0 {
		c.step(events[0])
		events = events[1:]
		for _, a := range c.got {
			switch a := a.(type) {
			case Ping:
				c.pings[a.Node.Addr]++
				if a.Node.IsSentinel() || slices.Contains(responsive, a.Node.Addr) {
					events = append(events, PingReply{At: c.now, Node: a.Node, Reply: ReplyPong})
				}
			case SayHello:
				c.hellos[a.Node.Addr]++
			case CallRoll:
				events = append(events, RollCall{At: c.now, Node: a.Node, Replicas: c.replicas})
			case AskInfo:
				info := Info{Role: RoleMaster, Replicas: c.replicas}
				if a.Node.Addr != addr1 {
					info = Info{Role: RoleSlave, MasterAddr: addr1, MasterLinkUp: true, Priority: 100}
				}
				if slices.Contains(responsive, a.Node.Addr) {
					events = append(events, InfoReply{At: c.now, Node: a.Node, Info: info})
				}
			}
		}
	}
}

// While the master is healthy, its replica gets fewer pings and direct hellos. The full rate resumes
// when the master fails.
func TestReplicaPollingRate(t *testing.T) {
	c := newSteadyFixture(t)
	c.advance(20*time.Second, addr1, addr2)
	if n := c.pings[addr1]; n < 98 || n > 112 {
		t.Errorf("the master was pinged %d times in ten times down-after", n)
	}
	if n := c.pings[addr2]; n < 40 || n > 52 {
		t.Errorf("the replica was pinged %d times", n)
	}
	if c.hellos[addr1] != 10 || c.hellos[addr2] != 2 {
		t.Errorf("hellos: %v", c.hellos)
	}
	c.feed(nil, LinkDown{At: c.now, Node: Node{Master: "m", Addr: addr1}, Fault: FaultRefused})
	if c.advance(time.Second, addr2); c.pings[addr2] < 4 {
		t.Errorf("with the master gone the replica was pinged %d times in a second", c.pings[addr2])
	}
	if c.advance(4*time.Second, addr2); c.hellos[addr2] < 2 {
		t.Errorf("with the master gone the replica got %d hellos in two periods", c.hellos[addr2])
	}
}

// A Raft leader that gets no reply from any node delays starting a failover, even before the replicas
// are SDOWN, because it may be partitioned.
func TestIsolatedLeaderDelaysClaim(t *testing.T) {
	silence := func(t *testing.T, responsive ...Addr) *steadyFixture {
		c := newSteadyFixture(t)
		for !c.m.watch("m").Master.SDown.Down {
			c.advance(10*time.Millisecond, responsive...)
		}
		c.all = nil
		c.feed(responsive, PeerReport{At: c.now, From: "s2", Master: "m", Addr: addr1, Down: true})
		return c
	}
	if c := silence(t, addr2); formatActions[Propose](c.all) == "" {
		t.Error("no claim although a replica responds")
	}
	c := silence(t)
	if c.m.watch("m").Server(addr2).SDown.Down {
		t.Fatal("the replica is down as early as the master")
	}
	if c.advance(500 * time.Millisecond); formatActions[Propose](c.all) != "" {
		t.Error("claimed without a delay")
	}
	if c.advance(2 * time.Second); formatActions[Propose](c.all) == "" {
		t.Error("no claim after the delay")
	}
}

// A new replica of a healthy master is discovered and proposed within a second.
func TestNewReplicaIsKnownWithinASecond(t *testing.T) {
	c := newSteadyFixture(t)
	c.replicas = append(c.replicas, addr3)
	begin := c.now
	for formatActions[Propose](c.all) == "" {
		if c.advance(10*time.Millisecond, addr1, addr2); c.now.Sub(begin) > time.Second {
			t.Fatal("replica not proposed within a second")
		}
	}
	if c.m.watch("m").Server(addr3) == nil {
		t.Error("something else was proposed")
	}
}
