package cluster

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/vedette-ha/vedette/server/cluster/wire"
)

// largeCluster is a State with many fake peers, which reply instantly and ping at the same rate as the
// State.
type largeCluster struct {
	*State
	links   []*Link
	packets int
	bytes   int
}

// newLargeCluster returns a cluster in which half the nodes are masters, each with one replica.
func newLargeCluster(t testing.TB, nodes int) *largeCluster {
	var text strings.Builder
	masters := nodes / 2
	for n := range masters {
		flags := "master"
		if n == 0 {
			flags = "myself,master"
		}
		fmt.Fprintf(&text, "%s 10.0.0.1:7000@17000 %s - 0 1 %d connected %d-%d\n", id(n+1), flags, n+1, n*Slots/masters, (n+1)*Slots/masters-1)
		fmt.Fprintf(&text, "%s 10.0.0.1:7000@17000 slave %s 0 1 %d connected\n", id(n+1+masters), id(n+1), n+1)
	}
	s, err := Load([]byte(text.String()), config(), options(), start)
	if err != nil {
		t.Fatal(err)
	}
	c := &largeCluster{State: s}
	c.run(time.Second)
	return c
}

// run advances simulated time by d.
func (c *largeCluster) run(d time.Duration) {
	for end := c.now.Add(d); c.now.Before(end); {
		now := c.now.Add(100 * time.Millisecond)
		c.Tick(now)
		for i, l := range c.links {
			if period := int(c.conf.NodeTimeout / 2 / (100 * time.Millisecond)); int(now.UnixMilli()/100)%period == i%period {
				c.receive(l, wire.Ping)
			}
		}
		for actions := c.Take(); len(actions) > 0; actions = c.Take() {
			for _, a := range actions {
				c.execute(a)
			}
			c.Turn(now)
		}
	}
}

func (c *largeCluster) execute(a Action) {
	switch a := a.(type) {
	case Save:
		c.Saved(nil, c.now)
	case Dial:
		c.links = append(c.links, a.Link)
		c.Connected(a.Link, a.Host, "10.0.0.1", c.now)
	case Send:
		c.packets++
		c.bytes += len(a.Packet.Append(nil))
		if a.Packet.Type == wire.Ping {
			c.receive(a.Link, wire.Pong)
		}
	}
}

// receive delivers a heartbeat from l's peer, which shares our view of the cluster.
func (c *largeCluster) receive(l *Link, t wire.Type) {
	n := l.Node
	p := c.gossip(t, n)
	p.Sender, p.Master, p.Slots, p.ConfigEpoch = n.ID, "", n.shardMaster().claims, n.shardMaster().ConfigEpoch
	p.Flags, p.Extensions = uint16(n.Flags), nil
	if n.Master != nil {
		p.Master = n.Master.ID
	}
	c.Received(l, p, c.now)
}

// In a 1000-node cluster, a node sends about 270 packets of 13 KB per second, and broadcasts
// configuration changes without a gossip section.
func TestThousandNodes(t *testing.T) {
	c := newLargeCluster(t, 1000)
	c.run(10 * time.Second)
	const seconds = 30
	c.packets, c.bytes = 0, 0
	c.run(seconds * time.Second)
	if rate, size := c.packets/seconds, c.bytes/c.packets; rate > 300 || size > 13_000 {
		t.Errorf("%d packets per second, averaging %d bytes", rate, size)
	}
	c.packets, c.bytes = 0, 0
	c.BumpEpoch()
	c.SetStable(0)
	c.run(100 * time.Millisecond)
	if c.packets < 999 || c.bytes/c.packets > 2800 {
		t.Errorf("the change was broadcast in %d packets averaging %d bytes", c.packets, c.bytes/c.packets)
	}
}

func BenchmarkThousandNodes(b *testing.B) {
	c := newLargeCluster(b, 1000)
	c.run(10 * time.Second)
	for b.Loop() {
		c.run(time.Second)
	}
}
